import RaftSockets

/// A client of a ``ClientLoad``: a connection, and the response that it waits for.
final class LoadClient: ConnectionHandler {
  let connection: Connection
  /// When its request was sent.
  var sent: UInt64 = 0
  var isReading = false
  /// Its writes, and how many there were.
  var write: RequestBytes
  var writeCount = 0
  private let load: ClientLoad
  /// The received part of an incomplete response.
  private var begun: [UInt8] = []

  init(_ connection: Connection, writing write: RequestBytes, of load: ClientLoad) {
    self.connection = connection
    self.write = write
    self.load = load
  }

  func connection(_ connection: Connection, didReceive bytes: RawSpan) {
    // A value that was read comes with its response.
    let least = self.isReading ? self.load.plan.valueBytes : 0
    let verdict = bytes.withUnsafeBytes { bytes in
      guard !self.begun.isEmpty else {
        let verdict = self.load.view.judge(bytes, least: least)
        if verdict == .unfinished { self.begun = Array(bytes) }
        return verdict
      }
      self.begun += bytes
      return self.begun.withUnsafeBytes { self.load.view.judge($0, least: least) }
    }
    guard verdict != .unfinished else { return }
    self.begun.removeAll(keepingCapacity: true)
    self.load.responded(self, verdict)
  }

  func connectionDidReachEnd(_ connection: Connection) {
    connection.close()
  }

  func connectionHasRoom(_ connection: Connection) {}

  func connectionDidClose(_ connection: Connection, because reason: CloseReason) {
    self.load.lost(self)
  }
}
