import Raft
import RaftCluster

/// What a `RaftHost` runs for the quiescence of its groups, for one process with one group.
///
/// It stays when the node fails, and ends when the process does.
final class SimulatedHost: ServiceCaller, @unchecked Sendable {
  let nodes: NodeHost
  private(set) var heartbeats: HostHeartbeats?
  private let server: NodeServer
  private let network: NodeNetwork

  private var world: NodeWorld { self.server.world }

  init(at server: NodeServer, in network: NodeNetwork) {
    (self.server, self.network) = (server, network)
    do {
      self.nodes = try NodeHost(
        id: server.id, on: nil, clock: server.clock, memoryBytesMax: 4 << 20, flightRecords: 0)
    } catch {
      fatalError("a host without a flight recorder fails: \(error)")
    }
    self.heartbeats = HostHeartbeats(
      self.nodes, caller: self, timeout: self.world.profile.configuration.electionTimeoutMax,
      seed: self.world.next()
    ) {
      HostHeartbeats.Heartbeat(cluster: nil, isWorking: !server.disk.isStalled, takesLeaders: true)
    }
  }

  /// Starts or stops asking the other servers; without that, the host's knowledge becomes wrong.
  func watch(_ isOn: Bool) {
    let count = isOn ? self.world.profile.nodeCount : 0
    self.heartbeats?.watch((0..<count).map { NodeCluster.member(NodeID(UInt64($0 + 1))) })
  }

  func stop() {
    self.watch(false)
    self.heartbeats = nil
  }

  /// Host heartbeats have the faults of the network, but do not count as the group's messages.
  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    let (own, other) = (self.server.id, self.network.server(of: member ?? 1))
    let end = self.world.now + limit.nanoseconds
    func travel(from: NodeID, to: NodeServer) async -> Bool {
      await self.world.sleep(for: self.network.delay(from: from, to: to.id))
      await self.world.executor.wait(until: max(self.world.now, min(end, to.pausedUntil)))
      return self.world.now < end && !self.network.loses(from: from, to: to.id)
    }
    if await travel(from: own, to: other) {
      if other.host == nil, self.world.happens(500) {
        throw .unreachable("injected: no connection")
      }
      var calls = ServiceTable()
      other.host?.heartbeats?.register(in: &calls)
      let response = try? await calls.respond(
        to: ServiceRequest(name: name, body: body))
      if let response, await travel(from: other.id, to: self.server) { return response }
    }
    await self.world.executor.wait(until: max(self.world.now, end))
    await self.server.untilAwake()
    throw .timedOut
  }
}
