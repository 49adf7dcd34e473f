import RaftCollections
import RaftEngine

extension World {
  /// Sends a packet; if it is lost, the node that waits for its response may be notified.
  func send(_ unnumbered: Packet) {
    var packet = unnumbered
    self.network.number(&packet)
    if self.isTraced { self.tracer.sent(packet, in: self) }
    guard !self.network.isCut(from: packet.from, to: packet.to),
      !self.random.happens(perMille: self.network.conditions.lossPerMille)
    else {
      self.coverage.messagesLost += 1
      return self.lost(packet)
    }
    switch self.rules.verdict(on: packet, packet.kind, from: packet.from, to: packet.to) {
    case .carry: break
    case .twice: self.scheduleDelivery(packet)
    case .lose: return self.lost(packet)
    case .hold: return
    }
    guard !self.network.isHeld(packet) else {
      self.coverage.messagesHeld += 1
      return self.network.keepWaiting(packet)
    }
    self.scheduleDelivery(packet)
  }

  /// Most messages are quick; some overtake others by far.
  func scheduleDelivery(_ packet: Packet) {
    let weather = self.network.conditions
    let isStraggler = self.random.happens(perMille: weather.stragglersPerMille)
    let delay =
      50_000 + self.random.duration(upTo: weather.delay) * (isStraggler ? 8 : 1)
      + self.network.extraDelay(from: packet.from, to: packet.to)
    self.eventQueue.add(.delivered(packet), at: self.now + delay)
    if self.random.happens(perMille: weather.duplicatesPerMille) {
      self.coverage.messagesDuplicated += 1
      let later = delay + self.random.duration(upTo: 4 * weather.delay)
      self.eventQueue.add(.delivered(packet), at: self.now + later)
    }
  }

  /// What a link held back goes on its way.
  func release(from: NodeID, to: NodeID) {
    for packet in self.network.release(from: from, to: to) { self.scheduleDelivery(packet) }
  }

  /// Losses of appends are reported sometimes, those of snapshots always.
  func lost(_ packet: Packet) {
    if self.isTraced { self.tracer.lost(packet, in: self) }
    switch packet.content {
    case .append(_, _, let sent):
      self.reportFailure(to: packet.from, run: packet.fromRun, sent, .sometimes)
    case .appendResponse(_, let sent):
      self.reportFailure(to: packet.to, run: packet.run, sent, .sometimes)
    case .snapshot(_, _, let sent):
      self.reportFailure(to: packet.from, run: packet.fromRun, sent, .always)
    case .snapshotResponse(_, _, let sent):
      self.reportFailure(to: packet.to, run: packet.run, sent, .always)
    case .transfer(let request):
      self.reportLoss(of: request, to: packet.from, run: packet.fromRun, by: packet.to)
    case .transferResponse(_, let vote):
      let request = TransferRequest(from: vote, to: packet.from, lastLogID: nil)
      self.reportLoss(of: request, to: packet.to, run: packet.run, by: packet.from)
    case .vote, .voteResponse, .preVote, .preVoteResponse:
      break
    }
  }

  /// Whether a sender is always notified that a message failed.
  enum FailureReporting {
    case sometimes
    case always
  }

  func reportFailure(to id: NodeID, run: Int, _ sent: SentRequest, _ certainty: FailureReporting) {
    let isScripted = self.plan.script != nil
    guard certainty == .always || isScripted || self.random.isHeads() else { return }
    let delay = isScripted ? milliseconds : self.random.duration(upTo: 200 * milliseconds)
    let failure = isScripted ? .lost : self.random.pick(PeerFailure.allCases)
    self.eventQueue.add(.failed(id, run: run, failure, sent), at: self.now + delay)
  }

  /// A message meant another incarnation of its receiver's data.
  private func reject(
    _ packet: Packet, _ rejection: ContactRefusal, by node: SimulatedNode
  ) throws(Finding) {
    guard case .wrongIncarnation(_, let reached) = rejection else {
      throw Finding(.soundCommands, "\(node.summary) rejects n\(packet.from): \(rejection)")
    }
    self.coverage.livesRefused += 1
    self.trace(.fault, node, "rejects n\(packet.from): \(rejection)")
    self.lost(packet)
    guard !self.network.isCut(from: node.id, to: packet.from) else { return }
    let delay = self.random.duration(upTo: 20 * milliseconds)
    self.eventQueue.add(
      .rejected(packet.from, run: packet.fromRun, by: node.id, reached), at: self.now + delay)
  }

