import Raft
import RaftCollections
import RaftConcurrency
import Synchronization

/// Limits the memory of the events of all groups of a host.
///
/// Each group keeps its newest events, also while it is idle, so thousands of groups would keep gigabytes.
/// The groups therefore report each change of their events' size. When the total exceeds the limit, the
/// group that notices drops the oldest events of the host, whichever groups they belong to. So idle groups
/// give way to active ones, and subscribers of all groups may be absent for equally long.
///
/// Once no group is applying an entry, the events take at most ``bytesMax``. A replica may drop events
/// whenever it likes, since only subscribers read them, and those notice a gap.
package final class EventBudget: Sendable {
  /// A group whose events count; the budget does not keep it alive.
  private struct Member: Sendable {
    weak var service: ApplicationService?
  }

  /// The oldest event of a group.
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

  /// Dropping looks at all groups, so it frees one part in so many of the limit beyond the excess.
  private static let slackDivisor: Int = 64

  package let bytesMax: Int
  private let total = Atomic<Int>(0)
  private let lastNumber = Atomic<UInt64>(0)
  private let isDropping = Atomic<Bool>(false)
  private let members = Guarded<[UInt64: Member]>([:])

  package init(bytesMax: Int) { self.bytesMax = max(bytesMax, 0) }

  /// The memory that the events of all groups take.
  package var byteCount: Int { self.total.load(ordering: .sequentiallyConsistent) }

  /// A number that no other group has had.
  func nextNumber() -> UInt64 { self.lastNumber.add(1, ordering: .relaxed).newValue }

  /// Adds a group that has no events yet.
  func add(_ service: ApplicationService, as number: UInt64) {
    self.members.withLock { $0[number] = Member(service: service) }
  }

  /// Forgets a group, whose events take so many bytes.
  func remove(_ number: UInt64, releasing bytes: Int) {
    self.members.withLock { $0[number] = nil }
    self.count(-bytes)
  }

  /// Notes that the events of a group have grown by so many bytes, or shrunk.
  func count(_ bytes: Int) {
    guard bytes != 0 else { return }
    self.total.add(bytes, ordering: .sequentiallyConsistent)
  }

  /// Drops events if they exceed the limit, unless another thread does; hold no lock of a group.
  func enforce() {
    // Looking again finds the events of the threads that have left the work to this one.
    while self.byteCount > self.bytesMax,
      !self.isDropping.exchange(true, ordering: .sequentiallyConsistent)
    {
      let target: Int = self.bytesMax - self.bytesMax / Self.slackDivisor
      let hasDropped: Bool = self.dropOldestEvents(freeing: self.byteCount - target)
      self.isDropping.store(false, ordering: .sequentiallyConsistent)
      guard hasDropped else { return }
    }
  }

  /// Returns whether it has found any event to drop.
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
