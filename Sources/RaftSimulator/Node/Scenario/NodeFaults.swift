import Raft

/// Injects one fault after the other, and undoes each after a while.
final class NodeFaults: @unchecked Sendable {
  private let simulation: NodeRun
  /// Causes a fault in its own way, or returns `false`.
  private let replacement: (NodeFault, NodeServer) -> Bool
  private var isHealing = false
  private var underWay = 0
  /// How many calls for another membership are pending.
  private var changing = 0
  /// Who lost its disk and is no voter again yet.
  private var wiped: NodeID?

  private var world: NodeWorld { self.simulation.world }
  private var cluster: NodeCluster { self.simulation.cluster }

  init(
    _ simulation: NodeRun, replacing: @escaping (NodeFault, NodeServer) -> Bool = { _, _ in false }
  ) {
    self.simulation = simulation
    self.replacement = replacing
  }

  /// Injects faults until the scenario's steps are used up, or until an earlier step.
  func run(until step: Int = .max) async {
    let kinds = NodeFault.all(of: self.world.scenario.profile)
    while self.world.executor.steps < min(step, self.world.scenario.steps) {
      guard !kinds.isEmpty else {
        await self.world.sleep(for: 10_000_000)
        continue
      }
      self.world.pieces[.fault] += 1
      let number = self.world.pieces[.fault]
      var random = Random(seed: self.world.scenario.seed, .fault, number)
      await self.world.sleep(for: random.draw(self.world.profile.faultPause))
      let fault = random.pick(kinds)
      let server = random.pick(self.cluster.servers)
      self.world.run(number, with: random) {
        self.world.coverage.count(fault: ValueFormatter.split("\(fault)"))
        self.inject(fault, at: server)
      }
    }
    self.world.isChaotic = false
  }

  /// Undoes everything.
  func heal() async {
    self.isHealing = true
    self.cluster.network.heal()
    self.world.note(.fault, "the faults end", mark: .troublesEnd)
    self.noteCutLinks()
    for server in self.cluster.servers {
      server.pausedUntil = self.world.now
      server.machine = MachineFaults()
      server.disk.latency = self.world.profile.diskLatency
      server.disk.failsNextFlush = false
      server.disk.failsNextSnapshot = false
    }
    self.simulation.reviveAll()
  }

  private func inject(_ fault: NodeFault, at chosen: NodeServer) {
    let server = fault.isOfLeader ? self.cluster.leader ?? chosen : chosen
    guard !self.replacement(fault, server) else { return }
    switch fault {
    case .crash, .crashLeader: self.crash(server)
    case .powerCut: for server in self.cluster.servers { self.crash(server) }
    case .wipe: self.wipe(server)
    case .restart: self.restart(server)
    case .isolation, .isolateLeader, .split, .oneWay, .loss, .slowNetwork:
      self.injectNetworkFault(fault, at: server)
    case .brokenConnections:
      let peer = self.cluster.leader ?? server
      self.report("its connections break, but it keeps running", peer)
      for _ in 1...self.world.draw(1...4) { self.cluster.endConnections(of: peer) }
    case .pause, .pauseLeader: self.pause(server)
    case .slowDisk:
      let longest: Int64 = self.world.draw(5_000_000...300_000_000)
      server.disk.latency = 0...longest
      self.world.coverage.diskStalls += 1
      self.report("its disk takes up to \(longest / milliseconds) ms", server)
      self.later { server.disk.latency = self.world.profile.diskLatency }
    case .storeFailure:
      server.disk.failsNextFlush = true
      self.report("its log store will fail", server)
      self.reviveLater(server)
    case .snapshotFailure:
      server.disk.failsNextSnapshot = true
      self.report("its next snapshot will fail", server)
    case .slowMachine:
      server.machine.delayMax = self.world.draw(100_000...20_000_000)
      self.report("its machine is slow", server)
      self.later { server.machine.delayMax = 0 }
    case .machineFailure:
      server.machine.failsNext = true
      self.report("its machine will fail", server)
      self.reviveLater(server)
    case .membership: self.changeMembership()
    case .snapshot:
      self.report("is asked for a snapshot", server)
      let triggers = server.process?.node.triggers
      triggers?.buildSnapshot()
      // What the newest snapshot has goes, whoever may still need it.
      if self.world.happens(500) { triggers?.purgeLog(through: LogIndex(.max)) }
    case .election:
      self.world.coverage.electionsRequested += 1
      self.report("is asked to campaign", server)
      server.process?.node.triggers
        .startElection(self.world.happens(250) ? .atOnce : .whenPromising)
    case .transfer: self.transfer(to: server)
    case .wallClock:
      guard self.world.profile.wallClockError > 0 else { return }
      self.world.coverage.clockChanges += 1
      let wrong = self.world.profile.wrongClock.map(self.cluster.network.server)
      let (server, jump) =
        wrong.map { ($0, 2 * ServerClock.grossError) } ?? (server, 5_000_000_000)
      server.clock.wallClockOffset += self.world.draw(-jump...jump)
      self.report("its wall clock jumps", server)
    }
  }

