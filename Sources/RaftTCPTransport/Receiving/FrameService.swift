internal import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftHTTP
internal import RaftSockets

/// The server's side of a connection with frames: passes messages to the node, and responds.
///
/// Confined to its event loop. Messages are handed over in the order of their arrival. Responses
/// are sent as the node gives them, those of one turn of the loop in one write.
final class FrameService: UpgradedConnection {
  private let connection: Connection
  private let port: PortContext
  /// The message header from the request for frames.
  private let upgradeContact: Contact
  /// Whether the client reads the member's status in responses to appends.
  var sendsStatus = false
  /// Whether it also reads the room on the disk.
  var sendsRoom = false
  private var reader: FrameReader
  private var responses = ByteWriter()
  private var isFlushDue = false
  /// How many messages the node is handling, and the bytes of their bodies.
  private var inFlight = (count: 0, bytes: 0)
  /// The host, if the connection carries the messages of its groups.
  private let network: GroupNetwork?
  /// Then: how many messages each group is handling.
  private var byGroup: [UInt64: Int] = [:]
  /// Set if the connection is that of a `RaftClient`, with the name in its certificate.
  private var application: String??
  private var isPaused = false
  private var isDraining = false
  /// Whether the connection is closed or closing: further input is ignored.
  private var isOver = false
  private var hasRejected = false
  private var idleDeadline: ResettableDeadline?

  /// From this load on, the connection stops reading.
  private static let inFlightMax = (count: 1024, bytes: 64 << 20)
  /// Among groups, only the slow one is rejected from that number of messages on.
  private var countMax: Int { self.network == nil ? Self.inFlightMax.count : 1 << 17 }
  private static let linger = Duration.seconds(1)

  init(_ connection: Connection, from message: Contact, at port: PortContext) {
    self.connection = connection
    self.upgradeContact = message
    self.port = port
    self.network = message.group == port.group ? nil : port.groups.withLock { $0 }
    self.reader = FrameReader(bodyBytesMax: port.frameBytesMax)
    connection.timeouts = ConnectionTimeouts(write: .seconds(10))
    // Many groups may fetch entries or snapshots at once.
    if self.network != nil {
      connection.writeLimit = max(Self.inFlightMax.bytes, port.frameBytesMax)
    }
    connection.watchForDeadPeer()
    self.idleDeadline = ResettableDeadline(on: connection.loop) { [weak self] in
      self?.idleTimedOut()
    }
    self.idleDeadline?.move(to: port.idleTimeout)
  }

  /// Serves a `RaftClient`, which may send nothing but its call.
  convenience init(_ connection: Connection, ofClient application: String?, at port: PortContext) {
    self.init(
      connection, from: Contact(group: port.group, cluster: nil, sender: 0, receiver: 0), at: port)
    self.application = .some(application)
    connection.writeLimit = max(Self.inFlightMax.bytes, port.frameBytesMax)
    port.clientsLeft.withLock { $0 -= 1 }
  }

  deinit {
    if self.application != nil { self.port.clientsLeft.withLock { $0 += 1 } }
  }

  // MARK: Messages

  var unfinishedBytes: Int { self.reader.unfinishedBytes }

  func received(_ bytes: UnsafeRawBufferPointer) {
    var offset = 0
    self.idleDeadline?.move(to: self.port.idleTimeout)
    do throws(CodecError) {
      while !self.isOver, let (header, body) = try self.reader.next(in: bytes, at: &offset) {
        do throws(CodecError) {
          self.take(try Frame(header, body: body))
        } catch {
          guard error.isFromNewerFormat else { throw error }
          self.reject(header, try Frame.contact(header, body: body), error)
        }
      }
    } catch {
      self.end(because: "it sent an invalid message: \(error)")
    }
  }

  /// Rejects a message of a newer version; other messages of the same peer may be understood.
  private func reject(_ header: FrameHeader, _ contact: Contact, _ error: CodecError) {
    if !self.hasRejected { self.report("it sent an unknown message: \(error)") }
    self.hasRejected = true
    let newest = Contact.currentProtocolVersion
    let rejection: Refusal =
      contact.protocolVersion > newest
      ? .contact(.unknownProtocol(version: contact.protocolVersion, newestKnown: newest))
      : .unsupported(String(describing: error))
    self.send(header.exchange, .refusal(rejection))
  }

