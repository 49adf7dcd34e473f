/// Identifies an event of a ``TimerQueue``, to cancel it.
public struct TimerKey: Hashable, Comparable, Sendable {
  @usableFromInline let time: Int64
  @usableFromInline let sequence: Int
  @usableFromInline let slot: Int

  @inlinable
  init(time: Int64, sequence: Int, slot: Int) {
    (self.time, self.sequence, self.slot) = (time, sequence, slot)
  }

  /// Whether the left event is due first.
  @inlinable
  public static func < (left: TimerKey, right: TimerKey) -> Bool {
    left.time != right.time ? left.time < right.time : left.sequence < right.sequence
  }
}

/// Events ordered by time, then by insertion; used by the event loop and both simulators.
///
/// The heap holds only keys, while each event stays in its slot. The key of a cancelled event is
/// dropped when it reaches the top, or when such keys outnumber the others.
public struct TimerQueue<Event> {
  @usableFromInline var keys = PriorityQueue<TimerKey>()
  @usableFromInline var events: [Event?] = []
  /// The sequence number of the event in each slot; 0 if the slot is free.
  @usableFromInline var sequences: [Int] = []
  @usableFromInline var freeSlots: [Int] = []
  @usableFromInline var lastSequence = 0

  /// Creates an empty queue.
  public init() {}

  /// The number of pending events.
  @inlinable public var count: Int { self.events.count - self.freeSlots.count }
  /// The time of the next event.
  @inlinable public var nextTime: Int64? { self.keys.min?.time }

  /// Whether a pending event satisfies the predicate.
  @inlinable
  public func contains(where predicate: (Event) -> Bool) -> Bool {
    self.events.contains { $0.map(predicate) ?? false }
  }

  /// Schedules an event.
  @inlinable @discardableResult
  public mutating func add(_ event: Event, at time: Int64) -> TimerKey {
    let slot = self.freeSlots.popLast() ?? self.events.count
    if slot == self.events.count {
      self.events.append(nil)
      self.sequences.append(0)
    }
    self.lastSequence += 1
    self.events[slot] = event
    self.sequences[slot] = self.lastSequence
    let key = TimerKey(time: time, sequence: self.lastSequence, slot: slot)
    self.keys.insert(key)
    return key
  }

  /// Removes and returns an event; `nil` if it is no longer pending.
  @inlinable @discardableResult
  public mutating func remove(_ key: TimerKey) -> Event? {
    guard self.isPending(key) else { return nil }
    self.sequences[key.slot] = 0
    self.freeSlots.append(key.slot)
    while let first = self.keys.min, !self.isPending(first) { self.keys.popMin() }
    if self.keys.unordered.count > 2 * self.count + 64 {
      self.keys = PriorityQueue(self.keys.unordered.filter { self.isPending($0) })
    }
    return self.events[key.slot].take()
  }

  /// Removes and returns the next event, unless it is later than `limit`.
  @inlinable
  public mutating func next(through limit: Int64 = .max) -> (time: Int64, event: Event)? {
    guard let key = self.keys.min, key.time <= limit else { return nil }
    return self.remove(key).map { (key.time, $0) }
  }

  @inlinable
  func isPending(_ key: TimerKey) -> Bool {
    key.slot < self.sequences.count && self.sequences[key.slot] == key.sequence
  }
}
