public import Raft
import RaftCollections
import RaftCoordination
import Synchronization

/// A timer that has not fired yet.
public struct PendingTimer: Hashable, Sendable {
  /// The ID that the operation gave the timer; `nil` if it has none.
  public let id: String?
  /// When the timer fires next.
  public let due: Timestamp
  /// The interval of a recurring timer; `nil` for a timer that fires once.
  public let interval: Duration?
}

extension SideEffect {
  /// The last failure as operators see it; `nil` if the effect has neither failed nor been given
  /// up.
  var shownFailure: String? {
    self.failures > 0 || !self.lastFailure.isEmpty && self.phase != .tried ? self.lastFailure : nil
  }
  /// The time of the next retry as operators see it; `nil` unless the effect waits for one.
  var shownNextAttempt: Timestamp? {
    self.failures > 0 && self.phase == .tried ? self.nextAttempt : nil
  }
}

/// The earliest pending timers of one or more replicas, as a response to an operator.
package struct TimerList: Hashable, Sendable, Codable {
  package struct Timer: Hashable, Sendable, Codable {
    /// The timer's stamp as text, prefixed with its group if the list covers several groups.
    package fileprivate(set) var id: String
    /// The application's ID for the timer, truncated to 256 Unicode scalars.
    package let name: String?
    package let due: Timestamp
    /// The timer's command as text, truncated.
    package let command: String
    /// How often the timer has failed as far as this server knows; `nil` if it has not.
    package let failureCount: Int?
    /// The reason for the last failure; `nil` if there was none.
    package let lastFailure: String?
    /// The interval in nanoseconds; `nil` unless the timer recurs.
    package var interval: UInt64?
  }

  package private(set) var timers: [Timer]
  /// The number of all pending timers, including those that are not listed.
  package private(set) var count: Int
  /// The number of pending timers that have failed; `nil` in a response from release 0.5.0.
  package private(set) var failingCount: Int?

  /// Lists the `limit` earliest timers of these replicas.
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
        // A SQLite command begins with four bytes for SQLite's version, so also try without those.
        command: beginning(ofValue: timer.command)
          ?? beginning(ofValue: Array(timer.command.dropFirst(4)))
          ?? (try? application.buffer.name(of: PayloadReader(timer.command)))
          .map { String($0.unicodeScalars.prefix(200)) } ?? "\(timer.command.count) bytes",
        failureCount: timer.failure?.count, lastFailure: timer.failure?.reason,
        interval: timer.interval)
    }
  }

  /// Merges in the list of one group, whose name then prefixes the IDs of its timers.
  package mutating func merge(_ other: TimerList, of group: String, limit: Int) {
    self.count += other.count
    self.failingCount = (self.failingCount ?? 0) + (other.failingCount ?? 0)
    for var timer in other.timers {
      timer.id = "\(group)/\(timer.id)"
      self.timers.append(timer)
    }
    self.timers = Array(self.timers.sorted { ($0.due, $0.id) < ($1.due, $1.id) }.prefix(limit))
  }
}

/// Describes the beginning of an encoded `Codable` value, without needing its type.
///
/// - Returns: `nil` if the bytes are not exactly one such value.
func beginning(ofValue bytes: [UInt8]) -> String? {
  var reader = PayloadReader(bytes)
  let text = try? reader.describeValue(byteLimit: 200)
  return reader.isAtEnd ? text : nil
}

extension ApplicationService {
  /// Returns a noun phrase that names the timer in messages for operators.
  func description(of timer: ApplicationState.Timer, at due: Stamp) -> String {
    let name: String = timer.name.map { " '\(String($0.unicodeScalars.prefix(100)))'" } ?? ""
    if let effect = timer.completedEffect {
      return "the completion of the effect \(self.id(of: effect))\(name)"
    }
    return "the \(timer.interval == nil ? "timer" : "recurring timer") \(due.text)\(name)"
  }
}

extension EffectReport {
  /// Creates the report with which an operator removes a side effect, whatever its phase.
  ///
  /// A report without a failure removes an effect in every release, but a completion would take it
  /// for a success. An effect with a completion therefore gets a failure with a special verdict.
  init(removing effect: SideEffect, as stamp: Stamp) {
    if effect.options?.completion == nil {
      self.init(stamp, failure: nil)
    } else {
      self.init(stamp, failure: "an operator has removed it", verdict: .removal)
    }
  }
}

// The operators' requests to list, retry and remove timers and side effects.
extension ApplicationRunner {
  /// Returns the application's service for inspection.
  ///
  /// - Parameter isLocal: If `true`, its state may be stale. Otherwise the call waits until the
  ///   state reflects all writes that any server has acknowledged.
  package func inspected(isLocal: Bool, within limit: Duration) async throws(ClusterError)
    -> ApplicationService
  {
    guard isLocal else { return try await self.current(within: limit) }
    if let problem = self.node.problem(withholding: .state) {
      throw ClusterError(.unavailable, problem.description)
    }
    return try self.requireApplication()
  }

  /// Removes the side effect with this ID, and returns whether it was pending.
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

  /// Returns the earliest timers, as of all writes that any server has acknowledged.
  ///
  /// The timers that apply the completions of side effects are left out.
  package func pendingTimers(limit count: Int, within limit: Duration) async throws(ClusterError)
    -> [PendingTimer]
  {
    try await self.current(within: limit).read { state in
      state.timers.lazy.filter { $0.value.outcome == nil }.prefix(max(count, 0)).map { due, timer in
        PendingTimer(id: timer.id, due: due.time, interval: timer.interval.map { .nanoseconds($0) })
      }
    }
  }

  /// Makes the next attempt of a side effect due now, and returns whether the effect could be
  /// retried.
  package func retryEffect(_ id: String, within limit: Duration) async throws(ClusterError) -> Bool
  {
    let deadline = self.node.clock.deadline(in: limit)
    let application = try await self.current(within: limit)
    guard let stamp = application.stamp(ofEffect: id),
      application.read({ $0.effects[stamp] != nil })
    else { return false }
    return try await self.write(.retry(stamp), of: application, until: deadline)
  }

  /// Removes a timer, and returns whether it was pending.
  ///
  /// - Parameter id: The timer's ID in a ``TimerList``, or the ID that the application gave it.
  package func cancelTimer(_ id: String, within limit: Duration) async throws(ClusterError) -> Bool
  {
    let deadline = self.node.clock.deadline(in: limit)
    let application = try await self.current(within: limit)
    let stamp: Stamp? = application.stamp(ofEffect: id) ?? Stamp(text: id[...])
    let due = application.read { state in
      stamp.flatMap { state.timers[$0] == nil ? nil : $0 } ?? state.timersByID[Text(id)]
        ?? stamp.flatMap(state.currentStamp(of:))
    }
    guard let due else { return false }
    return try await self.write(.removal(due), of: application, until: deadline)
  }

  /// Removes the timer or the side effect with this ID.
  ///
  /// - Returns: A description of the timer; `nil` if a side effect was removed.
  /// - Throws: `notFound` if neither is pending.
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

  /// Writes an operator's entry through the leader, and returns whether it had any effect.
  private func write(
    _ entry: ApplicationEntry, of application: ApplicationService, until deadline: Deadline
  ) async throws(ClusterError) -> Bool {
    try self.requireApplicationEntries(in: application)
    let rest = max(.zero, deadline.remaining)
    return try await self.forwarding.write(WriteEnvelope(.application(entry)), within: rest)
  }
}
