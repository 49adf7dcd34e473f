import RaftPlatform

/// Runs tasks on a thread of its own, with low priority unless it is urgent.
///
/// For long calculations that must not delay other work. The thread ends with the last reference to
/// this object; running tasks hold one.
package final class BackgroundThread: TaskExecutor {
  private let worker: WorkerThread

  /// Starts a thread with this name.
  ///
  /// - Throws: ``ThreadCreationError`` if the system provides no thread.
  package init(named name: String, isUrgent: Bool = false) throws(ThreadCreationError) {
    self.worker = try WorkerThread(named: name)
    if !isUrgent { _ = self.worker.submit { raft_lower_priority() } }
  }

  package func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    self.keepingAlive {
      _ = self.worker.submit { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
  }
}
