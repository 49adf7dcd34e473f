internal import Raft
internal import RaftCodec
internal import RaftHTTP
internal import RaftSockets

/// One connection to a peer's raft port; it connects when it is first needed, and again after a
/// failure.
///
/// Confined to its event loop. Messages are sent in the order of the calls, and each gets one
/// response. A peer has several lanes, so that heartbeats never wait behind entries.
final class Lane: ConnectionHandler, LoopShutdownObserver {
  enum ConnectionState {
    case closed
    /// The last attempt failed; this timer starts the next one.
    case pausing(TimerID)
    case dialing(ConnectOperation)
    /// Connected; the request for frames has no response yet.
    case asking(Connection, FrameUpgrade.Reply)
    case open(Connection)
  }

  private let peer: PeerContext
  private var stage = ConnectionState.closed
  private var reader: FrameReader
  /// Messages to be sent when the lane is open, by exchange; thousands may be given up one by one.
  private var waiting: [UInt64: PendingRequest] = [:]
  /// The message header for the request for frames.
  private var upgradeContact: Contact?
  /// Messages that wait for their responses, by exchange.
  private var inFlight: [UInt64: PendingRequest] = [:]
  private var exchanges: UInt64 = 0
  /// How many connections were tried since the last response to a message.
  private var attempts = 0
  /// The reason of the last failure; the same reason is logged only once in a row.
  private var lastFault: String?
  private var idleDeadline: ResettableDeadline?
  private let quiescenceMax: Duration?
  private var isEnded = false
  private let gatherer = FrameCoalescer()

  /// The greatest number of messages that wait for responses, or for the connection.
  ///
  /// All groups of a host may campaign at once.
  private var requestsMax: Int { self.peer.isShared ? 1 << 17 : 4096 }
  /// The exchange of a group's commit notice, which needs no response.
  static let oneWay: UInt64 = 0
  /// How long a peer may take to accept the bytes of a message, and to respond to any.
  static let quiescenceMax = Duration.seconds(10)
  /// After how long without messages the connection is closed; shorter than the peer's own limit.
  private static let idleMax = Duration.seconds(60)

  /// Creates a closed lane.
  ///
  /// - Parameter quiescenceMax: How long the peer may take to respond to any message; `nil` if each
  ///   message has a time limit of its own.
  init(to peer: PeerContext, quiescenceMax: Duration? = Lane.quiescenceMax) {
    self.peer = peer
    self.quiescenceMax = quiescenceMax
    self.reader = FrameReader(bodyBytesMax: peer.responseBytesMax)
  }

  private var loop: EventLoop { self.peer.loop }

  // MARK: Requests

  /// Sends a message; returns its exchange, by which it can be given up.
  @discardableResult
  func ask(_ request: PendingRequest) -> UInt64 {
    self.exchanges += 1
    let exchange = self.exchanges
    self.upgradeContact = request.contact
    if self.isEnded {
      request.response(.failure(.failed(.unreachable(Self.letGo))))
    } else if case .open(let connection) = self.stage {
      self.send(request, exchange, over: connection)
    } else if case .pausing = self.stage, self.peer.user == .client {
      // A client has other servers to try, and HTTP fails without a pause.
      request.response(.failure(.speaksJSON))
    } else if self.peer.speaksJSON {
      request.response(.failure(.speaksJSON))
      if case .closed = self.stage, self.peer.shouldRetryUpgrade() { self.dial() }
    } else if self.waiting.count >= self.requestsMax {
      request.response(.failure(.failed(.unreachable("too many messages wait for a connection"))))
    } else {
      self.waiting[exchange] = request
      if case .closed = self.stage { self.dial() }
    }
    return exchange
  }

  /// Sends a heartbeat to which the peer need not respond; `false` unless the lane is open.
  func notify(_ heartbeat: AppendRequest) -> Bool {
    guard case .open(let connection) = self.stage else { return false }
    _ = self.write(.heartbeat(heartbeat.header), heartbeat.contact, Lane.oneWay, connection)
    return true
  }

  private static let letGo = "this node closed the connection"

