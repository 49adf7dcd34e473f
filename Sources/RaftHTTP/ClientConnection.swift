import RaftSockets

/// A client's connection; handles one exchange at a time.
final class ClientConnection: ConnectionHandler {
  private let connection: Connection
  private let pool: ConnectionPool
  private var exchange: Exchange?
  private var parser: ResponseParser
  private var head: ResponseHead?
  private var body: [UInt8] = []
  private var hasReceived = false
  private var isReused = false
  private var idleDeadline: ResettableDeadline?

  init(_ connection: Connection, pool: ConnectionPool) {
    self.connection = connection
    self.pool = pool
    self.parser = ResponseParser(limits: pool.configuration.limits, to: .get)
    connection.handler = self
    self.idleDeadline = ResettableDeadline(on: pool.loop) { [weak self] in self?.idleTimedOut() }
  }

  /// Whether the server has closed it, or has sent bytes that belong to no request.
  var isStale: Bool { self.connection.isStale }

  /// Whether the server may get the exchange: if it names a member, that member's certificate is
  /// needed.
  func canSend(_ exchange: Exchange) -> Bool {
    guard self.connection.isSecured else { return !exchange.request.needsEncryption }
    guard let member = exchange.request.member else { return true }
    return self.connection.identity?.mayBe(member) == true
  }

  // MARK: Sending

  func send(_ exchange: Exchange) {
    self.idleDeadline?.move(to: nil)
    self.exchange = exchange
    exchange.stage = .active(self)
    self.parser = ResponseParser(
      limits: self.pool.configuration.limits, to: exchange.request.method)
    self.head = nil
    self.body = []
    self.hasReceived = false
    var bytes: [UInt8]
    var rest = exchange.request.body
    do throws(MessageWriter.UnwritableField) {
      bytes = try MessageWriter.head(of: exchange.request, host: self.pool.host)
    } catch {
      self.exchange = nil
      exchange.stage = .waiting
      exchange.fail(.invalidRequest(reason: "the field \"\(error.name)\" cannot be written"))
      return self.pool.release(self)
    }
    if rest.count <= MessageWriter.joinBelow {
      bytes.append(contentsOf: rest)
      rest = []
    }
    let before = exchange.delivery
    exchange.delivery = .unknown
    guard self.connection.write(bytes, rest) == .refused else { return }
    // No byte was accepted.
    exchange.delivery = before
    self.exchange = nil
    self.discard()
    if exchange.wasSentAgain {
      exchange.stage = .waiting
      self.pool.failUnsent(exchange, reason: "the server closed the connection at once")
    } else {
      self.pool.sendAgain(exchange)
    }
    self.pool.forget(self)
  }

  /// Keeps the connection open for the next exchange.
  func becomeIdle() {
    self.isReused = true
    self.idleDeadline?.move(to: self.pool.configuration.idleTimeout)
  }

  private func idleTimedOut() {
    guard self.exchange == nil else { return }
    self.discard()
    self.pool.forget(self)
  }

  // MARK: Receiving

  func connection(_ connection: Connection, didReceive bytes: RawSpan) {
    guard self.exchange != nil else {
      // No request is open: these bytes must not become the response to a later one.
      self.discard()
      return self.pool.forget(self)
    }
    self.hasReceived = true
    bytes.withUnsafeBytes { self.parse($0) }
  }

  private func parse(_ input: UnsafeRawBufferPointer) {
    var offset = 0
    do throws(MalformedMessage) {
      while let event = try self.parser.next(in: input, at: &offset) {
        switch event {
        case .head(let head): self.head = head
        case .body(let range):
          // Doubling would take up to three times the memory of a long body.
          if self.body.count + range.count > max(self.body.capacity, 256 << 10),
            let length = self.head?.headers["content-length"].flatMap({ Int($0) })
          {
            self.body.reserveCapacity(length)
          }
          self.body.append(contentsOf: input[range])
        case .end: return self.complete(isInputUsed: offset == input.count)
        }
      }
    } catch {
      self.fail(with: error)
    }
  }

  private func complete(isInputUsed: Bool) {
    guard let exchange = self.exchange, let head = self.head else {
      preconditionFailure("a response ended before it began")
    }
    self.exchange = nil
    let response = HTTPResponse(head.status, headers: head.headers, body: self.body)
    self.body = []
    exchange.succeed(response)
    let isReusable = head.keepsAlive && isInputUsed && self.connection.waitingBytes == 0
    if isReusable, self.connection.isOpen {
      self.pool.release(self)
    } else {
      self.discard()
      self.pool.forget(self)
    }
  }

  private func fail(with error: MalformedMessage) {
    let isTooLarge = [.contentTooLarge, .headerFieldsTooLarge].contains(error.status)
    self.exchange?.fail(
      isTooLarge
        ? .tooLarge(self.pool.address, reason: error.reason)
        : .badResponse(self.pool.address, reason: error.reason))
  }

  // MARK: Ending

  func connectionDidReachEnd(_ connection: Connection) {
    guard self.exchange != nil else {
      self.discard()
      return self.pool.forget(self)
    }
    do throws(MalformedMessage) {
      try self.parser.connectionEnded()
      self.complete(isInputUsed: false)
    } catch {
      self.connectionLost("the server closed it before the response was complete")
    }
  }

  func connectionHasRoom(_ connection: Connection) {}

  func connectionDidClose(_ connection: Connection, because reason: CloseReason) {
    self.idleDeadline?.end()
    if reason == .loopStopped {
      self.end()
    } else if self.exchange != nil {
      self.connectionLost("\(connection.error(for: reason))")
    } else {
      self.pool.forget(self)
    }
  }

  /// Handles the loss of the connection during an exchange.
  private func connectionLost(_ reason: String) {
    guard let exchange = self.exchange else { return }
    self.exchange = nil
    self.discard()
    guard self.connection.isReady else {
      // Within the handshake nothing of the request was sent.
      exchange.stage = .waiting
      exchange.delivery = exchange.wasSentAgain ? .unknown : .notSent
      self.pool.failUnsent(exchange, reason: reason)
      return self.pool.forget(self)
    }
    let mayRepeat =
      self.isReused && !self.hasReceived && !exchange.wasSentAgain
      && exchange.request.repetition == .harmless
    if mayRepeat {
      self.pool.sendAgain(exchange)
    } else {
      exchange.stage = .waiting
      exchange.fail(.connectionLost(self.pool.address, reason: reason))
    }
    self.pool.forget(self)
  }

  /// Closes the connection after an exchange ended without its response: a late response could
  /// follow.
  func abandon() {
    self.exchange = nil
    self.discard()
    self.pool.forget(self)
  }

  /// Closes the connection because the client is closed.
  func end() {
    if let exchange = self.exchange {
      exchange.fail(.closed(exchange.delivery))
    } else {
      self.discard()
    }
  }

  /// Closes the connection, without telling the pool.
  func discard() {
    self.idleDeadline?.end()
    self.connection.close()
  }
}
