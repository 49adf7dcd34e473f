internal import Raft
internal import RaftMemoryStore

extension MachineFixture {
  typealias Step = MachineRecording.Step
  typealias Position = MachineRecording.Position

  // MARK: Recording

  /// The history of the first commands, with the state in their middle and at their end.
  func history(ofFirst count: Int) async throws -> [Step] {
    var machine = try await self.makingMachine()
    var steps: [Step] = []
    var version = self.firstVersion
    for number in 0..<count {
      let command = self.command(number, raising: &version)
      let logID = Self.logID(number)
      let position = Position(
        logID, EntryFactory.timestamp(at: logID.index), Self.terms(version: version))
      if let command {
        var writer = PayloadWriter()
        writer.encode(command, of: Machine.self)
        let bytes = try writer.checked()
        let response = try await self.apply(bytes, at: position, to: &machine)
        steps.append(.apply(position: position, command: bytes, response: response))
      }
      if number == count / 2 || number == count - 1 {
        steps.append(try await self.state(of: &machine, at: position))
      }
    }
    return steps
  }

  /// The history in a server's stores: all of the log, or what follows the snapshot if it is
  /// purged.
  func history(in log: any LogStore, _ snapshots: any SnapshotStore) async throws -> [Step] {
    let stored = try await log.load()
    var machine = try await self.makingMachine()
    var steps: [Step] = []
    var (next, terms) = (LogIndex(0), Membership.Terms())
    var snapshot: MachineRecording.Snapshot?
    var last: Position?
    if let latest = try await snapshots.latest() {
      let meta = latest.meta
      let storedTerms = meta.membership.membership?.terms ?? terms
      let copy = MachineRecording.Snapshot(
        position: Position(meta.lastLogID, meta.timestamp, storedTerms), form: meta.form.rawValue,
        content: try await StoreFixture.rest(of: latest.read()))
      snapshot = copy
      if stored.purged != nil || stored.last.map({ $0 < meta.lastLogID }) ?? true {
        machine = try await self.machine(restoredFrom: copy)
        steps.append(.restore(snapshot: copy))
        (next, terms, last) = (meta.lastLogID.index.next, storedTerms, copy.position)
        // Entries that are older than the snapshot were never committed.
        if let end = stored.last, end < meta.lastLogID { next = max(next, end.index.next) }
      }
    }
    if let purged = stored.purged, next <= purged.index {
      throw ExpectationFailure(
        expected: "a snapshot through \(purged), which is purged", found: "none")
    }
    while let end = stored.last?.index, next <= end {
      let slices = try await log.entries(from: next, through: end, byteLimit: 1 << 20)
      try expect(slices.first?.first, is: next, "next entry of the log")
      for slice in slices {
        let run = slice.run
        try expect(run.kind == .withheld, is: false, "the log is that of a witness")
        terms = run.membership?.terms ?? terms
        while next <= slice.last {
          let position = Position(LogID(leader: run.leader, index: next), run.timestamp, terms)
          if run.kind == .command {
            let bytes = Array(slice.payload(at: next))
            let response = try await self.apply(bytes, at: position, to: &machine)
            steps.append(.apply(position: position, command: bytes, response: response))
          }
          if let snapshot, snapshot.position.logID == position.logID {
            steps.append(.compare(snapshot: snapshot))
          }
          (next, last) = (next.next, position)
        }
      }
    }
    guard let last else {
      throw ExpectationFailure(expected: "entries or a snapshot", found: "empty stores")
    }
    return steps + [try await self.state(of: &machine, at: last)]
  }

  private func state(of machine: inout Machine, at position: Position) async throws -> Step {
    let content = try await self.content(of: machine.freeze(), after: 0)
    return .compare(
      snapshot: .init(position: position, form: content.meta.form.rawValue, content: content.bytes))
  }

  // MARK: Replaying

  /// Expects the recorded responses and states; with `restarts`, it continues from each snapshot.
  func replay(_ steps: [Step], restarts: Bool) async throws {
    var machine = try await self.makingMachine()
    for step in steps {
      switch step {
      case .restore(let snapshot):
        machine = try await self.machine(restoredFrom: snapshot)
      case .apply(let position, let command, let response):
        var reader = PayloadReader(command)
        let text = (try? reader.describeValue(byteLimit: 200)).map { " \($0)" } ?? ""
        try expect(
          try await self.apply(command, at: position, to: &machine), is: response,
          "response to entry \(position.logID)\(text) under version \(position.version)")
      case .compare(let snapshot):
        let restored = try await self.machine(restoredFrom: snapshot)
        try expect(
          try await self.observe(machine), is: try await self.observe(restored),
          "state after entry \(snapshot.position.logID) under version \(snapshot.position.version)")
        if restarts { machine = restored }
      }
    }
  }

  /// Decodes and applies a command as a node does, and returns the text of its response.
  private func apply(
    _ command: [UInt8], at position: Position, to machine: inout Machine
  ) async throws -> String {
    let context = try self.context(at: position)
    var reader = PayloadReader(command).rejectingUnknownFields(of: Machine.self)
    reader.rejectsUnknownFields = position.checksFields
    do {
      return MachineRecording.text(of: try await machine.apply(Machine.decode(reader), in: context))
    } catch {
      throw ExpectationFailure(
        expected: "entry \(position.logID) is decoded and applied", error: error)
    }
  }

  private func machine(restoredFrom snapshot: MachineRecording.Snapshot) async throws -> Machine {
    let context = try self.context(at: snapshot.position)
    var terms = Self.terms(version: context.version)
    terms.libraryLevel = snapshot.position.checksFields ? 2 : 1
    let writer = try await MemorySnapshotStore().begin(
      SnapshotMeta(
        lastLogID: context.logID, membership: Self.membership(terms), timestamp: context.timestamp,
        form: SnapshotMeta.Form(rawValue: snapshot.form) ?? .data))
    try await writer.write(snapshot.content)
    do {
      return try await self.machine(restoredFrom: writer.commit())
    } catch {
      throw ExpectationFailure(
        expected: "the snapshot at \(context.logID) is restored", error: error)
    }
  }

  private func context(at position: Position) throws -> ApplyContext {
    guard 1 <= position.version, position.version <= Machine.version else {
      throw ExpectationFailure(
        expected: "a machine of version \(position.version) or higher, for \(position.logID)",
        found: "version \(Machine.version)")
    }
    return try position.context()
  }
}
