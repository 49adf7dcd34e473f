package import Raft
import RaftConcurrency
import Synchronization

/// Counts the calls that wait for something, and rejects new ones while that is overloaded.
///
/// It is an ``OverloadDetector`` for calls from any thread. A call that finds few others takes no
/// lock, and does not read the clock.
package final class CallGate: Sendable {
  private let subject: String
  private let clock: any NodeClock
  private let enteredCount = Atomic<Int>(0)
  private let servedCount = Atomic<Int>(0)
  private let abandonedCount = Atomic<Int>(0)
  private let hasRejected = Atomic<Bool>(false)
  private let detector = Guarded(OverloadDetector())

  /// Creates a gate.
  ///
  /// - Parameters:
  ///   - subject: A plural by which its errors name the calls, such as "queries".
  ///   - clock: Measures the pace of the calls.
  ///   - lengthMin: How many calls must wait for rejections to begin.
  package init(for subject: String, clock: any NodeClock, lengthMin: Int = 0) {
    self.subject = subject
    self.clock = clock
    self.detector.withLock { $0.lengthMin = lengthMin }
  }

  /// Whether a call has been rejected within the last second.
  package var isShedding: Bool {
    guard self.hasRejected.load(ordering: .relaxed) else { return false }
    let now: Instant = self.clock.now()
    let isShedding: Bool = self.detector.withLock { $0.isShedding(at: now) }
    if !isShedding { self.hasRejected.store(false, ordering: .relaxed) }
    return isShedding
  }

  /// Counts a call until ``leave(isServed:)``, or throws `overloaded`.
  ///
  /// - Parameters:
  ///   - limit: The time limit of the call.
  ///   - runningMax: How many calls are served at once; so many and two more are always admitted.
  package func enter(within limit: Duration, runningMax: Int = 1) throws(ClusterError) {
    let served: Int = self.servedCount.load(ordering: .relaxed)
    let left: Int = served + self.abandonedCount.load(ordering: .relaxed)
    let waiting: Int = self.enteredCount.wrappingAdd(1, ordering: .relaxed).oldValue - left
    guard waiting >= runningMax + 2 else { return }
    let now: Instant = self.clock.now()
    let isAdmitted: Bool = self.detector.withLock { detector in
      detector.admits(within: limit, at: now) { self.counts }
    }
    guard !isAdmitted else { return }
    self.hasRejected.store(true, ordering: .relaxed)
    self.leave(isServed: false)
    throw .busy(with: self.subject)
  }

  /// Stops counting a call.
  ///
  /// - Parameter isServed: `false` if it has ended without its turn, as after a timeout.
  package func leave(isServed: Bool) {
    if isServed {
      self.servedCount.wrappingAdd(1, ordering: .relaxed)
    } else {
      self.abandonedCount.wrappingAdd(1, ordering: .relaxed)
    }
  }

  /// The counts without the call that is entering.
  private var counts: OverloadDetector.Counts {
    let entered: Int = self.enteredCount.load(ordering: .relaxed) - 1
    let served: Int = self.servedCount.load(ordering: .relaxed)
    return (max(entered - served - self.abandonedCount.load(ordering: .relaxed), 0), served)
  }
}
