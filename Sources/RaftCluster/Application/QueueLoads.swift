import RaftCollections
import RaftCoordination

/// How much each queue of side effects holds of a room that all share.
///
/// A fixed share would waste the room of few queues, and let many queues fill it. So a queue may hold as much as is
/// still free: one gets half of the room, and two that grow together a third each. Some room always remains for the
/// next queue. A queue with a sixteenth of the room is never blamed, since others must have filled it.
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

  /// Whether a queue holds more than its share of a room of this size.
  func exceedsShare(_ queue: String?, of room: Int) -> Bool {
    let load: Int = queue.map { self.byQueue[Text($0)] ?? 0 } ?? self.withoutQueue
    return load > max(room - self.total, room / 16)
  }
}
