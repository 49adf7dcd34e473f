public import Raft
import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFileStore

/// What a host knows about itself and all groups, for operators and status pages.
public struct HostStatus: Hashable, Sendable, Codable {
  /// A group of the registry.
  public struct Group: Hashable, Sendable, Codable {
    /// Its name.
    public let name: String
    /// The servers that have its replicas, or are getting them; sorted.
    public let servers: [NodeID]
    /// Its leader; `nil` if none is known, or this server has no replica.
    public internal(set) var leader: NodeID?
    /// The last entry that this server's replica has applied.
    public internal(set) var applied: LogIndex?
    /// Whether this server's replica has stopped its timers.
    public internal(set) var isSilent = false
    /// Whether it cannot take writes, as far as this server knows.
    public internal(set) var isUnavailable = false
    /// The worst thing that this server knows about it.
    public internal(set) var problem: String?

    /// The rank of the group in a list that has the problems first.
    package var rank: (Int, String) {
      (self.isUnavailable ? 0 : self.problem != nil ? 1 : 2, self.name)
    }
  }

  /// The server's node ID.
  public let id: NodeID
  /// Whether clients should be sent to it, and why not.
  public let readiness: ProbeResult
  /// Whether it was drained.
  public let isDraining: Bool
  /// The servers that respond to it and whose disks work, itself included.
  public let present: [NodeID]
  /// How many groups the registry has.
  public let groupCount: Int
  /// How many replicas it has.
  public let replicaCount: Int
  /// How many groups it leads.
  public let leaderCount: Int
  /// How many of its replicas are not silent.
  public let awakeCount: Int
  /// How many groups have a problem.
  public let problemCount: Int
  /// The groups: unavailable ones first, then those with other problems, each by name.
  public internal(set) var groups: [Group]
}

extension RaftHost {
  /// Fails if the registry's node or the disk has failed, so that only a restart helps.
  public var liveness: ProbeResult {
    self.failure.current.map { ProbeResult(failure: "\($0)") } ?? self.registry.liveness
  }

  /// What this server knows; no group is woken.
  @concurrent public var status: HostStatus {
    get async { await self.clock.inBackground { await self.currentStatus } }
  }

  private var currentStatus: HostStatus {
    get async {
      let registry = (try? await self.registry.node.inspect { $0 }) ?? GroupRegistry()
      let (present, records) = (self.nodes.present, self.replicas.records)
      let stalled = self.health.stall == nil ? nil : self.member.id
      var groups: [HostStatus.Group] = []
      for (name, group) in registry.groups {
        var status = HostStatus.Group(name: name, servers: group.assignments.map(\.server).sorted())
        await status.describe(
          records[group.number]?.replica, of: group,
          isMoving: registry.unsettled[name] != nil, present: present, stalled: stalled)
        if let predecessor = registry.predecessor(of: name), !group.isBeingRemoved {
          status.isUnavailable = true
          status.problem = "it is replaced, but \(Self.obstacle(predecessor))"
        }
        if status.problem == nil, case (let reason, true)? = records[group.number]?.unprepared {
          status.problem = reason
        }
        if status.problem == nil,
          let id = group.servers.first(where: { registry.profile(of: $0).isExcluded })
        {
          status.problem = "no other server takes its replica from server \(id): add or promote one"
        }
        groups.append(status)
      }
      return HostStatus(
        id: self.member.id, readiness: await self.readiness,
        isDraining: registry.isDraining(self.member.id),
        present: present, groupCount: groups.count,
        replicaCount: records.values.count { $0.replica != nil },
        leaderCount: self.nodes.leaderCount, awakeCount: self.nodes.awakeCount,
        problemCount: groups.count { $0.problem != nil },
        groups: groups.sorted { $0.rank < $1.rank })
    }
  }

  /// The registry's counters and gauges, and the numbers of ``status``, in the text format of Prometheus.
  @concurrent public var prometheusText: String {
    get async { await self.clock.inBackground { await self.currentPage } }
  }

