import Raft
import RaftCluster

/// One run of servers that form and heal their cluster without an operator.
///
/// Faults begin before the first server starts. When they end, the cluster must either work with
/// all servers that were not removed, or have lost a majority's disks and say so.
final class ClusterRun: @unchecked Sendable {
  private let simulation: NodeRun
  private let record: ClusterRecord
  private let clients: ForwardingClients
  private let rollbacks: Rollbacks
  private let probes: ReadinessProbes
  private let outages: Outages
  private let subscribers: Subscribers?
  /// Whether disks are lost even if no majority is left.
  private let isReckless: Bool
  /// Whether most faults give way to rollbacks and replacements, which need a healthy cluster.
  private let hasOperator: Bool
  /// For each server, those that were down when its removal was first asked for, and their starts.
  private var downAtRemoval: [NodeID: [NodeID: Int]] = [:]
  private var requestsUnderWay = 0
  /// The servers whose disks an operator replaces, one each time that all are ready.
  var toReplace: [NodeServer] = []
  /// The disks that were bound to a cluster before any had committed.
  private var bound: Set<Incarnation> = []

  private var world: NodeWorld { self.simulation.world }
  private var cluster: NodeCluster { self.simulation.cluster }
  /// Whether faults aim at the formation; runs with changes spend their steps on writes instead.
  private var hasFaults: Bool {
    self.world.isChaotic && self.world.scenario.profile != .calm
      && self.world.scenario.kind == .cluster
  }

  init(_ simulation: NodeRun) {
    self.simulation = simulation
    self.record = ClusterRecord(simulation.cluster)
    self.clients = ForwardingClients(simulation)
    self.rollbacks = Rollbacks(simulation.cluster, self.record)
    self.probes = ReadinessProbes(simulation.cluster, self.record)
    self.outages = Outages(simulation, self.record)
    self.subscribers = Subscribers(simulation.cluster, self.record)
    let isOfFormation = simulation.world.scenario.kind == .cluster
    self.isReckless = isOfFormation && simulation.world.happens(300)
    self.hasOperator = isOfFormation && !self.isReckless && simulation.world.happens(500)
  }

  /// Runs it to its end; a test's script causes its own faults before the random ones.
  func run(script: () async -> Void = {}) async {
    let faults = NodeFaults(self.simulation) { self.inject($0, at: $1) }
    self.cluster.onChange = { server, new in
      self.record.note(new, of: server)
      if new.state == .leader {
        self.checkRemovals(by: new)
        self.outages.checkRemovals(by: new)
      }
      if new.cluster != nil, self.record.committed.membership == nil,
        self.bound.insert(server.disk.incarnation).inserted
      {
        self.ambush(founder: new.vote.leader.node, isBootstrap: new.vote.leader.node == new.id)
      }
    }
    defer { self.cluster.onChange = nil }
    for server in self.cluster.servers {
      self.start(server, within: 1_000_000_000)
      self.isolateSometimes(server)
    }
    self.clients.start()
    let probing = Task { await self.probes.run(whenAllReady: self.replaceDisk) }
    defer { probing.cancel() }
    let reading = self.subscribers.map { subscribers in Task { await subscribers.run() } }
    defer { reading?.cancel() }
    self.simulation.enter("chaos")
    await script()
    await faults.run()
    self.simulation.enter("healing")
    await faults.heal()
    guard await self.recover() else { return }
    if !self.hasStopped { await self.outages.run() }
    self.simulation.enter("shutdown")
    await self.simulation.shutDown()
  }

  // MARK: Faults

  private func start(_ server: NodeServer, within limit: Int64) {
    self.world.executor.after(self.world.draw(0...limit)) {
      if server.process == nil, self.world.isChaotic { self.cluster.start(server) }
    }
  }

