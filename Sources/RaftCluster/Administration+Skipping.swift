package import Raft

/// Asks a replica whether it has paused before an entry, or may have applied it.
struct SkipQuery: Codable, Sendable {
  let cluster: ClusterID?
  let index: LogIndex
}

/// The timer, or the completion of a side effect, whose operation an operator has skipped.
package struct SkippedTimer: Hashable, Codable, Sendable {
  /// A noun phrase that names the timer in messages.
  package let name: String
  /// Whether the timer is certainly gone.
  ///
  /// It is `false` for a recurring timer if a leader of release 0.6.0 may have decided the skip,
  /// because that release leaves the timer pending.
  package let isRemoved: Bool

  /// A message that tells the operator what has become of the timer.
  package var fate: String {
    guard !self.isRemoved else { return "\(self.name) is removed" }
    return "\(self.name) may fire again, since some servers run an older release: "
      + "finish the upgrade, and skip it again if the servers pause"
  }
}

extension SkippedTimer {
  /// Derives the result from the responses of all paused replicas; `nil` if none names a timer.
  init?(_ standings: [SkipStanding]) {
    guard let first = standings.first(where: { $0.timer != nil }), let name = first.timer else {
      return nil
    }
    self.init(
      name: name, isRemoved: first.timerRecurs != true || standings.allSatisfy { $0.timer != nil })
  }
}

extension Administration {
  /// Makes all replicas skip the entry before which they have paused.
  ///
  /// Replicas would diverge if some applied the entry and others skipped it, so this takes two
  /// phases. First the skip is proposed in the membership, which keeps a replica from applying the
  /// entry even if it restarts with a fixed build. The skip is decided only once every replica has
  /// seen the proposal, has paused, and has never applied the entry.
  ///
  /// If this replica instead contradicts the digest for that index, its state is accepted.
  ///
  /// - Returns: The timer that the entry would have fired; `nil` if there is none, or if the entry
  ///   was already skipped.
  @discardableResult
  package func skip(_ index: LogIndex, within limit: Duration) async throws(ClusterError)
    -> SkippedTimer?
  {
    guard await !self.node.acceptState(differingAfter: index) else { return nil }
    let deadline = self.node.clock.deadline(in: limit)
    // `nil` if no skip is committed for the entry, `false` if it is proposed, `true` if it is
    // decided.
    func state() -> Bool? {
      self.node.metrics.committedMembership.membership?.skippedEntries[index]
    }
    guard state() != true else { return nil }
    var isProposed = false
    var timer: SkippedTimer?
    do throws(ClusterError) {
      try await self.survey(index, until: deadline) { $0.contains(where: \.isWaiting) }
      try await self.perform(.skip(index, isDecided: false), within: deadline.remaining)
      isProposed = true
      let standings: [SkipStanding] = try await self.survey(index, until: deadline) {
        $0.allSatisfy { $0.isWaiting && $0.isListed }
      }
      timer = SkippedTimer(standings)
      try await self.perform(.skip(index, isDecided: true), within: deadline.remaining)
      return timer
    } catch {
      guard state() != true else { return timer }
      guard isProposed || state() == false else { throw error }
      if error.kind == .invalid,
        (try? await self.perform(.skip(index, isDecided: nil), within: deadline.remaining)) != nil
      {
        throw error
      }
      throw ClusterError(
        .outcomeUnknown, "the replicas may wait until the skip is repeated: \(error.message)")
    }
  }

  /// Polls all replicas until each has responded and the responses meet the condition.
  ///
  /// - Throws: `invalid` if a replica may have applied the entry; `unavailable` at the deadline.
  @discardableResult
  private func survey(
    _ index: LogIndex, until deadline: Deadline, _ isWanted: ([SkipStanding]) -> Bool
  )
    async throws(ClusterError) -> [SkipStanding]
  {
    while true {
      let metrics = self.node.metrics
      let members =
        metrics.effectiveMembership.membership?.members.filter { $0.role == .replica } ?? []
      let query = SkipQuery(cluster: metrics.cluster, index: index)
      let results = await self.caller.ask(
        Calls.skip, of: members.map { ($0.id, $0.address, query) }, within: .seconds(2),
        own: (self.node.id, self.respond(to:)))
      var standings: [SkipStanding] = []
      var reason = "not all servers have paused at entry \(index)"
      for (member, result) in zip(members, results) {
        switch result {
        case .success(let standing) where standing.mayHaveApplied:
          throw ClusterError(
            .invalid,
            "server \(member.id) may have applied entry \(index): deploy a build that handles it")
        case .success(let standing): standings.append(standing)
        case .failure(let error):
          reason = "server \(member.id) may have applied it, and does not say: \(error)"
        }
      }
      if !members.isEmpty, standings.count == members.count, isWanted(standings) {
        return standings
      }
      guard await deadline.pause(for: .milliseconds(100)) else {
        throw ClusterError(.unavailable, reason)
      }
    }
  }

  /// Reports this replica's standing towards the entry that is to be skipped.
  @Sendable func respond(to query: SkipQuery) throws -> SkipStanding {
    guard query.cluster == self.node.metrics.cluster, self.node.identity != nil else {
      throw ClusterError(.unavailable, "the server is starting, or belongs to another cluster")
    }
    return self.node.standing(toSkip: query.index)
  }

  /// Records a proposal, a decision or a withdrawal in the membership; call it on the leader.
  ///
  /// A decision is final. If the entry fires a recurring timer, the timer's removal is logged
  /// before the decision, so that it cannot fire again.
  func record(_ index: LogIndex, isDecided: Bool?) async -> ClusterError? {
    let logged = self.node.metrics.effectiveMembership
    guard let membership = logged.membership else {
      return ClusterError(.unavailable, "no members")
    }
    var entries = membership.skippedEntries
    guard isDecided != true || entries[index] != nil else {
      return ClusterError(.invalid, "a server may have applied entry \(index)")
    }
    if isDecided == true, entries[index] == false, await !self.node.removeTimer(ofEntry: index) {
      return ClusterError(.unavailable, "no leader has paused at entry \(index)")
    }
    if entries[index] != true { entries[index] = isDecided }
    do {
      try await self.node.changeMembership(
        .updateMembers(membership.members(skipping: entries)), if: logged.logID)
    } catch {
      return ClusterError(error)
    }
    return nil
  }
}
