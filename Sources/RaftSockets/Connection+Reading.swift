import RaftPlatform

extension Connection: EventSource {
  /// Stops reading; the network's flow control slows the peer down.
  public func pauseReading() {
    guard self.isOpen, !self.isLingering, !self.isReadingPaused else { return }
    self.isReadingPaused = true
    self.updateInterest()
  }

  /// Continues reading.
  public func resumeReading() {
    guard self.isOpen, self.isReadingPaused else { return }
    self.isReadingPaused = false
    self.lastRead = self.core.now
    self.updateInterest()
    self.rearmWatch()
    guard let channel = self.channel else { return }
    // Bytes that arrived before the pause.
    self.core.deferToEndOfTurn { self.open(channel) }
  }

  /// Whether an idle connection can no longer be used.
  ///
  /// The peer has closed it or sent unexpected bytes. Checks the socket itself, without waiting for
  /// the loop's next turn.
  public var isStale: Bool {
    guard self.isOpen, self.writing == .open, !self.hasReachedEnd else { return true }
    return self.nextInput != .nothing
  }

  /// What a socket has to read; an error counts as the end.
  enum Input { case nothing, bytes, end }

  var nextInput: Input {
    var byte: UInt8 = 0
    let count = recv(self.descriptor, &byte, 1, Int32(MSG_PEEK) | Int32(MSG_DONTWAIT))
    if count > 0 { return .bytes }
    return count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK) ? .nothing : .end
  }

  var wantsBytes: Bool { !self.isReadingPaused && !self.hasReachedEnd }

  func ready(_ readiness: Readiness) {
    if self.wantsBytes {
      if !readiness.isDisjoint(with: [.readable, .failed, .hungUp]), !self.postponesHandshake {
        self.receive()
      }
    } else if readiness.contains(.failed) {
      let code = SystemSocket.pendingError(of: self.descriptor)
      self.close(because: .broken(code: code == 0 ? ECONNRESET : code))
    } else if readiness.contains(.hungUp) {
      self.suspend()
    }
    if self.isOpen, readiness.contains(.writable) { self.flush() }
  }

  /// Reads until the socket is empty, at most four buffers in one turn, so that other connections
  /// are served.
  func receive() {
    for _ in 0..<4 {
      let count = recv(self.descriptor, self.core.scratch.baseAddress, self.core.scratch.count, 0)
      if count > 0 {
        self.hasReceived = true
        self.lastRead = self.core.now
        if let channel = self.channel, self.securityFailure == nil {
          channel.take(UnsafeRawBufferPointer(rebasing: self.core.scratch[..<count]))
          self.open(channel)
        } else {
          self.deliver(count)
        }
        guard self.isOpen, self.wantsBytes, count == self.core.scratch.count else { return }
      } else if count == 0 {
        return self.socketReachedEnd()
      } else if errno == EAGAIN || errno == EWOULDBLOCK {
        return
      } else if errno != EINTR {
        return self.close(because: .broken(code: errno))
      }
    }
  }

  func deliver(_ count: Int) {
    guard !self.isLingering else { return }
    let bytes = UnsafeRawBufferPointer(rebasing: self.core.scratch[..<count])
    self.handler?.connection(self, didReceive: bytes.bytes)
  }

  /// Handles the end of the socket, which an attacker can cause, too: an encrypted connection ends
  /// only by a sealed end.
  private func socketReachedEnd() {
    guard let channel = self.channel, !self.isLingering else { return self.reachedEnd() }
    if !channel.isReady {
      self.securityFailure = "it ended within the handshake of TLS"
    }
    self.close(because: .broken(code: ECONNRESET))
  }

  func reachedEnd() {
    self.hasReachedEnd = true
    self.updateInterest()
    if !self.isLingering { self.handler?.connectionDidReachEnd(self) }
    guard self.isOpen else { return }
    self.closeIfBothEnded()
  }

  // MARK: Registration with the loop

  private var interest: Readiness {
    var interest: Readiness = []
    if self.wantsBytes { interest.insert(.readable) }
    if !self.outgoing.isEmpty { interest.insert(.writable) }
    return interest
  }

  func updateInterest() {
    let interest = self.interest
    switch self.registration {
    case .watched(let token, let present):
      guard interest != present else { return }
      self.core.change(token, self.descriptor, to: interest)
      self.registration = .watched(token, interest)
    case .suspended:
      guard !interest.isEmpty else { return }
      do {
        let token = try self.core.add(self.descriptor, for: interest, source: self)
        self.core.release(self)
        self.registration = .watched(token, interest)
      } catch {
        self.close(because: .loopStopped)
      }
    case .none:
      return
    }
  }

  /// Linux always reports a hang-up, so remove the descriptor until it is needed again.
  private func suspend() {
    guard case .watched(let token, _) = self.registration, self.outgoing.isEmpty else { return }
    self.core.remove(token, self.descriptor)
    self.registration = .suspended
    do {
      try self.core.adopt(self)
    } catch {
      self.close(because: .loopStopped)
    }
  }

  package func loopIsStopping() {
    self.close(because: .loopStopped)
  }
}
