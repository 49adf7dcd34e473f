import RaftPlatform
import Synchronization

extension Connection {
  /// Sends `bytes`, then `rest`; bytes that the socket does not accept at once wait.
  ///
  /// Returns `.refused` if the connection is full or finished writing. A failure of the socket is
  /// reported by `connectionDidClose`, after the last received bytes.
  @discardableResult
  public func write(_ bytes: [UInt8], _ rest: [UInt8] = []) -> WriteOutcome {
    self.loop.preconditionCurrent()
    guard self.hasRoom else {
      self.wasFull = true
      return .refused
    }
    if let channel = self.channel { return self.encryptAndSend(bytes, rest, with: channel) }
    return self.transmit(bytes, rest)
  }

  /// The memory that unsent bytes retain.
  package var retainedBytes: Int { self.outgoing.retainedCount + self.pendingPlaintext.count }

  /// The bytes that all connections of the process have yet to send.
  package static var totalUnsentBytes: Int { OutgoingQueue.totalByteCount.load(ordering: .relaxed) }

  /// Passes bytes to the socket, or lets them wait for it.
  func transmit(_ bytes: [UInt8], _ rest: [UInt8]) -> WriteOutcome {
    guard self.outgoing.isEmpty else {
      self.outgoing.append(bytes)
      self.outgoing.append(rest)
      return self.outcome()
    }
    switch OutgoingQueue.send(bytes, and: rest, to: self.descriptor) {
    case .sent(let count):
      self.outgoing.append(bytes, from: count)
      self.outgoing.append(rest, from: max(0, count - bytes.count))
    case .blocked:
      self.outgoing.append(bytes)
      self.outgoing.append(rest)
    case .failed(let code):
      self.writeFailed(code)
      return .refused
    }
    self.lastWrite = self.core.now
    return self.outcome()
  }

  func outcome() -> WriteOutcome {
    if self.waitingBytes > 0 {
      self.updateInterest()
      self.rearmWatch()
    }
    guard self.waitingBytes >= self.writeLimit else { return .taken }
    self.wasFull = true
    return .takenAndFull
  }

  func flush() {
    let before = self.outgoing.byteCount
    switch self.outgoing.flush(to: self.descriptor) {
    case .drained, .blocked:
      if self.outgoing.byteCount < before { self.lastWrite = self.core.now }
      self.updateInterest()
      self.finishIfSent()
    case .failed(let code):
      self.writeFailed(code)
      return
    }
    guard self.isOpen, self.wasFull, self.waitingBytes <= self.writeLimit / 2 else { return }
    self.wasFull = false
    if self.writing == .open { self.handler?.connectionHasRoom(self) }
  }

  /// Handles a failed write.
  ///
  /// Reads what the peer sent before, which may contain the reason.
  private func writeFailed(_ code: Int32) {
    self.outgoing.removeAll()
    self.writing = .finished
    self.updateInterest()
    self.core.deferToEndOfTurn {
      guard self.isOpen else { return }
      if !self.isReadingPaused, !self.hasReachedEnd { self.receive() }
      self.close(because: .broken(code: code))
    }
  }

  // MARK: Timeouts

  /// Starts or advances the timer that serves all timeouts; if it fires too early, it is set again.
  func rearmWatch() {
    guard self.isOpen, let due = self.nextTimeout() else { return }
    if let watch = self.watch {
      guard due.deadline < watch.deadline else { return }
      self.core.cancel(watch.timer)
    }
    let timer = self.core.schedule(at: due.deadline) { [weak self] in self?.watchFired() }
    self.watch = (timer, due.deadline)
  }

  private func watchFired() {
    self.watch = nil
    guard self.isOpen, let due = self.nextTimeout() else { return }
    if due.deadline <= self.core.now {
      self.close(because: .timedOut(due.waiting))
    } else {
      self.rearmWatch()
    }
  }

  private func nextTimeout() -> (deadline: MonotonicTime, waiting: SocketError.Waiting)? {
    var next: (deadline: MonotonicTime, waiting: SocketError.Waiting)?
    func consider(_ since: MonotonicTime, _ limit: Duration?, _ waiting: SocketError.Waiting) {
      guard let limit else { return }
      let deadline = since.advanced(by: limit)
      if next.map({ deadline < $0.deadline }) ?? true { next = (deadline, waiting) }
    }
    if self.waitingBytes > 0 { consider(self.lastWrite, self.timeouts.write, .write) }
    if !self.isReadingPaused, !self.hasReachedEnd {
      consider(self.lastRead, self.timeouts.read, .read)
    }
    consider(max(self.lastRead, self.lastWrite), self.timeouts.idle, .activity)
    return next
  }
}
