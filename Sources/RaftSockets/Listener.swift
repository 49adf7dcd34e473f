import RaftPlatform

/// A TCP port that accepts connections on a loop until it is closed.
public final class Listener: Sendable {
  /// Called on the loop's thread with each new connection; must set its `handler`.
  public typealias Accepting = @Sendable (Connection) -> Void

  /// The address of the port, with the actual number if port 0 was requested.
  public let address: SocketAddress
  /// The loop that serves the port.
  public let loop: EventLoop
  private let source: LoopConfined<ListeningSource>

  private init(address: SocketAddress, source: LoopConfined<ListeningSource>) {
    self.address = address
    self.loop = source.loop
    self.source = source
  }

  /// Opens a port; a name is resolved first, and its first usable address is taken.
  ///
  /// `[::]` means all addresses of IPv6 and IPv4, also on a system without IPv6.
  ///
  /// - Parameters:
  ///   - address: The address; with port 0 the system chooses one.
  ///   - loop: The loop that serves the port and its connections.
  ///   - backlog: How many connections the system may keep waiting to be accepted.
  ///   - accepting: Called on the loop's thread with each new connection.
  /// - Throws: `SocketError.addressInUse`, `.addressNotAvailable`, `.permissionDenied`,
  ///   `.unresolved`, `.outOfDescriptors`, `.loopStopped` or `.system`.
  public static func bind(
    to address: SocketAddress, on loop: EventLoop, backlog: Int32 = 1024,
    accepting: @escaping Accepting
  ) async throws(SocketError) -> Listener {
    var firstError: SocketError?
    for candidate in try await address.resolved() {
      do {
        let descriptor = try SystemSocket.listen(at: candidate, backlog: backlog)
        return try await Listener.start(descriptor, candidate, on: loop, accepting)
      } catch {
        firstError = firstError ?? error
      }
    }
    throw firstError ?? .unresolved(host: address.host, reason: "the name has no address")
  }

  private static func start(
    _ descriptor: Int32, _ address: SocketAddress, on loop: EventLoop,
    _ accepting: @escaping Accepting
  ) async throws(SocketError) -> Listener {
    let real = SystemSocket.localAddress(of: descriptor) ?? address
    let started: Result<Listener, SocketError>
    do {
      started = try await loop.run {
        let source = ListeningSource(descriptor, at: real, on: loop, accepting)
        do throws(SocketError) {
          try source.start()
          return .success(Listener(address: real, source: LoopConfined(source, to: loop)))
        } catch {
          return .failure(error)
        }
      }
    } catch {
      RaftPlatform.close(descriptor)
      throw error
    }
    return try started.get()
  }

  /// Stops accepting connections; existing ones stay open.
  ///
  /// Returns when the port is free.
  public func close() async {
    let source = self.source
    // A loop that has ended has closed the port already.
    try? await self.loop.run { source.onLoop.close() }
  }

  /// Stops accepting; new connections wait in the system's queue.
  ///
  /// Call it on the loop's thread.
  package func pauseAccepting() {
    self.source.onLoop.pause()
  }

  /// Continues accepting.
  ///
  /// Call it on the loop's thread.
  package func resumeAccepting() {
    self.source.onLoop.resume()
  }

  /// Sets the share of all descriptors that must stay free; by default an eighth.
  ///
  /// Call it on the loop's thread.
  package func accept(leaving share: Double) {
    self.source.onLoop.freeShare = share
  }

  /// Closes the port at once.
  ///
  /// Call it on the loop's thread.
  package func closeOnLoop() {
    self.source.onLoop.close()
  }

  /// How often accepting was paused because too few descriptors were free.
  ///
  /// Call it on the loop's thread.
  package var timesOutOfDescriptors: Int {
    self.source.onLoop.timesOutOfDescriptors
  }
}
