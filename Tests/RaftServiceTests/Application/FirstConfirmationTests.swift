import RaftTesting
import Synchronization
import Testing

@testable import RaftCluster
@testable import RaftService

private enum SecondVersion: ShopBuild {
  static let version = 2
  static func effects(of order: String) -> [String] { FirstBuild.effects(of: order) }
}

@Suite("When a cluster begins to log what its commands ask for")
struct FirstConfirmationTests {
  private typealias First = Shop<FirstBuild>

  private static func isConfirming(_ server: RaftServer<some StateMachine>) -> Bool {
    server.forwarding.application?.isConfirming.load(ordering: .relaxed) == true
  }

  /// Starts three servers, of which the last says that it has release 0.4.0, and places an order.
  private static func start(_ cluster: TestCluster<RaftServer<First>>) async throws {
    for number in 1...3 {
      let server = try await cluster.start(number, as: NodeID(UInt64(number)))
      if number == 3 { server.forwarding.versions[3] = 4 }
    }
    try await cluster.waitUntilReady()
    try await cluster.advance(by: .seconds(1))
    try await cluster[1].write(First.Order(name: "a"))
    #expect(try !Self.isConfirming(cluster[1]))
  }

  @Test("An operator's retry or cancellation does not reach a member of 0.4.0")
  func operatorEntries() async throws {
    try await TestCluster.stage(First()) { cluster in
      try await Self.start(cluster)
      try await cluster[1].write(First.Order(name: "b", delay: 600))
      let (server, runner) = try (cluster[1], cluster[1].replica.application)
      let effect = try await server.pendingEffects()[0].id
      let application = try await runner.inspected(isLocal: false, within: .seconds(1))
      let timer = TimerList(of: [application], limit: 1).timers[0].id
      let end = server.node.metrics.lastLogID
      await expectError(.unsupported) { try await server.retryEffect(effect) }
      await expectError(.unsupported) {
        _ = try await runner.cancelTimer(timer, within: .seconds(1))
      }
      #expect(server.node.metrics.lastLogID == end)
      #expect(try await server.removeEffect(effect))
    }
  }

  @Test("A new one begins with its first write, although a member has not responded")
  func newCluster() async throws {
    try await TestCluster.run(First()) { cluster in
      for id in cluster.ids { try await cluster.crash(id) }
      for id in 1...2 { try await cluster.start(id) }
      try await cluster[1].write(First.Order(name: "a"))
      #expect(try Self.isConfirming(cluster[1]))
    }
  }

  @Test("One with actions of 0.4.0 keeps its way back until its version is raised")
  func upgradedCluster() async throws {
    try await TestCluster.stage(First()) { cluster in
      try await Self.start(cluster)
      // Each replays its log, and one of them leads before it has done so.
      for id in cluster.ids { try await cluster.crash(id) }
      for id in 1...3 { try await cluster.start(id) }
      try await cluster[1].write(First.Order(name: "b"))
      var new = try await cluster.upgrade(1, to: Shop<SecondVersion>())
      for id: NodeID in [2, 3] { new = try await cluster.upgrade(id, to: Shop<SecondVersion>()) }
      try await new.advance(by: .seconds(5))
      try await new[1].write(Shop<SecondVersion>.Order(name: "c"))
      #expect(try !Self.isConfirming(new[1]))

      try await new.leader.node.raiseMachineVersion(to: 2)
      try await new.advance(by: .seconds(1))
      #expect(try (1...3).allSatisfy { try Self.isConfirming(new[$0]) })
    }
  }
}
