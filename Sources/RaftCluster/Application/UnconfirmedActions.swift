import Raft
import RaftCollections
import RaftCoordination

/// The actions of the applied commands that are not confirmed yet.
struct UnconfirmedActions: Sendable {
  private(set) var causes = Deque<Cause>()
  private(set) var byteCount = 0
  private(set) var effectLoads = QueueLoads()
  private(set) var timerLoad: Int = 0
  /// When the first timer is due that the commands of timers have set.
  private(set) var earliestSuccessor: Timestamp?
  /// How often each ID of a timer is set or cancelled.
  private var timerIDs = SortedMap<Text, Int>()
  private var recurrences = SortedMap<Text, [Recurrence: Int]>()

  var effectLoad: Int { self.effectLoads.total }

  func replaces(_ timer: ApplicationState.Timer, at due: Stamp) -> Bool {
    guard let id = timer.id.map(Text.init) else { return false }
    return self.timerIDs[id] != nil
      || self.recurrences[id]?.keys.contains { $0.replaces(timer, at: due) } == true
  }

  /// Whether a timer with this ID is set or cancelled.
  func mentions(timer id: String) -> Bool {
    self.timerIDs[Text(id)] != nil || self.recurrences[Text(id)] != nil
  }

  func cancels(_ effect: SideEffect) -> Bool {
    effect.options?.name.map { self.timerIDs[Text(Action.timerID(ofEffect: $0))] != nil } ?? false
  }

  mutating func append(_ cause: Cause) {
    self.causes.append(cause)
    self.count(cause, 1)
    if cause.timer != nil { self.earliestSuccessor.lower(to: cause.earliestTimer) }
  }

  @discardableResult
  mutating func remove(through index: LogIndex) -> [Cause] {
    var removed: [Cause] = []
    while let first = self.causes.first, first.index <= index {
      removed.append(self.causes.removeFirst())
      self.count(first, -1)
    }
    if self.causes.isEmpty { self = Self() }
    if self.earliestSuccessor != nil {
      self.earliestSuccessor = self.causes.lazy.filter { $0.timer != nil }
        .compactMap(\.earliestTimer).min()
    }
    return removed
  }

  private mutating func count(_ cause: Cause, _ sign: Int) {
    self.byteCount += sign * cause.byteCount
    for action in cause.actions ?? [] {
      if case let load = action.effectLoad, load > 0 {
        self.effectLoads.add(sign * load, to: action.queue)
      }
      self.timerLoad += sign * action.timerLoad
      if let recurrence = action.recurrence {
        var counts = self.recurrences.removeValue(forKey: Text(recurrence.id)) ?? [:]
        let count = (counts[recurrence] ?? 0) + sign
        counts[recurrence] = count > 0 ? count : nil
        if !counts.isEmpty { self.recurrences[Text(recurrence.id)] = counts }
      }
      guard let id = action.timerID.map(Text.init) else { continue }
      let count = (self.timerIDs[id] ?? 0) + sign
      self.timerIDs[id] = count > 0 ? count : nil
    }
  }
}

/// The leader's record in the confirmations that a replica has read, but not applied yet.
///
/// Whether a timer fires depends on the commands just before its entry, whose record follows that entry.
/// A replay looks ahead, so that the record decides this, and not a build that would ask for other actions.
struct ForeseenActions: Sendable {
  var parts = ConfirmationParts()
  /// The record has no gap through this index.
  private(set) var through: LogIndex = 0
  private var reached = UnconfirmedActions()
  private var ahead = Deque<Cause>()
  /// The commands of which the record has only a hash.
  private var hashed: [LogIndex] = []

  mutating func add(_ entry: ApplicationEntry, after confirmed: LogIndex?) {
    let confirmation: Confirmation? =
      switch entry {
      case .confirmation(let whole): whole
      case .part(let part): try? self.parts.add(part)
      default: nil
      }
    let known = max(self.through, confirmed ?? 0)
    guard let confirmation, confirmation.after <= known else { return }
    for cause in confirmation.causes where cause.index > known {
      if cause.actions == nil { self.hashed.append(cause.index) } else { self.ahead.append(cause) }
    }
    self.through = max(known, confirmation.through)
  }

  /// The recorded actions of the commands through this one; `nil` if the record is not known so far.
  mutating func actions(through last: LogIndex) -> UnconfirmedActions? {
    guard last <= self.through, last < self.hashed.first ?? last.next else { return nil }
    while self.ahead.first?.index ?? last.next <= last {
      self.reached.append(self.ahead.removeFirst())
    }
    return self.reached
  }

  mutating func remove(through index: LogIndex) {
    self.reached.remove(through: index)
    self.hashed.removeAll { $0 <= index }
    while self.ahead.first?.index ?? index.next <= index { self.ahead.removeFirst() }
  }
}

extension Timestamp? {
  /// Keeps the earlier of the two.
  mutating func lower(to other: Timestamp?) {
    if let other { self = Swift.min(self ?? other, other) }
  }
}
