import RaftPlatform

extension Connection {
  /// Encrypts the connection from now on.
  ///
  /// - Parameter received: What the peer has sent already.
  package func secure(
    with channel: any SecureChannel,
    received: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
  ) {
    precondition(self.channel == nil, "a connection is encrypted only once")
    // Serving clients that have given up would make the next ones give up, too.
    if channel.isServer, self.nextInput == .end {
      return self.close(because: .broken(code: ECONNRESET))
    }
    self.channel = channel
    channel.take(received)
    self.open(channel)
  }

  /// Whether the connection is encrypted, or about to be.
  package var isSecured: Bool { self.channel != nil }

  /// Whether bytes have left, or may leave: not before the handshake is complete.
  package var isReady: Bool { self.channel?.isReady ?? true }

  /// The peer of an encrypted connection; `nil` if the connection is plain.
  public var identity: PeerIdentity? { self.channel?.peer }

  /// The error for waiting tasks; names what is wrong with a certificate.
  package func error(for reason: CloseReason) -> SocketError {
    self.securityFailure.map { .connectionLost(reason: $0) } ?? reason.error
  }

  // MARK: Sending

  /// The largest number of bytes that are encrypted at once, to bound the memory for the copies.
  private static let sealedAtOnce = 256 << 10

  /// Encrypts and sends, or keeps the bytes until the handshake is complete.
  func encryptAndSend(_ bytes: [UInt8], _ rest: [UInt8], with channel: any SecureChannel)
    -> WriteOutcome
  {
    guard channel.isReady else {
      self.pendingPlaintext.append(contentsOf: bytes)
      self.pendingPlaintext.append(contentsOf: rest)
      return self.outcome()
    }
    if rest.isEmpty { return self.encryptAndSend(bytes, with: channel) }
    // What is small travels in one record.
    if bytes.count + rest.count <= 16 << 10 {
      return self.encryptAndSend(bytes + rest, with: channel)
    }
    guard self.encryptAndSend(bytes, with: channel) != .refused else { return .refused }
    // If the connection ends now, that is reported apart: some bytes have left.
    let outcome = self.encryptAndSend(rest, with: channel)
    return outcome == .refused ? .taken : outcome
  }

  private func encryptAndSend(_ bytes: [UInt8], with channel: any SecureChannel) -> WriteOutcome {
    var outcome = WriteOutcome.taken
    bytes.withUnsafeBytes { bytes in
      var start = 0
      while start < bytes.count {
        let end = min(bytes.count, start + Self.sealedAtOnce)
        channel.encrypt(UnsafeRawBufferPointer(rebasing: bytes[start..<end]))
        outcome = self.transmit(channel.takeOutgoing(), [])
        if outcome == .refused {
          if start > 0 { outcome = .taken }
          return
        }
        start = end
      }
    }
    return outcome
  }

  /// Sends the messages of the encryption itself.
  private func sendOutgoing(of channel: any SecureChannel) {
    let bytes = channel.takeOutgoing()
    if !bytes.isEmpty, self.isOpen, self.writing != .finished { _ = self.transmit(bytes, []) }
  }

  /// Seals the end before the connection is shut down; the peer can then tell it from a cut.
  func sendCloseNotify() {
    guard let channel = self.channel, !self.hasSentCloseNotify else { return }
    self.hasSentCloseNotify = true
    channel.sendCloseNotify()
    self.sendOutgoing(of: channel)
  }

  // MARK: Receiving

  /// Whether received bytes stay in the socket, which a later turn reports again.
  ///
  /// The first bytes of a plain connection wait too, since they may begin a handshake.
  var postponesHandshake: Bool {
    guard self.handshakes?.isSpent(in: self.core.turn) == true else { return false }
    guard let channel = self.channel else { return !self.hasReceived }
    return !channel.isReady
  }

  /// Decrypts what has arrived, and delivers it.
  func open(_ channel: any SecureChannel) {
    while self.isOpen, self.wantsBytes, self.securityFailure == nil {
      let wasReady = channel.isReady
      let start = wasReady ? nil : MonotonicClock.now()
      let opening = channel.decrypt(into: self.core.scratch)
      self.sendOutgoing(of: channel)
      if let start {
        self.handshakes?.spend(nanoseconds: MonotonicClock.now() - start, in: self.core.turn)
      }
      if !wasReady, channel.isReady { self.becameReady(channel) }
      switch opening {
      case .bytes(let count): self.deliver(count)
      case .nothing: return
      case .end: return self.reachedEnd()
      case .failed(let reason): return self.fail(because: reason)
      }
    }
  }

  private func becameReady(_ channel: any SecureChannel) {
    let waiting = self.pendingPlaintext
    self.pendingPlaintext = []
    if !waiting.isEmpty { _ = self.encryptAndSend(waiting, [], with: channel) }
    // Also notifies the handler that there is room again.
    self.flush()
  }

  /// Ends a connection whose peer is not who it must be, or sent bytes that are not sealed.
  func fail(because reason: String) {
    self.securityFailure = ConnectionSecurity.failurePrefix + reason
    self.pendingPlaintext = []
    // A client is told why, unless the connection is reset before it has read that.
    if self.channel?.isServer == true {
      self.closeGracefully(linger: .seconds(1))
    } else {
      self.close(because: .broken(code: EPROTO))
    }
  }
}
