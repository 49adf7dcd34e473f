package import Raft
import RaftCollections
import RaftCoordination
import Synchronization

/// The next pending timers, for operators.
package struct TimerList: Hashable, Sendable, Codable {
  package struct Timer: Hashable, Sendable, Codable {
    package let id: String
    /// The beginning of the ID that the application has given it.
    package let name: String?
    package let due: Timestamp
    /// The beginning of its command, as text.
    package let command: String
    /// How often it has failed, as far as this server knows, and why; `nil` if it has not.
    package let failureCount: Int?
    package let lastFailure: String?
  }

  package let timers: [Timer]
  /// How many are pending, listed or not.
  package let count: Int
  /// `nil` from release 0.5.0.
  package let failingCount: Int?

  package init(of application: ApplicationService, limit: Int) {
    let timers = application.read(\.timers)
    (self.count, self.failingCount) = (timers.count, application.counts.failingTimers)
    self.timers = timers.prefix(limit).map { due, timer in
      Timer(
        id: due.text, name: timer.id.map { String($0.unicodeScalars.prefix(256)) }, due: due.time,
        // A command for SQLite begins with the version of that library.
        command: text(of: timer.command) ?? text(of: Array(timer.command.dropFirst(4)))
          ?? (try? application.buffer.name(of: PayloadReader(timer.command)))
          .map { String($0.unicodeScalars.prefix(200)) } ?? "\(timer.command.count) bytes",
        failureCount: timer.failure?.count, lastFailure: timer.failure?.reason)
    }
  }
}

/// Pending side effects, for operators: those with the most failures, and then the oldest.
package struct EffectList: Hashable, Sendable, Codable {
  package struct Effect: Hashable, Sendable, Codable {
    package let id: String
    /// The beginning of the effect, as text.
    package let content: String
    package let failureCount: Int
    package let lastFailure: String?
    /// `nil` before the first failure.
    package let nextAttempt: Timestamp?
    /// Whether the log has the beginning of an attempt, but not its end.
    package let isRunning: Bool
  }

  package var effects: [Effect] = []
  /// How many are pending, listed or not.
  package var count = 0
  package var failingCount = 0

  package init(of applications: [ApplicationService], limit: Int) {
    var first: [(source: Int, stamp: Stamp, effect: ApplicationState.SideEffect)] = []
    func trim() {
      first.sort {
        ($1.effect.failures, $0.stamp.time.nanoseconds, $0.effect.order, $0.source)
          < ($0.effect.failures, $1.stamp.time.nanoseconds, $1.effect.order, $1.source)
      }
      first.removeLast(max(0, first.count - limit))
    }
    for (source, application) in applications.enumerated() {
      for (stamp, effect) in application.read(\.effects) {
        self.count += 1
        if effect.failures > 0 { self.failingCount += 1 }
        first.append((source, stamp, effect))
        if first.count > 2 * limit { trim() }
      }
    }
    trim()
    self.effects = first.map { source, stamp, effect in
      Effect(
        id: applications[source].id(of: stamp),
        content: text(of: effect.bytes) ?? "\(effect.bytes.count) bytes",
        failureCount: Int(effect.failures),
        lastFailure: effect.failures > 0 ? effect.lastFailure : nil,
        nextAttempt: effect.failures > 0 ? effect.nextAttempt : nil, isRunning: effect.isBegun)
    }
  }
}

/// The beginning of a `Codable` value, whether this build can decode it or not; `nil` for other bytes.
private func text(of bytes: [UInt8]) -> String? {
  var reader = PayloadReader(bytes)
  let text = try? reader.describeValue(byteLimit: 200)
  return reader.isAtEnd ? text : nil
}

// What operators do to timers and side effects; each change returns whether its subject was pending.
extension ApplicationRunner {
  /// The application with all writes that any server has acknowledged, or as this replica has it.
  package func inspected(isLocal: Bool, within limit: Duration) async throws(ClusterError)
    -> ApplicationService
  {
    guard isLocal else { return try await self.current(within: limit) }
    if let problem = self.node.problem(withholding: .state) {
      throw ClusterError(.unavailable, problem.description)
    }
    return try self.requireApplication()
  }

  package func removeEffect(_ id: String, within limit: Duration) async throws(ClusterError) -> Bool
  {
    guard let stamp = try self.requireApplication().stamp(ofEffect: id) else { return false }
    if let error = await self.forwarding.olderReleaseError() { throw error }
    let envelope = WriteEnvelope(.report(EffectReport(stamp, failure: nil)))
    return try await self.forwarding.write(envelope, within: limit)
  }

  package func retryEffect(_ id: String, within limit: Duration) async throws(ClusterError) -> Bool
  {
    let deadline = self.node.clock.deadline(in: limit)
    let application = try await self.current(within: limit)
    guard let stamp = application.stamp(ofEffect: id),
      application.read({ $0.effects[stamp] != nil })
    else { return false }
    return try await self.write(.retry(stamp), of: application, until: deadline)
  }

  /// Removes the timer with this ID in a ``TimerList``, or else with this ID of the application.
  package func cancelTimer(_ id: String, within limit: Duration) async throws(ClusterError) -> Bool
  {
    let deadline = self.node.clock.deadline(in: limit)
    let application = try await self.current(within: limit)
    let due = application.read { state in
      Stamp(text: id[...]).flatMap { state.timers[$0] == nil ? nil : $0 }
        ?? state.timersByID[Text(id)]
    }
    guard let due else { return false }
    return try await self.write(.removal(due), of: application, until: deadline)
  }

  package func removeTimerOrEffect(_ id: String, within limit: Duration) async throws(ClusterError)
    -> Bool
  {
    let application = try await self.current(within: limit)
    guard let stamp = id.split(separator: "/").last.flatMap(Stamp.init(text:)) else { return false }
    guard application.read({ $0.timers[stamp] != nil }) else {
      return try await self.removeEffect(application.id(of: stamp), within: limit)
    }
    return try await self.cancelTimer(stamp.text, within: limit)
  }

  private func write(
    _ entry: ApplicationEntry, of application: ApplicationService, until deadline: Deadline
  ) async throws(ClusterError) -> Bool {
    guard
      application.isConfirming.load(ordering: .relaxed)
        || self.forwarding.versions.isSupportedByAll(.confirmations)
    else {
      throw ClusterError(.unsupported, "this needs this release of the library on all members")
    }
    let rest = max(.zero, deadline.remaining)
    return try await self.forwarding.write(WriteEnvelope(.application(entry)), within: rest)
  }
}
