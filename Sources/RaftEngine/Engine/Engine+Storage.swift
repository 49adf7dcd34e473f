extension Engine {
  /// The last position of the log that is durable here.
  @inline(__always)
  package var durableLogID: LogID? { self.io.durable.flatMap { self.log.logID(at: $0) } }

  /// Handles a completed write: counts this node's own copy toward the quorum, and releases the
  /// messages that waited for it.
  mutating func flushed(_ io: IOID) {
    let wasStalled = self.stalledSince != nil
    guard self.io.flush(io, at: self.now) else { return }
    if wasStalled { self.resetElectionTimer() }
    self.instructions.release(flushed: io.sequence, vote: self.vote)
    switch self.role {
    case .leading:
      self.withLeaderState { engine, lead in
        let isFounder = engine.neededFounderNow() == engine.id
        engine.commit(&lead)
        if lead.hasWitnesses || isFounder { engine.replicate(&lead) }
      }
      self.transferIfNotVoter()
    case .campaigning:
      self.ownVoteFlushed()
      self.applyReady()
    case .following:
      self.applyReady()
    case .transitioning:
      break
    }
  }

  mutating func applied(through logID: LogID, byteCount: Int) {
    precondition(
      logID.index >= self.applied.nextIndex && self.applying.isAtLeast(logID),
      "applied \(logID) after \(String(describing: self.applied))")
    let count = self.applied.nextIndex.distance(to: logID.index.next)
    self.growth.add(byteCount + count * self.configuration.entryOverhead)
    if self.configuration.keptBytesMax != nil {
      self.growth.sizes.add(byteCount, through: logID.index)
    }
    self.applied = logID
    self.bytesApplied += byteCount
    self.considerSnapshot()
  }
}
