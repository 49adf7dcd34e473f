import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("Attempts of effects when a leadership is given up on purpose")
struct PlannedHandoverTests {
  private typealias Charge = Checkout.Charge
  private typealias Hosts = TestCluster<RaftHost<Checkout>>

  enum Request: CaseIterable {
    case transferAtLeader, transferAtFollower, removal
  }

  @Test("An operator's request waits for the running attempt", arguments: Request.allCases)
  func manual(request: Request) async throws {
    try await Checkout.run { cluster, provider in
      let charges: [Charge] = ["1", "2", "3"].map {
        Charge(name: $0, seconds: 6, queue: "q", concurrency: 1)
      }
      let leader: RaftServer<Checkout> = try await cluster.leader
      try await leader.write(Checkout.Act.charge(charges))
      try await cluster.wait { provider.calls == ["1"] }
      switch request {
      case .transferAtLeader: try await leader.transferLeadership()
      case .transferAtFollower: try await cluster.follower.transferLeadership()
      case .removal: try await cluster.follower.removeMember(leader.node.id)
      }
      try await cluster.advance(by: .seconds(20))
      #expect(!leader.node.isLeader && provider.calls == ["1", "2", "3"] && provider.cut.isEmpty)
    }
  }

  @Test("An attempt that outlasts the time of a transfer does not make it fail")
  func longAttempt() async throws {
    try await Checkout.run { cluster, provider in
      try await cluster.charge(Charge(name: "a", seconds: 50))
      try await cluster.wait { provider.calls == ["a"] }
      try await cluster.follower.transferLeadership(within: .seconds(3))
      #expect(try await cluster.ends(after: 60) == ["a succeeded 1"] && provider.cut == ["a"])
    }
  }