  private var currentPage: String {
    get async {
      let status = await self.currentStatus
      var page = PrometheusText()
      page.gauge("raft_groups", status.groupCount, "Groups in the directory.")
      page.gauge("raft_groups_hosted", status.replicaCount, "Groups with a replica on this server.")
      page.gauge("raft_groups_led", status.leaderCount, "Groups that this server leads.")
      page.gauge("raft_groups_awake", status.awakeCount, "Replicas that are not silent.")
      page.gauge("raft_groups_troubled", status.problemCount, "Groups with a problem.")
      page.gauge(
        "raft_groups_unavailable", status.groups.count(where: \.isUnavailable),
        "Groups that cannot take writes.")
      let misplacedCount = await self.misplacedCount
      page.gauge(
        "raft_groups_misplaced", misplacedCount,
        "Groups that a rebalancing would give more replicas or zones.")
      page.gauge(
        "raft_groups_memory_bytes", self.nodes.memory.size - self.nodes.memory.free,
        "Memory of waiting writes and recent entries.")
      let replicas = self.releasedReplicas
      let problems = replicas.flatMap { $0.server?.node.problems.map(\.kind) ?? [.failed] }
      page.gauge(
        "raft_groups_problems", counting: problems, "Replicas here that have this problem.")
      let applications = replicas.compactMap { $0.server?.forwarding.application }
      let groups = self.problems(in: status, misplacedCount: misplacedCount)
      return await self.registry.prometheusText(groups: groups) + page.text
        + applications.prometheusText
    }
  }

  private var misplacedCount: Int {
    get async {
      let registry = (try? await self.registry.node.inspect { $0 }) ?? GroupRegistry()
      let count = self.replicaCount(in: registry)
      return registry.groups.count {
        !$1.isBeingRemoved && registry.saferServers(than: $1.servers, count: count) != nil
      }
    }
  }

  var disk: DiskLedger { self.store.disk }

  var storageFault: StorageTrouble? {
    guard let stall = self.health.stall else { return self.store.shortage.map { .short($0) } }
    let now = self.registry.node.now.nanoseconds
    return .stalled(since: Timestamp(nanoseconds: now - min(now, UInt64(stall.nanoseconds))))
  }

  var problems: [ServerHealth.Problem] {
    get async {
      await self.clock.inBackground {
        await self.problems(in: self.currentStatus, misplacedCount: self.misplacedCount)
      }
    }
  }

  func name(of group: UInt64) -> String? {
    self.replicas[group]?.replica?.log.identity?.name
  }

  /// A summary for each kind of problem, which names the first group that has it.
  private func problems(in status: HostStatus, misplacedCount: Int) -> [ServerHealth.Problem] {
    func summary(_ count: Int, _ name: String?, _ text: String) -> String {
      "group '\(name ?? "")'\(count > 1 ? " and \(count - 1) more" : ""): \(text)"
    }
    var problems: [ServerHealth.Problem] = []
    if self.health.stall != nil { problems.append(.init(.diskStalled, "the disk has stalled")) }
    if let error = self.store.shortage { problems.append(.init(.diskFull, error.message)) }
    // A successor has the name of a group that may be well; the replacement reports its failure.
    let replicas = self.releasedReplicas.sorted { $0.log.group < $1.log.group }
    let found = replicas.flatMap { replica in
      (replica.server?.node.problems ?? []).map { (name: replica.log.identity?.name, problem: $0) }
    }
    // The host knows its disk better, and a replica is removed by each move.
    for kind in ReplicaProblem.Kind.allCases
    where ![.diskStalled, .diskFull, .removed].contains(kind) {
      let all = found.filter { $0.problem.kind == kind }
      guard let (name, problem) = all.first else { continue }
      problems.append(.init(kind, summary(all.count, name, problem.description)))
    }
    for isUnavailable in [true, false] {
      let all = status.groups.filter { $0.problem != nil && $0.isUnavailable == isUnavailable }
      guard let first = all.first, let text = first.problem else { continue }
      problems.append(
        .init(
          isUnavailable ? .groupsUnavailable : .groupsTroubled, summary(all.count, first.name, text)
        ))
    }
    let failing = replicas.filter { $0.server?.node.snapshotFailure != nil }
    if let first = failing.first, let failure = first.server?.node.snapshotFailure {
      let text = "the last snapshot failed: \(failure)"
      problems.append(
        .init(.snapshotFailing, summary(failing.count, first.log.identity?.name, text)))
    }
    if misplacedCount > 0, self.registry.node.isLeader {
      let text = "groups that 'raftctl rebalance' would give more replicas or zones"
      problems.append(
        .init(.placement, "\(text): \(misplacedCount)", remedy: Remedies.misplacedGroups))
    }
    return problems + replicas.compactMap { $0.server?.forwarding.application }.problems
  }
}

