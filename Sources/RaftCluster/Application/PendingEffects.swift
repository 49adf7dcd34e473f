import Raft
import RaftCollections
import RaftCoordination

/// The side effects of a state, with their indexes.
struct PendingEffects: Sendable {
  /// Older ones of those that were given up are dropped, unless their policy keeps them.
  static let givenUpMax = 1000
  /// The limit of the effects that their policy keeps; it is a rule of the log, and equal on all replicas.
  static let keptLoadMax: Int = 100_000

  private(set) var effects = SortedMap<Stamp, SideEffect>()
  private(set) var attempts = SortedMap<Stamp, Stamp>()
  private(set) var byName = SortedMap<Text, Stamp>()
  /// All effects, in the order in which they were asked for.
  private(set) var byOrder = SortedMap<UInt64, Stamp>()
  /// By their order, without those that their policy keeps.
  private(set) var givenUp = SortedMap<UInt64, Stamp>()
  /// How many effects of each queue are still tried.
  private(set) var queues = SortedMap<Text, Int>()
  /// The loads of those that are still tried.
  private(set) var backlog = QueueLoads()
  /// The loads of those that their policy keeps.
  private(set) var kept = QueueLoads()
  private(set) var keptCount: Int = 0
  /// How many of those that are still tried have failed before.
  private(set) var retryCount: Int = 0
  // The following is not replicated.
  private(set) var byteCount = 0
  private(set) var givenUpByteCount: Int = 0
  private(set) var changeCount = 0
  /// The load at which this replica finds the ``backlog`` full.
  var backlogMax: Int = .max
  /// The effects that have changed since the leader's ``Attempts`` last looked; `nil` if none follow them.
  var changed: [Stamp]?
  var losses: EffectLosses?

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

  /// Notes that an attempt begins.
  mutating func begin(_ stamp: Stamp) {
    guard self.effects[stamp]?.phase == .tried else { return }
    self.effects[stamp]?.isBegun = true
    self.effects[stamp]?.standing = []
  }

  /// Adds a new effect, and notes its ``SideEffect/Standing``.
  mutating func add(_ effect: SideEffect, as stamp: Stamp, isUnattempted: Bool) {
    self[stamp] = effect
    var standing: SideEffect.Standing = isUnattempted ? .unattempted : []
    if self.isOverShare(queueOf: effect) { standing.insert(.excess) }
    self.effects[stamp]?.standing = standing
  }

  /// Whether the effect's queue has a capacity and further effects, and holds too much of the backlog.
  func isOverShare(queueOf effect: SideEffect) -> Bool {
    guard let options = effect.options, let queue = options.queue, options.capacity < .max
    else { return false }
    return self.queues[Text(queue)] ?? 0 > 1
      && self.backlog.exceedsShare(queue, of: self.backlogMax)
  }

  /// Whether the policy of an effect keeps it when it is given up, and it fits among those that are kept.
  func wouldKeep(_ effect: SideEffect) -> Bool {
    guard effect.options?.keepsGivenUp == true else { return false }
    var loads: QueueLoads = self.kept
    loads.add(effect.keptLoad, to: effect.options?.queue)
    return loads.total <= Self.keptLoadMax
      && !loads.exceedsShare(effect.options?.queue, of: Self.keptLoadMax)
  }

  /// Removes an effect whose completion has been applied, unless it is kept.
  mutating func finishCompletion(of stamp: Stamp) {
    guard var effect = self.effects[stamp], effect.isKept else {
      self[stamp] = nil
      return
    }
    effect.phase = .givenUp
    effect.completionCount &+= 1
    self[stamp] = effect
  }

  private mutating func index(_ effect: SideEffect, as stamp: Stamp, isAdded: Bool) {
    let (value, sign) = (isAdded ? stamp : nil, isAdded ? 1 : -1)
    self.byteCount += sign * effect.byteCount
    self.byOrder[effect.order] = value
    if let name = effect.options?.name { self.byName[Text(name)] = value }
    if effect.isKept {
      self.kept.add(sign * effect.keptLoad, to: effect.options?.queue)
      self.keptCount += sign
    } else if effect.phase == .givenUp {
      self.givenUp[effect.order] = value
      self.givenUpByteCount += sign * effect.byteCount
    }
    guard effect.phase == .tried else { return }
    self.attempts[Stamp(time: effect.nextAttempt, number: effect.order)] = value
    if effect.nextAttempt > .epoch { self.retryCount += sign }
    let load: Int = ApplicationState.load(of: effect.bytes, effect.options)
    self.backlog.add(sign * load, to: effect.options?.queue)
    guard let queue = effect.options?.queue.map(Text.init) else { return }
    let count = (self.queues[queue] ?? 0) + sign
    self.queues[queue] = count > 0 ? count : nil
  }
}

extension PendingEffects {
  /// The effects in the order in which they were asked for; each is looked up only when it is reached.
  var oldestFirst: some Sequence<(stamp: Stamp, effect: SideEffect)> {
    self.byOrder.values.compactMap { stamp in self.effects[stamp].map { (stamp, $0) } }
  }
}
