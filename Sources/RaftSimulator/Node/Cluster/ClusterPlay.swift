import Raft
import RaftCluster

/// One run of servers that form and heal their cluster without an operator.
///
/// Faults begin before the first server starts. When they end, the cluster must either work with
/// all servers that were not removed, or have lost a majority's disks and say so.
final class ClusterPlay: @unchecked Sendable {
  private let play: NodePlay
  private let record: ClusterRecord
  private let clients: ForwardingClients
  /// Whether disks are lost even if no majority is left.
  private let isReckless: Bool
  /// For each server, the requests to remove it that were not told "no effect".
  private var removals: [NodeID: Int] = [:]
  private var requestsUnderWay = 0
  /// The disks that were bound to a cluster before any had committed.
  private var bound: Set<Incarnation> = []

  private var world: NodeWorld { self.play.world }
  private var cluster: NodeCluster { self.play.cluster }
  private var hasFaults: Bool { self.world.isChaotic && self.world.scenario.profile != .calm }

  init(_ play: NodePlay) {
    self.play = play
    self.record = ClusterRecord(play.cluster)
    self.clients = ForwardingClients(play)
    self.isReckless = play.world.happens(300)
  }

  func run() async {
    let faults = NodeFaults(self.play) { self.cause($0, at: $1) }
    self.cluster.onChange = { station, new in
      self.record.note(new, of: station)
      if new.cluster != nil, self.record.committed.membership == nil,
        self.bound.insert(station.disk.incarnation).inserted
      {
        self.ambush(founder: new.vote.leader.node, isBootstrap: new.vote.leader.node == new.id)
      }
    }
    defer { self.cluster.onChange = nil }
    for station in self.cluster.stations {
      self.start(station, within: 1_000_000_000)
      self.isolateSometimes(station)
    }
    self.clients.start()
    self.play.enter("chaos")
    await faults.run()
    self.play.enter("healing")
    await faults.heal()
    guard await self.recover() else { return }
    self.play.enter("shutdown")
    await self.play.shutDown()
  }

  // MARK: Faults

  private func start(_ station: NodeStation, within limit: Int64) {
    self.world.executor.after(self.world.draw(0...limit)) {
      if station.life == nil, self.world.isChaotic { self.cluster.start(station) }
    }
  }

  /// Causes a fault that differs from its form in other runs; returns `false` for the rest.
  private func cause(_ fault: NodeFault, at station: NodeStation) -> Bool {
    // A bootstrap needs all peers at once, which the full rate of faults would rarely allow.
    if self.record.committed.membership == nil, self.world.happens(750) { return true }
    switch fault {
    case .wipe:
      self.wipe(station)
      if let other = self.world.pick(self.cluster.stations), self.world.happens(300) {
        self.wipe(other)
      }
      guard self.isReckless, self.record.committed.membership != nil else { break }
      for other in self.cluster.stations where self.world.happens(400) { self.wipe(other) }
    case .membership:
      // A cluster of one would make most other faults pointless.
      guard self.record.committed.membership?.voters.count ?? 0 > 2 else { break }
      self.request(.remove(station.id))
    case .transfer:
      self.request(
        .transfer(to: self.world.happens(300) ? nil : station.id, from: self.cluster.leader?.id))
    default: return false
    }
    return true
  }

  /// Takes power or disks away just after a bootstrap, or after a server has first heard of it.
  private func ambush(founder: NodeID, isBootstrap: Bool) {
    if isBootstrap { self.world.coverage.bootstraps += 1 }
    guard self.hasFaults else { return }
    self.world.pieces[.ambush] += 1
    let number = self.world.pieces[.ambush]
    var dice = Dice(seed: self.world.scenario.seed, .ambush, number)
    guard self.world.scenario.ambushes.admits(number), dice.happens(perMille: 300) else { return }
    for station in self.cluster.stations
    where dice.happens(perMille: station.id == founder ? 800 : 200) {
      let losesDisk = dice.happens(perMille: 700)
      self.world.executor.after(dice.draw(0...dice.pick([2, 20]) * milliseconds)) {
        guard self.world.isChaotic else { return }
        if losesDisk { self.wipe(station) }
        self.cluster.crash(station)
        self.start(station, within: 500_000_000)
      }
    }
  }

  /// Sometimes cuts an empty server off for longer than it waits for its peers.
  private func isolateSometimes(_ station: NodeStation) {
    guard self.hasFaults, self.world.happens(100) else { return }
    let end = self.world.now + self.world.draw(1_000_000_000...10_000_000_000)
    self.world.note(.fault, station.id, "is cut off for a long time")
    Task {
      // The end of any other fault of the network mends all links.
      while self.world.now < end, self.world.isChaotic {
        for other in self.cluster.stations where other !== station {
          self.cluster.network.change(between: station.id, and: other.id) { $0.isCut = true }
        }
        await self.world.sleep(for: 50_000_000)
      }
      self.cluster.network.heal()
    }
  }

