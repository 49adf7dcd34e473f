import RaftCollections
import RaftEngine

/// What a runtime does, as if it took no time.
extension EngineCluster {
  mutating func carryOut(
    _ command: Instruction, of index: Int, handling input: Input
  ) throws(BenchFailure) {
    switch command {
    case .saveVote(_, let io), .adoptCluster(_, let io), .appendReceived(_, _, let io):
      self.post(index, .flushed(io))
    case .appendProposed(let run, let io):
      guard run.first == self.runs.last.map({ $0.last.next }) ?? run.first else {
        throw BenchFailure("node \(index + 1) appends \(run) behind \(self.runs.suffix(1))")
      }
      self.runs.append(run)
      self.post(index, .flushed(io))
    case .purge(let logID):
      self.purge(index, through: logID.index)
    case .sendAppend(let peer, let last, let message, let header, let isSized):
      try self.send(header, through: last, from: index, to: peer, message, isSized: isSized)
    case .sendHeartbeat(let peer, let message, let header),
      .sendCommitNotice(let peer, let message, let header):
      self.deliver(header, [], from: index, to: peer, message)
    case .requestVote(let peer, let request):
      self.ask(peer, of: index, .vote(candidate: index, under: request.vote)) {
        .voteRequested(request, from: $0, $1)
      }
    case .requestPreVote(let peer, let request):
      self.ask(peer, of: index, .preVote(candidate: index, under: request.vote)) {
        .preVoteRequested(request, from: $0, $1)
      }
    case .sendTransfer(let peer, let request):
      self.ask(peer, of: index, .transfer(leader: index, under: request.from)) {
        .transferRequested(request, $1)
      }
    case .sendSnapshot(let peer, let vote, let session, let message):
      try self.sendSnapshot(from: index, to: peer, vote, session, message)
    case .apply(let logID):
      self.post(index, .applied(through: logID))
    case .buildSnapshot:
      try self.buildSnapshot(index)
    case .receiveSnapshot(let meta, let requestID):
      self.post(index, .snapshotReceived(meta, requestID))
    case .installSnapshot(let meta):
      self.snapshots[index] = meta
      self.post(index, .snapshotInstalled(through: meta.lastLogID))
    case .respond(let requestID, let response):
      try self.respond(requestID, response, of: index)
    case .noteCommitted, .truncate, .abandonWrites:
      // Nothing is stored here, and nobody waits.
      break
    case .rejectProposed, .stop:
      throw BenchFailure("node \(index + 1), told \(input): \(command)")
    }
  }

  private mutating func post(_ index: Int, _ input: Input) {
    self.posts.append(QueuedInput(index: index, input: input))
  }

  /// The index of a node.
  private func index(of id: NodeID) -> Int { Int(id.rawValue) - 1 }

  /// Who sends from there.
  private func sender(_ index: Int) -> Sender {
    Sender(node: self.nodes[index][0].id, cluster: self.nodes[index][0].cluster)
  }

  private func isCut(_ index: Int, _ other: Int) -> Bool {
    self.unreachable.contains(index) || self.unreachable.contains(other)
  }

  /// Asks a peer something that is lost if the peer cannot be reached.
  private mutating func ask(
    _ peer: NodeID, of index: Int, _ request: PendingRequest, _ input: (Sender, RequestID) -> Input
  ) {
    guard !self.isCut(index, self.index(of: peer)) else { return }
    let requestID = self.nextRequestID(request)
    self.post(self.index(of: peer), input(self.sender(index), requestID))
  }

  // MARK: Appends

  private mutating func send(
    _ header: AppendHeader, through last: LogIndex, from index: Int, to peer: NodeID,
    _ message: UInt64, isSized: Bool
  ) throws(BenchFailure) {
    let first = header.previous.nextIndex
    let start = self.firstRun(endingAtLeast: first)
    let runs = self.runs[start...].prefix { $0.first <= last }
    guard runs.first?.first == first, runs.last?.last == last else {
      throw BenchFailure("node \(index + 1) sends \(first)...\(last) of \(self.runs.count) runs")
    }
    if !isSized {
      let sent = SentRequest(
        peer: peer, session: header.session, message: message, at: self.now,
        promise: header.promise)
      self.post(
        index, .appendSent(through: last, byteCount: runs.reduce(0) { $0 + $1.byteCount }, sent))
    }
    self.deliver(header, Array(runs), from: index, to: peer, message)
  }

