import Raft
import RaftCluster
import RaftConcurrency

/// One run of a group on hosts: periods of faults and calls alternate with targeted faults for a
/// quiescent group.
///
/// No client calls during a targeted fault: a call would wake the group, and so hide that nothing
/// else does.
final class HostedRun: @unchecked Sendable {
  /// What happens to a quiescent group.
  enum QuiescentFault: CaseIterable {
    case leaderDies, leaderRestarts, leadersNodeFails, leadersDiskHangs
    case offerIsLost, followerStaysDown, followerReturns, followerReturnsBehind, onlyOneCanLead
    case budgetIsSpent, hostIsWrong
  }

  /// Less than the interval of audits without a reason, which would hide what a trap is about.
  private static let timeout = Duration.seconds(20)

  private let simulation: NodeRun
  /// The members that are meant to be unable to take part.
  private var excused: Set<NodeID> = []
  /// The members when there last was a leader; a fault that was set up earlier may still stop one.
  private var lastMembers: [NodeID] = []

  private var world: NodeWorld { self.simulation.world }
  private var cluster: NodeCluster { self.simulation.cluster }
  private var client: NodeClient { NodeClient(number: 1, simulation: self.simulation) }
  private var timeout: Int64 { self.world.profile.configuration.electionTimeoutMax.nanoseconds }

  init(_ simulation: NodeRun) {
    self.simulation = simulation
  }

  func run() async {
    for server in self.cluster.servers { self.cluster.start(server) }
    guard await self.simulation.found() else { return }
    while self.world.executor.steps < self.world.scenario.steps {
      let faults = NodeFaults(self.simulation)
      self.world.isChaotic = true
      self.simulation.enter("chaos")
      self.simulation.startClients()
      await faults.run(until: self.world.executor.steps + 3000)
      // Faults go on while the group becomes quiescent.
      self.simulation.clientsShallEnd = true
      await faults.run(until: self.world.executor.steps + 1000)
      await faults.heal()
      guard await self.simulation.endClients(), await self.settle("the faults") else { return }
      for _ in 0..<3 {
        guard let trap = self.world.pick(QuiescentFault.allCases), await self.inject(trap) else {
          return
        }
      }
    }
    self.simulation.enter("convergence")
    guard await self.simulation.converge() else { return }
    self.simulation.enter("shutdown")
    await self.simulation.shutDown()
    for server in self.cluster.servers { server.host.take()?.stop() }
  }

  // MARK: Traps

  /// Returns whether the run goes on.
  private func inject(_ trap: QuiescentFault) async -> Bool {
    guard let leader = self.cluster.leader, let voters = self.membership?.voters, voters.count > 2,
      let follower = self.world.pick(voters.filter { $0 != leader.id }).map(
        self.cluster.network.server)
    else { return true }
    let name = ValueFormatter.split("\(trap)")
    self.simulation.enter("trap: \(name)")
    self.world.coverage.count(fault: name)
    switch trap {
    case .leaderDies:
      self.crash(leader)
    case .leaderRestarts:
      // Too quickly for anybody to find it absent.
      self.cluster.crash(leader, endingConnections: false)
      self.cluster.start(leader)
    case .leadersNodeFails:
      self.excused = [leader.id]
      let host = leader.host.take()
      self.cluster.crash(leader, endingConnections: false)
      leader.host = host
      // The new leader stays awake, since it keeps trying a replica on a server that is present.
      guard
        await self.simulation.wait(
          for: "a new leader", within: Self.timeout, { self.cluster.leader != nil })
      else { return false }
      self.excused = []
    case .leadersDiskHangs:
      // tikv/tikv#18916
      leader.disk.stall()
      self.excused = [leader.id]
    case .offerIsLost:
      // cockroachdb/cockroach#9372
      self.cluster.network.rules.add(
        .lose, of: .heartbeat, from: leader.id, to: follower.id, .untilReleased, after: 0)
      await self.write()
      await self.world.sleep(
        for: self.world.profile.configuration.heartbeatInterval.nanoseconds * 3 / 2)
      let isQuiescent =
        leader.process?.node.hosting?.isQuiescent == true
        && follower.process?.node.hosting?.isQuiescent == false
      _ = self.cluster.network.rules.release()
      self.require(!isQuiescent, "the leader is silent, but has not told its follower")
    case .followerStaysDown:
      // cockroachdb/cockroach#9446
      self.crash(follower)
      await self.write()
    case .followerReturns:
      // cockroachdb/cockroach#51894
      let messages = self.world.coverage.messagesSent
      self.cluster.crash(follower)
      await self.world.sleep(for: 2 * self.timeout)
      self.cluster.start(follower)
      // It may have lost the newest commit position, which the leader must then tell it.
      let isCurrent =
        (try? await follower.process?.node.withState(\.committed))
        == leader.process?.node.metrics.committed
      guard await self.settle(name) else { return false }
      self.require(
        !isCurrent || self.world.coverage.messagesSent == messages,
        "a returning follower wakes its group")
    case .followerReturnsBehind, .onlyOneCanLead:
      // tikv/tikv#16429
      self.crash(follower)
      await self.write()
      guard await self.settle(name) else { return false }
      self.excused = []
      if trap == .onlyOneCanLead { self.crash(leader) }
      await self.world.sleep(for: 2 * self.timeout)
      self.cluster.start(follower)
    case .budgetIsSpent:
      // cockroachdb/cockroach#46699
      let budgets = self.cluster.servers.compactMap { $0.host?.nodes.memory }
      for budget in budgets { budget.add(budget.size) }
      await self.write(expecting: .overloaded)
      self.crash(leader)
      guard await self.settle(name) else { return false }
      for budget in budgets { budget.add(-budget.size) }
    case .hostIsWrong:
      guard await self.misleadHost(of: leader) else { return false }
    }
    guard await self.settle(name) else { return false }
    await self.write()
    for server in self.cluster.servers { server.disk.resume() }
    self.excused = []
    return await self.settle("the end of the trap")
  }

