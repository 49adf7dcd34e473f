// Linearizable reads on a node that does not lead (ReadIndex on followers).
//
// Such a read must see every write that was acknowledged before it began. That holds because:
//
// 1. A read index request serves only reads that began before it was sent.
// 2. The receiver returns a position only if it still led at some time after the request arrived: a
//    quorum acknowledged a later message, or its lease held. No later leader had committed anything
//    by then, so every acknowledged write is at or before its commit position, or before its own
//    first entry if that is not committed yet. It returns the greater of the two.
// 3. This is a fact about the past, so it stays true if the response is late or the leader is
//    deposed. If another leader replaces the entry at that position, all acknowledged writes
//    precede it.
// 4. The machine applies committed entries in order, and a snapshot counts as applied once it is
//    restored. So when that index is applied, the state contains all those writes and keeps them.
// 5. The message header keeps leaders of other clusters from responding.
extension EngineDriver {
  /// Completes the reads that are ready or timed out, and requests a read index for the others.
  ///
  /// It runs at the end of a turn, so that the reads of a turn share one request.
  mutating func serveReads() {
    if let pause = self.pause {
      let error: ReadError = self.leaderHint.map { .notLeader($0) } ?? .stopped(pause.failure)
      for read in self.reads.takeAll() { read.fail(error) }
      return
    }
    for ready in self.reads.takeReady(self.engine.applied) {
      for read in ready.reads { read.reply.resume(returning: .success(ready.permit)) }
    }
    let pause = self.core.configuration.heartbeatInterval.nanoseconds
    let next = self.engine.isLeader ? self.now.advanced(byNanoseconds: pause) : nil
    let expired = self.reads.takeExpired(at: self.now, lookingAgain: next)
    if !expired.isEmpty {
      let error = self.expiry
      for read in expired { read.fail(error) }
    }
    guard let leader = self.engine.leader else { return }
    let leadership = self.engine.vote.leader
    guard leader != self.core.id else {
      // This node has become the leader, so it confirms these reads itself.
      for read in self.reads.takeUnserved() { self.core.send(read) }
      return
    }
    guard let link = self.link(to: leader),
      let batch = self.reads.ask(leadership, at: self.now)
    else { return }
    self.ask(batch, over: link)
  }

  /// The error for a read that timed out.
  private var expiry: ReadError {
    if let leader = self.reads.unconfirmed, leader == self.engine.leader {
      return .noQuorum(heard: [leader])
    }
    return .notLeader(self.leaderHint)
  }

  /// Starts a task that requests one read index from the leader for a batch of reads.
  private mutating func ask(_ batch: WaitingReads.ReadIndexBatch, over link: PeerLink) {
    let contact = self.contact(to: link.id)
    let core = self.core
    self.spawn {
      let result: Result<ReadBarrierResponse, TransportError>
      do throws(TransportError) {
        // The leader's own timeout is shorter: see `RaftNode.respond(to:contact:)`.
        result = .success(
          try await link.connection.readBarrier(
            batch.request, contact: contact, within: core.configuration.electionTimeoutMin))
      } catch {
        result = .failure(error)
      }
      core.send(ReadIndexResult(batch: batch.number, result: result))
    }
  }

  /// Handles the response to a read index request; it is ignored if the request was abandoned.
  mutating func receive(_ response: ReadIndexResult) {
    guard let batch = self.reads.takeBatch(response.batch) else { return }
    var unconfirmed: NodeID?
    switch response.result {
    case .success(.granted(let barrier)):
      self.reads.path.responded(to: batch.sentAt, at: self.now)
      return self.reads.grant(ReadPermit(barrier: barrier, end: nil), to: batch.reads)
    case .failure(.unsupported):
      // The leader is too old to serve follower reads, so clients are redirected to it.
      let error = ReadError.notLeader(self.leaderHint)
      for read in batch.reads { read.fail(error) }
      return
    case .success(.unconfirmed): unconfirmed = batch.leadership.node
    case .success(.notLeader), .failure: if self.isHosted { self.step(.woken) }
    }
    let pause = self.core.configuration.heartbeatInterval.nanoseconds
    self.reads.repeatLater(
      batch, after: batch.sentAt.advanced(byNanoseconds: pause), unconfirmed: unconfirmed)
  }
}
