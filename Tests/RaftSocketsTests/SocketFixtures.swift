import RaftSockets
import TestPace
import Testing

/// Runs `body` with a loop and shuts the loop down after it.
func withLoop(_ body: (EventLoop) async throws -> Void) async throws {
  let loop = try EventLoop.start(named: "test-loop")
  try await withCleanup({ try await body(loop) }, cleanup: { await loop.shutdown() })
}

/// Sends back what arrives, and the end after it.
@Sendable func serveEcho(_ connection: Connection) {
  let connection = AsyncConnection(connection)
  Task {
    while let bytes = try await connection.read() { try await connection.write(bytes) }
    await connection.finishWriting()
  }
}

func echoServer(on loop: EventLoop) async throws(SocketError) -> Listener {
  try await Listener.bind(to: .loopback(port: 0), on: loop, accepting: serveEcho)
}

func connect(
  to address: SocketAddress, on loop: EventLoop
) async throws(SocketError) -> AsyncConnection {
  try await AsyncConnection.connect(to: address, on: loop, within: .generous)
}

/// Connects, and calls the body on the loop in the turn in which the connection is made.
func connect<Value: Sendable>(
  to address: SocketAddress, on loop: EventLoop,
  then body: @escaping @Sendable (Connection) -> Value
) async -> Value {
  await withCheckedContinuation { continuation in
    loop.post {
      ConnectOperation(to: address, on: loop, within: .generous) { result in
        guard case .success(let connection) = result else { preconditionFailure("\(result)") }
        continuation.resume(returning: body(connection))
      }
    }
  }
}

func readAll(_ connection: AsyncConnection) async throws(SocketError) -> [UInt8] {
  var all: [UInt8] = []
  while let bytes = try await connection.read() { all += bytes }
  return all
}

/// The handlers of these tests ignore the events that they do not implement.
extension ConnectionHandler {
  func connection(_ connection: Connection, didReceive bytes: RawSpan) {}
  func connectionDidReachEnd(_ connection: Connection) {}
  func connectionHasRoom(_ connection: Connection) {}
  func connectionDidClose(_ connection: Connection, because reason: CloseReason) {}
}

/// Takes everything and does nothing with it.
final class SilentHandler: ConnectionHandler {}

/// Closes at the first byte.
final class CloseOnReceive: ConnectionHandler {
  func connection(_ connection: Connection, didReceive bytes: RawSpan) { connection.close() }
}

/// Reports why its connection was closed.
final class EndHandler: ConnectionHandler {
  private let closed: (CloseReason) -> Void

  init(_ closed: @escaping (CloseReason) -> Void) {
    self.closed = closed
  }

  func connectionDidClose(_ connection: Connection, because reason: CloseReason) {
    self.closed(reason)
  }
}

/// Writes until its connection is full, and counts how often it is notified of room.
final class RoomHandler: ConnectionHandler {
  private(set) var taken = 0
  private(set) var timesRoomed = 0

  func fill(_ connection: Connection) {
    connection.handler = self
    let block = [UInt8](repeating: 5, count: 100_000)
    while connection.write(block) == .taken { self.taken += block.count }
    self.taken += block.count
    precondition(connection.write(block) == .refused, "a full connection took bytes")
  }

  func connectionHasRoom(_ connection: Connection) { self.timesRoomed += 1 }
}
