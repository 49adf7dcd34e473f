/// A call of `read`, which its task may cancel before or while it waits.
final class PendingRead {
  var isCancelled = false
}

/// The handler of an `AsyncConnection`: keeps received bytes and waiting tasks.
final class AsyncBridge: ConnectionHandler {
  typealias Read = Result<[UInt8]?, SocketError>
  typealias Written = Result<Void, SocketError>

  let connection: Connection
  private var arrived: [UInt8] = []
  private var reader: (continuation: CheckedContinuation<Read, Never>, read: PendingRead)?
  private var writer: (bytes: [UInt8], continuation: CheckedContinuation<Written, Never>)?
  private var end: SocketError?

  /// From this number of unread bytes on, the connection stops reading.
  private static let unreadBytesMax = 256 << 10

  init(_ connection: Connection) {
    self.connection = connection
  }

  func takeOver() {
    self.connection.handler = self
  }

  // MARK: Calls of the owner, on the loop

  func read(_ read: PendingRead, _ continuation: CheckedContinuation<Read, Never>) {
    precondition(self.reader == nil, "two tasks read from \(self.connection.peer) at once")
    if read.isCancelled {
      continuation.resume(returning: .failure(.cancelled))
    } else if !self.arrived.isEmpty {
      continuation.resume(returning: .success(self.takeArrived()))
    } else if self.connection.hasReachedEnd {
      continuation.resume(returning: .success(nil))
    } else if let end = self.end {
      continuation.resume(returning: .failure(end))
    } else {
      self.reader = (continuation, read)
    }
  }

  func cancel(_ read: PendingRead) {
    read.isCancelled = true
    guard let reader = self.reader, reader.read === read else { return }
    self.respondToReader(.failure(.cancelled))
  }

  private func respondToReader(_ response: Read) {
    guard let reader = self.reader else { return }
    self.reader = nil
    reader.continuation.resume(returning: response)
  }

  func write(_ bytes: [UInt8], _ continuation: CheckedContinuation<Written, Never>) {
    precondition(self.writer == nil, "two tasks write to \(self.connection.peer) at once")
    if let end = self.end { return continuation.resume(returning: .failure(end)) }
    guard self.connection.writing == .open else {
      return continuation.resume(returning: .failure(.closed))
    }
    if self.connection.write(bytes) == .refused {
      self.writer = (bytes, continuation)
    } else {
      continuation.resume(returning: .success(()))
    }
  }

  private func takeArrived() -> [UInt8] {
    defer {
      self.arrived = []
      self.connection.resumeReading()
    }
    return self.arrived
  }

  // MARK: Events of the connection

  func connection(_ connection: Connection, didReceive bytes: RawSpan) {
    bytes.withUnsafeBytes { self.arrived.append(contentsOf: $0) }
    if self.reader != nil {
      self.respondToReader(.success(self.takeArrived()))
    } else if self.arrived.count >= AsyncBridge.unreadBytesMax {
      connection.pauseReading()
    }
  }

  func connectionDidReachEnd(_ connection: Connection) {
    self.respondToReader(.success(nil))
  }

  func connectionHasRoom(_ connection: Connection) {
    guard let writer = self.writer else { return }
    self.writer = nil
    self.write(writer.bytes, writer.continuation)
  }

  func connectionDidClose(_ connection: Connection, because reason: CloseReason) {
    let error = connection.error(for: reason)
    self.end = error
    self.respondToReader(.failure(error))
    if let writer = self.writer {
      self.writer = nil
      writer.continuation.resume(returning: .failure(error))
    }
  }
}
