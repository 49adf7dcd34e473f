import Raft
import RaftCluster
import RaftMemoryStore

/// A server that is meant for another cluster, but knows addresses of this one.
///
/// It runs for some seconds and is asked to write and to remove a member. It may send the cluster
/// discovery messages, and nothing else.
final class ForeignServer: Transport, ServiceCaller, PeerConnection, @unchecked Sendable {
  private enum Kind: CaseIterable {
    /// It runs on a copy of a member's disk, with other peers.
    case clone
    /// It is empty, and a member has the address of one of its peers.
    case reusedAddress
    /// It is empty, and has the cluster's peers but another cluster name.
    case otherName
  }

  /// What it is asked to write; the cluster's checkers do not get it.
  static let command = SimulatedCommand(value: .max, key: 0, expected: nil)

  private let original: NodeServer
  private let cluster: NodeCluster
  private let kind: Kind

  private var world: NodeWorld { self.cluster.world }

  init(beside original: NodeServer, in cluster: NodeCluster) {
    (self.original, self.cluster) = (original, cluster)
    self.kind = cluster.world.pick([.clone] + Kind.allCases) ?? .clone
  }

  func start() {
    self.world.coverage.outsiders += 1
    self.world.note(.fault, self.original.id, "an outsider with its ID starts: \(self.kind)")
    Task {
      do { try await self.run() } catch { self.world.fail(.soundCommands, "outsider: \(error)") }
    }
  }

  private func run() async throws {
    let id = self.original.id
    let host = NodeServer(id: id, world: self.world)
    host.isOutsider = true
    let disk = try await DiskCopy(of: self.kind == .clone ? self.original : host)
    let node = try RaftNode(
      id: id, machine: SimulatedMachine(server: host), logStore: disk.log,
      snapshotStore: disk.snapshots, transport: self,
      configuration: self.world.profile.configuration(of: id), clock: host.clock,
      seed: self.world.next())
    let member = Member(id: id, address: "other-\(id)")
    let known = self.kind == .clone ? "other-b" : self.world.profile.member(id).address
    let identity =
      self.kind == .otherName
      ? ServerIdentity(address: member.address, peers: self.world.profile.peers, name: "other")
      : ServerIdentity(address: member.address, peers: [member.address, "other-a", known])
    let formation = Formation(node, as: member, identity, caller: self, logger: NodeLogger { _ in })
    let server = SimulatedServer(node, formation, seed: self.world.next())
    Task { try? await node.run() }
    let response = try? await server.replica.forwarding.write(Self.command, within: .seconds(1))
    // The copy of an only voter cannot be told from one that has moved, so it is a cluster of its own.
    if response != nil, node.metrics.effectiveMembership.membership?.voters != [id] {
      _ = self.intrusion("no request, but commits a write")
    }
    try? await server.replica.administration.perform(.remove(id), within: .seconds(1))
    await node.shutdown()
    server.stop()
  }

  private func intrusion(_ request: String) -> TransportError {
    self.world.fail(
      .invariant, "an outsider (\(self.kind) of \(self.original.id)) sends \(request)")
    return .unreachable("injected: no connection")
  }

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    await self.world.sleep(for: self.world.draw(self.world.profile.networkDelay))
    let target = self.cluster.running.first { self.world.profile.member($0.id).address == address }
    guard let server = target?.process?.server else {
      throw .unreachable("injected: no connection")
    }
    guard name == "hello" else { throw self.intrusion("the call '\(name)'") }
    guard
      let response = try? await server.calls.respond(to: ServiceRequest(name: name, body: body))
    else { throw .connectionLost("injected: lost") }
    return response
  }

  func connection(to member: Member) -> any PeerConnection { self }

  func append(_: AppendRequest, within _: Duration) async throws(TransportError) -> AppendResponse {
    throw self.intrusion("an append")
  }

  func vote(_: VoteRequest, contact _: Contact, within _: Duration) async throws(TransportError)
    -> VoteResponse
  { throw self.intrusion("a vote request") }

  func preVote(_: VoteRequest, contact _: Contact, within _: Duration) async throws(TransportError)
    -> VoteResponse
  { throw self.intrusion("a pre-vote request") }

  func installSnapshot(_: SnapshotRequest, within _: Duration) async throws(TransportError)
    -> SnapshotResponse
  { throw self.intrusion("a snapshot") }

  func transferLeadership(_: TransferRequest, contact _: Contact, within _: Duration)
    async throws(TransportError) -> TransferResponse
  { throw self.intrusion("a transfer request") }

  func readBarrier(_: ReadBarrierRequest, contact _: Contact, within _: Duration)
    async throws(TransportError) -> ReadBarrierResponse
  { throw self.intrusion("a read request") }

  func close() {}
}
