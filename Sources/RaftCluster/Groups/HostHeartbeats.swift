package import Raft
import RaftConcurrency

/// The heartbeats between hosts, which replace those of all quiescent groups.
///
/// Each server polls each other one regularly. One that does not respond, or whose disk hangs, is
/// not *present*, and the nodes act on that. A node can also stop on a server that stays present,
/// and a restarted follower only assumes that its leader is still there. So whenever a server
/// returns, or reports a start or a stopped node, an *audit* asks it whether it still leads the
/// groups that follow it. An audit also wakes the leaders of replicas that have failed here, which
/// would otherwise go on counting on them.
package final class HostHeartbeats: Sendable {
  /// What a server says about itself.
  package struct Heartbeat: Hashable, Sendable, Codable {
    /// The cluster of the servers; those of another one are never present.
    package var cluster: ClusterID?
    /// Whether its groups run and its disk works.
    package var isWorking: Bool
    /// Whether it should be given leaderships.
    package var takesLeaders: Bool
    package var leaderCount = 0
    /// The servers that are present for it; `nil` from a release that does not say.
    package var present: [NodeID]?
    /// The newest version of the state machine that it supports; `nil` from a release that does not
    /// say.
    package var machineVersion: Int?
    /// The revision of the registry whose versions all its replicas have reached.
    package var raisedRevision: UInt64?
    /// The room on its disk, of which a quiescent leader would otherwise know nothing.
    package var room: DiskRoom?
    /// Changes with each start, and whenever a node stops.
    var number: UInt64 = 0

    package init(cluster: ClusterID?, isWorking: Bool, takesLeaders: Bool) {
      (self.cluster, self.isWorking, self.takesLeaders) = (cluster, isWorking, takesLeaders)
    }
  }

  private struct Peer {
    let member: Member
    /// The last response, and since when every response has reported a working server.
    var beat: Heartbeat?
    var since = Instant.distantFuture
    /// Ends the pause before the next heartbeat.
    var wakeup = Promise<Void>()
    var task: Task<Void, Never>?
  }

  /// What a follower believes about its leader; in the call, each is `Claim.size` numbers.
  private struct Claim: Equatable {
    static let size = 6
    let numbers: [UInt64]

    init(_ node: HostedNode, _ metrics: Metrics, version: Int) {
      self.numbers = [
        node.group, metrics.term.rawValue, metrics.lastLogID.nextIndex.rawValue,
        metrics.committed.nextIndex.rawValue, UInt64(version), node.isQuiescent ? 1 : 0,
      ]
    }

    /// A claim that no leader agrees with.
    init(failed group: UInt64) { self.numbers = [group, 0, 0, 0, 0, 0] }
  }

  private static let claimsMax = 2000
  /// How often an audit is repeated unprompted; an offer to quiesce can arrive after an audit.
  private static let auditInterval = Duration.seconds(60)

  private let host: NodeHost
  private let caller: any ServiceCaller
  private let seed: UInt64
  private let timeout: Duration
  private let disk: DiskLedger?
  private let own: @Sendable () -> Heartbeat
  private let peers = Guarded<[NodeID: Peer]>([:])
  private let failed = Guarded<Set<UInt64>>([])

  /// Creates it; the seed must differ between starts.
  ///
  /// - Parameter timeout: How long a server may take to respond.
  package init(
    _ host: NodeHost, caller: any ServiceCaller, timeout: Duration, disk: DiskLedger? = nil,
    seed: UInt64 = .random(in: .min ... .max), own: @escaping @Sendable () -> Heartbeat
  ) {
    (self.host, self.caller, self.timeout, self.seed, self.own) = (host, caller, timeout, seed, own)
    self.disk = disk
  }

  /// The pause between two heartbeats.
  package var interval: Duration { self.timeout / 8 }

  /// The last responses of the other servers that are present.
  package var heartbeats: [NodeID: Heartbeat] {
    let present = self.host.present
    return self.peers.withLock { $0.filter { present.contains($0.key) }.compactMapValues(\.beat) }
  }

  /// Watches exactly these servers; an empty list ends all tasks.
  package func watch(_ servers: [Member]) {
    let former = self.peers.withLock { peers in
      var former = exchange(&peers, with: [:])
      for server in servers where server.id != self.host.id {
        guard former[server.id]?.member.address != server.address else {
          peers[server.id] = former.removeValue(forKey: server.id)
          continue
        }
        let task = Task(executorPreference: self.host.executor) { await self.run(server) }
        peers[server.id] = Peer(member: server, task: task)
      }
      return former
    }
    for (_, peer) in former.sorted(by: { $0.key < $1.key }) { peer.task?.cancel() }
    if !servers.isEmpty { self.publish() }
  }

  /// Asks this server at once: its process may have ended.
  package func connectionEnded(with server: NodeID) {
    self.peers.withLock { $0[server]?.wakeup }?.fulfill(())
  }

  /// Notes that this server's replica of a group has failed, or is gone.
  package func note(_ group: UInt64, hasFailed: Bool) {
    self.failed.withLock { if hasFailed { $0.insert(group) } else { $0.remove(group) } }
  }

  /// Notifies the host of the present servers; call it when this server's ``Heartbeat`` has
  /// changed.
  ///
  /// After a partition the others return one by one. The first waits a little for the rest, or the
  /// groups that they lead would elect new leaders.
  package func publish() {
    let (now, isWorking) = (self.host.clock.now(), self.own().isWorking)
    self.peers.withLock { peers in
      let before = self.host.present
      let responding = peers.filter { $0.value.beat != nil }
      let admitsAll =
        responding.count == peers.count
        || responding.contains {
          !before.contains($0.key) && $0.value.since + self.timeout / 2 <= now
        }
      let present = responding.filter { admitsAll || before.contains($0.key) }
      self.host.notePresent(present.keys + (isWorking ? [self.host.id] : []))
    }
  }

  // MARK: Asking

  private func run(_ server: Member) async {
    let clock = self.host.clock
    var audited: (number: UInt64, until: Instant)?
    while !Task.isCancelled {
      let nudge = Promise<Void>()
      self.peers.withLock { $0[server.id]?.wakeup = nudge }
      var beat = await self.ask(server)
      beat?.number &+= UInt64(self.failed.withLock { $0.count })
      guard !Task.isCancelled else { return }
      if let beat { self.disk?.note(beat.room, of: server.id, until: clock.now() + self.timeout) }
      self.peers.withLock { peers in
        if peers[server.id]?.beat == nil { peers[server.id]?.since = clock.now() }
        peers[server.id]?.beat = beat
      }
      self.publish()
      // Until the server counts as present, followers would not accept the offers of its leaders.
      if let beat, self.host.present.contains(server.id) {
        if audited?.number != beat.number || audited?.until ?? .distantFuture <= clock.now() {
          audited = await self.audit(server) ? (beat.number, clock.now() + Self.auditInterval) : nil
        }
      } else {
        audited = nil
      }
      _ = await nudge.race { await clock.sleep(for: self.interval) }
    }
  }

  /// The server's response, if it works.
  private func ask(_ server: Member, isRetry: Bool = false) async -> Heartbeat? {
    do throws(TransportError) {
      let beat: Heartbeat = try await self.caller.call(
        Calls.pulse, with: 0, at: server.address, member: server.id, within: self.timeout)
      return beat.isWorking && beat.cluster == self.own().cluster ? beat : nil
    } catch {
      // One broken connection is no reason for thousands of elections.
      guard case .connectionLost = error, !isRetry else { return nil }
      return await self.ask(server, isRetry: true)
    }
  }

  /// Wakes the followers that wrongly take the server for their leader; `false` without a response.
  private func audit(_ server: Member) async -> Bool {
    var claims = self.host.nodes.compactMap { node -> Claim? in
      guard !node.isLeader, let metrics = node.metrics, metrics.leader == server.id else {
        return nil
      }
      return Claim(node, metrics, version: node.machineVersion)
    }
    claims += self.failed.withLock { $0.sorted() }.map(Claim.init(failed:))
    for start in stride(from: 0, to: claims.count, by: Self.claimsMax) {
      let numbers = claims[start...].prefix(Self.claimsMax).flatMap(\.numbers)
      guard
        let leaderless: [UInt64] = try? await self.caller.call(
          Calls.audit, with: [self.host.id.rawValue] + numbers, at: server.address,
          member: server.id, within: self.timeout)
      else { return false }
      self.host.wake(leaderless)
    }
    return true
  }

  // MARK: Responding

  package func register(in table: inout ServiceTable) {
    table.handle(Calls.audit) { claims, _ in self.check(claims) }
    table.handle(Calls.pulse) { _, _ in
      var beat = self.own()
      (beat.number, beat.leaderCount) = (self.seed &+ self.host.stopCount, self.host.leaderCount)
      (beat.present, beat.room) = (self.host.present, self.disk?.room)
      return beat
    }
  }

  /// Returns the groups that this server does not lead, and wakes those whose follower lacks
  /// something.
  private func check(_ numbers: [UInt64]) -> [UInt64] {
    var (leaderless, outdated) = ([UInt64](), [UInt64]())
    for start in stride(from: 1, through: numbers.count - Claim.size, by: Claim.size) {
      let group = numbers[start]
      guard let node = self.host.node(of: group), let metrics = node.metrics,
        metrics.state == .leader
      else {
        leaderless.append(group)
        continue
      }
      let version = metrics.replication.first { $0.id.rawValue == numbers[0] }?.machineVersion
      let own = Claim(node, metrics, version: version ?? 0)
      if !own.numbers.elementsEqual(numbers[start..<start + Claim.size]) { outdated.append(group) }
    }
    self.host.wake(outdated)
    return leaderless
  }
}
