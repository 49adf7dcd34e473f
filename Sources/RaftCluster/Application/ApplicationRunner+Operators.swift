public import Raft
import RaftCollections
import RaftCoordination
import Synchronization

/// A timer that has not fired yet.
public struct PendingTimer: Hashable, Sendable {
  /// The ID that its operation has given it.
  public let id: String?
  /// When it fires next.
  public let due: Timestamp
  /// `nil` unless it recurs.
  public let interval: Duration?
}

extension SideEffect {
  var shownFailure: String? {
    self.failures > 0 || !self.lastFailure.isEmpty && self.phase != .tried ? self.lastFailure : nil
  }
  var shownNextAttempt: Timestamp? {
    self.failures > 0 && self.phase == .tried ? self.nextAttempt : nil
  }
}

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
    /// In nanoseconds; `nil` unless it recurs.
    package var interval: UInt64?
  }

  package let timers: [Timer]
  /// How many are pending, listed or not.
  package let count: Int
  /// `nil` from release 0.5.0.
  package let failingCount: Int?

  package init(of applications: [ApplicationService], limit: Int) {
    let counts = applications.map(\.counts)
    self.count = counts.reduce(0) { $0 + $1.timers }
    self.failingCount = counts.reduce(0) { $0 + $1.failingTimers }
    var first: [(application: ApplicationService, due: Stamp, timer: ApplicationState.Timer)] = []
    for application in applications {
      first += application.read { $0.timers.prefix(limit).map { (application, $0, $1) } }
      if first.count > 2 * limit { first = Array(first.sorted { $0.due < $1.due }.prefix(limit)) }
    }
    self.timers = first.sorted { $0.due < $1.due }.prefix(limit).map { application, due, timer in
      Timer(
        id: applications.count > 1 ? application.id(of: due) : due.text,
        name: timer.name.map { String($0.unicodeScalars.prefix(256)) }, due: due.time,
        // A command for SQLite begins with the version of that library.
        command: beginning(ofValue: timer.command)
          ?? beginning(ofValue: Array(timer.command.dropFirst(4)))
          ?? (try? application.buffer.name(of: PayloadReader(timer.command)))
          .map { String($0.unicodeScalars.prefix(200)) } ?? "\(timer.command.count) bytes",
        failureCount: timer.failure?.count, lastFailure: timer.failure?.reason,
        interval: timer.interval)
    }
  }
}

/// The beginning of a `Codable` value, whether this build can decode it or not; `nil` for other bytes.
func beginning(ofValue bytes: [UInt8]) -> String? {
  var reader = PayloadReader(bytes)
  let text = try? reader.describeValue(byteLimit: 200)
  return reader.isAtEnd ? text : nil
}

extension ApplicationService {
  /// Names a timer in a sentence for operators.
  func description(of timer: ApplicationState.Timer, at due: Stamp) -> String {
    let name: String = timer.name.map { " '\(String($0.unicodeScalars.prefix(100)))'" } ?? ""
    if let effect = timer.completedEffect {
      return "the completion of the effect \(self.id(of: effect))\(name)"
    }
    return "the \(timer.interval == nil ? "timer" : "recurring timer") \(due.text)\(name)"
  }
}

extension EffectReport {
  /// The report with which an operator removes an effect, in whichever phase that is when the report is applied.
  ///
  /// A report without a failure drops an effect in every release, but a completion would take it for a success.
  init(removing effect: SideEffect, as stamp: Stamp) {
    if effect.options?.completion == nil {
      self.init(stamp, failure: nil)
    } else {
      self.init(stamp, failure: "an operator has removed it", verdict: .removal)
    }
  }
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
    let deadline = self.node.clock.deadline(in: limit)
    guard let effect = try await self.current(within: limit).read({ $0.effects[stamp] }) else {
      return false
    }
    let report = EffectReport(removing: effect, as: stamp)
    return try await self.forwarding.write(report.envelope, within: max(.zero, deadline.remaining))
  }

  /// The next timers, after all writes that any server has acknowledged.
  package func pendingTimers(limit count: Int, within limit: Duration) async throws(ClusterError)
    -> [PendingTimer]
  {
    try await self.current(within: limit).read { state in
      state.timers.lazy.filter { $0.value.outcome == nil }.prefix(max(count, 0)).map { due, timer in
        PendingTimer(id: timer.id, due: due.time, interval: timer.interval.map { .nanoseconds($0) })
      }
    }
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
      let stamp = Stamp(text: id[...])
      return stamp.flatMap { state.timers[$0] == nil ? nil : $0 } ?? state.timersByID[Text(id)]
        ?? stamp.flatMap(state.currentStamp(of:))
    }
    guard let due else { return false }
    return try await self.write(.removal(due), of: application, until: deadline)
  }

  /// Removes the timer or the side effect with this ID; throws `notFound` unless one is pending.
  ///
  /// - Returns: The timer; `nil` for a side effect.
  package func removeTimerOrEffect(_ id: String, within limit: Duration) async throws(ClusterError)
    -> SkippedTimer?
  {
    let notFound = ClusterError(
      .notFound, "no pending timer or effect has the ID '\(id.prefix(100))'")
    let application = try await self.current(within: limit)
    guard let stamp = id.split(separator: "/").last.flatMap(Stamp.init(text:)) else {
      throw notFound
    }
    let timer: ApplicationState.Timer? = application.read { state in
      state.currentStamp(of: stamp).flatMap { state.timers[$0] }
    }
    guard let timer else {
      guard try await self.removeEffect(application.id(of: stamp), within: limit) else {
        throw notFound
      }
      return nil
    }
    guard try await self.cancelTimer(stamp.text, within: limit) else { throw notFound }
    return SkippedTimer(name: application.description(of: timer, at: stamp), isRemoved: true)
  }

  /// Throws unless all members can apply an ``ApplicationEntry``.
  func requireApplicationEntries(in application: ApplicationService) throws(ClusterError) {
    guard
      application.isConfirming.load(ordering: .relaxed)
        || self.forwarding.versions.isSupportedByAll(.confirmations)
    else {
      throw ClusterError(.unsupported, "this needs this release of the library on all members")
    }
  }

  private func write(
    _ entry: ApplicationEntry, of application: ApplicationService, until deadline: Deadline
  ) async throws(ClusterError) -> Bool {
    try self.requireApplicationEntries(in: application)
    let rest = max(.zero, deadline.remaining)
    return try await self.forwarding.write(WriteEnvelope(.application(entry)), within: rest)
  }
}
