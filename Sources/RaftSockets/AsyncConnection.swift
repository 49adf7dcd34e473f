/// A TCP connection with asynchronous reads and writes, for any thread.
///
/// At most one task may read and one task may write at a time. Close the connection when you are
/// done: otherwise it stays open until it times out, breaks, or its loop ends.
public final class AsyncConnection: Sendable {
  /// The address of the peer.
  public let peer: SocketAddress
  private let bridge: LoopConfined<AsyncBridge>

  /// Becomes the handler of a connection.
  ///
  /// Call it on the loop's thread.
  public convenience init(_ connection: Connection) {
    self.init(Established(of: connection))
  }

  private init(_ ends: Established) {
    self.peer = ends.peer
    self.bridge = ends.bridge
  }

  /// The values that the loop passes to the task that requested a connection.
  private struct Established: Sendable {
    let peer: SocketAddress
    let bridge: LoopConfined<AsyncBridge>

    init(of connection: Connection) {
      self.peer = connection.peer
      self.bridge = LoopConfined(AsyncBridge(connection), to: connection.loop)
      self.bridge.onLoop.takeOver()
    }
  }

  /// Connects; a name is resolved first, and its addresses are tried in order.
  ///
  /// - Throws: `SocketError.refused`, `.unreachable`, `.unresolved`, `.timedOut(.connect)`,
  ///   `.cancelled`, `.outOfDescriptors`, `.loopStopped` or `.system`.
  public static func connect(
    to address: SocketAddress, on loop: EventLoop, within limit: Duration,
    timeouts: ConnectionTimeouts = ConnectionTimeouts()
  ) async throws(SocketError) -> AsyncConnection {
    let dial = LoopConfined(Dial(), to: loop)
    let result = await withTaskCancellationHandler {
      await withCheckedContinuation {
        (continuation: CheckedContinuation<Result<Established, SocketError>, Never>) in
        let posting = loop.post {
          dial.onLoop.start(to: address, on: loop, within: limit) { result in
            continuation.resume(
              returning: result.map { connection in
                connection.timeouts = timeouts
                return Established(of: connection)
              })
          }
        }
        if case .stopped = posting { continuation.resume(returning: .failure(.loopStopped)) }
      }
    } onCancel: {
      loop.post { dial.onLoop.cancel() }
    }
    return AsyncConnection(try result.get())
  }

  /// Received bytes, at least one; `nil` when the peer has finished sending.
  ///
  /// Cancelling the task ends the wait, not the connection.
  ///
  /// - Throws: `SocketError.timedOut`, `.connectionLost`, `.closed`, `.cancelled` or
  ///   `.loopStopped`.
  public func read() async throws(SocketError) -> [UInt8]? {
    let bridge = self.bridge
    let read = LoopConfined(PendingRead(), to: bridge.loop)
    let result = await withTaskCancellationHandler {
      await withCheckedContinuation {
        (continuation: CheckedContinuation<AsyncBridge.Read, Never>) in
        let posting = bridge.loop.post { bridge.onLoop.read(read.onLoop, continuation) }
        if case .stopped = posting { continuation.resume(returning: .failure(.loopStopped)) }
      }
    } onCancel: {
      bridge.loop.post { bridge.onLoop.cancel(read.onLoop) }
    }
    return try result.get()
  }

  /// Sends bytes; returns when they are accepted, which takes longer while too many wait to be
  /// sent.
  ///
  /// - Throws: `SocketError.timedOut`, `.connectionLost`, `.closed` or `.loopStopped`; the peer may
  ///   have received some of the bytes.
  public func write(_ bytes: [UInt8]) async throws(SocketError) {
    let bridge = self.bridge
    let result: AsyncBridge.Written = await withCheckedContinuation { continuation in
      let posting = bridge.loop.post { bridge.onLoop.write(bytes, continuation) }
      if case .stopped = posting { continuation.resume(returning: .failure(.loopStopped)) }
    }
    try result.get()
  }

  /// Ends sending once all bytes are sent; the peer sees the end.
  ///
  /// Reading continues.
  public func finishWriting() async {
    let bridge = self.bridge
    try? await bridge.loop.run { bridge.onLoop.connection.finishWriting() }
  }

  /// Closes at once; unsent bytes are lost.
  ///
  /// Waiting reads and writes end with `.closed`.
  public func close() async {
    let bridge = self.bridge
    // A loop that has ended has closed the connection already.
    try? await bridge.loop.run { bridge.onLoop.connection.close() }
  }

  /// A connection attempt that the caller may cancel.
  private final class Dial {
    private var operation: ConnectOperation?
    private var isCancelled = false

    func start(
      to address: SocketAddress, on loop: EventLoop, within limit: Duration,
      _ completion: @escaping ConnectOperation.Completion
    ) {
      guard !self.isCancelled else { return completion(.failure(.cancelled)) }
      self.operation = ConnectOperation(
        to: address, on: loop, within: limit, completion: completion)
    }

    func cancel() {
      self.isCancelled = true
      self.operation?.cancel()
      self.operation = nil
    }
  }
}
