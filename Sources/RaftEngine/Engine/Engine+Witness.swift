/// Witnesses: members that vote and acknowledge entries, but store them without payloads.
///
/// - A witness never campaigns, because its log cannot serve clients.
/// - Witnesses alone are never a majority, so at least one replica holds each committed entry.
/// - A witness receives only entries that are durable on a replica of each configuration, which is
///   the leader if it is a voter there. Otherwise, if a leader that is being removed fails, a
///   witness could have a longer log than every possible candidate, and would reject them all.
/// - Entries without payloads have their own kind, which no replica accepts.
extension Engine {
  /// The role of a peer, also of a removed one that is still tracked; `nil` if the peer is no
  /// member.
  @inline(__always)
  package func role(of peer: NodeID) -> Member.Role? {
    if !self.leaderships.isEmpty, let index = self.leaderships[0].index(of: peer) {
      return self.leaderships[0].progress[index].role
    }
    return self.effective?.role(of: peer)
  }

  /// Whether this node leads and still sends to the peer.
  package func isTracking(_ peer: NodeID) -> Bool {
    !self.leaderships.isEmpty && self.leaderships[0].index(of: peer) != nil
  }

  /// The last index that this peer may be sent.
  @inline(__always)
  mutating func sendable(to index: Int, _ lead: inout Leadership) -> LogIndex? {
    let last =
      lead.progress[index].role == .witness ? self.sendableToWitnesses(lead) : self.log.last?.index
    guard let founder = self.neededFounderNow(),
      let withheld = self.firstWithheld(from: lead.progress[index].id, founder: founder, lead)
    else { return last }
    return min(last.nextIndex, withheld).previous
  }

  // These functions are mutating only to avoid a copy of the engine; see `EngineStatus.swift`.

  private mutating func sendableToWitnesses(_ lead: Leadership) -> LogIndex? {
    guard let membership = self.effective else { return nil }
    var sendable = LogIndex?.none
    for (index, voters) in membership.configurations.enumerated() {
      let held =
        voters.contains(self.id)
        ? self.io.durable
        : voters.lazy.filter(membership.canLead).compactMap { lead.progress(of: $0)?.matched }.max()
      guard let held else { return nil }
      sendable = index == 0 ? held : min(sendable ?? held, held)
    }
    return sendable
  }

  /// Whether a replica's acknowledgement can release entries to witnesses, which is so if this
  /// leader is not a voter in one of the configurations.
  mutating func dependsOnOthersForWitnesses() -> Bool {
    self.effective?.configurations.contains { !$0.contains(self.id) } ?? false
  }

  /// Whether this node's role accepts this kind of entry: commands have payloads only on a replica.
  @inline(__always)
  func acceptsEntryKind(_ kind: EntryKind) -> Bool {
    switch kind {
    case .command: self.configuration.role == .replica
    case .withheld: self.configuration.role == .witness
    case .blank, .membership, .session, .recovery: true
    }
  }

  /// Stops the node because the leader assumes that it has the other role; it would otherwise
  /// acknowledge data that it does not store.
  mutating func stopForRole(_ requestID: RequestID) {
    let reason = StopReason.otherRole(than: self.configuration.role)
    self.respond(requestID, .rejected(.stopping(reason)))
    self.instructions.append(.stop(reason))
  }

  /// Stops if the membership gives this node another role.
  ///
  /// A node that was removed and added again may find its former role in older memberships while it
  /// catches up. So the check waits until the log reaches the leader's commit position, and that
  /// position is an entry of this leader.
  mutating func checkRole(after header: AppendHeader) {
    guard let committed = header.committed, committed.leader == header.vote.leader,
      self.log.last.isAtLeast(committed),
      let role = self.effective?.role(of: self.id), role != self.configuration.role
    else { return }
    self.instructions.append(.stop(.otherRole(than: self.configuration.role)))
  }
}

extension Membership {
  /// Whether the node has a vote and is a replica.
  func canLead(_ id: NodeID) -> Bool { self.isVoter(id) && !self.isWitness(id) }

  /// Whether no other voter can lead.
  func isAlone(_ id: NodeID) -> Bool { !self.voters.contains { $0 != id && self.canLead($0) } }
}
