internal import RaftSockets

/// Sends the short frames of one turn of the loop in one write, since each group has few.
final class FrameCoalescer {
  private static let bytesMax = 16 << 10

  private var bytes: [UInt8] = []
  /// The connection that the bytes are for.
  private var connection: Connection?

  func write(_ head: [UInt8], _ rest: [UInt8], to connection: Connection) -> WriteOutcome {
    let isLong = head.count + rest.count > Self.bytesMax
    if isLong || self.connection !== connection { self.flush() }
    guard !isLong else { return connection.write(head, rest) }
    if self.connection == nil { connection.loop.deferToEndOfTurn { self.flush() } }
    self.connection = connection
    self.bytes += head
    self.bytes += rest
    if self.bytes.count > 4 * Self.bytesMax { self.flush() }
    return .taken
  }

  /// A failed write closes the connection, which fails all of its messages.
  private func flush() {
    guard let connection = self.connection.take() else { return }
    if connection.isOpen { connection.write(self.bytes) }
    self.bytes.removeAll(keepingCapacity: true)
  }
}
