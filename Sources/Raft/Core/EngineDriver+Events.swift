import RaftConcurrency

extension EngineDriver {
  /// Handles one event from the mailbox, usually by passing it to the engine.
  mutating func handle(_ event: consuming Event) {
    switch consume event {
    case .input(.flushed(let io)):
      self.flushed(io)
    case .input(.transferResponded(nil, from: let peer, under: let vote)):
      self.step(.transferResponded(nil, from: peer, under: vote))
      // The transfer's target is unreachable, perhaps because the whole cluster is stopping. A node
      // that is shutting down does not wait for it.
      if self.isTransferringBeforeShutdown { self.failure = .shutdown }
    case .input(.snapshotBuilt(let meta)):
      self.core.snapshotFailures.withLock { $0.snapshot = .none }
      self.keepUnarchivedEntries(before: meta)
      self.step(.snapshotBuilt(meta))
    case .input(let input):
      self.step(input)
    case .workerReport(let input):
      self.receive(input)
    case .append(let request, let reply):
      self.receive(request, reply)
    case .request(let request, let leadership):
      if let leadership, self.engine.leadership != leadership {
        request.reject(leader: self.presentLeader)
      } else {
        request.begin(in: &self)
      }
    case .snapshotReceived(let snapshot, let requestID):
      self.received = snapshot
      self.step(.snapshotReceived(snapshot.meta, requestID))
      self.execute()
      self.received = nil
    case .receptionFailed(let requestID, let error):
      if case .request(let offer as SnapshotOffer)? = self.takePendingRequest(requestID) {
        let isNews = offer.request.snapshot.lastLogID.index >= self.engine.log.last.nextIndex
        if error.kind == .full, isNews, offer.request.vote == self.engine.vote { self.noteStuck() }
        offer.reject(with: .interrupted(error), in: &self)
      }
      self.step(.snapshotReceptionFailed(requestID))
    case .stop(let failure):
      self.stop(failure)
    case .requestFailed(let error, let sent):
      self.requestFailed(error, sent)
    case .appendResponded(let response, let sent):
      if !self.rejections.isEmpty { self.rejections[sent.peer] = nil }
      self.noteStatus(response.status, sent, by: response.incarnation)
      self.step(.appendResponded(response.outcome, sent, by: response.incarnation))
      if let digest = response.digest { self.compare(digest, sent, by: response.incarnation) }
    case .digested(let digest):
      self.note(digest)
    case .paused(let pause):
      self.note(pause)
    case .versionAssumed(let version, let peer):
      self.assume(version, of: peer)
    case .snapshotFailed(let error):
      self.core.logSnapshotFailure(error, after: self.engine.snapshot)
      self.step(.snapshotBuildFailed)
    case .marked(let size, let stateSize):
      self.engine.noteMark(size: size, stateSize: stateSize)
    case .commitAwaited:
      for peer in self.links.map(\.id) { self.step(.commitAwaited(at: peer, byWriters: false)) }
    case .watched:
      break
    }
  }

  /// Handles a leader's append or heartbeat.
  private mutating func receive(
    _ request: consuming AppendRequest, _ reply: consuming @escaping AppendReplyTo
  ) {
    if let rejection = self.rejection(of: request.contact) {
      return self.reject(reply, from: request.contact.sender, with: rejection)
    }
    guard self.hasRoom(for: request, of: self.core) else {
      return self.reject(reply, from: request.contact.sender, with: self.noRoom)
    }
    swap(&self.incoming, &request.entries)
    self.noteIncomingRuns()
    let sender = Sender(node: request.contact.sender, cluster: request.contact.cluster)
    let requestID: RequestID = self.register(for: .append(reply, from: sender.node))
    self.step(.appendReceived(request.header, self.incomingRuns, from: sender, requestID))
  }

  /// Fills `incomingRuns` from `incoming`.
  ///
  /// The array is overwritten in place, which is safe since the engine keeps none of it after a
  /// step.
  private mutating func noteIncomingRuns() {
    while self.incomingRuns.count > self.incoming.count { self.incomingRuns.removeLast() }
    for index in self.incoming.indices {
      if index < self.incomingRuns.count {
        self.incomingRuns[index] = self.incoming[index].run
      } else {
        self.incomingRuns.append(self.incoming[index].run)
      }
    }
  }

  /// Stops the node; a leader first transfers its leadership, if it can.
  private mutating func stop(_ failure: NodeFailure) {
    let configuration = self.core.configuration
    guard failure == .shutdown, configuration.isHandoverAtShutdownEnabled, self.engine.isLeader
    else {
      self.failure = failure
      return
    }
    guard !self.isTransferringBeforeShutdown else { return }
    self.isTransferringBeforeShutdown = true
    let limit = min(configuration.effectiveTransferTimeout, configuration.shutdownTimeout / 2)
    ShutdownTransfer(limit: limit).begin(in: &self)
  }

  /// Why a message is rejected before it reaches the engine; `nil` if the engine handles it.
  mutating func rejection(of contact: Contact) -> RequestError? {
    if let rejection = self.engine.rejectionNow(of: contact) {
      return .refused(rejection)
    }
    if self.problems.withheld.contains(.consensus) {
      return self.problems.reported.withholding(.consensus).map { .unavailable("\($0)") } ?? .busy
    }
    return self.pendingRequests.count < Self.pendingRequestsMax ? nil : .busy
  }

  /// How many requests may wait for responses; heartbeats pile up while the disk is stalled.
  private static let pendingRequestsMax = 1 << 16

  // MARK: Responses

  /// Passes the engine's response on to the sender of the request.
  mutating func respond(_ requestID: RequestID, _ response: Response) {
    switch self.takePendingRequest(requestID) {
    case .append(let reply, let sender): self.respondLater(reply, response, to: sender)
    case .request(let request): request.respond(response, in: &self)
    case nil: break
    }
  }

  /// Sends the response to an append, with this node's state digest, clock, version and disk room.
  private mutating func respondLater(
    _ reply: AppendReplyTo, _ response: Response, to sender: NodeID
  ) {
    guard case .append(let outcome) = response else {
      return self.reject(reply, from: sender, with: RequestError(response))
    }
    var respond = AppendResponse(
      outcome: outcome, incarnation: self.incarnation, digest: self.states.newest)
    let core = self.core
    respond.status = MemberStatus(
      time: core.clock.timestamp(), machineVersion: core.machineVersion,
      isPaused: self.engine.isPaused || self.problems.withheld.contains(.requests))
    respond.status?.room = self.reportedRoom(of: core)
    reply(.success(respond))
  }

  /// The leader, for clients that asked the wrong node; `nil` if it is unknown or this node itself.
  var leaderHint: LeaderHint? {
    guard let leader = self.engine.leader, leader != self.core.id else { return nil }
    return self.hint(at: leader)
  }

  /// The current leader, which may be this node, for requests that were bound to another
  /// leadership.
  var presentLeader: LeaderHint? { self.engine.leader.map { self.hint(at: $0) } }

  func hint(at id: NodeID) -> LeaderHint {
    LeaderHint(id: id, member: self.engine.effective?.member(id))
  }
}
