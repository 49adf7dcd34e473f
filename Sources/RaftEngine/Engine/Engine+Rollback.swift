/// Nodes that run on an old copy of their data, and so lack entries and votes that others rely on.
///
/// A heartbeat names only a position that its receiver has confirmed as durable. A receiver that lacks
/// that position was rolled back: it neither votes nor campaigns until it has the entries again.
extension Engine {
  /// Whether this node knows that it lacks entries which it had confirmed.
  @inline(__always)
  package var isRolledBack: Bool {
    guard let lost = self.lostThrough else { return false }
    return !self.log.last.isAtLeast(lost)
  }

  /// Whether the candidate is this node's last leader, has the lost entries, and is in every quorum.
  ///
  /// No other leader was elected without it, so a forgotten vote does not matter. Otherwise a cluster of
  /// two would stay without a leader, and nobody would refill this node.
  func needsNoMemory(toGrant request: VoteRequest) -> Bool {
    let candidate = request.vote.leader.node
    return candidate == self.vote.leader.node && request.lastLogID.isAtLeast(self.lostThrough)
      && self.membership.effective.membership?.isQuorum { $0 != candidate } == false
  }

  /// Handles a heartbeat that names a position which this log lacks.
  mutating func heartbeatMissed(_ confirmed: LogID, _ header: AppendHeader) {
    // Other implementations have no sessions, and also search for a common position with empty appends.
    guard header.session != 0, self.configuration.logReversion == .refused else { return }
    self.lostThrough = [confirmed, header.committed, self.lostThrough].compactMap { $0 }.max()
    self.preVote = nil
  }

  /// The position by which heartbeats tell a peer that it was rolled back; `nil` for other peers.
  func lostPosition(of progress: Progress) -> LogID? {
    guard case .lostData(let confirmed)? = progress.trouble else { return nil }
    return self.log.logID(at: confirmed) ?? self.log.purged
  }

  /// Sends rolled-back peers their entries again, as soon as their forgotten votes can elect nobody.
  ///
  /// That is so when every quorum has another member with an entry that was appended after the loss
  /// became known. These members have followed no later leader, and they reject every candidate that
  /// asked for votes before the rollback, because its log lacks that entry.
  mutating func refillRolledBackPeers(_ lead: inout Leadership) {
    for place in lead.progress.indices where lead.progress[place].hasLostData {
      guard let fence = lead.progress[place].refillFence else {
        guard lead.transfer == nil else { continue }
        lead.progress[place].refillFence = self.log.last.nextIndex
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
      if !couldElect { self.startOver(place, &lead) }
    }
  }
}
