/// Commit notices: heartbeats that tell a peer of a commit when no append does.
extension Engine {
  /// Announces a new commit to idle peers, at once or after a delay; the others learn it from their
  /// next append.
  ///
  /// During the delay an append may come that carries the commit index anyway.
  mutating func announceCommit(_ lead: inout Leadership) {
    guard self.configuration.commitNoticeDelay > 0 else {
      self.tellCommit(&lead)
      return
    }
    if lead.isCommitAwaited { self.tellWaitingPeers(&lead) }
    guard self.noticeDue == nil, lead.isMissed(self.committed?.index) else { return }
    self.noticeDue = self.now.advanced(byNanoseconds: self.configuration.commitNoticeDelay)
  }

  /// Sends a heartbeat to each peer that has all entries and does not know the commit index.
  mutating func tellCommit(_ lead: inout Leadership) {
    self.noticeDue = nil
    for place in lead.progress.indices where lead.progress[place].misses(self.committed?.index) {
      self.sendHeartbeat(to: place, &lead)
    }
  }

  /// Ends the delay for a peer, until it knows that the whole log is committed.
  mutating func commitAwaited(at peer: NodeID, byWriters: Bool) {
    self.withLead { engine, lead in
      guard let place = lead.place(of: peer) else { return }
      let end = engine.log.last.nextIndex
      lead.progress[place].awaitedEnd = max(
        lead.progress[place].awaitedEnd, byWriters ? end.next : end)
      lead.isCommitAwaited = true
      if !byWriters { engine.tellWaitingPeers(&lead) }
    }
  }

  private mutating func tellWaitingPeers(_ lead: inout Leadership) {
    lead.isCommitAwaited = false
    for place in lead.progress.indices where lead.progress[place].awaitedEnd > 0 {
      if lead.progress[place].misses(self.committed?.index) { self.sendHeartbeat(to: place, &lead) }
      let end = max(lead.progress[place].awaitedEnd, self.log.last.nextIndex)
      if lead.progress[place].committedSent.nextIndex < end {
        lead.isCommitAwaited = true
      } else {
        lead.progress[place].awaitedEnd = 0
      }
    }
  }
}
