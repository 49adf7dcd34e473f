import Raft
import RaftCollections
import RaftCoordination

/// What keeps the leader from starting attempts of side effects, or from firing timers.
///
/// An operator can pause all effects, or those of some queues. A state that is restored from a backup
/// begins with its effects and timers held, since the world has moved on without it: a payment may be
/// done, or a reservation may no longer be due to expire.
///
/// Holds are part of the replicated state, so they survive restarts and changes of the leader. They
/// decide only what a leader logs, and never what an entry does.
struct Holds: Sendable {
  /// Whether an operator has paused all side effects.
  var pausesAll: Bool = false
  /// Whether a restore holds all side effects and timers.
  var isAfterRestore: Bool = false
  /// The queues that an operator has paused.
  var queues = SortedMap<Text, Void>()

  var isEmpty: Bool { !self.holdsAllEffects && self.queues.isEmpty }
  var holdsAllEffects: Bool { self.pausesAll || self.isAfterRestore }

  /// Returns whether no attempt of this side effect may begin.
  func includes(_ effect: SideEffect) -> Bool {
    self.holdsAllEffects || effect.options?.queue.map { self.queues[Text($0)] != nil } == true
  }

  /// Pauses a queue, or with `nil` all side effects.
  mutating func pause(_ queue: String?) {
    guard let queue else {
      self.pausesAll = true
      return
    }
    self.queues[Text(queue)] = ()
  }

  /// Ends the pause of a queue, or with `nil` all holds.
  mutating func resume(_ queue: String?) {
    guard let queue else {
      self = Holds()
      return
    }
    self.queues[Text(queue)] = nil
  }
}

/// The holds of a replica, as operators see them.
package struct HoldSummary: Hashable, Sendable, Codable {
  private static var queuesMax: Int { 20 }

  package let pausesAll: Bool
  package let isAfterRestore: Bool
  /// The first of the paused queues, and the number of all.
  package let queues: [String]
  package let queueCount: Int

  /// `nil` if nothing is held.
  init?(_ holds: Holds) {
    guard !holds.isEmpty else { return nil }
    self.pausesAll = holds.pausesAll
    self.isAfterRestore = holds.isAfterRestore
    self.queues = holds.queues.keys.prefix(Self.queuesMax).map { EffectList.shortened($0.string) }
    self.queueCount = holds.queues.count
  }

  /// A sentence that says what is held; it names no queue, since those may be named after customers.
  package var text: String {
    if self.isAfterRestore { return "effects and timers are held since a restore" }
    if self.pausesAll { return "all effects are paused" }
    return "the effects of \(self.queueCount) queue\(self.queueCount == 1 ? "" : "s") are paused"
  }
}

extension ApplicationState {
  /// Holds the side effects and timers of a state that was restored at this time, if any would act at once.
  mutating func holdPendingWork(restoredAt time: Timestamp) {
    var eventual: ApplicationState = self
    for cause in self.unconfirmed.causes { eventual.apply(cause) }
    self.holds.isAfterRestore =
      eventual.effects.contains { $0.value.phase != .givenUp }
      || eventual.timers.first.map { $0.key.time <= time } == true
  }
}

extension ApplicationRunner {
  /// Pauses the side effects of a queue, or all of them.
  package func pauseEffects(in queue: String?, within limit: Duration) async throws(ClusterError) {
    let deadline: Deadline = self.node.clock.deadline(in: limit)
    _ = try await self.current(within: limit)
    guard await self.forwarding.versions.isLackedByNone(.holds) else {
      throw ClusterError(.unsupported, "a pause needs release 0.8.0 of the library on all members")
    }
    try await self.changeHolds(by: .pause(queue: queue), until: deadline)
  }

  /// Ends the pause of a queue, or all holds.
  package func resumeEffects(in queue: String?, within limit: Duration) async throws(ClusterError) {
    let deadline: Deadline = self.node.clock.deadline(in: limit)
    let application: ApplicationService = try await self.current(within: limit)
    // Release 0.7.0 cannot read the entry. After a rollback to it, only some replicas may have a hold.
    if application.holds == nil, await !self.forwarding.versions.isLackedByNone(.holds) { return }
    try await self.changeHolds(by: .resume(queue: queue), until: deadline)
  }

  private func changeHolds(by entry: ApplicationEntry, until deadline: Deadline)
    async throws(ClusterError)
  {
    let _: Bool = try await self.forwarding.write(
      WriteEnvelope(.application(entry)), within: max(deadline.remaining, .zero))
  }
}
