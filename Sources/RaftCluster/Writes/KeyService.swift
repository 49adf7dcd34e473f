package import Raft
import RaftConcurrency
import Synchronization

/// What the idempotency keys of a server, or of all groups of a host, share: the limit, warnings, gauges,
/// and the knowledge whether all members can read the newest version of the state, and apply effects.
package final class KeyService: Sendable {
  /// The size of one table, for any thread.
  final class Gauge: Sendable {
    let count = Atomic(0)
    /// The limit that the log has named; 0 if none.
    let keysMax = Atomic(0)
  }

  private struct State {
    /// The members whose last response showed that they read the newest version.
    var confirmed: Set<NodeID> = []
    /// The members whose last response showed that they do not; `nil` before the first survey ends.
    var older: Set<NodeID>?
    /// The last survey that a write has asked for, when it began, and its result.
    var survey: (task: Task<Bool, Never>, at: Instant)?
    var verdict: Bool?
    var warnings: Set<String> = []
    var gauges: [ObjectIdentifier: Gauge] = [:]
  }

  /// The name of the service call, which earlier releases do not know.
  static let call = "keys"

  package let keysMax: Int
  private let id: NodeID
  private let members: @Sendable () -> [Member]
  private let caller: any ServiceCaller
  private let clock: any NodeClock
  private let logger: NodeLogger
  private let state = Guarded(State())

  /// Creates it for the node of a server, or of a host's registry.
  package init(
    _ node: RaftNode<some StateMachine>, caller: any ServiceCaller, keysMax: Int, logger: NodeLogger
  ) {
    self.keysMax = min(max(keysMax, 0), KeyTable.keysMaxRange.upperBound)
    (self.id, self.caller, self.clock, self.logger) = (node.id, caller, node.clock, logger)
    self.members = { node.metrics.effectiveMembership.membership?.members ?? [] }
  }

  /// The keys of all tables, and how much of its limit the fullest one uses.
  package var usage: (count: Int, percent: Int) {
    self.state.withLock { Array($0.gauges.values) }.reduce((0, 0)) { usage, gauge in
      let (count, named) = (
        gauge.count.load(ordering: .relaxed), gauge.keysMax.load(ordering: .relaxed)
      )
      let limit = named > 0 ? self.keysMax : min(self.keysMax, KeyTable.releasedKeysMax)
      return (usage.0 + count, max(usage.1, count * 100 / max(limit, 1)))
    }
  }

  func add(_ gauge: Gauge) { self.state.withLock { $0.gauges[ObjectIdentifier(gauge)] = gauge } }

  func remove(_ gauge: Gauge) { self.state.withLock { $0.gauges[ObjectIdentifier(gauge)] = nil } }

  func warnOnce(_ message: String, _ field: String, _ value: String) {
    guard self.state.withLock({ $0.warnings.insert(message + value).inserted }) else { return }
    self.logger.log(.warning, message, [field: value])
  }

  /// The limit that the next envelope for this table names; `nil` while it needs none, or must have none.
  ///
  /// The first limit in the log ends the possibility of a rollback, so it comes as late as is safe.
  func limit(for table: Gauge) async -> Int? {
    guard table.keysMax.load(ordering: .relaxed) == 0 else { return self.keysMax }
    guard
      self.keysMax < KeyTable.releasedKeysMax
        || table.count.load(ordering: .relaxed) >= KeyTable.releasedKeysMax / 2
    else { return nil }
    let consequence = "the limit of idempotency keys stays at a million"
    return await self.haveAllMembersUpgraded(or: consequence) ? self.keysMax : nil
  }

  /// Whether all members have confirmed the newest version; if not, it warns of the consequence.
  func haveAllMembersUpgraded(or consequence: String) async -> Bool {
    let survey = self.recentSurvey(consequence)
    // After a failure, writes do not wait for members that may be down.
    guard self.state.withLock({ $0.verdict != false }) else { return false }
    return await survey.value
  }

  /// The members that have responded as an older release; those that are down are not waited for.
  func olderMembers() async -> [NodeID] {
    guard self.state.withLock({ $0.older?.isEmpty != true }) else { return [] }
    _ = await self.recentSurvey(nil).value
    let older = self.state.withLock { $0.older } ?? []
    return self.members().map(\.id).filter(older.contains)
  }

  private func recentSurvey(_ consequence: String?) -> Task<Bool, Never> {
    let now = self.clock.now()
    return self.state.withLock { state in
      if let survey = state.survey, now < survey.at + .seconds(2) { return survey.task }
      let task = Task(executorPreference: self.clock.taskExecutor) {
        await self.decide(consequence)
      }
      state.survey = (task, now)
      return task
    }
  }

  private func decide(_ consequence: String?) async -> Bool {
    let lacking = await self.survey(isComplete: true)
    self.state.withLock { $0.verdict = lacking?.isEmpty ?? $0.verdict }
    guard let lacking, !lacking.isEmpty else { return lacking != nil }
    guard let consequence else { return false }
    self.warnOnce(
      "\(consequence) until these members are upgraded, started or removed", "members",
      lacking.map { "\($0)" }.joined(separator: ", "))
    return false
  }

  /// Asks each member until it has confirmed once, so that it blocks nothing if it is down later.
  func run(beside node: RaftNode<some StateMachine>) async {
    for await _ in node.watch(\.effectiveMembership) {
      var pause = Duration.seconds(1)
      while await self.survey(isComplete: false)?.isEmpty == false, !Task.isCancelled {
        await self.clock.sleep(for: pause)
        pause = min(pause * 2, .seconds(60))
      }
    }
  }

  /// Asks all members or the unconfirmed ones, and returns those that remain so; `nil` without members.
  private func survey(isComplete: Bool) async -> [NodeID]? {
    guard case let members = self.members(), !members.isEmpty else { return nil }
    let others = members.filter { $0.id != self.id && $0.role == .replica }
    let responses = await withTaskGroup(of: (NodeID, Bool?).self) { group in
      for member in others where isComplete || !self.hasConfirmed(member.id) {
        group.addTask { (member.id, await self.isCurrent(member)) }
      }
      return await group.reduce(into: [NodeID: Bool]()) { $0[$1.0] = $1.1 }
    }
    self.state.withLock { state in
      let older = others.map(\.id).filter {
        responses[$0].map(!) ?? state.older?.contains($0) == true
      }
      state.older = Set(older)
    }
    return others.map(\.id).filter { !self.hasConfirmed($0) }
  }

  func hasConfirmed(_ member: NodeID) -> Bool {
    self.state.withLock { $0.confirmed.contains(member) }
  }

  /// Whether the member reads the newest version; `nil` if it does not respond.
  private func isCurrent(_ member: Member) async -> Bool? {
    // Writes may wait for this, and a confirmed member is asked only to notice a rollback.
    let limit = Duration.milliseconds(self.hasConfirmed(member.id) ? 300 : 1500)
    do {
      let reply = try await self.caller.call(
        Self.call, [], at: member.address, member: member.id, within: limit)
      guard reply.first ?? 0 >= ServiceState.version else { return false }
      self.state.withLock { _ = $0.confirmed.insert(member.id) }
      return true
    } catch {
      guard case .unsupported = error else { return nil }
      self.state.withLock { _ = $0.confirmed.remove(member.id) }
      return false
    }
  }
}
