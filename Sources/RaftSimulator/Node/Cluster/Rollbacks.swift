import Raft

/// Rolls the disks of followers back, one at a time, and checks by the messages how they heal.
///
/// A rollback that no leader notices may lose data. So a disk forgets no vote and no membership
/// here, and only entries that all other members have. Every other property then still holds.
final class Rollbacks: @unchecked Sendable {
  typealias Reply<Response> = @Sendable (Result<Response, RequestError>) -> Void

  private struct Rollback {
    let server: NodeServer
    /// The leader's vote.
    let vote: Vote
    /// The server is healed when its disk has an entry after this one.
    var end: LogID?
    /// The session in which it first rejected an append; `end` is the leader's last entry then.
    var session: UInt64?
    var isRefilled = false
  }

  private let cluster: NodeCluster
  private let record: ClusterRecord
  private var last: Rollback?

  private var world: NodeWorld { self.cluster.world }

  init(_ cluster: NodeCluster, _ record: ClusterRecord) {
    (self.cluster, self.record) = (cluster, record)
    cluster.network.rollbacks = self
  }

  /// Whether a member has not been refilled since its rollback.
  var isUnderWay: Bool {
    guard let last, !self.record.isRemoved(last.server) else { return false }
    return last.server.disk.newest.map { last.end.isAtLeast($0) } ?? false
  }

  /// Whether the cluster has no leader, and cannot elect one without a server that reports its loss.
  var needsOperator: Bool {
    guard let server = self.last?.server, server.process?.node.problems[.rolledBack] != nil,
      let membership = self.record.newest?.effectiveMembership.membership
    else { return false }
    return self.cluster.leader == nil && !membership.isQuorum { $0 != server.id }
  }

  /// Copies the disk now, and restores the copy a little later if that is harmless.
  func begin(at server: NodeServer) {
    guard let process = server.process, case let old = process.node.metrics, old.state == .follower,
      old.flushed.vote == old.vote, !self.isUnderWay,
      old.flushed.logID.nextIndex >= old.effectiveMembership.logID.nextIndex
    else { return }
    let (delay, seed) = (self.world.draw(20...400), self.world.next())
    Task {
      guard let copy = try? await DiskCopy(of: server) else { return }
      await self.world.sleep(for: Int64(delay) * milliseconds)
      for _ in 1...50 where self.world.isChaotic && !process.isDead && !self.isUnderWay {
        if !copy.last.isAtLeast(server.disk.newest), self.isHarmless(at: process, since: old) {
          return await self.restore(copy, at: server, under: old.vote, seed: seed)
        }
        await self.world.sleep(for: 5 * milliseconds)
      }
    }
  }

  private func isHarmless(at process: NodeProcess, since old: Metrics) -> Bool {
    guard let membership = old.effectiveMembership.membership, !membership.isJoint,
      let leader = self.cluster.leader?.process?.node.metrics, let lost = process.host.disk.newest,
      [leader, process.node.metrics].allSatisfy({
        $0.vote == old.vote && $0.effectiveMembership == old.effectiveMembership
      }), self.record.committed == old.effectiveMembership
    else { return false }
    return membership.members.allSatisfy { member in
      let newest = self.cluster.network.server(of: member.id).disk.newest
      return self.record.isIntact(member) && newest?.leader == lost.leader && newest.isAtLeast(lost)
    }
  }

  private func restore(_ copy: DiskCopy, at server: NodeServer, under vote: Vote, seed: UInt64)
    async
  {
    self.last = Rollback(server: server, vote: vote, end: server.disk.newest)
    self.cluster.crash(server, .noWrite)
    server.restore(copy)
    self.world.note(.fault, server.id, "its disk is rolled back to \(copy.last.brief)")
    self.cluster.start(server)
    // Without the others, the leader must not refill it, and they ask for its vote.
    var random = Random(seed: seed)
    for other in self.cluster.servers where other !== server && random.isHeads() {
      self.cluster.network.change(between: vote.leader.node, and: other.id) { $0.isCut = true }
    }
    await self.world.sleep(for: random.draw(0...1_500_000_000))
    self.cluster.network.heal()
  }

  // MARK: Messages

  /// Notes when the rolled-back server rejects a position, and so learns of its loss or shows it.
  func watching(_ request: AppendRequest, _ reply: @escaping Reply<AppendResponse>)
    -> Reply<AppendResponse>
  {
    guard let last, last.server.id == request.contact.receiver, last.vote == request.header.vote,
      let process = last.server.process, self.isUnderWay
    else { return reply }
    return { result in
      defer { reply(result) }
      guard case .conflict? = try? result.get().outcome, !process.isDead else { return }
      if request.entries.isEmpty { process.reportedLoss = request.header.previous }
      guard self.last?.session == nil else { return }
      self.last?.session = request.header.session
      self.last?.end = self.cluster.network.server(of: request.contact.sender).disk.newest
    }
  }

  /// Checks that a server which knows of its loss grants no vote before it has the entries again.
  func watchingVote(of id: NodeID, _ reply: @escaping Reply<VoteResponse>) -> Reply<VoteResponse> {
    guard let process = self.cluster.network.server(of: id).process, let lost = process.reportedLoss
    else {
      return reply
    }
    return { result in
      reply(result)
      guard (try? result.get())?.isGranted == true, !process.isDead else { return }
      // The metrics show the log at the end of the turn.
      self.world.executor.after(1) {
        guard !process.node.metrics.lastLogID.isAtLeast(lost) else { return }
        self.world.fail(.invariant, "node \(id) grants a vote, but knows that it has lost \(lost)")
      }
    }
  }

  /// Checks that a refill, which begins a new session, waits until the others block every quorum.
  func check(_ request: AppendRequest, sentBy leader: NodeProcess) {
    guard let last, !last.isRefilled, last.server.id == request.contact.receiver, !leader.isDead,
      last.vote == request.header.vote, request.header.session > last.session ?? .max
    else { return }
    self.last?.isRefilled = true
    self.world.coverage.refills += 1
    let metrics = leader.node.metrics
    let unaware = self.cluster.servers.filter { last.end.isAtLeast($0.disk.newest) }.map(\.id)
    let couldElect = [metrics.committedMembership, metrics.effectiveMembership].allSatisfy {
      $0.membership?.isQuorum(where: unaware.contains) == true
    }
    guard couldElect, self.isUnderWay else { return }
    self.world.fail(
      .invariant,
      "node \(last.server.id) is refilled, but \(unaware) have no entry after \(last.end.brief)")
  }
}
