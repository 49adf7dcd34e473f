package import Raft
import RaftConcurrency
internal import RaftMemoryStore

/// Real nodes on the parts under test, which a ``ClusterTrial`` starts, stops and waits for.
///
/// The nodes run in real time, so on a busy computer the leader can change at any point. Every step
/// therefore goes through ``retry(_:_:)``, which repeats it until it succeeds or its time is over.
package final class TrialNodes<Machine: StateMachine> {
  /// How a node is reached, and how it reaches the others.
  package struct Link {
    let address: String
    let transport: any Transport
    let close: @Sendable () async -> Void

    package init(
      address: String, transport: any Transport, close: @escaping @Sendable () async -> Void
    ) {
      self.address = address
      self.transport = transport
      self.close = close
    }
  }

  /// Makes a node reachable; the second argument is its former address if it has run before.
  package typealias Connecting = (RaftNode<Machine>, String?) async throws -> Link

  private struct Running {
    let node: RaftNode<Machine>
    let link: Link
    let task: Task<Void, Never>
  }

  /// The longest time for one step.
  let limit: Duration
  private let machine: (NodeID) async throws -> Machine
  private let stores: (NodeID) async throws -> StorePair
  private let connect: Connecting
  private var running: [NodeID: Running] = [:]
  private var addresses: [NodeID: String] = [:]
  /// Why a node has stopped by itself, which ends the trial.
  private let failure = Guarded<String?>(nil)
  /// The last message that a peer has rejected, which explains a step that does not end.
  private let rejection = Guarded<String?>(nil)

  /// Creates an empty set of nodes; by default they use stores and a network in memory.
  package init(
    waitingAtMost limit: Duration, machine: @escaping (NodeID) async throws -> Machine,
    stores: ((NodeID) async throws -> StorePair)? = nil, connect: Connecting? = nil
  ) {
    // An election alone takes a second.
    self.limit = max(limit, .seconds(5))
    self.machine = machine
    var memory: [NodeID: StorePair] = [:]
    self.stores =
      stores ?? { id in
        let pair = memory[id] ?? StorePair(log: MemoryLogStore(), snapshots: MemorySnapshotStore())
        memory[id] = pair
        return pair
      }
    let network = InProcessNetwork(clock: SystemClock())
    self.connect =
      connect ?? { node, _ in
        network.attach(node)
        return Link(address: "node-\(node.id)", transport: network.transport(for: node.id)) {
          [id = node.id] in network.detach(id)
        }
      }
  }

  private var configuration: Configuration {
    var configuration = Configuration()
    configuration.electionTimeoutMin = .milliseconds(400)
    configuration.electionTimeoutMax = .milliseconds(800)
    configuration.appendTimeout = .seconds(2)
    configuration.readTimeout = .seconds(2)
    configuration.diskStallLimit = nil
    // Without a handover, a failover needs an election. Without entries in memory, a leader must
    // read those for a lagging peer from its store.
    configuration.isHandoverAtShutdownEnabled = false
    configuration.tailBytesMax = 1
    return configuration
  }

  /// The nodes that run, in the order of their IDs.
  var all: [RaftNode<Machine>] { self.running.values.map(\.node).sorted { $0.id < $1.id } }

  func member(_ id: NodeID) -> Member { Member(id: id, address: self.addresses[id] ?? "") }

  @discardableResult
  func start(_ id: NodeID) async throws -> RaftNode<Machine> {
    let machine: Machine = try await self.machine(id)
    let stores: StorePair = try await self.stores(id)
    let transport = LateTransport()
    let node = try RaftNode(
      id: id, machine: machine, logStore: stores.log, snapshotStore: stores.snapshots,
      transport: transport, configuration: self.configuration)
    node.reportWarnings(to: NodeLogger { _ in })
    let link: Link = try await self.connect(node, self.addresses[id])
    transport.base.withLock { $0 = link.transport }
    let task: Task<Void, Never> = Self.run(node, failure: self.failure, rejection: self.rejection)
    self.addresses[id] = link.address
    self.running[id] = Running(node: node, link: link, task: task)
    return node
  }

  /// Runs a node in a task, and notes what goes wrong.
  private static func run(
    _ node: RaftNode<Machine>, failure: Guarded<String?>, rejection: Guarded<String?>
  ) -> Task<Void, Never> {
    // The events end when the node stops.
    Task {
      for await event in node.events() {
        guard case .replicationRejected = event.change else { continue }
        rejection.withLock { $0 = "\(event.change)" }
      }
    }
    return Task {
      do {
        try await node.run()
      } catch {
        failure.withLock { $0 = $0 ?? "node \(node.id) stopped: \(error)" }
      }
    }
  }

  func stop(_ id: NodeID) async {
    guard let running = self.running.removeValue(forKey: id) else { return }
    await running.node.shutdown()
    await running.task.value
    await running.link.close()
  }

  func stopAll() async {
    for node in self.all { await self.stop(node.id) }
  }

  /// Repeats a step at the present leader until it succeeds.
  ///
  /// - Throws: ``ExpectationFailure`` with `goal` if a node has failed, or the time is over.
  @discardableResult
  func retry<Value>(_ goal: String, _ step: (RaftNode<Machine>) async throws -> Value)
    async throws -> Value
  {
    let end: ContinuousClock.Instant = .now + self.limit
    var found: String = "no leader"
    while ContinuousClock.now < end, !Task.isCancelled {
      if let failure = self.failure.withLock({ $0 }) {
        throw ExpectationFailure(expected: goal, found: failure)
      }
      let leaders: [RaftNode<Machine>] = self.all.filter(\.acceptsWrites)
      if let leader = leaders.max(by: { $0.metrics.term < $1.metrics.term }) {
        do {
          return try await step(leader)
        } catch {
          found = "the error \"\(error)\""
        }
      }
      await SystemTimers.sleep(for: .milliseconds(20))
    }
    let rejection: String? = self.rejection.withLock { $0 }
    throw ExpectationFailure(
      expected: goal, found: found + (rejection.map { "; the last rejection: \($0)" } ?? ""))
  }
}

/// Forwards to a transport that is set later, since a node must exist before its port is opened.
private struct LateTransport: Transport {
  let base = Guarded<(any Transport)?>(nil)

  func connection(to member: Member) -> any PeerConnection {
    guard let base = self.base.withLock({ $0 }) else {
      preconditionFailure("a node makes no connection before it runs")
    }
    return base.connection(to: member)
  }
}
