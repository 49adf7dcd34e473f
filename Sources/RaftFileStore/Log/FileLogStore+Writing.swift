internal import Raft
internal import RaftConcurrency

extension FileLogStore {
  /// Queues a write, or reports its rejection to the completion.
  @discardableResult
  func write(_ operation: LogOperation, _ completion: IOCompletion? = nil) -> Durability {
    do throws(StorageError) {
      let mustWake = try self.shared.withLock { (shared) throws(StorageError) in
        try shared.add(operation, completion: completion)
      }
      if mustWake { self.wakeWriter() }
    } catch {
      completion?.failed(error)
    }
    return .pending
  }

  /// Has the writer's thread drain the queue.
  func wakeWriter() {
    let shared = self.shared
    let writer = self.writer
    let tailSize = self.configuration.tailSize
    let directory = self.directory
    // The thread stops only after the queue is closed, and its last job drains the queue.
    _ = self.writing.submit {
      // Keep the directory locked while its files are written.
      withExtendedLifetime(directory) { Self.drain(shared, writer, tailSize: tailSize) }
    }
  }

  /// Writes batches, and runs the jobs that wait for them, until the queue is empty.
  static func drain(
    _ shared: Guarded<Shared>, _ writer: Monitor<LogWriter?>, tailSize: Int
  ) {
    while true {
      var jobs: [WorkerThread.Job] = []
      let taken: LogBatch? = shared.withLock { shared in
        swap(&jobs, &shared.jobs)
        return shared.queue.takeBatch()
      }
      if let batch = consume taken {
        self.commit(batch, shared, writer, tailSize: tailSize)
      } else if jobs.isEmpty {
        return
      }
      for job in jobs { job() }
    }
  }

  /// Writes and syncs one batch, reports it as durable, and then reclaims the space of purges.
  static func commit(
    _ batch: consuming LogBatch, _ shared: Guarded<Shared>, _ writer: Monitor<LogWriter?>,
    tailSize: Int
  ) {
    var batch = batch
    let isWritten = self.attempt(
      shared, writer, reportingTo: { batch.completion },
      { (writer) throws(StorageError) in
        let written = try writer.commit(&batch) { sizeMax in
          shared.withLock { $0.queue.takeMore { $0.estimatedSize <= sizeMax } }
        }
        shared.withLock {
          $0.disk.note(written, entries: $0.queue.markDurable(cacheSize: tailSize))
        }
      })
    guard isWritten else { return }
    batch.completion?.flushed()
    self.attempt(shared, writer) { (writer) throws(StorageError) in try writer.reclaim() }
  }

  /// Runs the body with the writer; returns `false` if it fails or the writer is gone.
  ///
  /// A failure is final: the writer is dropped, and all waiting writes fail.
  @discardableResult
  static func attempt(
    _ shared: Guarded<Shared>, _ writer: Monitor<LogWriter?>,
    reportingTo completion: () -> IOCompletion? = { nil },
    _ body: (inout LogWriter) throws(StorageError) -> Void
  ) -> Bool {
    do throws(StorageError) {
      return try writer.withLock { (writer) throws(StorageError) in
        // After a failure no call may use the files again.
        guard var open = writer.take() else { return false }
        do throws(StorageError) { try body(&open) } catch { throw open.cause(of: error) }
        writer = consume open
        return true
      }
    } catch {
      let waiting = shared.withLock { $0.queue.fail(error) }
      completion()?.failed(error)
      waiting?.failed(error)
      return false
    }
  }
}
