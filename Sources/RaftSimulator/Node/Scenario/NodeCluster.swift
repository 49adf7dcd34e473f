import Raft
import RaftCluster
import RaftConcurrency

/// The nodes of a run: starts them, stops them, and takes their power away.
final class NodeCluster: @unchecked Sendable {
  let world: NodeWorld
  let network: NodeNetwork
  let servers: [NodeServer]
  private let interposer: (any NodeInterposer)?
  /// Every process that was started.
  private(set) var processes: [NodeProcess] = []
  private var stores: [ObjectIdentifier: (SimulatedLogStore, SimulatedSnapshotStore)] = [:]
  /// The leader seen last, to count changes.
  private var lastLeader: NodeID?
  /// Who led in which term, where a term may have one leader.
  private var leaders: [Term: NodeID] = [:]
  /// Called for every node that ends, where a transcript is run.
  var onEnd: ((NodeServer, NodeFailure?) -> Void)?
  /// Called for every new state of a node.
  var onChange: ((NodeServer, Metrics) -> Void)?
  /// `nil` unless disks become corrupt.
  weak var repairs: RepairRun?

  init(world: NodeWorld, interposer: (any NodeInterposer)?) {
    self.world = world
    self.interposer = interposer
    let count = world.profile.nodeCount
    self.network = NodeNetwork(world: world, nodeCount: count)
    self.servers = (1...count).map { NodeServer(id: NodeID(UInt64($0)), world: world) }
    self.network.connect(self.servers)
  }

  /// The description of a node where all are replicas.
  static func member(_ id: NodeID) -> Member { Member(id: id, address: "node-\(id)") }

  // MARK: Processes

  /// Starts a node over what its disk holds.
  func start(_ server: NodeServer) {
    precondition(server.process == nil, "node \(server.id) runs already")
    let reference = NodeProcessReference()
    let log = SimulatedLogStore(server)
    let store = self.repairs?.logStore(over: log, of: server) ?? log
    let snapshots = SimulatedSnapshotStore(server)
    let transport = SimulatedTransport(network: self.network, process: reference)
    let node: RaftNode<SimulatedMachine>
    var configuration = self.world.profile.configuration(of: server.id)
    // A user machine may want to wait.
    if self.world.guests != nil { configuration.inlineApplyEntriesMax = 0 }
    var version = self.world.guests?.version ?? 1
    if self.world.profile.mixesVersions {
      let roll: Int? = self.world.isChaotic ? self.world.draw(0...9) : nil
      version = self.world.deployments.version(for: server.id, rolling: roll)
    }
    configuration.machineVersionMax = version
    do {
      node = try RaftNode(
        id: server.id, machine: SimulatedMachine(server: server, supporting: version),
        logStore: self.interposer?.logStore(store, of: server.id) ?? store,
        snapshotStore: snapshots,
        transport: self.interposer?.transport(transport, of: server.id) ?? transport,
        configuration: configuration, clock: server.clock,
        seed: self.world.next())
    } catch {
      fatalError("the profile's configuration is bad: \(error)")
    }
    server.processes += 1
    let process = NodeProcess(server: server, number: server.processes, node: node)
    reference.process = process
    self.repairs?.allowRepairs(of: process, by: transport)
    if self.world.scenario.kind.formsCluster {
      process.server = SimulatedServer(node, transport: transport)
      server.changes?.forwarding = process.server?.replica.forwarding
    }
    node.observeInputs { [weak process] input in
      guard let process, !process.isDead, input.isOwnAffair else { return }
      process.host.world.note(.input, process.host.id, ValueFormatter.of(input))
    }
    server.process = process
    self.processes.append(process)
    self.stores[ObjectIdentifier(process)] = (log, snapshots)
    self.world.note(
      .fault, server.id, "starts for the \(process.number). time", mark: .cameUp)
    guard self.world.scenario.kind != .hosted else { return self.host(process) }
    Task {
      do throws(NodeFailure) {
        try await node.run()
        self.ended(process, nil)
      } catch {
        self.ended(process, error)
      }
    }
  }

  private func host(_ process: NodeProcess) {
    let host = SimulatedHost(at: process.host, in: self.network)
    exchange(&process.host.host, with: host)?.stop()
    let hosted = process.node.join(host.nodes, as: 0)
    // The log of a group always allows forwarded writes.
    _ = Forwarding(process.node, caller: host, seed: self.world.next())
    Task {
      await hosted.start { self.ended(process, $0 == .shutdown ? nil : $0) }
      host.watch(true)
    }
  }