  private func send(_ query: PendingRequest, _ exchange: UInt64, over connection: Connection) {
    let outcome: WriteOutcome
    switch query.content {
    case .append(let request) where !request.entries.isEmpty:
      let blocks = self.peer.encode(request.entries)
      guard blocks.count + 1024 <= self.peer.frameBytesMax else {
        return query.response(
          .failure(.failed(.tooLarge("\(blocks.count) bytes of entries in one message"))))
      }
      let head = Frame.head(
        of: request.header, contact: query.contact, exchange: exchange, before: blocks)
      outcome =
        self.peer.isShared
        ? self.gatherer.write(head, blocks, to: connection) : connection.write(head, blocks)
    case .append(let request):
      outcome = self.write(.heartbeat(request.header), query.contact, exchange, connection)
    // The peer would end the connection, which the client's other calls share.
    case .message(.call(_, let body))
    where self.peer.user == .client && body.count + 1024 > self.peer.frameBytesMax:
      return query.response(.failure(.failed(.tooLarge("raise the limit of the peer's raft port"))))
    case .message(let message):
      outcome = self.write(message, query.contact, exchange, connection)
    case .nothing:
      return query.response(.success(.snapshotProgress(0)))
    }
    guard outcome != .refused else {
      return query.response(.failure(.failed(.unreachable("it has too many unsent bytes"))))
    }
    if self.inFlight.isEmpty { self.idleDeadline?.move(to: self.quiescenceMax) }
    self.inFlight[exchange] = query
    if self.inFlight.count > self.requestsMax { self.end(because: "it does not respond") }
  }

  private func write(
    _ message: WireMessage, _ contact: Contact, _ exchange: UInt64, _ connection: Connection
  ) -> WriteOutcome {
    var writer = ByteWriter(reserving: 256)
    Frame(contact: contact, exchange: exchange, message: message).encode(into: &writer)
    guard self.peer.isShared else { return connection.write(writer.takeBytes()) }
    return self.gatherer.write(writer.bytes, [], to: connection)
  }

  // MARK: Connecting

  private func dial() {
    // If the loop has ended, closing the lane fails the waiting messages.
    guard (try? self.loop.adopt(self)) != nil else { return self.close() }
    self.attempts += 1
    let operation = ConnectOperation(
      to: self.peer.address, on: self.loop, within: self.peer.connectTimeout
    ) { result in
      switch result {
      case .success(let connection): self.connected(connection)
      case .failure(let error): self.failed("\(error)")
      }
    }
    self.stage = .dialing(operation)
  }

  private func connected(_ connection: Connection) {
    guard !self.isEnded, let message = self.upgradeContact else {
      self.stage = .closed
      return connection.close()
    }
    connection.handler = self
    // Shared lanes have a budget instead.
    connection.writeLimit = self.peer.isShared ? 1 << 40 : 64 << 20
    connection.timeouts = ConnectionTimeouts(write: Self.quiescenceMax)
    connection.watchForDeadPeer()
    self.reader = FrameReader(bodyBytesMax: self.peer.responseBytesMax)
    self.stage = .asking(connection, FrameUpgrade.Reply())
    let quiescence = ResettableDeadline(on: self.loop) { [weak self] in self?.idleTimedOut() }
    self.idleDeadline = quiescence
    quiescence.move(to: self.peer.connectTimeout)
    self.peer.secure(connection)
    connection.write(
      FrameUpgrade.request(to: self.peer.address, from: self.peer.user == .client ? nil : message))
  }

  /// Handles the response to the request for frames.
  private func responded(_ reply: FrameUpgrade.Outcome, _ connection: Connection) {
    switch reply {
    case .accepted(let frameBytesMax):
      self.peer.noteFrames(bytesMax: frameBytesMax)
      self.stage = .open(connection)
      self.idleDeadline?.move(to: Self.idleMax)
      for (exchange, request) in self.takeWaiting() {
        self.send(request, exchange, over: connection)
      }
    case .unknown:
      self.peer.noteJSON()
      self.attempts = 0
      self.idleDeadline?.end()
      self.stage = .closed
      connection.close()
      self.respondToWaiting(.speaksJSON)
    case .rejected(let reason):
      connection.close()
      self.failed(reason)
    }
  }

  /// Handles a failed attempt to connect.
  private func failed(_ reason: String) {
    // Closing the lane gives up the attempt, too.
    guard !self.isEnded else { return }
    self.idleDeadline?.end()
    self.report(reason)
    // Over HTTP, a client learns why the server has rejected it.
    let isRejected = if case .asking = self.stage { self.peer.user == .client } else { false }
    self.pause()
    self.respondToWaiting(isRejected ? .speaksJSON : .failed(.unreachable(reason)))
  }

  /// Schedules the next attempt, after a growing pause.
  private func pause() {
    let ceiling = min(20 << min(self.attempts, 4), 320)
    let pause = Duration.milliseconds(Int.random(in: (ceiling / 2)...ceiling))
    self.stage = .pausing(
      self.loop.schedule(after: pause) { [weak self] in
        guard let self else { return }
        self.stage = .closed
        if !self.waiting.isEmpty { self.dial() }
      })
  }