extension HostStatus.Group {
  fileprivate mutating func describe<Machine>(
    _ replica: GroupReplica<Machine>?, of group: GroupRegistry.Group, isMoving: Bool,
    present: [NodeID], stalled: NodeID?
  ) async {
    guard !group.isBeingRemoved else {
      self.problem = "it is being removed"
      return
    }
    let absent = self.servers.filter { !present.contains($0) }
    let node = replica?.failure == nil ? replica?.server?.node : nil
    var hasContact = true
    // A follower that cannot be elected still names a leader that has stopped.
    if let node, node.hosting?.isQuiescent == false, !node.isLeader {
      hasContact = await node.hasLeaderContact || node.hosting?.isQuiescent == true
    }
    let metrics = node?.metrics
    self.leader = metrics?.leader.flatMap { hasContact && present.contains($0) ? $0 : nil }
    (self.applied, self.isSilent) = (
      metrics?.applied?.index, replica?.server?.node.hosting?.isQuiescent == true
    )
    let isFounder = group.founders.contains { $0.incarnation == replica?.log.identity?.incarnation }
    let isMember = metrics.map {
      $0.removedAt == nil && ($0.effectiveMembership.membership?.isMember($0.id) ?? isFounder)
    }
    let redundancy = Redundancy(of: self.servers, where: present.contains)
    if group.leaving.isEmpty, group.hasLostMajority {
      self.isUnavailable = true
      self.problem = "it has lost its majority: recover it, or replace it from a backup"
    } else if !redundancy.works(), !isMoving {
      (self.isUnavailable, self.problem) = (true, "no majority of its servers responds")
    } else if let stalled, self.servers.contains(stalled) {
      // Its replica cannot follow the others, which work without it.
      self.problem = "the disk of server \(stalled) has stalled"
    } else if let failure = replica?.failure {
      self.isUnavailable = !redundancy.works(margin: 1) && !isMoving
      self.problem = "its replica has stopped: \(failure)"
    } else if let problem = node?.problem(withholding: .requests) {
      self.isUnavailable = !redundancy.works(margin: 1) && !isMoving
      self.problem = problem.description
    } else if let obstacle = node?.repairObstacle {
      (self.isUnavailable, self.problem) = (node?.isRepairingWithoutLeader == true, obstacle)
    } else if let metrics, metrics.lastLogID == nil, self.leader == nil, group.founders.isEmpty,
      !isMoving
    {
      (self.isUnavailable, self.problem) = (true, "its restore is under way, or has failed")
    } else if metrics != nil, self.leader == nil, isMember == true || !isMoving {
      (self.isUnavailable, self.problem) = (true, "it has no leader")
    } else if metrics?.state == .leader, metrics?.hasQuorumContact == false {
      (self.isUnavailable, self.problem) = (true, "its leader has no contact with a majority")
    } else if let problem = metrics?.problems.first, problem.kind != .removed || !isMoving {
      self.problem = problem.description
    } else if let metrics, metrics.applied.nextIndex < metrics.committed.nextIndex,
      node?.hosting?.quiescentTime ?? .zero >= .seconds(1)
    {
      // A healthy replica may fall silent a moment before it has applied its last entry.
      self.problem = "its machine is slow or hangs at entry \(metrics.applied.nextIndex)"
    } else if let shortage = replica?.log.shortage {
      self.problem = shortage.message
    } else if let divergence = metrics?.pastDivergences.first {
      self.problem = divergence
    } else if let server = absent.first {
      self.problem = "server \(server) does not respond"
    } else if isMoving {
      self.problem = "its replicas are changing"
    } else if let peer = metrics?.replication.first(where: { $0.trouble != nil }),
      let fault = peer.trouble,
      !self.isSilent
    {
      self.problem = "server \(peer.id): \(fault)"
    }
  }
}