  private func report(_ text: String, _ server: NodeServer, mark: TraceMark? = nil) {
    self.world.note(.fault, server.id, text, mark: mark)
  }

  private func pause(_ server: NodeServer) {
    self.world.coverage.pauses += 1
    server.pausedUntil = self.world.now + self.world.draw(1_000_000...2_000_000_000)
    self.report("is paused", server, mark: .paused(until: server.pausedUntil))
  }

  /// Does something after a while, unless everything is healed before.
  private func later(_ action: @escaping @Sendable () -> Void) {
    let pause: Int64 = self.world.draw(10_000_000...2_500_000_000)
    self.underWay += 1
    Task {
      await self.world.sleep(for: pause)
      self.underWay -= 1
      if !self.isHealing { action() }
    }
  }

  private func reviveLater(_ server: NodeServer) {
    self.later {
      if server.process == nil { self.cluster.start(server) } else { self.reviveLater(server) }
    }
  }

  private func crash(_ server: NodeServer) {
    guard server.process != nil else { return }
    self.cluster.crash(server)
    self.reviveLater(server)
  }

  private func restart(_ server: NodeServer) {
    Task {
      await self.cluster.stop(server)
      if !self.isHealing { self.reviveLater(server) }
    }
  }

  // MARK: Disks

  /// A node loses its disk, comes back under its old number, and is brought in anew.
  private func wipe(_ server: NodeServer) {
    guard self.wiped == nil, self.changing == 0, self.canLoseDisk(server) else { return }
    self.wiped = server.id
    self.cluster.crash(server)
    server.replaceDisk()
    self.world.coverage.wipes += 1
    self.report("loses its disk", server)
    self.reviveLater(server)
    Task { await self.rebuild(server.id) }
  }

  /// Whether all run, agree on who belongs to the cluster, and know each voter's incarnation; and
  /// enough voters are left.
  private func canLoseDisk(_ server: NodeServer) -> Bool {
    guard
      let membership = self.cluster.leader?.process?.node.metrics.committedMembership.membership,
      !membership.isJoint, membership.isVoter(server.id),
      // Witnesses are no copies: what is lost here must be held by other replicas.
      2 * membership.voters.count(where: { $0 != server.id && !membership.isWitness($0) })
        > membership.voters.count
    else { return false }
    return self.cluster.servers.allSatisfy { other in
      guard let metrics = other.process?.node.metrics,
        metrics.committedMembership == metrics.effectiveMembership,
        metrics.committedMembership.membership == membership,
        let entry = metrics.committedMembership.logID,
        // What a follower has applied is on its disk.
        metrics.applied.nextIndex > entry.index
      else { return membership.member(other.id) == nil && other.process == nil }
      return membership.voters.allSatisfy { id in
        membership.member(id)?.incarnation
          == self.cluster.network.server(of: id).disk.incarnation
      }
    }
  }

  private func rebuild(_ id: NodeID) async {
    while self.world.violation == nil {
      if let leader = self.cluster.leader?.process?.node {
        // On a host, the registry wakes a quiescent leader after the loss.
        leader.hosting?.wake()
        do throws(MembershipChangeError) {
          try await leader.addVoter(self.world.profile.member(id), within: .seconds(2))
          self.world.coverage.rebuilds += 1
          self.wiped = nil
          return
        } catch {
          self.world.note(.fault, id, "is not brought in yet: \(error)")
        }
      }
      await self.world.sleep(for: 100_000_000)
    }
  }

  // MARK: Network