  private func take(_ frame: Frame) {
    if let application { return self.takeCall(frame, of: application) }
    let contact = self.completed(frame.contact)
    let exchange = frame.exchange
    // The certificate was held against the request for frames alone.
    guard contact.sender == self.upgradeContact.sender else {
      return self.end(because: "it sent a message in the name of node \(contact.sender)")
    }
    let group = contact.group
    guard self.network == nil || self.byGroup[group] ?? 0 < Self.inFlightMax.count else {
      return self.send(exchange, .refusal(.overloaded))
    }
    if let network, case .call(let name, let body) = frame.message {
      let request = ServiceRequest(name: name, body: body, sender: contact.sender)
      return self.ask(exchange, of: group, holding: body.count) {
        await WireMessage(respondingTo: request) { try await network.respond(to: $0, in: group) }
      }
    }
    guard
      let endpoint = group == self.port.group
        ? self.port.endpoint : self.network?.endpoint(of: group)
    else {
      // The connection began before the host did.
      if self.network == nil, self.port.groups.withLock({ $0 != nil }) {
        return self.end(because: "it named group \(group) on the connection of another")
      }
      return self.send(exchange, .refusal(.failed("there is no group \(group) here")))
    }
    switch frame.message {
    case .append(let message):
      let entries = message.blocks.map {
        EntrySlice(EntryChunk(run: $0.run, bytes: $0.bytes, ends: $0.ends))
      }
      self.append(
        AppendRequest(contact: contact, header: message.header, entries: entries), exchange,
        to: endpoint)
    case .heartbeat(let header):
      self.append(
        AppendRequest(contact: contact, header: header, entries: []), exchange, to: endpoint)
    case .vote(let request):
      self.ask(exchange, of: group) { () async throws(RequestError) in
        .voteReply(try await endpoint.vote(request, contact))
      }
    case .preVote(let request):
      self.ask(exchange, of: group) { () async throws(RequestError) in
        .preVoteReply(try await endpoint.preVote(request, contact))
      }
    case .transfer(let request):
      self.ask(exchange, of: group) { () async throws(RequestError) in
        .transferReply(try await endpoint.transfer(request, contact))
      }
    case .readIndex(let request):
      self.ask(exchange, of: group) { () async throws(RequestError) in
        .readIndexReply(
          ReadIndexReply(try await endpoint.readBarrier(ReadBarrierRequest(request), contact)))
      }
    case .snapshotPiece(let piece):
      let snapshots = self.network?.snapshots ?? self.port.snapshots
      self.ask(exchange, of: group, holding: piece.bytes.count) { () async throws(RequestError) in
        let body = PieceBody(
          vote: piece.vote, snapshot: piece.meta, offset: piece.offset, content: piece.bytes)
        return switch try await snapshots.take(body, contact) {
        case .awaiting(let offset): .snapshotProgress(offset)
        case .done(let response): .snapshotReply(response)
        }
      }
    default:
      self.send(exchange, .refusal(.unsupported("messages of the kind \(frame.message.kind)")))
    }
  }

  private func takeCall(_ frame: Frame, of application: String?) {
    guard case .call(ServiceRequest.clientCall, let body) = frame.message else {
      return self.end(because: "it sent something other than the call of a client")
    }
    let request = ServiceRequest(
      name: ServiceRequest.clientCall, body: body, application: application)
    self.ask(frame.exchange, of: 0, holding: body.count) { [port] in
      await WireMessage(respondingTo: request, by: port.services)
    }
  }

  /// Adds the leadership rule, which only the request for frames states.
  private func completed(_ contact: Contact) -> Contact {
    var contact = contact
    contact.leadershipRule = self.upgradeContact.leadershipRule
    return contact
  }

  private func append(_ request: AppendRequest, _ exchange: UInt64, to endpoint: NodeEndpoint) {
    let byteCount = request.entries.reduce(0) { $0 + $1.byteCount }
    let (session, group) = (request.header.session, request.contact.group)
    self.hold(byteCount, of: group)
    let service = LoopConfined(self, to: self.connection.loop)
    endpoint.append(request) { [sendsStatus, sendsRoom] result in
      let message: WireMessage
      switch result {
      case .success(var response):
        if !sendsStatus { response.status = nil }
        if !sendsRoom { response.status?.room = nil }
        message = .appendReply(AppendReplyMessage(session: session, response: response))
      case .failure(let error): message = .refusal(error.rejection)
      }
      service.run { $0.respond(exchange, message, of: group, releasing: byteCount) }
    }
  }

