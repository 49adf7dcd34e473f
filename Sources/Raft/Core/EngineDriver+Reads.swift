// Linearizable reads on a node that does not lead.
//
// Such a read must see everything that any node acknowledged before it began. That holds because:
//
// 1. A question to the leader serves only reads that began before it was sent.
// 2. The asked node gives a position only if it led at some moment after it got the question: a
//    quorum answered a message that it sent later, or its lease held. So until that moment no later
//    leader had committed anything. All that had been acknowledged is in its log, up to its commit
//    position, or before its own first entry while it has not committed that one. It answers with
//    the greater of the two.
// 3. This says something about the past, so it stays true if the answer is late, and if the leader
//    is deposed meanwhile. If another leader replaces the entry at the position, all that counts
//    stands before it.
// 4. The machine applies committed entries in order, and a snapshot counts as applied when it is
//    restored. So when as much is applied, the state contains all of it, and never loses it again.
// 5. The message header keeps leaders of other clusters from answering.
extension EngineDriver {
  /// Answers the reads that are ready or out of time, and asks the leader for the others.
  ///
  /// It runs at the end of a turn, so that the reads of a turn share a question.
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
      // Elected meanwhile, this node confirms its own leadership for them.
      for read in self.reads.takeUnserved() { self.core.send(read) }
      return
    }
    guard let link = self.link(to: leader),
      let question = self.reads.ask(leadership, at: self.now)
    else { return }
    self.ask(question, over: link)
  }

  /// Why a read found no state that is known to be current.
  private var expiry: ReadError {
    if let leader = self.reads.unconfirmed, leader == self.engine.leader {
      return .noQuorum(heard: [leader])
    }
    return .notLeader(self.leaderHint)
  }

  private mutating func ask(_ question: WaitingReads.Question, over link: PeerLink) {
    let contact = self.contact(to: link.id)
    let core = self.core
    self.spawn {
      let result: Result<ReadBarrierResponse, TransportError>
      do throws(TransportError) {
        // The leader itself gives up earlier: see `RaftNode.respond(to:contact:)`.
        result = .success(
          try await link.connection.readBarrier(
            question.request, contact: contact, within: core.configuration.electionTimeoutMin))
      } catch {
        result = .failure(error)
      }
      core.send(BarrierAnswer(question: question.number, result: result))
    }
  }

  /// Handles the answer to a question; one that was given up does not matter.
  mutating func hear(_ answer: BarrierAnswer) {
    guard let question = self.reads.takeQuestion(answer.question) else { return }
    var unconfirmed: NodeID?
    switch answer.result {
    case .success(.granted(let barrier)):
      self.reads.path.responded(to: question.sentAt, at: self.now)
      return self.reads.grant(ReadPermit(barrier: barrier, end: nil), to: question.reads)
    case .failure(.unsupported):
      // The leader runs an older version: its clients must ask it themselves.
      let error = ReadError.notLeader(self.leaderHint)
      for read in question.reads { read.fail(error) }
      return
    case .success(.unconfirmed): unconfirmed = question.leadership.node
    case .success(.notLeader), .failure: if self.isHosted { self.step(.woken) }
    }
    let pause = self.core.configuration.heartbeatInterval.nanoseconds
    self.reads.repeatLater(
      question, after: question.sentAt.advanced(byNanoseconds: pause), unconfirmed: unconfirmed)
  }
}
