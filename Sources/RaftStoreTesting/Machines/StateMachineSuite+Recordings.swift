public import Raft

extension StateMachineSuite {
  /// Records what this build does with the suite's first commands: their bytes, versions and
  /// responses, and snapshots.
  ///
  /// Keep the result with your tests at each release, and give it to ``cases(replaying:)`` in later
  /// builds.
  ///
  /// - Precondition: `count` is positive.
  /// - Throws: ``StoreFinding`` if the machine fails.
  public func record(commands count: Int = 50) async throws(StoreFinding) -> [UInt8] {
    precondition(count > 0, "a recording needs commands")
    return try await self.recording {
      var histories: [[MachineRecording.Step]] = []
      for fixture in self.fixtures { histories.append(try await fixture.history(ofFirst: count)) }
      return histories
    }
  }

  /// Records what this build does with the log and the newest snapshot of a server.
  ///
  /// Open the stores on a copy of the server's directory, and close the log afterwards. The
  /// recording contains their data and is built in memory. If the log was never purged, a replay
  /// also compares its state with the server's own snapshot.
  ///
  /// - Throws: ``StoreFinding`` if the stores cannot be read, or the machine fails.
  public func record(
    log: any LogStore, snapshots: any SnapshotStore
  ) async throws(StoreFinding) -> [UInt8] {
    try await self.recording { [try await self.fixture.history(in: log, snapshots)] }
  }

  /// The cases that replay the recording of an earlier build against this one.
  ///
  /// They fail if this build cannot decode a command or a snapshot, loses a field, or arrives at
  /// another response or state. Responses are compared by their encoding if they are `Encodable`,
  /// and otherwise by their stored properties.
  public func cases(replaying recording: [UInt8]) -> [StateMachineCase] {
    let names = [
      (false, "Recorded commands give the recorded responses and states"),
      (true, "A machine continues from recorded snapshots as recorded"),
    ]
    return names.map { restarts, name in
      StateMachineCase(name, contract: Self.unchanged) {
        for steps in try MachineRecording(bytes: recording).histories {
          try await self.fixture.replay(steps, restarts: restarts)
        }
      }
    }
  }

  private func recording(
    _ histories: () async throws -> [[MachineRecording.Step]]
  ) async throws(StoreFinding) -> [UInt8] {
    do {
      return try await MachineRecording(histories: histories()).bytes()
    } catch {
      throw StoreFinding(
        caseName: "A history can be recorded", contract: Self.unchanged,
        deviation: ExpectationFailure(error)
      )
    }
  }

  private static var unchanged: String {
    "stored commands and snapshots keep their meaning; a change needs a higher version"
  }
}