  private func ask(
    _ exchange: UInt64, of group: UInt64, holding byteCount: Int = 0,
    _ request: @escaping @Sendable () async throws(RequestError) -> WireMessage
  ) {
    self.hold(byteCount, of: group)
    let service = LoopConfined(self, to: self.connection.loop)
    Task(executorPreference: self.connection.loop) {
      let message: WireMessage
      do throws(RequestError) {
        message = try await request()
      } catch {
        message = .refusal(error.rejection)
      }
      service.run { $0.respond(exchange, message, of: group, releasing: byteCount) }
    }
  }

  private func hold(_ byteCount: Int, of group: UInt64) {
    if self.network != nil { self.byGroup[group, default: 0] += 1 }
    self.inFlight.count += 1
    self.inFlight.bytes += byteCount
    guard !self.isPaused,
      self.inFlight.count >= self.countMax || self.inFlight.bytes >= Self.inFlightMax.bytes
    else { return }
    self.isPaused = true
    self.connection.pauseReading()
  }

  // MARK: Responses

  private func respond(
    _ exchange: UInt64, _ message: WireMessage, of group: UInt64, releasing byteCount: Int
  ) {
    if self.network != nil, let count = self.byGroup[group] {
      self.byGroup[group] = count > 1 ? count - 1 : nil
    }
    self.inFlight.count -= 1
    self.inFlight.bytes -= byteCount
    if self.isPaused, self.inFlight.count < self.countMax / 2,
      self.inFlight.bytes < Self.inFlightMax.bytes / 2
    {
      self.isPaused = false
      self.connection.resumeReading()
    }
    self.send(exchange, message)
  }

  private func send(_ exchange: UInt64, _ message: WireMessage) {
    guard !self.isOver else { return }
    guard exchange != Lane.oneWay || self.network == nil else { return self.closeIfDrained() }
    let contact = Contact(
      group: self.port.group, cluster: nil, sender: self.port.endpoint.id,
      receiver: self.upgradeContact.sender)
    Frame(contact: contact, exchange: exchange, message: message).encode(into: &self.responses)
    guard !self.isFlushDue else { return }
    self.isFlushDue = true
    self.connection.loop.deferToEndOfTurn { self.flush() }
  }

  private func flush() {
    self.isFlushDue = false
    guard !self.isOver else { return }
    guard self.connection.write(self.responses.takeBytes()) != .refused else {
      return self.end(because: "it does not read the responses")
    }
    self.closeIfDrained()
  }

  // MARK: The end

  func drain() {
    self.isDraining = true
    self.closeIfDrained()
  }

  private func closeIfDrained() {
    guard self.isDraining, !self.isOver, self.inFlight.count == 0, !self.isFlushDue else { return }
    self.isOver = true
    self.connection.closeGracefully(linger: Self.linger)
  }

  private func idleTimedOut() {
    guard self.inFlight.count == 0 else {
      self.idleDeadline?.move(to: self.port.idleTimeout)
      return
    }
    self.end(because: "it sent nothing for \(self.port.idleTimeout)")
  }

  private func end(because reason: String) {
    self.report(reason)
    self.isOver = true
    self.connection.close()
  }

  private func report(_ reason: String) {
    let peer = self.application == nil ? "node \(self.upgradeContact.sender)" : "a client"
    self.port.report(self.connection.peer, peer, reason)
  }

  func closed(because reason: CloseReason) {
    // A peer closes the lanes that it has not used for long, which is no sign that it has ended.
    let wasIdle = self.idleDeadline?.isWithin(self.port.idleTimeout * 2 / 3) == true
    self.idleDeadline?.end()
    guard !self.isOver else { return }
    self.isOver = true
    if let network {
      network.connectionEnded(with: self.upgradeContact.sender)
    } else if !wasIdle, self.application == nil {
      self.port.endpoint.connectionEnded(self.upgradeContact.sender)
    }
    switch reason {
    case .finished where !self.reader.isBetweenFrames: self.report("it ended within a message")
    case .finished, .loopStopped: break
    case .timedOut, .broken: self.report(String(describing: self.connection.error(for: reason)))
    }
  }
}
