/// Versions of the state machine.
///
/// - The version in force is part of the membership, so it has a position in the log.
/// - It is raised only if every replica supports the new one, and never lowered.
/// - A member that does not support it does not become a voter.
///
/// A leader records the versions that its peers report in the membership, so that later leaders
/// know them even for members that are down.
extension Engine {
  /// Whether a leader can put a version into force.
  package enum VersionAvailability: Hashable {
    /// It is in force, or can be raised now.
    case available
    /// A membership change must end first.
    case deferred
    /// Some members do not support it; that is uncertain if none of them has responded yet.
    case lacking(VersionShortfall, isCertain: Bool)
  }

  /// Whether this leader can append commands that need the version.
  package func availability(ofVersion version: Int) -> VersionAvailability {
    guard let lead = self.lead, let current = self.effective else { return .deferred }
    guard version > current.terms.machineVersion else { return .available }
    let lacking = self.withKnownVersions(current, lead).members
      .filter { $0.role == .replica && $0.machineVersion < version }.map(\.id)
    guard lacking.isEmpty else {
      return .lacking(
        VersionShortfall(version: version, members: lacking),
        isCertain: lacking.contains { self.support(of: $0, lead) != nil })
    }
    return self.canMaintain(lead) ? .available : .deferred
  }

  /// Appends the membership that puts the version into force, if that is possible now.
  mutating func versionWanted(_ version: Int) {
    guard let current = self.effective, version > current.terms.machineVersion,
      self.availability(ofVersion: version) == .available
    else { return }
    var terms = current.terms
    terms.machineVersion = version
    self.proposeTerms(current.with(terms))
  }

  /// The members that may have a library without envelopes, as far as this leader knows.
  package var membersWithoutEnvelopes: [NodeID] {
    guard let current = self.effective else { return [] }
    return current.members.map(\.id).filter {
      !(self.support(of: $0, self.lead)?.isAnnounced ?? (current.terms.libraryLevel >= 3))
    }
  }

  /// Appends the membership that allows envelopes, and perhaps undoes failed operations, if it can.
  mutating func envelopesWanted(undoing: Bool) {
    guard let current = self.effective, self.lead.map(self.canMaintain) == true,
      current.terms.hasEnvelopes || self.membersWithoutEnvelopes.isEmpty
    else { return }
    var terms = current.terms
    terms.allowEnvelopes()
    if undoing { terms.undoFailures() }
    if terms != current.terms { self.proposeTerms(current.with(terms)) }
  }

  private mutating func proposeTerms(_ membership: Membership) {
    self.withLeaderState { engine, lead in
      lead.isMaintaining = true
      engine.propose(
        engine.withLeaderUpdates(membership, lead), timestamp: engine.lastTimestamp, &lead)
    }
  }

  /// Whether a response changes what this leader knows about a peer's software; `nil` if the
  /// response is stale or from another incarnation.
  @inline(__always)
  package mutating func isSupportChanged(
    _ support: PeerSupport, _ sent: SentRequest, by incarnation: Incarnation?
  ) -> Bool? {
    guard let index = self.index(of: sent) else { return nil }
    let known = self.leaderships[0].progress[index].incarnation
    guard known == nil || known == incarnation,
      sent.message >= self.leaderships[0].progress[index].acknowledgedMessage
    else { return nil }
    return self.leaderships[0].progress[index].support != support
  }

  mutating func supportLearned(_ support: PeerSupport, of peer: NodeID) {
    guard self.isLeader, let index = self.leaderships[0].index(of: peer) else { return }
    self.leaderships[0].progress[index].support = support
  }

  /// Notes that this node applies no more entries.
  ///
  /// It still campaigns, but later than the others, because its log may be the only one that can
  /// win. If elected, it replicates that log and then transfers the leadership.
  mutating func applyingPaused() {
    self.isPaused = true
    if case .following = self.role { self.resetElectionTimer() }
  }

  /// The membership with what this leader knows about the members' software.
  func withKnownVersions(_ membership: Membership, _ lead: Leadership?) -> Membership {
    guard self.configuration.machineVersion != nil else { return membership }
    var members = membership.members
    var terms = membership.terms
    var (announced, quiescent) = (0, 0)
    for index in members.indices {
      guard let support = self.support(of: members[index].id, lead) else { continue }
      if support.isAnnounced { announced += 1 } else { quiescent += 1 }
      guard members[index].machineVersion != support.machineVersion else { continue }
      members[index].machineVersion = Int(support.machineVersion)
    }
    terms.libraryLevel =
      quiescent > 0 ? 2 : max(terms.libraryLevel, announced == members.count ? 3 : 2)
    guard terms != membership.terms || members != membership.members else { return membership }
    return membership.replacingMembers(members).with(terms)
  }

  /// Whether the member, as far as this leader knows, cannot apply the log.
  func isOutdated(_ id: NodeID, in membership: Membership, _ lead: Leadership) -> Bool {
    guard !membership.isWitness(id) else { return false }
    let support = self.support(of: id, lead) ?? PeerSupport(machineVersion: 1)
    return support.isPaused || support.machineVersion < membership.terms.machineVersion
      || membership.terms.hasEnvelopes && !support.isAnnounced
  }

  private func support(of id: NodeID, _ lead: Leadership?) -> PeerSupport? {
    guard id == self.id else { return lead?.progress(of: id)?.support }
    return self.configuration.machineVersion.map {
      PeerSupport(machineVersion: $0, isPaused: self.isPaused)
    }
  }
}
