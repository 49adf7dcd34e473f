package import Raft
import RaftConcurrency

/// Records which version of the ``ServiceState`` each member reads, for a server or a whole host.
///
/// A member is compared with the version that a ``Feature`` needs, and never with that of this build. So
/// a new format takes no feature away from a cluster during its rolling upgrade.
package final class PeerVersions: Sendable {
  /// What may enter the log only if all replicas can apply it; the raw value is the version that it needs.
  enum Feature: UInt8, Comparable {
    /// Locks and idempotency keys.
    case keys = 1
    /// Envelopes with a limit of idempotency keys.
    case keyLimit = 2
    /// Entries with the results of commands that ran only on the leader.
    case changeEntries = 3
    /// The timers, side effects and events of a ``RaftApplication``.
    case actions = 4
    /// Each ``ApplicationEntry`` but the following.
    case confirmations = 5
    /// Each ``ConfirmationPart``.
    case confirmationParts = 6
    /// The options of side effects, the verdicts of their handlers, and recurring timers.
    case effectOptions = 7
    /// Cancellations that keep the completion, values of handlers, and effects that are kept when given up.
    case effectOutcomes = 8
    /// The undo of operations in memory that throw, and the other rules of release 0.8.0.
    case wholeOperations = 9

    /// Each ``LeaseExtension``.
    static let leaseExtensions = Feature.confirmations
    /// The command of a ``Migrator``, which only the leader reads.
    static let migrations = Feature.confirmationParts
    /// A command of a ``Migrator`` that accepts another text for applied steps.
    static let migrationRepairs = Feature.effectOutcomes

    /// The time limit of a ``ForwardedBatch``.
    static let timeLimits = Feature.wholeOperations
    /// Each ``KeyEviction``.
    static let keyEvictions = Feature.wholeOperations
    /// The ``Holds`` of side effects and timers.
    static let holds = Feature.wholeOperations

    static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
  }

  private struct State {
    /// The last response of each member, and this server's own version.
    var versions: [NodeID: UInt8]
    /// The lowest of them; 0 before the first survey ends.
    var lowestKnown: UInt8 = 0
    /// Whether each member had responded by then.
    var isComplete = false
    /// The lowest version after the last survey of all members, or 0 if one has never responded.
    var lowestConfirmed = UInt8.max
    /// The newest feature that ``members(preventing:)`` has allowed.
    var newestUsed: Feature = .keys
    /// The last survey of all members, and when it began.
    var survey: (task: Task<Void, Never>, at: Instant)?
  }

  private let id: NodeID
  private let members: @Sendable () -> [Member]?
  private let caller: any ServiceCaller
  private let clock: any NodeClock
  private let state: Guarded<State>

  init(_ node: RaftNode<some StateMachine>, caller: any ServiceCaller) {
    (self.id, self.caller, self.clock) = (node.id, caller, node.clock)
    self.members = { node.metrics.effectiveMembership.membership?.members }
    self.state = Guarded(State(versions: [node.id: ServiceState.version]))
  }

  /// The version of a member or of this server; 0 if it has never responded.
  package subscript(member: NodeID) -> UInt8 {
    get { self.state.withLock { $0.versions[member] ?? 0 } }
    set { self.state.withLock { $0.versions[member] = newValue } }
  }

  /// The response to the call; release 0.4.0 reads only the first byte, and accepts 4 or more.
  var response: [UInt8] { [self[self.id]] }

  /// Whether no replica has responded without the feature, and each was asked.
  func isKnownToAll(_ feature: Feature) -> Bool {
    self.state.withLock { $0.lowestKnown >= feature.rawValue }
  }

  /// Whether no replica is known to need all sections in each file of ends of the log archive.
  package var allowsBaselines: Bool { self.isKnownToAll(.effectOutcomes) }

  /// Whether no replica is known to ignore ``Holds``.
  package var allowsHolds: Bool { !self.isKnownToLack(.holds) }

  /// Whether each replica has responded with the feature.
  func isSupportedByAll(_ feature: Feature) -> Bool {
    self.state.withLock { $0.isComplete && $0.lowestKnown >= feature.rawValue }
  }

  /// Whether a replica has responded without the feature.
  func isKnownToLack(_ feature: Feature) -> Bool {
    self.state.withLock { (1..<feature.rawValue).contains($0.lowestKnown) }
  }

  /// Whether a replica has responded with a lower version than that of this build.
  var hasOlderMember: Bool {
    self.state.withLock { (1..<ServiceState.version).contains($0.lowestKnown) }
  }

  /// Asks all replicas again, unless that has just been done.
  func askAll() async { await self.recentSurvey().value }

  /// Asks those replicas again, however recent their last response is.
  func askOlderMembers() async { _ = await self.survey(from: 1, below: ServiceState.version) }

  /// Whether a new state may use the feature: half of the replicas have it, and none is known to lack it.
  ///
  /// An older member that is down pauses at its return, which is better than old rules for a new state.
  func allowsForNewState(_ feature: Feature) async -> Bool {
    func isAllowed() -> Bool {
      let versions = (self.peers ?? []).map { self[$0.id] } + [self[self.id]]
      return versions.allSatisfy { $0 == 0 || $0 >= feature.rawValue }
        && 2 * versions.count { $0 > 0 } >= versions.count
    }
    if self.isKnownToAll(feature), isAllowed() { return true }
    await self.recentSurvey().value
    return isAllowed()
  }

  /// Whether no replica responds without the feature now; an older one that is down pauses at its return.
  func isLackedByNone(_ feature: Feature) async -> Bool {
    if !self.isKnownToLack(feature) { await self.recentSurvey().value }
    return !self.isKnownToLack(feature)
  }

  /// The replicas that have responded without the feature; those that are down are not waited for.
  func members(lacking feature: Feature) async -> [NodeID] {
    guard !self.isKnownToAll(feature) else { return [] }
    await self.recentSurvey().value
    return self.peers?.map(\.id).filter { (1..<feature.rawValue).contains(self[$0]) } ?? []
  }

  /// The replicas that keep a feature out of the log; before its first use all are asked, since one may be rolled back.
  func members(preventing feature: Feature) async -> [NodeID] {
    if self.state.withLock({ $0.newestUsed < feature }) { await self.recentSurvey().value }
    let members = await self.members(lacking: feature)
    if members.isEmpty { self.state.withLock { $0.newestUsed = max($0.newestUsed, feature) } }
    return members
  }

  /// The replicas that lack the feature or have never responded; `nil` without a membership.
  func members(unconfirmedFor feature: Feature) async -> [NodeID]? {
    let survey = self.recentSurvey()
    // After a failure, writes do not wait for members that may be down.
    if self.state.withLock({ $0.lowestConfirmed >= feature.rawValue }) { await survey.value }
    return self.peers?.map(\.id).filter { self[$0] < feature.rawValue }
  }

  /// Asks each member until it has all features, so that it blocks none if it is down later.
  func run(beside node: RaftNode<some StateMachine>) async {
    for await _ in node.watch(\.effectiveMembership) {
      var backoff = Backoff(from: .seconds(1), upTo: .seconds(60))
      while await self.survey(below: self[self.id]) < self[self.id], !Task.isCancelled {
        await self.clock.sleep(for: backoff.next())
      }
    }
  }

  private var peers: [Member]? {
    self.members()?.filter { $0.id != self.id && $0.role == .replica }
  }

  private func recentSurvey() -> Task<Void, Never> {
    let now = self.clock.now()
    return self.state.withLock { state in
      if let survey = state.survey, now < survey.at + .seconds(2) { return survey.task }
      let task = Task(executorPreference: self.clock.taskExecutor) {
        let lowest = await self.survey(below: .max)
        self.state.withLock { $0.lowestConfirmed = lowest }
      }
      state.survey = (task, now)
      return task
    }
  }

  /// Asks the replicas that are not known to have this version, and returns the lowest of all.
  ///
  /// - Parameter lowest: 1 leaves out those that have never responded.
  private func survey(from lowest: UInt8 = 0, below version: UInt8) async -> UInt8 {
    guard let peers else { return .max }
    await withDiscardingTaskGroup { group in
      for peer in peers where (lowest..<version).contains(self[peer.id]) {
        group.addTask { await self.ask(peer) }
      }
    }
    let ids = (self.peers ?? peers).map(\.id) + [self.id]
    return self.state.withLock { state in
      // The ID of a removed member may return with another release.
      state.versions = state.versions.filter { ids.contains($0.key) }
      state.lowestKnown = state.versions.values.min() ?? 0
      state.isComplete = state.versions.count == ids.count
      return state.isComplete ? state.lowestKnown : 0
    }
  }

  private func ask(_ member: Member) async {
    // Writes may wait for this, and a member that has announced a version is asked only for changes.
    let limit = Duration.milliseconds(self[member.id] > 1 ? 300 : 1500)
    do {
      let response = try await self.caller.call(
        Calls.versions, [], at: member.address, member: member.id, within: limit)
      self[member.id] = max(response.first ?? 1, 1)
    } catch {
      // Releases that do not know the call have version 1.
      if case .unsupported = error { self[member.id] = 1 }
    }
  }
}
