import Raft

/// One run from the founding of the cluster to its end: chaos, then healing, then the checks.
final class NodeRun: @unchecked Sendable {
  let world: NodeWorld
  let cluster: NodeCluster
  let history: CallHistory
  var lastValue: UInt64 = 0
  var clientsShallEnd = false
  private var clientsRunning = 0
  /// What the scenario is doing, for reports of what never ended.
  private(set) var phase = "bootstrapping"

  init(world: NodeWorld, interposer: (any NodeInterposer)?) {
    self.world = world
    self.cluster = NodeCluster(world: world, interposer: interposer)
    self.history = CallHistory(world: world)
  }

  /// Runs the whole scenario.
  func run() async {
    let faults = NodeFaults(self)
    for server in self.cluster.servers { self.cluster.start(server) }
    guard await self.found() else { return }
    self.startClients()
    self.enter("chaos")
    await faults.run()
    self.enter("healing")
    await faults.heal()
    guard await self.recover() else { return }
    self.enter("convergence")
    guard await self.converge() else { return }
    self.enter("shutdown")
    await self.shutDown()
    self.enter("end")
  }

  func startClients() {
    self.clientsShallEnd = false
    for number in 1...self.world.profile.clientCount {
      self.clientsRunning += 1
      Task {
        await NodeClient(number: number, simulation: self).run()
        self.clientsRunning -= 1
      }
    }
  }

  /// Starts what has stopped and upgrades what has paused, while faults are being healed.
  func reviveAll() {
    for server in self.cluster.servers where server.process?.node.metrics.pause != nil {
      self.cluster.crash(server)
    }
    for server in self.cluster.servers where server.process == nil { self.cluster.start(server) }
  }

  func enter(_ phase: String) {
    self.phase = phase
    self.world.note(.fault, "the run comes to its \(phase)")
  }

  /// Waits for a condition within the liveness deadline; fails the run otherwise.
  func wait(
    for what: @autoclosure () -> String, within limit: Duration? = nil, _ isMet: () async -> Bool
  ) async -> Bool {
    let deadline = self.world.now + (limit ?? self.world.profile.liveness).nanoseconds
    while await !isMet() {
      guard self.world.now < deadline, self.world.violation == nil else {
        self.world.fail(.liveness, "\(what()) does not come; \(self.state)")
        return false
      }
      await self.world.sleep(for: 50_000_000)
    }
    return true
  }

  /// The nodes in words.
  var state: String {
    let nodes = self.cluster.servers.map { server in
      server.process.map { "\($0.node.metrics)" + ($0.node.repairObstacle.map { ", \($0)" } ?? "") }
        ?? "node \(server.id) is down"
    }
    return "phase \(self.phase); \(nodes.joined(separator: "; "))"
  }

  // MARK: Phases

  func found() async -> Bool {
    let founders = self.cluster.servers.prefix(self.world.profile.founderCount)
    let members = founders.map { self.world.profile.member($0.id) }
    let cluster = ClusterID(high: self.world.next(), low: 1)
    // One founder is enough; more must do no harm if all say the same.
    let listeners = self.world.happens(300) ? Array(founders) : Array(founders.prefix(1))
    for server in listeners {
      guard let node = server.process?.node else { continue }
      let rule = self.world.profile.leadershipRule
      Task {
        do throws(BootstrapError) {
          try await node.bootstrap(with: members, cluster: cluster, leadershipRule: rule)
        } catch .notAllowed {
          // Another founder was quicker, and its leader has reached this one.
        } catch .witness {
          // It founds nothing.
        } catch {
          self.world.fail(.liveness, "bootstrapping: \(error)")
        }
      }
    }
    return await self.wait(for: "the first leader") {
      self.cluster.leader?.process?.node.metrics.hasQuorumContact ?? false
    }
  }

  /// How many calls succeeded.
  private var succeeded: Int {
    self.world.coverage.writesAcknowledged + self.world.coverage.readsAnswered
  }

  /// After the last fault writes succeed again, and every call gets a response.
  func recover() async -> Bool {
    let before = self.succeeded
    let works = await self.wait(for: "a successful call after the last fault") {
      self.reviveAll()
      return self.succeeded > before + 20
    }
    return works ? await self.endClients() : false
  }

  func endClients() async -> Bool {
    self.clientsShallEnd = true
    return await self.wait(for: "the end of \(self.history.pending.prefix(3))") {
      self.clientsRunning == 0 && self.history.outstanding == 0
    }
  }

  /// One leader, and all members with the same state; then the checks of all calls.
  func converge() async -> Bool {
    let isCalm = await self.wait(for: "agreement of all members") {
      // One that was asked to stop may have taken its time.
      self.reviveAll()
      return self.isConverged
    }
    guard isCalm, let leader = self.cluster.leader?.process?.node,
      let membership = leader.metrics.effectiveMembership.membership
    else { return false }
    do throws(ReadError) {
      try await leader.linearizableRead()
      let end = try await leader.inspect { ($0.lines, $0.guest?.state) }
      for server in self.cluster.servers {
        guard let node = server.process?.node,
          self.world.profile.role(of: server.id) == .replica
        else { continue }
        let own = try await node.inspect { ($0.lines, $0.guest?.state) }
        let isMember = membership.member(server.id) != nil
        guard isMember ? own == end : end.0.starts(with: own.0) else {
          self.world.fail(
            .stateMachineSafety, "node \(server.id) ends with another state than the leader")
          return false
        }
      }
      try await self.checkCalls(end.0, leader)
    } catch {
      self.world.fail(.liveness, "a read after all faults are healed: \(error)")
    }
    return self.world.violation == nil
  }

  /// Checks all calls against what the cluster agreed on in the end.
  private func checkCalls(
    _ lines: [SimulatedMachine.Line], _ leader: RaftNode<SimulatedMachine>
  ) async throws(ReadError) {
    self.world.fail(NodeChecks(lines: lines, calls: self.history.calls).violation())
    switch LinearizabilityChecker().check(self.history.history) {
    case .violation(let evidence): self.world.fail(.linearizability, "\(evidence)")
    case .undecided: self.world.coverage.undecidedHistories += 1
    case .linearizable: break
    }
    let action = try await leader.inspect { $0.guest?.judgement(of: lines.map(\.command)) }
    self.world.fail(action ?? nil)
  }

  var isConverged: Bool {
    let leaders = self.cluster.running.compactMap { $0.process?.node.metrics }
      .filter { $0.state == .leader }
    guard leaders.count == 1, leaders[0].hasQuorumContact,
      leaders[0].effectiveMembership == leaders[0].committedMembership,
      let membership = leaders[0].effectiveMembership.membership, !membership.isJoint
    else { return false }
    return membership.members.allSatisfy { member in
      let metrics = self.cluster.network.server(of: member.id).process?.node.metrics
      return metrics?.applied == leaders[0].lastLogID && metrics?.leader == leaders[0].id
    }
  }

  func shutDown() async {
    await withDiscardingTaskGroup { group in
      for server in self.cluster.servers {
        group.addTask { await self.cluster.stop(server) }
      }
    }
    for process in self.cluster.processes { await process.untilEnded() }
  }
}