  @Test("A transfer that cannot succeed holds up no attempt")
  func failedTransfer() async throws {
    try await Checkout.run { cluster, _ in
      let down: NodeID = try await cluster.crash(.follower)
      await #expect(throws: ClusterError.self) {
        try await cluster.leader.transferLeadership(to: down, within: .seconds(2))
      }
      try await cluster.charge(Charge(name: "a"))
      #expect(try await cluster.ends(after: 1) == ["a succeeded 1"])
    }
  }

  @Test("A demotion of the leader that cannot succeed holds up no attempt")
  func failedDemotion() async throws {
    try await Checkout.run { cluster, _ in
      try await cluster.crash(.follower)
      let leader: RaftServer<Checkout> = try await cluster.leader
      await #expect(throws: ClusterError.self) {
        try await leader.demoteMember(leader.node.id, within: .seconds(2))
      }
      try await cluster.charge(Charge(name: "a"))
      #expect(try await cluster.ends(after: 1) == ["a succeeded 1"])
    }
  }

  @Test("A preferred server takes over from a leader that is always busy, and quick queues go on")
  func preferredLeader() async throws {
    try await Checkout.run {
      $1.isPreferredLeader = $0 == 1
    } _: { cluster, provider in
      try await cluster.wait { try cluster[1].node.isLeader }
      try await cluster.stop(1)
      // The attempts overlap, so there is never a gap.
      let charges: [Charge] = (0..<40).map {
        Charge(name: "long \($0)", seconds: $0 == 0 ? 20 : 40, queue: "long")
      }
      try await cluster.leader.write(Checkout.Act.charge(charges))
      try await cluster.restart(1)
      var count: Int = 0
      while try !cluster[1].node.isLeader, count < 40 {
        count += 1
        try await cluster.charge(Charge(name: "quick \(count)", queue: "quick"))
        try await cluster.advance(by: .seconds(5))
        #expect(provider.charged.contains("quick \(count)"))
      }
      #expect(try cluster[1].node.isLeader && provider.cut.isEmpty)
    }
  }

  @Test(
    "A queue with quick attempts does not wait for its long ones beyond the grace period",
    arguments: ["payments", nil])
  func mixedQueue(queue: String?) async throws {
    try await Checkout.run {
      $1.isPreferredLeader = $0 == 1
    } _: { cluster, provider in
      try await cluster.wait { try cluster[1].node.isLeader }
      try await cluster.stop(1)
      var second: Int = 0
      // A long attempt begins before the last one ends, so there is never a gap.
      while second < 300, try second <= 1 || !cluster[1].node.isLeader {
        let name: String = "\(second)"
        let charge = Charge(
          name: name, seconds: second % 10 == 0 ? 50 : 0, queue: queue, concurrency: 16)
        try await cluster.leader.write(Checkout.Act.charge([charge]), key: name)
        if second == 1 { try await cluster.restart(1) }
        try await cluster.advance(by: .seconds(1))
        try #require(second < 12 || provider.calls.contains("\(second - 12)"))
        second += 1
      }
      #expect(try cluster[1].node.isLeader)
      let ends: [String] = try await cluster.ends(after: 120)
      #expect(ends == (0..<second).map { "\($0) succeeded 1" }.sorted())
    }
  }

  @Test("One short job among long ones does not get those cancelled")
  func mostlySlowQueue() async throws {
    try await Checkout.run {
      $1.isPreferredLeader = $0 == 1
    } _: { cluster, provider in
      try await cluster.wait { try cluster[1].node.isLeader }
      try await cluster.stop(1)
      let times: [Double] = [25, 50, 1] + Array(repeating: 50, count: 40)
      let charges: [Charge] = times.enumerated().map {
        Charge(name: "\($0)", seconds: $1, queue: "q")
      }
      try await cluster.leader.write(Checkout.Act.charge(charges))
      try await cluster.restart(1)
      try await cluster.wait(within: .seconds(200)) { try cluster[1].node.isLeader }
      #expect(provider.charged.contains("2") && provider.cut.isEmpty)
    }
  }

  @Test(
    "Reports that the log does not take keep a leader only for a while, and a failed change opens the gate"
  )
  func gate() async throws {
    try await TestCluster.run(Checkout(), servers: 1) { cluster in
      let gate = AttemptGate(clock: cluster.clock, electionTimeout: .seconds(1))
      func demand() -> AttemptGate.Demand? {
        var seen: AttemptGate.Demand?
        gate.pass { demand in
          seen = demand
          return .reporting
        }
        return seen
      }
      #expect(demand() == nil && !gate.closeForHousekeeping() && demand() == .housekeeping)
      try await cluster.advance(by: .seconds(5))
      #expect(gate.closeForHousekeeping())
      try await cluster.advance(by: .seconds(5))
      #expect(!gate.closeForHousekeeping() && demand() == nil)
      try await cluster.advance(by: .seconds(20))
      #expect(gate.closeForHousekeeping() && demand() == .housekeeping)
      gate.reopen(after: .housekeeping)
      #expect(demand() == nil)
    }
  }

  private static func runHosts(_ body: @Sendable (Hosts, Checkout.Provider) async throws -> Void)
    async throws
  {
    let provider = Checkout.Provider()
    try await TestCluster.runHosts(
      machine: { _ in Checkout() },
      prepare: { $0.runOnEachReplica { try await provider.serve($1) } },
      body: { try await body($0, provider) })
  }

  @Test(
    "Hosts balance their leaderships without cutting an attempt, also if all groups are always busy",
    arguments: [1, 500])
  func balancing(jobCount: Int) async throws {
    try await Self.runHosts { cluster, provider in
      let names: [String] = (1...6).map { "g\($0)" }
      for name in names { try await cluster[1].createGroup(name) }
      try await cluster.stop(1)
      try await cluster.advance(by: .seconds(10))
      // Each has a queue of its own, and a time that leaves no gap.
      let jobs: [Charge] = (0..<jobCount).map {
        Charge(name: "\($0)", seconds: Double(40 - $0 % 16), queue: "\($0)")
      }
      for name in names { try await cluster.leader(of: name).write(Checkout.Act.charge(jobs)) }
      try await cluster.restart(1)
      try await cluster.wait(within: .seconds(150)) { try cluster[1].nodes.leaderCount == 2 }
      #expect(provider.cut.isEmpty && provider.charged.count >= 2)
    }
  }

  @Test("Effects go on at once if the host stops for which the balancing has held them back")
  func abandonedBalancing() async throws {
    try await Self.runHosts { cluster, provider in
      let names: [String] = (1...6).map { "g\($0)" }
      for name in names { try await cluster[1].createGroup(name) }
      try await cluster.stop(1)
      try await cluster.advance(by: .seconds(10))
      for name in names {
        let job = Charge(name: "long", seconds: 10)
        try await cluster.leader(of: name).write(Checkout.Act.charge([job]))
      }
      try await cluster.restart(1)
      await cluster.clock.sleep(for: .seconds(8))
      try await cluster.stop(1)
      try await cluster.wait { provider.charged.count == names.count }
      for name in names {
        try await cluster.leader(of: name).write(Checkout.Act.charge([Charge(name: "quick")]))
      }
      try await cluster.wait(within: .seconds(1)) { provider.charged.count == 2 * names.count }
    }
  }

  @Test("A group that moves away from its leader lets the running attempt finish")
  func move() async throws {
    try await Self.runHosts { cluster, provider in
      try await cluster[1].createGroup("g")
      let leader: RaftServer<Checkout> = try await cluster.leader(of: "g")
      try await leader.write(Checkout.Act.charge([Charge(name: "a", seconds: 20)]))
      try await cluster.wait { provider.calls == ["a"] }
      let others: [NodeID] = cluster.ids.filter { $0 != leader.node.id }
      try await cluster[others[0]].moveGroup("g", to: others)
      try await cluster.advance(by: .seconds(30))
      #expect(provider.calls == ["a"] && provider.charged == ["a"])
    }
  }
}