  private func reportLoss(
    of request: TransferRequest, to id: NodeID, run: Int, by peer: NodeID
  ) {
    guard self.random.isHeads() else { return }
    let delay = self.random.duration(upTo: 200 * milliseconds)
    self.eventQueue.add(
      .transferFailed(id, run: run, by: peer, under: request.from), at: self.now + delay)
  }

  func deliver(_ packet: Packet, to node: SimulatedNode) throws(Finding) {
    if self.network.isOvertaken(packet) { self.coverage.messagesReordered += 1 }
    if let contact = packet.contact, let rejection = node.engine.rejection(of: contact) {
      try self.reject(packet, rejection, by: node)
      return
    }
    self.arriving = (packet.from, packet.number)
    defer { self.arriving = nil }
    let sender = Sender(
      node: packet.from, cluster: self.node(packet.from).engine.cluster,
      incarnation: packet.incarnation)
    switch packet.content {
    case .append(let header, let entries, let sent):
      let requestID = self.register(
        .append(from: packet.from, run: packet.fromRun, sent), on: node)
      node.incoming = entries
      try self.step(node, .appendReceived(header, self.runs(of: entries), from: sender, requestID))
      node.incoming = []
    case .appendResponse(let outcome, let sent):
      try self.step(node, .appendResponded(outcome, sent, by: packet.incarnation))
    case .vote(let request):
      let requestID = self.register(
        .vote(from: packet.from, run: packet.fromRun, request), on: node)
      try self.step(node, .voteRequested(request, from: sender, requestID))
    case .voteResponse(let response, let asked):
      try self.step(node, .voteResponded(response, from: packet.from, under: asked))
    case .preVote(let request):
      let requestID = self.register(
        .preVote(from: packet.from, run: packet.fromRun, request), on: node)
      try self.step(node, .preVoteRequested(request, from: sender, requestID))
    case .preVoteResponse(let response, let asked):
      try self.step(node, .preVoteResponded(response, from: packet.from, under: asked))
    case .snapshot(let vote, let snapshot, let sent):
      let requestID = self.register(
        .snapshot(from: packet.from, run: packet.fromRun, asked: vote, snapshot, sent),
        on: node)
      try self.step(node, .snapshotOffered(vote, snapshot.meta, from: sender, requestID))
    case .snapshotResponse(let vote, let logID, let sent):
      try self.step(
        node, .snapshotResponded(vote, through: logID, sent, by: packet.incarnation))
    case .transfer(let request):
      let requestID = self.register(
        .transfer(from: packet.from, run: packet.fromRun, request), on: node)
      try self.step(node, .transferRequested(request, requestID))
    case .transferResponse(let reply, let vote):
      try self.step(node, .transferResponded(reply, from: packet.from, under: vote))
    }
  }

  /// The entries as a leader describes them: grouped while they differ in nothing but index.
  func runs(of entries: ArraySlice<SimulatedEntry>) -> [EntryRun] {
    guard let first = entries.first else { return [] }
    var runs: [EntryRun] = []
    var start = first
    var count = 0
    for index in entries.indices {
      let entry = entries[index]
      let isSame =
        entry.kind == start.kind && entry.kind != .membership
        && entry.logID.leader == start.logID.leader && entry.timestamp == start.timestamp
      if !isSame, count > 0 {
        runs.append(self.run(of: start, count: count))
        start = entry
        count = 0
      }
      count += 1
    }
    runs.append(self.run(of: start, count: count))
    return runs
  }

  private func run(of start: SimulatedEntry, count: Int) -> EntryRun {
    EntryRun(
      leader: start.logID.leader, first: start.index, count: count,
      byteCount: start.kind == .withheld ? 0 : SimulatedEntry.byteCount * count,
      kind: start.kind, timestamp: start.timestamp,
      membership: start.membership >= 0 ? self.memberships[Int(start.membership)] : nil)
  }
}
