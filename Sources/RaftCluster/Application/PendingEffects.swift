import Raft
import RaftCollections
import RaftCoordination

/// The side effects of an ``ApplicationState``, with the indexes and totals that are derived from
/// them.
///
/// Scheduling, admission and status must not scan all effects. So every change that affects an
/// index or a total goes through the subscript, which keeps them consistent with ``effects``.
struct PendingEffects: Sendable {
  /// How many given-up effects the entries of release 0.7.0 retain before the oldest is dropped.
  ///
  /// Effects whose retry policy keeps them do not count.
  static let formerGivenUpMax = 1000
  /// The limit for the total ``SideEffect/keptLoad`` of the effects that their retry policy keeps.
  ///
  /// It affects what entries do, so it must be equal on all replicas.
  static let keptLoadMax: Int = 100_000

  private(set) var effects = SortedMap<Stamp, SideEffect>()
  /// The effects that are still being tried, by the time of their next attempt.
  private(set) var attempts = SortedMap<Stamp, Stamp>()
  /// The effects that have a name, by that name.
  private(set) var byName = SortedMap<Text, Stamp>()
  /// All effects by sequence number, which is the order of their requests.
  private(set) var byOrder = SortedMap<UInt64, Stamp>()
  /// The given-up effects by sequence number, except those that their retry policy keeps.
  private(set) var givenUp = SortedMap<UInt64, Stamp>()
  /// The number of effects in each queue that are still being tried.
  private(set) var queues = SortedMap<Text, Int>()
  /// The load of the effects that are still being tried, by queue.
  private(set) var backlog = QueueLoads()
  /// The same with the effects in ``givenUp``, which no other limit bounds.
  private(set) var unfinished = QueueLoads()
  /// The part of the ``backlog`` that waits for a retry.
  private(set) var retried = QueueLoads()
  /// The load of the ended effects that their retry policy keeps, by queue.
  private(set) var kept = QueueLoads()
  /// The number of ended effects that their retry policy keeps.
  private(set) var keptCount: Int = 0
  /// The number of effects that are still being tried, and have failed before.
  private(set) var retryCount: Int = 0
  // The following properties are not replicated.
  /// The approximate size of all effects, in bytes.
  private(set) var byteCount = 0
  /// Counts the changes through the subscript, so that a caller can detect that there were any.
  private(set) var changeCount = 0
  /// The load at which this replica considers the ``backlog`` full.
  var backlogMax: Int = .max
  /// The effects that have changed since the leader's ``Attempts`` last read them.
  ///
  /// It is `nil` while no leader task is following the changes.
  var changed: [Stamp]?
  /// The effects that were given up since the ``ApplicationService`` last took this summary.
  var losses: EffectLosses?

  /// Accesses an effect, and updates all indexes and totals when it is set or removed.
  subscript(stamp: Stamp) -> SideEffect? {
    get { self.effects[stamp] }
    set {
      if let former = self.effects[stamp] { self.index(former, as: stamp, isAdded: false) }
      if let newValue { self.index(newValue, as: stamp, isAdded: true) }
      self.effects[stamp] = newValue
      self.changeCount &+= 1
      self.changed?.append(stamp)
    }
  }

  /// Records the start of an attempt, unless the effect is no longer being tried.
  mutating func begin(_ stamp: Stamp) {
    guard self.effects[stamp]?.phase == .tried else { return }
    self.effects[stamp]?.isBegun = true
    self.effects[stamp]?.standing = []
  }

  /// Adds a new effect, and records its ``SideEffect/Standing``.
  mutating func add(_ effect: SideEffect, as stamp: Stamp, isUnattempted: Bool) {
    self[stamp] = effect
    var standing: SideEffect.Standing = isUnattempted ? .unattempted : []
    if self.isOverShare(queueOf: effect) { standing.insert(.excess) }
    self.effects[stamp]?.standing = standing
  }

  /// Returns whether the effect's queue holds more than its share of the backlog.
  ///
  /// That applies only to a queue that has a capacity and more than one effect.
  func isOverShare(queueOf effect: SideEffect) -> Bool {
    guard let options = effect.options, let queue = options.queue, options.capacity < .max
    else { return false }
    return self.queues[Text(queue)] ?? 0 > 1
      && self.backlog.exceedsShare(queue, of: self.backlogMax)
  }

  /// Returns whether the effect would be kept if it were given up now.
  ///
  /// Its retry policy must ask for that, and it must fit both ``keptLoadMax`` and its queue's share
  /// of that limit.
  func wouldKeep(_ effect: SideEffect) -> Bool {
    guard effect.options?.keepsGivenUp == true else { return false }
    var loads: QueueLoads = self.kept
    loads.add(effect.keptLoad, to: effect.options?.queue)
    return loads.total <= Self.keptLoadMax
      && !loads.exceedsShare(effect.options?.queue, of: Self.keptLoadMax)
  }

  /// Removes an effect whose completion has been applied, or marks it as given up if it is kept.
  mutating func finishCompletion(of stamp: Stamp) {
    guard var effect = self.effects[stamp], effect.isKept else {
      self[stamp] = nil
      return
    }
    effect.phase = .givenUp
    effect.completionCount &+= 1
    self[stamp] = effect
  }

  /// Adds an effect to all indexes and totals, or removes it from them.
  private mutating func index(_ effect: SideEffect, as stamp: Stamp, isAdded: Bool) {
    let value: Stamp? = isAdded ? stamp : nil
    let sign: Int = isAdded ? 1 : -1
    self.byteCount += sign * effect.byteCount
    let load: Int = sign * ApplicationState.load(of: effect.bytes, effect.options)
    self.byOrder[effect.order] = value
    if let name = effect.options?.name { self.byName[Text(name)] = value }
    if effect.isKept {
      self.kept.add(sign * effect.keptLoad, to: effect.options?.queue)
      self.keptCount += sign
    } else if effect.phase == .givenUp {
      self.givenUp[effect.order] = value
      self.unfinished.add(load, to: effect.options?.queue)
    }
    guard effect.phase == .tried else { return }
    self.attempts[Stamp(time: effect.nextAttempt, number: effect.order)] = value
    if effect.nextAttempt > .epoch {
      self.retryCount += sign
      self.retried.add(load, to: effect.options?.queue)
    }
    self.backlog.add(load, to: effect.options?.queue)
    self.unfinished.add(load, to: effect.options?.queue)
    guard let queue = effect.options?.queue.map(Text.init) else { return }
    let count = (self.queues[queue] ?? 0) + sign
    self.queues[queue] = count > 0 ? count : nil
  }
}

extension PendingEffects {
  /// The effects in the order of their requests, as a lazy sequence.
  var oldestFirst: some Sequence<(stamp: Stamp, effect: SideEffect)> {
    self.byOrder.values.compactMap { stamp in self.effects[stamp].map { (stamp, $0) } }
  }
}
