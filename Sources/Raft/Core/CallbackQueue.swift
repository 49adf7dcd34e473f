import RaftConcurrency
import Synchronization

/// Calls the responders of submitted commands, in order, in a task of its own, so that the
/// application's code never delays the core or the machine.
@usableFromInline
final class CallbackQueue: Sendable {
  private let queue = JobQueue<@Sendable () -> Void>()
  private let count = Atomic<Int>(0)
  /// The task, from the first notice on.
  private let deliveryTask = Guarded<Task<Void, Never>?>(nil)
  /// The executor that this task prefers.
  let executor = Guarded<(any TaskExecutor)?>(nil)
  private let hasMessenger = Atomic(false)

  @usableFromInline
  init() {}

  /// About how many bytes of memory the waiting notices take.
  var byteCount: Int { self.count.load(ordering: .relaxed) * 256 }

  /// Adds a notice after all earlier ones; after `close`, it is called at once.
  @usableFromInline
  func add(_ notice: @escaping @Sendable () -> Void) {
    self.count.wrappingAdd(1, ordering: .relaxed)
    if !self.hasMessenger.load(ordering: .relaxed) {
      let executor = self.executor.withLock { $0 }
      self.deliveryTask.withLock {
        $0 = $0 ?? Task.detached(executorPreference: executor) { await self.deliver() }
      }
      self.hasMessenger.store(true, ordering: .relaxed)
    }
    if self.queue.add(notice) { return }
    self.count.wrappingSubtract(1, ordering: .relaxed)
    notice()
  }

  /// Calls the notices until the queue is closed and empty.
  private func deliver() async {
    while let notice = await self.queue.next() {
      notice()
      self.count.wrappingSubtract(1, ordering: .relaxed)
    }
  }

  /// Closes the queue; later notices are called by the thread that adds them.
  ///
  /// - Returns: The task that calls the earlier ones.
  @discardableResult
  func close() -> Task<Void, Never>? {
    self.queue.close()
    return self.deliveryTask.withLock { $0 }
  }
}