  /// Causes a fault that differs from its form in other runs; returns `false` for the rest.
  private func inject(_ fault: NodeFault, at server: NodeServer) -> Bool {
    if self.world.scenario.kind == .effects, self.cluster.injectChangeFault(at: server) {
      return true
    }
    // A bootstrap needs all peers at once, which the full rate of faults would rarely allow.
    if self.record.committed.membership == nil, self.world.happens(750) { return true }
    if self.record.committed.membership != nil {
      if self.world.happens(60) { ForeignServer(beside: server, in: self.cluster).start() }
      if self.hasOperator, self.world.happens(750) {
        if self.world.happens(40) { self.toReplace = self.cluster.servers }
        self.rollbacks.begin(at: server)
        return true
      }
    }
    switch fault {
    case .wipe:
      self.wipe(server)
      if let other = self.world.pick(self.cluster.servers), self.world.happens(300) {
        self.wipe(other)
      }
      guard self.isReckless, self.record.committed.membership != nil else { break }
      for other in self.cluster.servers where self.world.happens(400) { self.wipe(other) }
    case .pause where self.world.deadVoterPolicy != nil:
      self.cluster.crash(server)
      self.start(server, within: 5_000_000_000)
    case .membership:
      // A cluster of one would make most other faults pointless.
      guard self.record.committed.membership?.voters.count ?? 0 > 2 else { break }
      if let other = self.world.pick(self.cluster.running), self.world.happens(400) {
        self.cluster.crash(other)
        self.start(other, within: 2_000_000_000)
      }
      self.request(.remove(server.id))
    case .transfer:
      self.request(
        .transfer(to: self.world.happens(300) ? nil : server.id, from: self.cluster.leader?.id))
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
    var random = Random(seed: self.world.scenario.seed, .ambush, number)
    guard self.world.scenario.ambushes.admits(number), random.happens(perMille: 300) else { return }
    for server in self.cluster.servers
    where random.happens(perMille: server.id == founder ? 800 : 200) {
      let losesDisk = random.happens(perMille: 700)
      self.world.executor.after(random.draw(0...random.pick([2, 20]) * milliseconds)) {
        guard self.world.isChaotic else { return }
        if losesDisk { self.wipe(server) }
        self.cluster.crash(server)
        self.start(server, within: 500_000_000)
      }
    }
  }

  /// Sometimes cuts an empty server off for longer than it waits for its peers.
  private func isolateSometimes(_ server: NodeServer) {
    guard self.hasFaults, self.world.happens(100) else { return }
    let end = self.world.now + self.world.draw(1_000_000_000...10_000_000_000)
    self.world.note(.fault, server.id, "is cut off for a long time")
    Task {
      // The end of any other fault of the network mends all links.
      while self.world.now < end, self.world.isChaotic {
        for other in self.cluster.servers where other !== server {
          self.cluster.network.change(between: server.id, and: other.id) { $0.isCut = true }
        }
        await self.world.sleep(for: 50_000_000)
      }
      self.cluster.network.heal()
    }
  }

  private func wipe(_ server: NodeServer) {
    let memberships = self.record.logs.map(\.effectiveMembership) + [self.record.committed]
    if self.isReckless || memberships.allSatisfy({ self.record.hasQuorum($0, without: server.id) })
    {
      self.loseDisk(server)
    }
  }

  /// An operator who has three voters or more relies on the probes alone.
  private func replaceDisk() {
    let memberships = [self.record.committed, self.record.newest?.effectiveMembership]
    let sizes = memberships.flatMap { $0?.membership?.configurations ?? [] }.map(\.count)
    guard self.world.isChaotic, self.requestsUnderWay == 0, !self.rollbacks.isUnderWay,
      sizes.min() ?? 0 >= 3, let server = self.toReplace.popLast()
    else { return }
    if !self.record.hasQuorum(self.record.committed, without: server.id) {
      self.world.fail(.invariant, "all are ready, but a majority needs the disk of \(server.id)")
    }
    self.world.coverage.replacementsWhenReady += 1
    self.loseDisk(server)
  }

  private func loseDisk(_ server: NodeServer) {
    // A rolled-back server is not refilled unless the others have their disks.
    guard self.record.isRemembered(without: server.id), !self.rollbacks.isUnderWay else { return }
    self.cluster.crash(server)
    server.replaceDisk()
    self.world.coverage.wipes += 1
    self.world.note(.fault, server.id, "loses its disk")
    self.isolateSometimes(server)
    self.start(server, within: 1_000_000_000)
  }

  /// An operator asks any server.
  private func request(_ request: Administration<SimulatedMachine>.Request) {
    if let server = self.world.pick(self.cluster.running) { _ = self.request(request, at: server) }
  }

  /// An operator asks this server; the task ends with the error that the operator gets.
  func request(_ request: AdministrationCall.Request, at host: NodeServer)
    -> Task<ClusterError?, Never>?
  {
    guard let process = host.process, let server = process.server else { return nil }
    self.world.note(.fault, process.host.id, "is asked to \(request)")
    if case .remove(let id) = request {
      self.world.removals[id, default: 0] += 1
      let down = self.cluster.servers.filter { $0.process == nil }.map { ($0.id, $0.processes) }
      if self.downAtRemoval[id] == nil {
        self.downAtRemoval[id] = .init(uniqueKeysWithValues: down)
      }
    }
    self.requestsUnderWay += 1
    return Task {
      defer { self.requestsUnderWay -= 1 }
      do throws(ClusterError) {
        try await server.replica.administration.perform(request, within: .seconds(1))
        if case .transfer = request { self.world.coverage.transfersFinished += 1 }
        return nil
      } catch {
        self.world.note(.fault, process.host.id, "fails to \(request): \(error)")
        guard case .remove(let id) = request, !error.mayHaveTakenEffect else { return error }
        self.world.removals[id, default: 0] -= 1
        return error
      }
    }
  }

  /// No removal begins if the other voters have had no running majority since it was asked for.
  private func checkRemovals(by leader: Metrics) {
    guard let old = leader.committedMembership.membership, !old.isJoint,
      let rest = leader.effectiveMembership.membership?.configurations.last
    else { return }
    for member in old.members where old.isVoter(member.id) && !rest.contains(member.id) {
      guard self.record.isIntact(member), let down = self.downAtRemoval[member.id] else { continue }
      let running = rest.filter { down[$0] != self.cluster.network.server(of: $0).processes }
      guard running.count * 2 <= rest.count else { continue }
      self.world.fail(
        .invariant, "node \(member.id) is removed, but only \(running) of \(rest) run")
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
      await self.settle()
    else { return false }
    if isLost, !self.clients.served.isEmpty {
      self.world.fail(.invariant, "writes succeed although a majority lost its disks")
    }
    if self.hasStopped { self.world.coverage.majoritiesLost += 1 }
    await self.checkFinalState()
    return self.world.violation == nil
  }

  /// Waits until all members agree, and no timer, side effect or event is outstanding.
  ///
  /// The faults may have left a side effect with a retry delay that outlasts the deadline. The
  /// deadline then starts again at the end of that delay. It may do so twice, because the leader can
  /// count another interrupted attempt during the first delay.
  private func settle() async -> Bool {
    var goal: String { self.outstanding ?? "agreement of all members" }
    var isSettled: Bool {
      self.simulation.isConverged && self.outstanding == nil || self.hasStopped
    }
    for _ in 1...2 {
      guard await self.wait(for: goal, { isSettled || self.longRetryDelay != nil }) else {
        return false
      }
      guard !isSettled, let delay = self.longRetryDelay else { break }
      await self.world.sleep(for: delay.nanoseconds)
    }
    return await self.wait(for: goal, { isSettled })
  }

  /// The longest time for which a side effect at the leader still waits for its retry; `nil` unless
  /// it exceeds half of the deadline.
  ///
  /// No effect counts with more than the longest delay that its number of failures allows, so a
  /// retry that is planned far too late still misses the deadline. The bound is loose, since it
  /// treats each failure as an interruption. A unit test checks the delays after other failures.
  var longRetryDelay: Duration? {
    guard let forwarding = self.cluster.leader?.process?.server?.replica.forwarding,
      let application = forwarding.application
    else { return nil }
    let effects: [EffectList.Effect] =
      EffectList(of: [application], limit: application.counts.effects).effects
    let delays: [Duration] = effects.compactMap { effect in
      guard let due = effect.nextAttempt, due > forwarding.now else { return nil }
      // After interrupted attempts, the delay grows eightfold from a second to an hour. Jitter adds
      // up to a quarter.
      let secondsMax: Int = min(1 << (3 * min(effect.failureCount - 1, 4)), 3600)
      return min(
        .nanoseconds(due.nanoseconds - forwarding.now.nanoseconds), .seconds(secondsMax) * 1.25)
    }
    return delays.filter { $0 > self.world.profile.liveness / 2 }.max()
  }

  /// A timer, side effect or event that must still come, or the end of one that a server has kept.
  private var outstanding: String? {
    guard let model = self.world.application else { return nil }
    let keeper = self.remaining.first {
      let counts = $0.process?.server?.replica.forwarding.application?.counts
      return counts?.timers != 0 || counts?.effects != 0
    }
    return model.outstanding ?? self.subscribers?.outstanding
      ?? keeper.map { "the end of the timers and side effects of node \($0.id)" }
  }

  private func wait(for what: @autoclosure () -> String, _ isMet: () -> Bool) async -> Bool {
    func waitReasons() -> [String] {
      self.cluster.servers.map {
        "node \($0.id): \($0.process?.server?.formation.waitReason ?? "-")"
      }
    }
    return await self.simulation.wait(for: "\(what()) (\(waitReasons().joined(separator: "; ")))") {
      self.clearLostBootstrap()
      self.simulation.reviveAll()
      return isMet()
    }
  }

  /// The one case that needs an operator: servers have heard of a cluster whose only log is lost.
  private func clearLostBootstrap() {
    let waitReasons = self.cluster.servers.map { $0.process?.server?.formation.waitReason }
    guard waitReasons.allSatisfy({ $0?.hasPrefix("bootstrap lost") == true }) else { return }
    if !self.record.logs.isEmpty {
      self.world.fail(.invariant, "servers say that the bootstrap is lost, but one has entries")
    }
    for server in self.cluster.servers where server.process?.node.metrics.cluster != nil {
      self.world.note(.fault, server.id, "its directory is emptied")
      self.cluster.crash(server)
      server.replaceDisk()
    }
  }

  private var remaining: [NodeServer] {
    self.cluster.servers.filter { !self.record.isRemoved($0) }
  }

  /// Whether each server that was not removed is a voter, takes writes and is ready.
  private var works: Bool {
    guard let membership = self.record.committed.membership else { return false }
    return self.remaining.allSatisfy { server in
      membership.isVoter(server.id)
        && membership.acceptsIncarnation(server.disk.incarnation, as: server.id)
        && self.clients.served.contains(server.id) && self.probes.ready.contains(server.id)
        && server.process?.server?.formation.waitReason == nil
    }
  }

  /// Whether the newest log's majority is lost, and each server that was not removed says so, or
  /// whether that majority needs a server that says that it was rolled back.
  private var hasStopped: Bool {
    if self.rollbacks.needsOperator { return true }
    guard let newest = self.record.newest, !self.record.hasQuorum(newest.effectiveMembership)
    else { return false }
    return self.remaining.allSatisfy {
      $0.process?.server?.formation.waitReason?.hasPrefix("majority lost") == true
    }
  }

  private func checkFinalState() async {
    let lines = self.world.appliedCommands.map {
      SimulatedMachine.Line(index: $0.logID.index, command: $0.command, isEffective: true)
    }
    self.world.fail(self.clients.violation(in: lines))
    for server in self.cluster.servers {
      guard let own = try? await server.process?.node.inspect({ $0.lines }) else { continue }
      let isCurrent = self.simulation.isConverged && !self.record.isRemoved(server)
      if isCurrent ? own != lines : !lines.starts(with: own) {
        self.world.fail(.stateMachineSafety, "node \(server.id) skipped a command")
      }
    }
    for id in self.record.removedIDs where self.world.removals[id, default: 0] == 0 {
      self.world.fail(
        .clientOracle, "node \(id) was removed, but no request to do so had an effect")
    }
  }
}
