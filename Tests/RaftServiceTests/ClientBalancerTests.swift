import Raft
import RaftConcurrency
import RaftTesting
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("A client does not wait longer because a balancer chooses badly")
struct ClientBalancerTests {
  private static let ofWitness = ClusterError(
    .unsupported, "a witness serves no clients", cause: .witness)

  @Test(
    "A write succeeds after many attempts at a witness, or at a server with a wrong clock",
    arguments: [Self.ofWitness, ClusterError.tooLate])
  func badChoices(rejection: ClusterError) async throws {
    try await TestCluster.run(Entries(), servers: 1) { cluster in
      let rejectionsLeft = Guarded<Int>(40)
      let balancer = ScriptedCaller(in: cluster) { address, request, send throws(TransportError) in
        guard address == "balancer:1" else { throw .unreachable("only the balancer has a route") }
        guard request.action != .greet, rejectionsLeft.withLock({ $0 > 0 }) else {
          return try await send(cluster.address(1))
        }
        rejectionsLeft.withLock { $0 -= 1 }
        return ClientMessage(header: ClientReply(error: rejection)).bytes
      }
      let client = try RaftClient<Entries>(["balancer:1"], over: balancer, clock: cluster.clock)
      try await client.write(1, within: .seconds(10))
      #expect(rejectionsLeft.withLock { $0 } == 0)
    }
  }

  @Test("Calls succeed although the balancer first chooses a server that is cut off, ten times")
  func cutOffServer() async throws {
    try await TestCluster.run(Entries()) { cluster in
      let cutOff: NodeID = try await cluster.isolate(.follower)
      let leader: NodeID = try await cluster.id(of: .leader)
      try await cluster.advance(by: .seconds(10))
      let badChoicesLeft = Guarded<Int>(0)
      let balancer = ScriptedCaller(in: cluster) { address, request, send throws(TransportError) in
        guard address == "balancer:1" else { throw .unreachable("only the balancer has a route") }
        guard request.action != .greet, badChoicesLeft.withLock({ $0 > 0 }) else {
          return try await send(cluster.address(Int(leader.rawValue)))
        }
        badChoicesLeft.withLock { $0 -= 1 }
        return try await send(cluster.address(Int(cutOff.rawValue)))
      }
      let client = try RaftClient<Entries>(["balancer:1"], over: balancer, clock: cluster.clock)
      badChoicesLeft.withLock { $0 = 10 }
      #expect(try await client.write(1) == 1)
      #expect(badChoicesLeft.withLock { $0 } == 0)
      try await cluster.heal()
    }
  }

  @Test("A host that is cut off, and lacks the group, sends a client on at once")
  func cutOffHost() async throws {
    try await Hosts.with(4) { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 3])
      try await hosts.isolate(4)
      try await hosts.advance(by: .seconds(10))
      let badChoicesLeft = Guarded<Int>(10)
      let balancer = ScriptedCaller(in: hosts) { address, _, send throws(TransportError) in
        guard address == "balancer:1" else { throw .unreachable("only the balancer has a route") }
        let isBad: Bool = badChoicesLeft.withLock { exchange(&$0, with: max($0 - 1, 0)) > 0 }
        return try await send(hosts.address(isBad ? 4 : 1))
      }
      let client = try RaftClient<Entries>(
        ["balancer:1"], group: "a", over: balancer, clock: hosts.clock)
      #expect(try await client.write(1) == 1)
      try await hosts.heal()
    }
  }

  @Test("The retry delay still grows at the address of a witness itself")
  func witnessItself() async throws {
    try await TestCluster.run(Entries(), servers: 1) { cluster in
      let callCount = Guarded<Int>(0)
      let witness = ScriptedCaller(in: cluster) { _, _, _ throws(TransportError) in
        callCount.withLock { $0 += 1 }
        return ClientMessage(header: ClientReply(error: Self.ofWitness)).bytes
      }
      let client = try RaftClient<Entries>(["witness:1"], over: witness, clock: cluster.clock)
      await expectError(.unavailable) { try await client.write(1, within: .seconds(10)) }
      #expect(callCount.withLock { $0 } < 50)
    }
  }
}
