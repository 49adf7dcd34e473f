/// Actions and switches of an operator.
extension Engine {
  /// Campaigns without a pre-vote, now or when this node's promise expires, unless a leader's
  /// message arrives first.
  mutating func campaignRequested() {
    guard self.canCampaign, !self.isLeader else { return }
    self.electionDue = self.now
    self.skipsPreVote = true
    self.campaignIfDue()
  }

  /// Sends heartbeats now.
  mutating func heartbeatRequested() {
    if self.isLeader { self.isHeartbeatWanted = true }
  }

  /// Sends heartbeats, and keeps the quorum contact for this instant, in which they get responses.
  ///
  /// A quiescent leader needs neither, and a heartbeat would wake its group.
  mutating func timeSkipped() {
    guard self.isLeader, !self.isQuiescent else { return }
    self.isHeartbeatWanted = true
    self.quiescence.trustedUntil = max(
      self.quiescence.trustedUntil, self.now.advanced(byNanoseconds: 1))
  }

  /// Purges what a snapshot contains through this index, also if peers still need it.
  mutating func purgeRequested(through index: LogIndex) {
    guard let snapshot = self.snapshot else { return }
    let through = min(index, snapshot.index)
    guard through >= self.log.first, let logID = self.log.logID(at: through) else { return }
    self.log.purge(through: logID)
    self.instructions.append(.purge(through: logID))
  }

  /// Turns exactly these switches on.
  mutating func switched(to switches: EngineSwitches) {
    let before = self.switches
    self.switches = switches
    guard switches.areElectionsOn != before.areElectionsOn || self.earlyElectionBackoff != nil
    else {
      return
    }
    self.startElectionTimer()
  }

  /// Appends a no-op entry, whose writer is notified when the log is applied through it.
  mutating func barrierProposed(timestamp: Timestamp) {
    self.propose(.blank, count: 1, byteCount: 0, timestamp: timestamp)
  }
}
