/// Handles nodes that run on an old copy of their data, and so have lost entries and votes that
/// others rely on.
///
/// A heartbeat carries only a position that its receiver has acknowledged as durable. A receiver
/// that lacks that position was rolled back: it neither votes nor campaigns until it has the
/// entries again. Its stored membership is no reason for an exception, since that may be old too.
extension Engine {
  /// Whether this node knows that it lacks entries which it had acknowledged.
  @inline(__always)
  package var isRolledBack: Bool {
    guard let lost = self.lostThrough else { return false }
    return !self.log.last.isAtLeast(lost)
  }

  /// Whether this node may help to elect a leader, itself included, whose log ends here.
  @inline(__always)
  func mayElect(logEndingAt last: LogID?) -> Bool {
    !self.isRolledBack && !self.isUnconfirmed && last.isAtLeast(self.electionFloor)
  }

  /// Lets an unconfirmed node elect candidates that have this committed position.
  ///
  /// A sole voter stays unconfirmed, since it would elect itself if the position is an early one.
  mutating func confirm(through committed: LogID) {
    if !self.isAlone { self.isUnconfirmed = false }
    self.electionFloor = max(committed, self.electionFloor ?? committed)
  }

  /// Notes that another server knows a committed membership at this position.
  ///
  /// Any node may lag, but nothing is committed without a sole voter, so that one was rolled back.
  package mutating func note(laterMembership committed: LogID) {
    guard committed.index >= self.membership.effective.logID.nextIndex, self.isAlone,
      self.isVoterIncarnation(self.membership.effective)
    else { return }
    var lost = committed
    // It has led since the rollback, so its own entries must never make up for the lost ones.
    if let last = self.log.last, last >= committed {
      lost = LogID(leader: last.leader, index: LogIndex(.max))
    }
    self.lostThrough = max(lost, self.lostThrough ?? lost)
  }

  /// Detects a rollback from a heartbeat whose previous position is not in this log.
  mutating func detectRollback(_ confirmed: LogID, _ header: AppendHeader) {
    // Other implementations send session 0, and may probe for the match index with empty appends.
    guard header.session != 0, self.configuration.logReversion == .refused else { return }
    self.lostThrough = [confirmed, header.committed, self.lostThrough].compactMap { $0 }.max()
    self.preVote = nil
  }

  /// The position that a rolled-back peer lost, which heartbeats carry so that it detects the
  /// rollback; `nil` for other peers.
  func lostPosition(of progress: Progress) -> LogID? {
    guard case .lostData(let confirmed)? = progress.fault else { return nil }
    return self.log.logID(at: confirmed) ?? self.log.purged
  }

  /// Restarts replication to rolled-back peers once the votes that they forgot cannot elect a
  /// leader.
  ///
  /// The leader appends a no-op as a fence, and waits until every quorum includes another member
  /// that has it. Those members had followed no later leader, and they reject every candidate that
  /// requested votes before the rollback, because its log lacks the fence.
  mutating func refillRolledBackPeers(_ lead: inout Leadership) {
    for index in lead.progress.indices where lead.progress[index].hasLostData {
      guard let fence = lead.progress[index].refillFence else {
        guard lead.transfer == nil else { continue }
        lead.progress[index].refillFence = self.log.last.nextIndex
        self.append(
          kind: .blank, count: 1, byteCount: 0, timestamp: self.lastTimestamp, membership: nil,
          &lead)
        continue
      }
      let couldElect = [self.membership.committed, self.membership.effective].contains { logged in
        logged.membership?.isQuorum { id in
          (id == self.id ? self.io.durable : lead.matched(of: id)).nextIndex <= fence
        } == true
      }
      if !couldElect { self.resetProgress(index, &lead) }
    }
  }
}