  /// Takes the power away: what was not flushed is lost, and the node sends nothing more.
  func crash(
    _ server: NodeServer, _ survivors: SimulatedLogStore.Survivors = .someWrites,
    endingConnections: Bool = true
  ) {
    server.host.take()?.stop()
    guard let process = server.process, !process.isDead else { return }
    self.world.note(.fault, server.id, "loses power", mark: .wentDown)
    self.world.coverage.crashes += 1
    if process.node.repairObstacle != nil { self.world.coverage.crashesInRepairs += 1 }
    process.isDead = true
    server.process = nil
    if let (log, snapshots) = self.stores[ObjectIdentifier(process)] {
      log.crash(survivors)
      snapshots.crash()
    }
    // The process is gone; what is left of it here must end, unseen.
    Task { await process.node.shutdown() }
    // A machine without power ends no connection.
    guard self.world.profile.script == nil, endingConnections, self.world.happens(700) else {
      return
    }
    self.endConnections(of: server)
  }

  /// The connections of a node end, and the others are notified.
  func endConnections(of server: NodeServer) {
    for other in self.running
    where other.id != server.id && !self.network[server.id, other.id].isCut {
      let process = other.process
      self.world.executor.after(self.network.delay(from: server.id, to: other.id)) {
        other.whenAwake {
          guard let process, process === other.process else { return }
          self.world.coverage.connectionsEnded += 1
          guard let host = other.host else { return process.node.connectionEnded(with: server.id) }
          host.heartbeats?.connectionEnded(with: server.id)
        }
      }
    }
  }

  /// Asks a node to stop, and waits until it has.
  func stop(_ server: NodeServer) async {
    guard let process = server.process else { return }
    self.world.note(.fault, server.id, "is asked to stop")
    await process.node.shutdown()
    await process.untilEnded()
  }

  private func ended(_ process: NodeProcess, _ failure: NodeFailure?) {
    let server = process.host
    self.stores[ObjectIdentifier(process)] = nil
    if !process.isDead {
      process.isDead = true
      if server.process === process { server.process = nil }
      self.world.note(
        .fault, server.id, "has stopped\(failure.map { ": \($0)" } ?? "")", mark: .wentDown)
      self.onEnd?(server, failure)
      if let failure {
        self.world.coverage.failures += 1
        self.checkFailure(failure, of: server)
      }
    }
    process.end()
  }

  /// A node may only fail for what was done to it.
  private func checkFailure(_ failure: NodeFailure, of server: NodeServer) {
    switch failure {
    case .storage(let error) where self.repairs?.restarts(server, after: error) == true: break
    case .storage(let error) where error.message.hasPrefix("injected"): break
    case .stateMachine(let reason) where reason.contains("Failure"): break
    case .protocolViolated where self.world.profile.script != nil: break
    default: self.world.fail(.soundCommands, "node \(server.id) stopped by itself: \(failure)")
    }
  }

  // MARK: Watching

  /// The nodes that run.
  var running: [NodeServer] { self.servers.filter { $0.process != nil } }

  /// A node that says that it leads, the newest vote first.
  var leader: NodeServer? {
    self.running.filter { $0.process?.node.metrics.state == .leader }
      .max { ($0.process?.node.metrics.vote.term ?? 0) < ($1.process?.node.metrics.vote.term ?? 0) }
  }

  /// Looks at all nodes for what must never be.
  func checkInvariants() {
    for server in self.servers {
      guard let process = server.process, process.seenVersion != process.node.metricsVersion else {
        continue
      }
      process.seenVersion = process.node.metricsVersion
      let metrics = process.node.metrics
      if let seen = process.seen {
        guard metrics != seen else { continue }
        self.compare(metrics, seen)
      }
      if metrics.state == .leader { self.noteLeader(metrics) }
      if let pause = metrics.pause, !self.world.profile.mixesVersions {
        self.world.fail(.soundCommands, "node \(server.id) paused by itself: \(pause)")
      }
      if let divergence = metrics.divergences.first {
        self.world.fail(.stateMachineSafety, "node \(server.id) finds: \(divergence)")
      }
      let state = TraceRecord.NodeState(metrics)
      self.world.note(.state, server.id, state.line, state: state)
      process.seen = metrics
      self.onChange?(server, metrics)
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
