import Raft
import RaftCluster
import RaftConcurrency

/// The nodes of a run: starts them, stops them, and takes their power away.
final class NodeCluster: @unchecked Sendable {
  let world: NodeWorld
  let network: NodeNetwork
  let stations: [NodeStation]
  private let interposer: (any NodeInterposer)?
  /// Every process that was started.
  private(set) var lives: [NodeLife] = []
  private var stores: [ObjectIdentifier: (SimulatedLogStore, SimulatedSnapshotStore)] = [:]
  /// The leader seen last, to count changes.
  private var lastLeader: NodeID?
  /// Who led in which term, where a term may have one leader.
  private var leaders: [Term: NodeID] = [:]
  /// Called for every node that ends, where a transcript is run.
  var onEnd: ((NodeStation, NodeFailure?) -> Void)?
  /// Called for every new state of a node.
  var onChange: ((NodeStation, Metrics) -> Void)?

  init(world: NodeWorld, interposer: (any NodeInterposer)?) {
    self.world = world
    self.interposer = interposer
    let count = world.profile.nodeCount
    self.network = NodeNetwork(world: world, nodeCount: count)
    self.stations = (1...count).map { NodeStation(id: NodeID(UInt64($0)), world: world) }
    self.network.connect(self.stations)
  }

  /// The description of a node where all are replicas.
  static func member(_ id: NodeID) -> Member { Member(id: id, address: "node-\(id)") }

  // MARK: Processes

  /// Starts a node over what its disk holds.
  func start(_ station: NodeStation) {
    precondition(station.life == nil, "node \(station.id) runs already")
    let reference = NodeLifeReference()
    let log = SimulatedLogStore(station)
    let snapshots = SimulatedSnapshotStore(station)
    let transport = SimulatedTransport(network: self.network, life: reference)
    let node: RaftNode<SimulatedMachine>
    var configuration = self.world.profile.configuration(of: station.id)
    // A user machine may want to wait.
    if self.world.guests != nil { configuration.inlineApplyEntriesMax = 0 }
    var version = self.world.guests?.version ?? 1
    if self.world.profile.mixesVersions {
      let roll: Int? = self.world.isChaotic ? self.world.draw(0...9) : nil
      version = self.world.deployments.version(for: station.id, rolling: roll)
    }
    configuration.machineVersionMax = version
    do {
      node = try RaftNode(
        id: station.id, machine: SimulatedMachine(station: station, supporting: version),
        logStore: self.interposer?.logStore(log, of: station.id) ?? log,
        snapshotStore: snapshots,
        transport: self.interposer?.transport(transport, of: station.id) ?? transport,
        configuration: configuration, clock: station.clock,
        seed: self.world.next())
    } catch {
      fatalError("the profile's configuration is bad: \(error)")
    }
    station.lives += 1
    let life = NodeLife(station: station, number: station.lives, node: node)
    reference.life = life
    if self.world.scenario.kind == .cluster {
      life.server = SimulatedServer(node, transport: transport)
    }
    node.observeInputs { [weak life] input in
      guard let life, !life.isDead, input.isOwnAffair else { return }
      life.station.world.note(.input, life.station.id, ValueFormatter.of(input))
    }
    station.life = life
    self.lives.append(life)
    self.stores[ObjectIdentifier(life)] = (log, snapshots)
    self.world.note(
      .fault, station.id, "starts for the \(life.number). time", mark: .cameUp)
    guard self.world.scenario.kind != .hosted else { return self.host(life) }
    Task {
      do throws(NodeFailure) {
        try await node.run()
        self.ended(life, nil)
      } catch {
        self.ended(life, error)
      }
    }
  }

  private func host(_ life: NodeLife) {
    let host = SimulatedHost(at: life.station, in: self.network)
    exchange(&life.station.host, with: host)?.stop()
    let hosted = life.node.join(host.nodes, as: 0)
    // The log of a group always allows forwarded writes.
    _ = Forwarding(life.node, caller: host, seed: self.world.next())
    Task {
      await hosted.start { self.ended(life, $0 == .shutdown ? nil : $0) }
      host.watch(true)
    }
  }

  /// Takes the power away: what was not flushed is lost, and the node sends nothing more.
  func crash(
    _ station: NodeStation, _ survivors: SimulatedLogStore.Survivors = .someWrites,
    endingConnections: Bool = true
  ) {
    station.host.take()?.stop()
    guard let life = station.life, !life.isDead else { return }
    self.world.note(.fault, station.id, "loses power", mark: .wentDown)
    self.world.coverage.crashes += 1
    life.isDead = true
    station.life = nil
    if let (log, snapshots) = self.stores[ObjectIdentifier(life)] {
      log.crash(survivors)
      snapshots.crash()
    }
    // The process is gone; what is left of it here must end, unseen.
    Task { await life.node.shutdown() }
    // A machine without power ends no connection.
    guard self.world.profile.script == nil, endingConnections, self.world.happens(700) else {
      return
    }
    self.endConnections(of: station)
  }

