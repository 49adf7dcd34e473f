import Raft
import RaftCluster
import Synchronization

/// What a `RaftServer` runs beside its node, for one run of that node.
final class SimulatedServer: Sendable {
  let replica: ReplicaService<SimulatedMachine>
  let formation: Formation<SimulatedMachine>
  let calls: ServiceTable
  private let task: Task<Void, Never>

  /// Starts it; the node must not run yet.
  convenience init(_ node: RaftNode<SimulatedMachine>, transport: SimulatedTransport) {
    let world = transport.network.world
    let logger = NodeLogger { [id = node.id] record in
      guard !transport.process.isDead else { return }
      world.note(.command, id, "log (\(record.message): \(record.fields["reason"] ?? "-"))")
    }
    let member = world.profile.member(node.id)
    let identity = ServerIdentity(address: member.address, peers: world.profile.peers)
    let formation = Formation(node, as: member, identity, caller: transport, logger: logger)
    var limits = world.application?.limits ?? ApplicationLimits()
    // Replicas need not agree on their limits.
    if world.application != nil, world.happens(300) { limits.eventBytesMax *= 3 }
    self.init(
      node, formation, seed: world.next(), deadVoters: world.deadVoterPolicy, limits: limits,
      performingIn: world.application == nil ? nil : transport.process.process)
  }

  init(
    _ node: RaftNode<SimulatedMachine>, _ formation: Formation<SimulatedMachine>, seed: UInt64,
    deadVoters: DeadVoterPolicy? = nil, limits: ApplicationLimits = ApplicationLimits(),
    performingIn process: NodeProcess? = nil
  ) {
    let forwarding = Forwarding(node, caller: formation.memberCaller, seed: seed, limits: limits)
    // Some servers are builds with a newer format, which must change nothing for any feature.
    if seed % 3 == 0 { forwarding.versions[node.id] += 1 }
    (self.replica, self.formation) = (ReplicaService(forwarding, formation: formation), formation)
    self.calls = self.replica.calls
    self.task = Task { [application = self.replica.application] in
      await withDiscardingTaskGroup { group in
        group.addTask { await forwarding.run() }
        group.addTask { await formation.run() }
        if let deadVoters { group.addTask { await formation.removeDeadVoters(by: deadVoters) } }
        guard let process else { return }
        group.addTask { await process.host.world.performEffects(at: application, of: process) }
      }
    }
  }

  func stop() {
    self.task.cancel()
    self.replica.close()
  }
}

extension NodeProfile {
  /// The addresses that all servers are given.
  var peers: [String] { (1...self.founderCount).map { self.member(NodeID(UInt64($0))).address } }
}

/// Service calls have the faults of all messages. They use connections of their own, so some are
/// also late, lost or repeated while the protocol's messages arrive.
extension SimulatedTransport: ServiceCaller {
  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    let world = self.network.world
    let id = NodeID(UInt64(address.drop { !$0.isNumber }) ?? 0)
    let host = self.network.server(of: id)
    let isCut = self.process.process.map { self.network[$0.host.id, id].isCut } ?? true
    if host.process == nil || isCut, world.happens(500) {
      await world.sleep(for: world.draw(world.profile.networkDelay))
      throw .unreachable("injected: no connection")
    }
    let request = ServiceRequest(name: name, body: body)
    let connection = SimulatedConnection(network: self.network, process: self.process, to: id)
    let hasArrived = Atomic(false)
    // Only transcripts look at the kind.
    let response: Response = try await connection.exchange(
      .init(.read, "\(name) call", "\(body.count) bytes"), within: limit
    ) { node, reply in
      if name == RepairRequest.call {
        Task { reply(.success(Response(bytes: try? await node.respond(toRepair: body)))) }
        return
      }
      guard let server = host.process?.server else { return }
      if hasArrived.exchange(true, ordering: .relaxed) { Self.countCopy(of: request, world) }
      Task { reply(.success(await Self.deliver(request, to: server, world))) }
    }
    guard let bytes = response.bytes else { throw .connectionLost("injected: lost") }
    return bytes
  }

  private struct Response: CustomStringConvertible {
    /// `nil` if the connection broke.
    var bytes: [UInt8]?

    var description: String { self.bytes.map { "\($0.count) bytes" } ?? "connection lost" }
  }

  /// Counts a copy of a call as a request of its own.
  ///
  /// A real transport sends a call at most once, so the response says nothing about the copy.
  private static func countCopy(of request: ServiceRequest, _ world: NodeWorld) {
    guard request.name == "manage",
      case .remove(let id)? = try? request.body.decoded(as: AdministrationCall.self).request
    else { return }
    world.removals[id, default: 0] += 1
  }

  private static func deliver(
    _ request: ServiceRequest, to server: SimulatedServer, _ world: NodeWorld
  ) async -> Response {
    func happens() -> Bool {
      world.isChaotic && world.scenario.profile != .calm && world.happens(20)
    }
    if happens() {
      world.coverage.messagesDuplicated += 1
      Self.countCopy(of: request, world)
      Task {
        await world.sleep(for: world.draw(0...1_500_000_000))
        _ = try? await server.calls.respond(to: request)
      }
    }
    if happens() { await world.sleep(for: world.draw(0...500_000_000)) }
    if happens() { return Response() }
    do {
      let bytes = try await server.calls.respond(to: request)
      if happens() { await world.sleep(for: world.draw(0...500_000_000)) }
      return Response(bytes: happens() ? nil : bytes)
    } catch {
      world.fail(.soundCommands, "the call '\(request.name)' is rejected: \(error)")
      return Response()
    }
  }
}
