/// Linearizable reads (thesis §6.4): finds the read index, and confirms that this node still leads.
extension Engine {
  /// Takes the read index: the commit position, but at least this leader's first entry.
  ///
  /// If the reader accepts a lease and it holds, the read is confirmed at once. Otherwise a quorum
  /// must acknowledge messages that are sent after the request arrived.
  mutating func readRequested(_ options: ReadOptions, _ requestID: RequestID) {
    guard var lead = self.takeLeaderState() else {
      self.respond(requestID, .readRejected(.notLeader))
      return
    }
    // First rejects reads that timed out while this process was suspended.
    self.expireReads(&lead)
    let logID = self.committed.isAtLeast(lead.first) ? self.committed ?? lead.first : lead.first
    if let end = self.leaseEnd(lead, for: options) {
      self.respond(requestID, .readable(from: logID, while: end))
    } else if options.timeout <= 0 {
      self.respond(requestID, .readRejected(.noQuorum(responders: [self.id])))
    } else {
      lead.reads.append(
        .init(
          requestID: requestID, after: self.lastMessageNumber, logID: logID, options: options,
          deadline: self.now.advanced(byNanoseconds: options.timeout)))
      self.requestReadRound(&lead)
      self.confirmReads(&lead)
    }
    self.restoreLeaderState(consume lead)
  }

  /// Requests a round of heartbeats for the pending reads.
  ///
  /// While a round is in flight, later reads share the next one, which starts early only if a voter
  /// has a high latency.
  mutating func requestReadRound(_ lead: inout Leadership) {
    guard lead.readRound == nil || lead.nextReadRound <= self.now, lead.hasReadsAwaitingRound else {
      return
    }
    lead.readRound = self.lastMessageNumber
    self.isHeartbeatWanted = true
  }

  /// Responds to the reads that a quorum has confirmed since they arrived, and to those that the
  /// lease now covers (transcript `reads-share-a-round`).
  mutating func confirmReads(_ lead: inout Leadership) {
    guard !lead.reads.isEmpty || lead.readRound != nil else { return }
    let confirmed = self.decidedValue(lead, own: .max) { $0.progress(of: $1)?.acknowledgedMessage }
    if let confirmed {
      let ready = lead.reads.prefix { $0.after < confirmed }
      for read in ready {
        self.respond(read.requestID, .readable(from: read.logID, while: nil))
      }
      lead.reads.removeFirst(ready.count)
      if let round = lead.readRound, round < confirmed {
        lead.readRound = nil
        self.requestReadRound(&lead)
      }
    }
    guard lead.reads.contains(where: { $0.options.ageMax != nil }) else { return }
    let leading = lead
    lead.reads.removeAll { read in
      guard let end = self.leaseEnd(leading, for: read.options) else { return false }
      self.respond(read.requestID, .readable(from: read.logID, while: end))
      return true
    }
  }

  mutating func expireReads(_ lead: inout Leadership) {
    let expired = lead.reads.filter { $0.deadline <= self.now }
    guard !expired.isEmpty else { return }
    for read in expired {
      let responders = lead.progress.filter { $0.acknowledgedMessage > read.after }.map(\.id)
      self.respond(read.requestID, .readRejected(.noQuorum(responders: [self.id] + responders)))
    }
    lead.reads.removeAll { $0.deadline <= self.now }
  }
}
