import Synchronization

/// A lock-free table of the calls that are running on a server or host.
///
/// Any thread can list the calls, even while the threads that run them are stuck. A call claims a
/// slot by setting its `subject`, and frees it by clearing that. The slot's `start` is set only
/// while the subject is valid. So a reader that sees the same start before and after reading the
/// subject has read one consistent call.
///
/// If all slots are taken, a call is still measured, but is not listed until it ends.
struct CallSlots: ~Copyable, @unchecked Sendable {
  /// A running call.
  struct Call: Hashable {
    let name: CallName
    /// The number of its replica at the ``CallMonitor``.
    let replica: Int
    let start: Int64
  }

  private struct Slot: ~Copyable {
    /// Identifies the call, or is 0 if the slot is free.
    ///
    /// The high half is the replica's number, and the low half is the name's index plus one.
    let subject = Atomic<UInt64>(0)
    let start = Atomic<Int64>(CallSlots.noStart)
  }

  /// The number of slots: a power of two, and more than the threads of a host that can run calls.
  static var count: Int { 256 }
  private static var noStart: Int64 { .min }

  private let slots: UnsafeMutablePointer<Slot>

  init() {
    self.slots = .allocate(capacity: Self.count)
    for index in 0..<Self.count { (self.slots + index).initialize(to: Slot()) }
  }

  deinit {
    self.slots.deinitialize(count: Self.count)
    self.slots.deallocate()
  }

  /// Claims a slot for a call, and returns its index; `nil` if none is free.
  @inline(__always)
  func claim(for call: Call) -> Int? {
    let subject: UInt64 =
      UInt64(truncatingIfNeeded: call.replica) &<< 32
      | UInt64(truncatingIfNeeded: call.name.index &+ 1)
    for step in 0..<Self.count {
      // Replicas begin at different slots, so the first one is usually free.
      let index: Int = (call.replica &+ step) & (Self.count - 1)
      let isClaimed: Bool = self.slots[index].subject
        .compareExchange(expected: 0, desired: subject, ordering: .acquiringAndReleasing).exchanged
      guard isClaimed else { continue }
      self.slots[index].start.store(call.start, ordering: .releasing)
      return index
    }
    return nil
  }

  @inline(__always)
  func release(_ index: Int) {
    self.slots[index].start.store(Self.noStart, ordering: .relaxed)
    self.slots[index].subject.store(0, ordering: .releasing)
  }

  /// The running calls that began no later than `limit`.
  func calls(begunThrough limit: Int64) -> [Call] {
    var calls: [Call] = []
    for index in 0..<Self.count {
      let start: Int64 = self.slots[index].start.load(ordering: .acquiring)
      guard start != Self.noStart, start <= limit else { continue }
      let subject: UInt64 = self.slots[index].subject.load(ordering: .acquiring)
      guard subject != 0, self.slots[index].start.load(ordering: .relaxed) == start else {
        continue
      }
      let name = CallName(index: Int(subject & 0xFFFF_FFFF) - 1)
      calls.append(Call(name: name, replica: Int(subject >> 32), start: start))
    }
    return calls
  }
}