  private func report(_ reason: String) {
    self.peer.report(reason, isNews: reason != self.lastFault)
    self.lastFault = reason
  }

  private func respondToWaiting(_ failure: LaneFailure) {
    for (_, request) in self.takeWaiting() { request.response(.failure(failure)) }
  }

  /// Removes the waiting messages, and returns them in the order of the calls.
  private func takeWaiting() -> [(key: UInt64, value: PendingRequest)] {
    defer { self.waiting = [:] }
    return self.waiting.sorted { $0.key < $1.key }
  }

  // MARK: Events of the connection

  func connection(_ connection: Connection, didReceive bytes: RawSpan) {
    bytes.withUnsafeBytes { input in
      var offset = 0
      if case .asking(_, var reply) = self.stage {
        guard let outcome = reply.read(input, &offset) else {
          self.stage = .asking(connection, reply)
          return
        }
        self.responded(outcome, connection)
      }
      guard case .open = self.stage, connection.isOpen else { return }
      do throws(CodecError) {
        while let (header, body) = try self.reader.next(in: input, at: &offset) {
          let frame = try Frame(header, body: body)
          self.attempts = 0
          self.lastFault = nil
          self.inFlight.removeValue(forKey: frame.exchange)?.response(.success(frame.message))
        }
        // The response may have closed the connection.
        guard connection.isOpen else { return }
        self.idleDeadline?.move(to: self.inFlight.isEmpty ? Self.idleMax : self.quiescenceMax)
      } catch {
        self.end(because: "it sent an invalid response: \(error)")
      }
    }
  }

  func connectionDidReachEnd(_ connection: Connection) {
    connection.close()
  }

  func connectionHasRoom(_ connection: Connection) {}

  func connectionDidClose(_ connection: Connection, because reason: CloseReason) {
    switch self.stage {
    case .asking(let own, _) where own === connection:
      self.failed("no response to the request for frames: \(connection.error(for: reason))")
    case .open(let own) where own === connection:
      self.lost(
        "\(connection.error(for: reason))", isFault: reason != .finished || !self.inFlight.isEmpty)
    default:
      break
    }
  }

  private func idleTimedOut() {
    if case .open = self.stage, self.inFlight.isEmpty {
      self.disconnect()
    } else {
      self.end(because: "it does not respond")
    }
  }

  /// Closes a connection that cannot be used any more.
  private func end(because reason: String) {
    switch self.stage {
    case .asking(let connection, _):
      connection.close()
      self.failed(reason)
    case .open(let connection):
      connection.close()
      self.lost(reason, isFault: true)
    case .closed, .pausing, .dialing:
      break
    }
  }

  /// Handles the end of an open connection; the outcome of messages without a response is unknown.
  private func lost(_ reason: String, isFault: Bool) {
    self.idleDeadline?.end()
    if isFault { self.report(reason) }
    // Pause if the peer accepts connections but never responds.
    if self.attempts == 0 { self.stage = .closed } else { self.pause() }
    self.respondToAsked(.connectionLost(reason))
  }

  private func respondToAsked(_ error: TransportError) {
    let asked = self.inFlight
    self.inFlight = [:]
    for (_, request) in asked.sorted(by: { $0.key < $1.key }) {
      request.response(.failure(.failed(error)))
    }
  }

  // MARK: Closing

  /// Forgets a message; its response is ignored.
  func cancel(_ exchange: UInt64) {
    self.inFlight[exchange] = nil
    self.waiting[exchange] = nil
  }

  /// Closes the connection until the lane is needed again.
  func disconnect() {
    guard case .open(let connection) = self.stage, self.inFlight.isEmpty else { return }
    self.stage = .closed
    self.idleDeadline?.end()
    connection.close()
  }

  /// Closes the lane for good.
  func close() {
    guard !self.isEnded else { return }
    self.isEnded = true
    self.loop.release(self)
    self.idleDeadline?.end()
    let stage = self.stage
    self.stage = .closed
    switch stage {
    case .closed: break
    case .pausing(let timer): self.loop.cancel(timer)
    case .dialing(let operation): operation.cancel()
    case .asking(let connection, _), .open(let connection): connection.close()
    }
    self.respondToWaiting(.failed(.unreachable(Self.letGo)))
    self.respondToAsked(.connectionLost(Self.letGo))
  }

  func loopIsStopping() { self.close() }
}