  /// The connections of a node end, and the others are notified.
  func endConnections(of station: NodeStation) {
    for other in self.running
    where other.id != station.id && !self.network[station.id, other.id].isCut {
      let life = other.life
      self.world.executor.after(self.network.delay(from: station.id, to: other.id)) {
        other.whenAwake {
          guard let life, life === other.life else { return }
          self.world.coverage.connectionsEnded += 1
          guard let host = other.host else { return life.node.connectionEnded(with: station.id) }
          host.pulses?.connectionEnded(with: station.id)
        }
      }
    }
  }

  /// Asks a node to stop, and waits until it has.
  func stop(_ station: NodeStation) async {
    guard let life = station.life else { return }
    self.world.note(.fault, station.id, "is asked to stop")
    await life.node.shutdown()
    await life.untilEnded()
  }

  private func ended(_ life: NodeLife, _ failure: NodeFailure?) {
    let station = life.station
    self.stores[ObjectIdentifier(life)] = nil
    if !life.isDead {
      life.isDead = true
      if station.life === life { station.life = nil }
      self.world.note(
        .fault, station.id, "has stopped\(failure.map { ": \($0)" } ?? "")", mark: .wentDown)
      self.onEnd?(station, failure)
      if let failure {
        self.world.coverage.failures += 1
        self.checkFailure(failure, of: station)
      }
    }
    life.end()
  }

  /// A node may only fail for what was done to it.
  private func checkFailure(_ failure: NodeFailure, of station: NodeStation) {
    switch failure {
    case .storage(let error) where error.message.hasPrefix("injected"): break
    case .stateMachine(let reason) where reason.contains("Failure"): break
    case .protocolViolated where self.world.profile.script != nil: break
    default: self.world.fail(.soundCommands, "node \(station.id) stopped by itself: \(failure)")
    }
  }

  // MARK: Watching

  /// The nodes that run.
  var running: [NodeStation] { self.stations.filter { $0.life != nil } }

  /// A node that says that it leads, the newest vote first.
  var leader: NodeStation? {
    self.running.filter { $0.life?.node.metrics.state == .leader }
      .max { ($0.life?.node.metrics.vote.term ?? 0) < ($1.life?.node.metrics.vote.term ?? 0) }
  }

  /// Looks at all nodes for what must never be.
  func checkInvariants() {
    for station in self.stations {
      guard let life = station.life, life.seenVersion != life.node.metricsVersion else { continue }
      life.seenVersion = life.node.metricsVersion
      let metrics = life.node.metrics
      if let seen = life.seen {
        guard metrics != seen else { continue }
        self.compare(metrics, seen)
      }
      if metrics.state == .leader { self.noteLeader(metrics) }
      if let pause = metrics.pause, !self.world.profile.mixesVersions {
        self.world.fail(.soundCommands, "node \(station.id) paused by itself: \(pause)")
      }
      if let divergence = metrics.divergences.first {
        self.world.fail(.stateMachineSafety, "node \(station.id) finds: \(divergence)")
      }
      let state = TraceRecord.NodeState(metrics)
      self.world.note(.state, station.id, state.line, state: state)
      life.seen = metrics
      self.onChange?(station, metrics)
    }
  }

  private func noteLeader(_ metrics: Metrics) {
    if self.lastLeader != metrics.id {
      self.lastLeader = metrics.id
      self.world.coverage.leaderChanges += 1
    }
    guard self.world.profile.leadershipRule == .onePerTerm else { return }
    let known = self.leaders.updateValue(metrics.id, forKey: metrics.term)
    if let known, known != metrics.id {
      self.world.fail(
        .electionSafety, "nodes \(known) and \(metrics.id) both lead term \(metrics.term)")
    }
  }

  private func compare(_ new: Metrics, _ old: Metrics) {
    func require(_ holds: Bool, _ what: String) {
      if !holds { self.world.fail(.monotony, "\(what) went back: first \(old), then \(new)") }
    }
    require(new.term >= old.term, "term")
    require(new.committed.nextIndex >= old.committed.nextIndex, "committed")
    require(new.applied.nextIndex >= old.applied.nextIndex, "applied")
    require(new.snapshot.nextIndex >= old.snapshot.nextIndex, "snapshot")
    require(new.purged.nextIndex >= old.purged.nextIndex, "purged")
    require(
      new.applied.nextIndex <= new.committed.nextIndex,
      "what is committed, below what is applied,")
  }
}
