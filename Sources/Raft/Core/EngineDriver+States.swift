// Compares the states of bare nodes, whose leader reports a difference.
extension EngineDriver {
  /// Notes a digest of this node's own state.
  mutating func note(_ digest: StateDigest) {
    self.states.tag = self.core.worker.comparison?.tag
    self.notify(self.states.note(own: digest))
    if case .leading = self.engine.role { return }
    self.states.forgetPeers()
  }

  /// Notes the digest in a peer's response.
  ///
  /// It counts only if it comes from the member's current incarnation and is for an entry that this
  /// leader knows to be committed. So a peer cannot evict other digests by reporting indexes that
  /// do not exist.
  mutating func compare(_ digest: StateDigest, _ sent: SentRequest, by incarnation: Incarnation?) {
    guard self.core.worker.stateCheck == nil, !self.states.knows(digest, of: sent.peer),
      self.engine.isLeader,
      let progress = self.engine.lead?.progress(of: sent.peer), progress.session == sent.session,
      progress.replacedBy == nil,
      progress.incarnation == nil || progress.incarnation == incarnation,
      let committed = self.engine.committed, digest.index <= committed.index
    else { return }
    self.notify(self.states.note(digest, of: sent.peer))
  }

  /// Drops the digests of removed members at the end of a turn.
  ///
  /// A node that does not lead drops the digests of all peers.
  mutating func pruneDigests() {
    guard case .leading = self.engine.role else {
      self.states.forgetPeers()
      return
    }
    guard !self.states.divergences.isEmpty else { return }
    let membership = self.engine.effective
    self.states.keep { membership?.member($0) != nil }
  }

  /// Reports states that now differ or agree again.
  private mutating func notify(_ changes: [DigestTracker.Change]) {
    guard !changes.isEmpty else { return }
    let events = changes.map { change -> NodeEvent.Change in
      switch change {
      case .diverged(let divergence): .stateDiverged(divergence)
      case .agrees(let node, let index): .stateAgrees(node, at: index)
      }
    }
    let found = changes.count { if case .diverged = $0 { true } else { false } }
    if found > 0 { self.plan.recorder?.add(found, to: .stateDivergences) }
    if self.core.events.isWatched { self.notify(events) }
  }
}
