import Raft
import RaftCollections
import RaftConcurrency
import Synchronization

/// Limits the total memory of the events that all groups of a host keep.
///
/// Each group keeps its newest events, even while it is idle, so thousands of groups could keep
/// gigabytes. The groups therefore report every change in the size of their events. When the total
/// exceeds the limit, the group that notices drops the host's oldest events, whichever groups they
/// belong to. So idle groups give way to active ones, and the subscribers of all groups can be
/// absent for equally long.
///
/// Invariant: while no group is applying an entry, the events take at most ``bytesMax``. Dropping
/// events is always safe, because only subscribers read them, and they detect the gap.
package final class EventBudget: Sendable {
  /// A group whose events count; the budget does not keep it alive.
  private struct Member: Sendable {
    weak var service: ApplicationService?
  }

  /// A group with the time of its oldest event, ordered by that time.
  private struct Oldest: Comparable {
    let time: Timestamp
    let number: UInt64
    let service: ApplicationService

    static func == (left: Self, right: Self) -> Bool {
      (left.time, left.number) == (right.time, right.number)
    }

    static func < (left: Self, right: Self) -> Bool {
      (left.time, left.number) < (right.time, right.number)
    }
  }

  /// Each pass frees `bytesMax / slackDivisor` more than necessary, because it must visit all
  /// groups.
  private static let slackDivisor: Int = 64

  package let bytesMax: Int
  private let total = Atomic<Int>(0)
  private let lastNumber = Atomic<UInt64>(0)
  private let isDropping = Atomic<Bool>(false)
  private let members = Guarded<[UInt64: Member]>([:])

  package init(bytesMax: Int) { self.bytesMax = max(bytesMax, 0) }

  /// The memory that the events of all groups take.
  package var byteCount: Int { self.total.load(ordering: .sequentiallyConsistent) }

  /// Returns a number for a new group, which no other group has had.
  func nextNumber() -> UInt64 { self.lastNumber.add(1, ordering: .relaxed).newValue }

  /// Adds a group that has no events yet.
  func add(_ service: ApplicationService, as number: UInt64) {
    self.members.withLock { $0[number] = Member(service: service) }
  }

  /// Removes a group, and subtracts the size of its events from the total.
  func remove(_ number: UInt64, releasing bytes: Int) {
    self.members.withLock { $0[number] = nil }
    self.count(-bytes)
  }

  /// Adds a change in the size of a group's events to the total; it is negative if they have
  /// shrunk.
  func count(_ bytes: Int) {
    guard bytes != 0 else { return }
    self.total.add(bytes, ordering: .sequentiallyConsistent)
  }

  /// Drops events while the total exceeds the limit, unless another thread is already doing so.
  ///
  /// The caller must not hold the lock of any group.
  func enforce() {
    // Check again after each pass, since other threads may have added events and left the work to
    // this one.
    while self.byteCount > self.bytesMax,
      !self.isDropping.exchange(true, ordering: .sequentiallyConsistent)
    {
      let target: Int = self.bytesMax - self.bytesMax / Self.slackDivisor
      let hasDropped: Bool = self.dropOldestEvents(freeing: self.byteCount - target)
      self.isDropping.store(false, ordering: .sequentiallyConsistent)
      guard hasDropped else { return }
    }
  }

  /// Drops the host's oldest events to free this many bytes, and returns whether it dropped any.
  private func dropOldestEvents(freeing bytes: Int) -> Bool {
    var queue = PriorityQueue<Oldest>()
    for (number, member) in self.members.withLock({ $0 }) {
      guard let service = member.service, let time = service.read({ $0.events.oldestTime })
      else { continue }
      queue.insert(Oldest(time: time, number: number, service: service))
    }
    var excess: Int = bytes
    while excess > 0, let first = queue.popMin() {
      let outcome: (freed: Int, oldest: Timestamp?) = first.service.dropEvents(
        through: queue.min?.time, freeing: excess)
      excess -= outcome.freed
      guard let time = outcome.oldest else { continue }
      queue.insert(Oldest(time: time, number: first.number, service: first.service))
    }
    return excess < bytes
  }
}
