/// Commit notices: heartbeats that carry a new commit index to a peer when no append does.
extension Engine {
  /// Sends a new commit index to idle peers, at once or after a delay; the others receive it with
  /// their next append.
  ///
  /// The delay saves a message if a new append carries the commit index in the meantime.
  mutating func announceCommit(_ lead: inout Leadership) {
    guard self.configuration.commitNoticeDelay > 0 else {
      self.sendCommitNotices(&lead)
      return
    }
    if lead.isCommitAwaited { self.notifyWaitingPeers(&lead) }
    guard self.commitNoticeDue == nil, lead.needsCommitNotice(self.committed?.index) else { return }
    self.commitNoticeDue = self.now.advanced(byNanoseconds: self.configuration.commitNoticeDelay)
  }

  /// Sends a heartbeat to each peer that has all entries and does not know the commit index.
  mutating func sendCommitNotices(_ lead: inout Leadership) {
    self.commitNoticeDue = nil
    for index in lead.progress.indices
    where lead.progress[index].needsCommitNotice(self.committed?.index) {
      self.sendHeartbeat(to: index, &lead, isNotice: true)
    }
  }

  /// Sends commit notices to this peer without the delay, because reads or forwarded writes wait
  /// there, until it has been sent a commit index that covers the whole log.
  mutating func commitAwaited(at peer: NodeID, byWriters: Bool) {
    self.withLeaderState { engine, lead in
      guard let index = lead.index(of: peer) else { return }
      let end = engine.log.last.nextIndex
      lead.progress[index].awaitedEnd = max(
        lead.progress[index].awaitedEnd, byWriters ? end.next : end)
      lead.isCommitAwaited = true
      if !byWriters { engine.notifyWaitingPeers(&lead) }
    }
  }

  private mutating func notifyWaitingPeers(_ lead: inout Leadership) {
    lead.isCommitAwaited = false
    for index in lead.progress.indices where lead.progress[index].awaitedEnd > 0 {
      if lead.progress[index].needsCommitNotice(self.committed?.index) {
        self.sendHeartbeat(to: index, &lead, isNotice: true)
      }
      let end = max(lead.progress[index].awaitedEnd, self.log.last.nextIndex)
      if lead.progress[index].committedSent.nextIndex < end {
        lead.isCommitAwaited = true
      } else {
        lead.progress[index].awaitedEnd = 0
      }
    }
  }
}