  private func wipe(_ station: NodeStation) {
    let memberships = self.record.logs.map(\.effectiveMembership) + [self.record.committed]
    guard self.record.isRemembered(without: station.id),
      self.isReckless || memberships.allSatisfy({ self.record.hasQuorum($0, without: station.id) })
    else { return }
    self.cluster.crash(station)
    station.replaceDisk()
    self.world.coverage.wipes += 1
    self.world.note(.fault, station.id, "loses its disk")
    self.isolateSometimes(station)
    self.start(station, within: 1_000_000_000)
  }

  /// An operator asks any server.
  private func request(_ request: Administration<SimulatedMachine>.Request) {
    guard let life = self.world.pick(self.cluster.running)?.life, let server = life.server else {
      return
    }
    self.world.note(.fault, life.station.id, "is asked to \(request)")
    if case .remove(let id) = request { self.removals[id, default: 0] += 1 }
    self.requestsUnderWay += 1
    Task {
      defer { self.requestsUnderWay -= 1 }
      do throws(ClusterError) {
        try await server.administration.perform(request, within: .seconds(1))
        if case .transfer = request { self.world.coverage.transfersFinished += 1 }
      } catch {
        self.world.note(.fault, life.station.id, "fails to \(request): \(error)")
        guard case .remove(let id) = request, !error.mayHaveTakenEffect else { return }
        self.removals[id, default: 0] -= 1
      }
    }
  }

  // MARK: The end

  private func recover() async -> Bool {
    guard await self.wait(for: "the end of all requests", { self.requestsUnderWay == 0 }) else {
      return false
    }
    let logs = self.record.logs
    let isLost =
      self.record.committed.membership != nil
      && !logs.contains { self.record.hasQuorum($0.effectiveMembership) }
    // Writes that were committed before still get their responses.
    if isLost { await self.world.sleep(for: 3_000_000_000) }
    self.clients.served = []
    guard
      await self.wait(
        for: "a cluster that works, or says that it has stopped", { self.works || self.hasStopped })
    else { return false }
    self.clients.shallEnd = true
    guard await self.wait(for: "the end of all writes", { self.clients.running == 0 }),
      await self.wait(
        for: "agreement of all members", { self.play.isConverged || self.hasStopped })
    else { return false }
    if isLost, !self.clients.served.isEmpty {
      self.world.fail(.invariant, "writes succeed although a majority lost its disks")
    }
    if self.hasStopped { self.world.coverage.majoritiesLost += 1 }
    await self.judge()
    return self.world.violation == nil
  }

  private func wait(for what: String, _ isMet: () -> Bool) async -> Bool {
    func obstacles() -> [String] {
      self.cluster.stations.map { "node \($0.id): \($0.life?.server?.formation.obstacle ?? "-")" }
    }
    return await self.play.wait(for: "\(what) (\(obstacles().joined(separator: "; ")))") {
      self.clearLostBootstrap()
      self.play.reviveAll()
      return isMet()
    }
  }

  /// The one case that needs an operator: servers have heard of a cluster whose only log is lost.
  private func clearLostBootstrap() {
    let obstacles = self.cluster.stations.map { $0.life?.server?.formation.obstacle }
    guard obstacles.allSatisfy({ $0?.hasPrefix("bootstrap lost") == true }) else { return }
    if !self.record.logs.isEmpty {
      self.world.fail(.invariant, "servers say that the bootstrap is lost, but one has entries")
    }
    for station in self.cluster.stations where station.life?.node.metrics.cluster != nil {
      self.world.note(.fault, station.id, "its directory is emptied")
      self.cluster.crash(station)
      station.replaceDisk()
    }
  }

  private var remaining: [NodeStation] {
    self.cluster.stations.filter { !self.record.isRemoved($0) }
  }

  /// Whether each server that was not removed is a voter, takes writes and reports no obstacle.
  private var works: Bool {
    guard let membership = self.record.committed.membership else { return false }
    return self.remaining.allSatisfy { station in
      membership.isVoter(station.id) && membership.names(station.disk.incarnation, as: station.id)
        && self.clients.served.contains(station.id)
        && station.life?.server?.formation.obstacle == nil
    }
  }

  /// Whether the newest log's majority is lost, and each server that was not removed says so.
  private var hasStopped: Bool {
    guard let newest = self.record.logs.max(by: { !$0.lastLogID.isAtLeast($1.lastLogID) }),
      !self.record.hasQuorum(newest.effectiveMembership)
    else { return false }
    return self.remaining.allSatisfy {
      $0.life?.server?.formation.obstacle?.hasPrefix("majority lost") == true
    }
  }

  private func judge() async {
    let lines = self.world.appliedCommands.map {
      SimulatedMachine.Line(index: $0.logID.index, command: $0.command, isEffective: true)
    }
    if let broken = self.clients.violation(in: lines) {
      self.world.fail(broken.property, broken.evidence)
    }
    for station in self.cluster.stations {
      guard let own = try? await station.life?.node.read({ $0.lines }) else { continue }
      let isCurrent = self.play.isConverged && !self.record.isRemoved(station)
      if isCurrent ? own != lines : !lines.starts(with: own) {
        self.world.fail(.stateMachineSafety, "node \(station.id) skipped a command")
      }
    }
    for id in self.record.removedIDs where self.removals[id, default: 0] == 0 {
      self.world.fail(
        .clientOracle, "node \(id) was removed, but no request to do so had an effect")
    }
  }
}
