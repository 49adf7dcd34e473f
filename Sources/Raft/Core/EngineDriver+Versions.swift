extension EngineDriver {
  /// Raises the machine version to at least `version` before the leader's next entry.
  ///
  /// - Returns: `false` if the caller must try again later.
  /// - Throws: `WriteError.unsupportedVersion` if a replica is not known to support the version.
  mutating func raiseVersion(to version: Int) throws(WriteError) -> Bool {
    switch self.engine.availability(ofVersion: version) {
    case .available:
      guard self.engine.effective?.terms.machineVersion ?? 1 < version else { return true }
      guard self.hasCheckedHistory() else { return false }
      self.step(.versionWanted(version))
      self.execute()
      return self.engine.effective?.terms.machineVersion ?? 1 >= version
    case .deferred:
      return false
    case .lacking(let shortfall, let isCertain):
      guard !isCertain, self.expectsFirstResponses() else { throw .unsupportedVersion(shortfall) }
      return false
    }
  }

  /// Whether this leader has applied the entries of its predecessors, and its state has matched their digests.
  ///
  /// Until then it may turn out to be a changed build, and the former build must be able to take over. A turn follows
  /// whenever the result may have changed.
  private mutating func hasCheckedHistory() -> Bool {
    guard self.engine.applied?.leader == self.engine.leadership else { return false }
    guard let check = self.core.worker.stateCheck else { return true }
    return !check.wakesAfterHashing() && !check.isDiverged
  }

  /// Notes what a peer's response says about its software, its disk and its clock.
  mutating func noteStatus(
    _ status: MemberStatus?, _ sent: SentRequest, by incarnation: Incarnation?
  ) {
    let support = PeerSupport(
      machineVersion: status?.machineVersion ?? self.assumedVersions[sent.peer] ?? 1,
      isAnnounced: status != nil, isPaused: status?.isPaused ?? false)
    guard let isNews = self.engine.isSupportChanged(support, sent, by: incarnation) else { return }
    if isNews { self.step(.supportLearned(support, of: sent.peer)) }
    self.core.disk.note(
      status?.room, of: sent.peer,
      until: self.now.advanced(byNanoseconds: self.engine.configuration.electionTimeoutMax))
    self.clocks.note(status?.time, of: sent.peer, readBetween: sent.at, and: self.now)
  }

  /// Assumes that a peer supports this version, as long as it reports none.
  mutating func assume(_ version: UInt16, of peer: NodeID) {
    self.assumedVersions[peer] = version
    guard self.engine.lead?.progress(of: peer)?.support?.isAnnounced != true else { return }
    self.step(.supportLearned(PeerSupport(machineVersion: version, isAnnounced: false), of: peer))
  }

  /// Records that applying is paused; the node keeps running without its machine.
  mutating func note(_ pause: ApplyPause) {
    self.pause = pause
    self.step(.applyingPaused)
    self.core.log(
      .error, "applying is paused until this server is upgraded",
      ["entry": pause.index, "reason": pause.reason])
    if self.core.events.isWatched { self.notify([.applyingPaused(pause)]) }
  }
}
