package import Raft

/// Asks a replica about an entry that is to be skipped.
struct SkipQuery: Codable, Sendable {
  let cluster: ClusterID?
  let index: LogIndex
}

/// The timer, or the completion of a side effect, whose operation an operator has skipped.
package struct SkippedTimer: Hashable, Codable, Sendable {
  /// Names it in a sentence.
  package let name: String
  /// `false` if it recurs, and a leader of release 0.6.0 may have decided the skip, which leaves it pending.
  package let isRemoved: Bool

  /// Tells the operator what has become of it.
  package var fate: String {
    guard !self.isRemoved else { return "\(self.name) is removed" }
    return "\(self.name) may fire again, since some servers run an older release: "
      + "finish the upgrade, and skip it again if the servers pause"
  }
}

extension SkippedTimer {
  /// Judges by the responses of all replicas, which wait before the entry; `nil` if none names a timer.
  init?(_ standings: [SkipStanding]) {
    guard let first = standings.first(where: { $0.timer != nil }), let name = first.timer else {
      return nil
    }
    self.init(
      name: name, isRemoved: first.timerRecurs != true || standings.allSatisfy { $0.timer != nil })
  }
}

extension Administration {
  /// Makes all replicas skip the entry before which they wait.
  ///
  /// The membership first proposes that, which keeps a replica from applying the entry even if it restarts
  /// with a fix. It is decided only when each replica waits for that reason, and has never applied it.
  ///
  /// - Returns: The timer that the entry would have fired; `nil` without one, or if the entry was skipped before.
  @discardableResult
  package func skip(_ index: LogIndex, within limit: Duration) async throws(ClusterError)
    -> SkippedTimer?
  {
    let deadline = self.node.clock.deadline(in: limit)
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

  /// Waits until all replicas respond as wanted; throws `invalid` if one may have applied the entry.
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
      var (standings, reason) = ([SkipStanding](), "not all servers have paused at entry \(index)")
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

  @Sendable func respond(to query: SkipQuery) throws -> SkipStanding {
    guard query.cluster == self.node.metrics.cluster, self.node.identity != nil else {
      throw ClusterError(.unavailable, "the server is starting, or belongs to another cluster")
    }
    return self.node.standing(toSkip: query.index)
  }

  /// Changes the membership on the leader; a decision stays, and follows the removal of the entry's timer.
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