  private func injectNetworkFault(_ fault: NodeFault, at server: NodeServer) {
    let network = self.cluster.network
    let others = self.cluster.servers.filter { $0.id != server.id }
    switch fault {
    case .isolation, .isolateLeader:
      self.report("is cut off", server)
      for other in others { network.change(between: server.id, and: other.id) { $0.isCut = true } }
    case .split:
      self.world.note(.fault, "the network splits")
      let side = Set(self.cluster.servers.filter { _ in self.world.happens(500) }.map(\.id))
      for one in self.cluster.servers where side.contains(one.id) {
        for other in self.cluster.servers where !side.contains(other.id) {
          network.change(between: one.id, and: other.id) { $0.isCut = true }
        }
      }
    case .oneWay:
      guard let other = self.world.pick(others) else { return }
      network[server.id, other.id].isCut = true
      self.report("does not reach n\(other.id)", server)
    case .loss:
      let loss = self.world.draw(20...400)
      let twice = self.world.draw(0...200)
      self.world.note(
        .fault, "of a thousand messages \(loss) are lost, and \(twice) come twice")
      self.changeAll {
        $0.lossPerMille = loss
        $0.duplicatesPerMille = twice
      }
    default:
      let longest: Int64 = self.world.draw(5_000_000...400_000_000)
      self.report("its messages take up to \(longest / milliseconds) ms", server)
      for other in others {
        network.change(between: server.id, and: other.id) { $0.delay = 0...longest }
      }
    }
    self.noteCutLinks()
    self.later {
      network.heal()
      self.noteCutLinks()
    }
  }

  /// Says who reaches whom.
  private func noteCutLinks() {
    let links = self.cluster.network.cutLinks
    if !links.isEmpty { self.world.coverage.partitions += 1 }
    let text = links.isEmpty ? "all links carry messages" : "\(links.count) links carry nothing"
    self.world.note(.fault, text, mark: .linksCut(links))
  }

  private func changeAll(_ body: (inout NodeNetwork.Link) -> Void) {
    for one in self.cluster.servers {
      for other in self.cluster.servers where one.id != other.id {
        body(&self.cluster.network[one.id, other.id])
      }
    }
  }

  // MARK: Transfers

  /// An operator wants this node to lead, or just another one than now.
  private func transfer(to server: NodeServer) {
    guard let leader = self.cluster.leader?.process?.node else { return }
    let target = self.world.happens(300) ? nil : server.id
    let action = "hand over to \(target.map { "n\($0)" } ?? "anybody")"
    self.world.note(.fault, leader.id, "shall \(action)")
    let call = self.simulation.history.begin(.other(action), by: 0, at: leader.id)
    Task {
      do throws(TransferError) {
        _ = try await leader.transferLeadership(to: target)
        self.world.coverage.transfersFinished += 1
        self.simulation.history.end(call, .done)
      } catch .outcomeUnknown {
        self.simulation.history.end(call, .unknown)
      } catch {
        switch error {
        case .givenUp: self.world.coverage.transfersGivenUp += 1
        case .replaced: self.world.coverage.transfersReplaced += 1
        default: break
        }
        self.simulation.history.end(call, .notRead)
      }
    }
  }

  // MARK: Membership

  private func changeMembership() {
    guard self.wiped == nil, let leader = self.cluster.leader?.process?.node,
      let membership = leader.metrics.effectiveMembership.membership,
      let id = self.world.pick(self.cluster.servers)?.id
    else { return }
    let call = self.simulation.history.begin(
      .other("change the membership \(membership) at n\(id)"), by: 0, at: leader.id)
    let isRetained = self.world.happens(500)
    let waits = self.world.happens(500)
    self.changing += 1
    Task {
      defer { self.changing -= 1 }
      do throws(MembershipChangeError) {
        if membership.member(id) == nil {
          try await leader.addLearner(
            self.world.profile.member(id),
            admission: waits ? .whenCaughtUp(lag: 5, within: .seconds(2)) : .atOnce)
        } else if !membership.isVoter(id) {
          try await leader.changeMembership(.addVoters([id]))
        } else if membership.voters.count > 1 {
          try await leader.changeMembership(
            .removeVoters([id]), removedVoters: isRetained ? .becomeLearners : .leave)
        }
        self.world.coverage.membershipChanges += 1
        self.simulation.history.end(call, .done)
      } catch .outcomeUnknown {
        self.simulation.history.end(call, .unknown)
      } catch {
        self.simulation.history.end(call, .notRead)
      }
    }
  }
}

extension NodeFault {
  /// Whether it comes over the leader, if there is one.
  fileprivate var isOfLeader: Bool {
    switch self {
    case .crashLeader, .isolateLeader, .pauseLeader: true
    default: false
    }
  }
}
