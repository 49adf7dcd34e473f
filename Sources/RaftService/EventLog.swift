public import Raft
import RaftConcurrency

extension RaftNode {
  /// Logs what happens on this node from now on, until it has stopped.
  ///
  /// A ``RaftServer`` does this for its node. If the logger is slow, events are left out, and a
  /// message says how many.
  ///
  /// - Returns: A task that ends with the last message. ``RaftServer/run()`` waits for it, and so does
  ///   a node that runs in a service group. If you cancel the task, the log ends at once.
  @discardableResult
  public func logEvents(to logger: NodeLogger) -> Task<Void, Never> {
    self.reportWarnings(to: logger)
    // The iteration begins here, so that no event precedes it.
    nonisolated(unsafe) let first = self.events().makeAsyncIterator()
    let id = self.id
    let task = Task(executorPreference: self.clock.workExecutor) {
      var messages = EventMessages(of: id, to: logger)
      var events = first
      while let event = await events.next() { messages.take(event.change, at: event.at) }
    }
    self.extensions[RunningLogs.self, default: RunningLogs()].add(task)
    return task
  }

  /// Waits until everything is logged that happened on this node; it has stopped.
  func finishLogs() async {
    for task in self.extensions[RunningLogs.self]?.all ?? [] { await task.value }
  }
}

/// The logs of a node.
private final class RunningLogs: Sendable {
  private let tasks = Guarded<[Task<Void, Never>]>([])

  var all: [Task<Void, Never>] { self.tasks.withLock { $0 } }

  func add(_ task: Task<Void, Never>) {
    self.tasks.withLock { $0.append(task) }
  }
}
