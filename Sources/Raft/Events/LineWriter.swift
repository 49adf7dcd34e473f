import RaftConcurrency
import RaftPlatform

/// Writes log records to a descriptor on its own thread, so that a reader that is slow or gone
/// neither blocks a node nor ends the process by SIGPIPE.
final class LineWriter: Sendable {
  private struct Backlog {
    var bytes = 0
    var dropped = 0
    /// Whether a wait has timed out since the backlog was last empty.
    var isStalled = false
  }

  static let standardError: LineWriter = {
    atexit { LineWriter.standardError.flush(within: .seconds(2)) }
    return LineWriter(STDERR_FILENO)
  }()

  private static let backlogBytesMax = 1 << 20
  private let descriptor: Int32
  private let backlog = Monitor(Backlog())
  private let thread = try? withSignalsBlocked { try WorkerThread(named: "raft-logger") }

  init(_ descriptor: Int32) {
    self.descriptor = descriptor
  }

  /// Queues a record, or drops it if the backlog is full; the next one reports how many were
  /// dropped.
  func add(_ record: NodeLogger.Record, as format: NodeLogger.Format) {
    let (line, isStalled) = self.backlog.withLock { backlog -> ([UInt8], Bool) in
      guard backlog.bytes < Self.backlogBytesMax else {
        backlog.dropped += 1
        return ([], true)
      }
      var record = record
      if backlog.dropped > 0 { record.fields["dropped_before"] = "\(backlog.dropped)" }
      let line = Array("\(record.line(format))\n".utf8)
      (backlog.bytes, backlog.dropped) = (backlog.bytes + line.count, 0)
      return (line, backlog.isStalled)
    }
    guard !line.isEmpty else { return }
    if self.thread?.submit({ self.send(line) }) != true { self.send(line) }
    // Flushes warnings and errors at once, because the process may crash right after them.
    if record.level >= .warning, !isStalled { self.flush(within: .milliseconds(100)) }
  }

  /// Waits until everything is written.
  func flush(within limit: Duration) {
    _ = self.backlog.wait(atMost: limit.nanoseconds) { $0.bytes == 0 ? true : nil }
    self.backlog.withLock { $0.isStalled = $0.bytes > 0 }
  }

  private func send(_ line: [UInt8]) {
    var rest = line[...]
    while !rest.isEmpty {
      let count = rest.withUnsafeBytes { write(self.descriptor, $0.baseAddress, $0.count) }
      guard count > 0 || errno == EINTR else { break }
      rest = rest.dropFirst(max(count, 0))
    }
    self.backlog.withLock { backlog in
      backlog.bytes -= line.count
      if backlog.bytes == 0 { backlog.isStalled = false }
    }
    self.backlog.wake()
  }
}