  /// By halving: where the first run is that ends at this index or behind it.
  private func firstRun(endingAtLeast index: LogIndex) -> Int {
    self.runs.partitioningIndex { $0.last >= index }
  }

  private mutating func deliver(
    _ header: AppendHeader, _ runs: [EntryRun], from index: Int, to peer: NodeID, _ message: UInt64
  ) {
    let sent = SentRequest(
      peer: peer, session: header.session, message: message, at: self.now, promise: header.promise)
    guard !self.isCut(index, self.index(of: peer)) else {
      self.post(index, .peerFailed(.unreachable, sent))
      return
    }
    let requestID = self.nextRequestID(.append(leader: index, sent))
    self.post(
      self.index(of: peer), .appendReceived(header, runs, from: self.sender(index), requestID))
  }

  private mutating func purge(_ position: Int, through index: LogIndex) {
    self.purged[position] = index
    let all = self.purged.compactMap(\.self)
    guard all.count == self.nodes.count, let least = all.min() else { return }
    self.runs.removeFirst(self.firstRun(endingAtLeast: least.next))
  }

  // MARK: Snapshots

  private mutating func buildSnapshot(_ index: Int) throws(BenchFailure) {
    let engine = self.nodes[index][0]
    guard let applied = engine.applied else {
      throw BenchFailure("node \(index + 1) builds a snapshot of nothing")
    }
    let meta = SnapshotMeta(lastLogID: applied, membership: engine.membership.committed)
    self.snapshots[index] = meta
    self.post(index, .snapshotBuilt(meta))
  }

  private mutating func sendSnapshot(
    from index: Int, to peer: NodeID, _ vote: Vote, _ session: UInt64, _ message: UInt64
  ) throws(BenchFailure) {
    guard let meta = self.snapshots[index] else {
      throw BenchFailure("node \(index + 1) has no snapshot to send")
    }
    let sent = SentRequest(peer: peer, session: session, message: message, at: self.now)
    guard !self.isCut(index, self.index(of: peer)) else {
      self.post(index, .peerFailed(.unreachable, sent))
      return
    }
    self.ask(peer, of: index, .snapshot(leader: index, meta, sent)) {
      .snapshotOffered(vote, meta, from: $0, $1)
    }
  }

  // MARK: Responses

  private mutating func respond(
    _ requestID: RequestID, _ response: Response, of index: Int
  ) throws(BenchFailure) {
    guard let request = self.requests.removeValue(forKey: requestID.number) else {
      throw BenchFailure("node \(index + 1) responds to \(requestID) twice: \(response)")
    }
    let (id, incarnation) = (self.nodes[index][0].id, self.nodes[index][0].incarnation)
    switch (request, response) {
    case (.scenario, _):
      self.responses.append(response)
    case (.append(let leader, let sent), .append(let outcome)):
      guard !self.isCut(index, leader) else { return }
      self.post(leader, .appendResponded(outcome, sent, by: incarnation))
    case (.vote(let candidate, let vote), .vote(var respond)):
      respond.incarnation = incarnation
      self.post(candidate, .voteResponded(respond, from: id, under: vote))
    case (.preVote(let candidate, let vote), .vote(var respond)):
      respond.incarnation = incarnation
      self.post(candidate, .preVoteResponded(respond, from: id, under: vote))
    case (.transfer(let leader, let vote), .transfer(let respond)):
      self.post(leader, .transferResponded(respond, from: id, under: vote))
    case (.snapshot(let leader, let meta, let sent), .snapshot(let vote)):
      self.post(leader, .snapshotResponded(vote, through: meta.lastLogID, sent, by: incarnation))
    default:
      throw BenchFailure("node \(index + 1) responds to \(request) with \(response)")
    }
  }
}
