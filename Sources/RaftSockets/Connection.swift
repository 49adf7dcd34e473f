import RaftPlatform

/// A TCP connection on an event loop: sends bytes, and passes received bytes to its handler.
///
/// All calls and callbacks happen on the loop's thread. The descriptor is nonblocking, without
/// Nagle's delay, and closed exactly once: by `close`, by the end of both directions, by a timeout,
/// by an error, or by the end of the loop.
public final class Connection {
  /// The loop that serves the connection.
  public let loop: EventLoop
  /// The address of the peer.
  public let peer: SocketAddress
  /// The handler for received bytes and the end; must be set in the turn that delivers the
  /// connection.
  public var handler: (any ConnectionHandler)?
  /// The number of waiting bytes from which on the connection is full; one write may exceed it.
  public var writeLimit = 1 << 20
  /// How long the connection may be inactive.
  public var timeouts = ConnectionTimeouts() {
    didSet { self.rearmWatch() }
  }

  /// The state of the writing direction.
  enum Writing {
    case open
    /// The waiting bytes are sent, then the end.
    case finishing
    case finished
  }

  let core: LoopCore
  let descriptor: Int32
  var registration: Registration
  var outgoing = OutgoingQueue()
  /// The encryption; `nil` if the connection is plain.
  var channel: (any SecureChannel)?
  /// The budget of the port that accepted the connection; `nil` for an outgoing one.
  var handshakes: HandshakeBudget?
  /// Bytes that wait for the end of the handshake.
  var pendingPlaintext: [UInt8] = []
  var hasSentCloseNotify = false
  /// Why the encryption failed.
  var securityFailure: String?
  var writing = Writing.open
  var wasFull = false
  var isReadingPaused = false
  var hasReceived = false
  var hasReachedEnd = false
  /// Set by a graceful close, after which received bytes are discarded.
  var isLingering: Bool = false
  var lingerTimer: TimerID?
  var lastRead: MonotonicTime
  var lastWrite: MonotonicTime
  var watch: (timer: TimerID, deadline: MonotonicTime)?
  private(set) var closeReason: CloseReason?

  /// How the loop watches the descriptor.
  enum Registration {
    case watched(SourceToken, Readiness)
    /// Not at all: both directions ended while reading is paused, which Linux would report
    /// endlessly.
    case suspended
    case none
  }

  /// Takes over a connected, nonblocking descriptor; closes it if the loop rejects it.
  init(descriptor: Int32, peer: SocketAddress, loop: EventLoop) throws(SocketError) {
    self.loop = loop
    self.core = loop.core
    self.peer = peer
    self.descriptor = descriptor
    self.registration = .none
    self.lastRead = self.core.now
    self.lastWrite = self.core.now
    var yes: Int32 = 1
    setsockopt(
      descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &yes, socklen_t(MemoryLayout<Int32>.size))
    do {
      let token = try self.core.add(descriptor, for: .readable, source: self)
      self.registration = .watched(token, .readable)
    } catch {
      RaftPlatform.close(descriptor)
      self.closeReason = .loopStopped
      throw error
    }
  }

  deinit {
    precondition(self.closeReason != nil, "a connection to \(self.peer) was released unclosed")
  }

  /// Whether the connection has not been closed.
  public var isOpen: Bool { self.closeReason == nil }

  /// How many bytes wait to be sent.
  public var waitingBytes: Int { self.outgoing.byteCount + self.pendingPlaintext.count }

  /// Whether `write` accepts bytes.
  public var hasRoom: Bool {
    self.isOpen && self.writing == .open && self.waitingBytes < self.writeLimit
  }

  /// Lets the system end the connection if the peer's machine does not respond for about fifteen
  /// seconds.
  package func watchForDeadPeer() {
    raft_watch_for_dead_peer(self.descriptor, 6, 3, 3, 15)
  }

  // MARK: Closing

  /// Closes at once; waiting bytes are lost.
  ///
  /// Does nothing if the connection is closed.
  public func close() {
    self.close(because: .finished)
  }

  /// Ends sending once the waiting bytes are sent; the peer sees the end.
  ///
  /// Receiving continues.
  public func finishWriting() {
    guard self.isOpen, self.writing == .open else { return }
    self.writing = .finishing
    self.finishIfSent()
  }

  /// Sends the waiting bytes and the end, and closes when the peer has ended, too.
  ///
  /// Received bytes are discarded. If the connection were closed at once, the system would respond
  /// to them with a reset, which could destroy the last message before the peer has read it. After
  /// the `linger` time, the connection is closed in any case.
  public func closeGracefully(linger: Duration) {
    guard self.isOpen, !self.isLingering else { return }
    self.isLingering = true
    self.lingerTimer = self.core.schedule(
      at: MonotonicClock.now().advanced(by: linger)
    ) { [weak self] in
      self?.lingerTimer = nil
      self?.close(because: .finished)
    }
    self.isReadingPaused = false
    self.updateInterest()
    self.finishWriting()
    self.closeIfBothEnded()
  }

  func finishIfSent() {
    guard self.isOpen, self.writing == .finishing, self.waitingBytes == 0 else { return }
    self.sendCloseNotify()
    guard self.isOpen, self.writing == .finishing, self.outgoing.isEmpty else { return }
    self.writing = .finished
    RaftPlatform.shutdown(self.descriptor, Int32(SHUT_WR))
    self.closeIfBothEnded()
  }

  func closeIfBothEnded() {
    if self.hasReachedEnd, self.writing == .finished { self.close(because: .finished) }
  }

  func close(because reason: CloseReason) {
    guard self.isOpen else { return }
    if reason == .finished, self.writing == .open, self.outgoing.isEmpty { self.sendCloseNotify() }
    guard self.isOpen else { return }
    let reason = self.securityFailure == nil ? reason : .broken(code: EPROTO)
    self.closeReason = reason
    switch self.registration {
    case .watched(let token, _): self.core.remove(token, self.descriptor)
    case .suspended: self.core.release(self)
    case .none: break
    }
    self.registration = .none
    RaftPlatform.close(self.descriptor)
    self.outgoing.removeAll()
    self.pendingPlaintext = []
    if let watch = self.watch { self.core.cancel(watch.timer) }
    if let lingerTimer = self.lingerTimer { self.core.cancel(lingerTimer) }
    self.watch = nil
    self.lingerTimer = nil
    self.core.deferToEndOfTurn {
      let handler = self.handler
      self.handler = nil
      handler?.connectionDidClose(self, because: reason)
    }
  }
}