  /// Cuts off a quiescent leader whose host goes on reporting all servers; its reads must not be
  /// stale.
  private func misleadHost(of leader: NodeServer) async -> Bool {
    guard let process = leader.process else { return true }
    leader.host?.watch(false)
    for other in self.cluster.servers where other !== leader {
      self.cluster.network.change(between: leader.id, and: other.id) { $0.isCut = true }
    }
    self.excused = [leader.id]
    guard await self.settle("a partition") else { return false }
    await self.write()
    await self.client.read(key: 1, at: process, .lease)
    self.cluster.network.heal()
    leader.host?.watch(true)
    self.excused = []
    return true
  }

  private func crash(_ server: NodeServer) {
    self.cluster.crash(server)
    self.excused.insert(server.id)
  }

  /// A leader that was quiescent takes a write at once.
  private func write(expecting expected: WriteError? = nil) async {
    guard let process = self.cluster.leader?.process else { return }
    // Some values stand for commands that are too long.
    if (self.simulation.lastValue + 1).isMultiple(of: 61) { self.simulation.lastValue += 1 }
    do throws(WriteError) {
      _ = try await self.client.write([], at: process)
      self.require(expected == nil, "a write is taken beyond the host's budget")
    } catch {
      self.require(error == expected, "the first write after a silence fails: \(error)")
    }
  }

  private func require(_ holds: Bool, _ what: @autoclosure () -> String) {
    if !holds { self.world.fail(.liveness, "\(what()); \(self.simulation.state)") }
  }

  // MARK: Settling

  private var membership: Membership? {
    self.cluster.leader?.process?.node.metrics.effectiveMembership.membership
  }

  /// Waits until the members follow one leader, have its log, and have been quiescent for a while.
  func settle(_ cause: String) async -> Bool {
    var quiet = (messages: -1, since: self.world.now)
    return await self.simulation.wait(for: "silence after \(cause)", within: Self.timeout) {
      // A request that a fault has delayed would wake its receiver during the next trap.
      let isSettled = self.isSettled() && self.world.now >= self.cluster.network.busyUntil
      if !isSettled || quiet.messages != self.world.coverage.messagesSent {
        quiet = (self.world.coverage.messagesSent, self.world.now)
      }
      return self.world.now - quiet.since > 2 * self.timeout
    }
  }

  private func isSettled() -> Bool {
    let leader = self.cluster.leader.flatMap {
      self.excused.contains($0.id) ? nil : $0.process?.node.metrics
    }
    let members = leader?.effectiveMembership.membership?.members.map(\.id)
    self.lastMembers = members ?? self.lastMembers
    var isSettled = leader != nil && leader?.effectiveMembership == leader?.committedMembership
    for server in self.cluster.servers where !self.excused.contains(server.id) {
      guard members?.contains(server.id) != false else {
        // A host deletes the replica of a former member.
        if isSettled { self.cluster.crash(server) }
        continue
      }
      guard let node = server.process?.node else {
        if self.lastMembers.contains(server.id) || self.excused.isEmpty {
          self.cluster.start(server)
        }
        isSettled = false
        continue
      }
      isSettled =
        isSettled && node.hosting?.isQuiescent == true && node.metrics.leader == leader?.id
        && node.metrics.applied == leader?.lastLogID
    }
    return isSettled
  }
}
