import RaftCollections
import RaftConcurrency
import Synchronization

/// A queue from many threads to one worker task.
///
/// The worker takes one job at a time, so the caller that closes the queue can take back all
/// others. While the worker is idle, one calling thread at a time, the *guest*, can do work in its
/// place, which saves a task switch.
final class JobQueue<Job: Sendable>: Sendable {
  private struct State {
    var jobs = Deque<Job>()
    var waiter: UnsafeContinuation<Void, Never>?
    var isClosed = false
  }

  /// Which thread may do the worker's work.
  ///
  /// Guests enter and leave without the lock; all other changes are made under it.
  private enum Phase: UInt8, AtomicRepresentable {
    /// The worker, or no thread before the worker has waited for the first time.
    case working
    /// No thread: the worker waits.
    case waiting
    /// A guest is working.
    case borrowed
    /// A guest is working, and must wake the worker when it leaves.
    case borrowedWithWakeup
  }

  private let state = Guarded(State())
  private let phase = Atomic<Phase>(.working)

  /// The worker if it must be woken now; if a guest is working, the guest wakes it later.
  private func takeWaiter(_ state: inout State) -> UnsafeContinuation<Void, Never>? {
    guard let waiter = state.waiter else { return nil }
    while true {
      switch self.phase.load(ordering: .relaxed) {
      case .working: preconditionFailure("a worker waits and works")
      case .borrowedWithWakeup: return nil
      case .borrowed:
        let called = self.phase.compareExchange(
          expected: .borrowed, desired: .borrowedWithWakeup, ordering: .acquiringAndReleasing)
        if called.exchanged { return nil }
      case .waiting:
        let woken = self.phase.compareExchange(
          expected: .waiting, desired: .working, ordering: .acquiringAndReleasing)
        guard woken.exchanged else { continue }
        state.waiter = nil
        return waiter
      }
    }
  }

  /// Adds a job; `false` if the queue is closed.
  @discardableResult
  func add(_ job: Job) -> Bool {
    self.add(job) { _ in nil }
  }

  /// Adds a job, or merges it into the last waiting one; `false` if the queue is closed.
  @discardableResult
  func add(_ job: Job, mergedBy merge: (Job) -> Job?) -> Bool {
    let (isAdded, waiter) = self.state.withLock { state in
      guard !state.isClosed else { return (false, nil as UnsafeContinuation<Void, Never>?) }
      if let merged = state.jobs.last.flatMap(merge) {
        state.jobs[state.jobs.count - 1] = merged
      } else {
        state.jobs.append(job)
      }
      return (true, self.takeWaiter(&state))
    }
    waiter?.resume()
    return isAdded
  }

  /// Lets the calling thread do the worker's work until it calls `leave`; `false` unless the worker
  /// waits and the queue is empty.
  func enter() -> Bool {
    self.phase.compareExchange(
      expected: .waiting, desired: .borrowed, ordering: .acquiringAndReleasing
    ).exchanged
  }

  /// Ends the guest's work, and wakes the worker if there are jobs.
  func leave() {
    let left = self.phase.compareExchange(
      expected: .borrowed, desired: .waiting, ordering: .acquiringAndReleasing)
    guard !left.exchanged else { return }
    let waiter = self.state.withLock { state -> UnsafeContinuation<Void, Never>? in
      self.phase.store(.working, ordering: .releasing)
      return state.waiter.take()
    }
    waiter?.resume()
  }

  /// Replaces all waiting jobs by one.
  func replaceAll(with job: Job) {
    let waiter = self.state.withLock { state -> UnsafeContinuation<Void, Never>? in
      guard !state.isClosed else { return nil }
      state.jobs.removeAll()
      state.jobs.append(job)
      return self.takeWaiter(&state)
    }
    waiter?.resume()
  }

  /// Removes and returns all waiting jobs.
  func removeAll() -> [Job] {
    self.state.withLock { state in
      defer { state.jobs = Deque() }
      return Array(state.jobs)
    }
  }

  /// Closes the queue to new jobs; the worker still takes the waiting ones.
  func close() {
    let waiter = self.state.withLock { state in
      state.isClosed = true
      return self.takeWaiter(&state)
    }
    waiter?.resume()
  }

  /// Waits for a job and takes it; `nil` when the queue is closed and empty.
  func next() async -> Job? {
    while true {
      let (job, isClosed) = self.state.withLock { ($0.jobs.popFirst(), $0.isClosed) }
      if job != nil || isClosed { return job }
      await withUnsafeContinuation { self.park($0) }
    }
  }

  var isEmpty: Bool { self.state.withLock { $0.jobs.isEmpty } }

  /// Waits until there is a job; `false` when the queue is closed and empty.
  func waitForJob() async -> Bool {
    while true {
      let (isEmpty, isClosed) = self.state.withLock { ($0.jobs.isEmpty, $0.isClosed) }
      if !isEmpty || isClosed { return !isEmpty }
      await withUnsafeContinuation { self.park($0) }
    }
  }

  private func park(_ worker: UnsafeContinuation<Void, Never>) {
    let hasNews = self.state.withLock { state in
      guard state.jobs.isEmpty, !state.isClosed else { return true }
      state.waiter = worker
      self.phase.store(.waiting, ordering: .releasing)
      return false
    }
    if hasNews { worker.resume() }
  }
}
