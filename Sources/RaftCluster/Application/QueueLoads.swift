import RaftCollections
import RaftCoordination

/// Tracks how much of a shared limit each queue of side effects uses, and decides its fair share.
///
/// Fixed shares would waste capacity when there are few queues, and let many queues exhaust it. So
/// a queue may hold as much as is still free: a single queue gets half of the limit, and two that
/// grow together get a third each. That leaves capacity for the next queue. A queue with at most a
/// sixteenth of the limit never exceeds its share, since other queues must have used up the rest.
struct QueueLoads: Sendable {
  private(set) var total: Int = 0
  private var byQueue = SortedMap<Text, Int>()
  private var withoutQueue: Int = 0

  /// Adds a load, or removes it if it is negative; the effects without a queue count as one queue.
  mutating func add(_ load: Int, to queue: String?) {
    self.total += load
    guard let queue = queue.map(Text.init) else {
      self.withoutQueue += load
      return
    }
    let sum: Int = (self.byQueue[queue] ?? 0) + load
    assert(sum >= 0, "a load was removed that was never added")
    self.byQueue[queue] = sum > 0 ? sum : nil
  }

  /// The load of a queue.
  subscript(queue: String?) -> Int {
    queue.map { self.byQueue[Text($0)] ?? 0 } ?? self.withoutQueue
  }

  /// Returns whether a queue holds more than its share of the limit `room`.
  func exceedsShare(_ queue: String?, of room: Int) -> Bool {
    self[queue] > max(room - self.total, room / 16)
  }
}
