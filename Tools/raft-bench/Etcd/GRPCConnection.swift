import RaftSockets

/// A ``GRPCSession`` on a socket, confined to its event loop.
///
/// The calls of one turn of the loop share a system call. Each call ends exactly once: with its
/// response, or with the connection, which closes if the server is silent for 30 seconds.
final class GRPCConnection: ConnectionHandler {
  private typealias Caller = CheckedContinuation<[UInt8], any Error>

  private let connection: Connection
  private var session = GRPCSession()
  private var callers: [UInt32: Caller] = [:]
  private var isFlushPosted: Bool = false
  /// Why the connection has ended.
  private var failure: BenchFailure?

  fileprivate var callCount: Int { self.callers.count }

  private init(_ connection: Connection) {
    self.connection = connection
    connection.handler = self
    connection.timeouts.read = .seconds(30)
    // The server's windows and the number of callers bound what waits.
    connection.writeLimit = .max
  }

  static func open(to server: SocketAddress, on loop: EventLoop) async throws
    -> LoopConfined<GRPCConnection>
  {
    try await withCheckedThrowingContinuation { continuation in
      loop.post {
        ConnectOperation(to: server, on: loop, within: .seconds(10)) { result in
          continuation.resume(with: result.map { LoopConfined(GRPCConnection($0), to: loop) })
        }
      }
    }
  }

  func close() {
    self.connection.close()
  }

  fileprivate func begin(
    _ path: String, _ message: [UInt8], for caller: CheckedContinuation<[UInt8], any Error>
  ) {
    if let failure = self.failure { return caller.resume(throwing: failure) }
    self.callers[self.session.begin(path, message)] = caller
    self.postFlush()
  }

  private func postFlush() {
    guard !self.isFlushPosted else { return }
    self.isFlushPosted = true
    let confined = LoopConfined(self, to: self.connection.loop)
    self.connection.loop.post { confined.onLoop.flush() }
  }

  private func flush() {
    self.isFlushPosted = false
    let bytes: [UInt8] = self.session.takeOutput()
    if !bytes.isEmpty { self.connection.write(bytes) }
  }

  func connection(_ connection: Connection, didReceive bytes: RawSpan) {
    do throws(BenchFailure) {
      for response in try self.session.receive(bytes.withUnsafeBytes { Array($0) }) {
        let caller: Caller? = self.callers.removeValue(forKey: response.stream)
        if let message = response.message {
          caller?.resume(returning: message)
        } else {
          caller?.resume(throwing: BenchFailure("a gRPC call to \(connection.peer) has failed"))
        }
      }
      self.postFlush()
    } catch {
      self.failure = error
      connection.close()
    }
  }

  func connectionDidReachEnd(_ connection: Connection) {
    connection.close()
  }

  func connectionHasRoom(_ connection: Connection) {}

  func connectionDidClose(_ connection: Connection, because reason: CloseReason) {
    let failure: BenchFailure =
      self.failure ?? BenchFailure("the connection to \(connection.peer) ended: \(reason.error)")
    self.failure = failure
    for caller in self.callers.values { caller.resume(throwing: failure) }
    self.callers = [:]
  }
}

extension [LoopConfined<GRPCConnection>] {
  /// Sends a message over the connection with the fewest calls, and returns that of the response.
  ///
  /// Calls that end together are thus followed by calls that leave together, which etcd serves fastest.
  /// The task must run on the loop of the connections, of which there is at least one.
  func call(_ path: String, _ message: [UInt8]) async throws -> [UInt8] {
    try await withCheckedThrowingContinuation { caller in
      let connection = self.min { $0.onLoop.callCount < $1.onLoop.callCount } ?? self[0]
      connection.onLoop.begin(path, message, for: caller)
    }
  }
}
