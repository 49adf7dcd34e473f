import RaftConcurrency
import RaftMemoryStore
import TestPace
import Testing

@testable import RaftService

@Suite(
  "Hosts with zones, learners, dead servers and preferred leaders", .realTime, .serialized,
  .timeLimit(.minutes(5)))
struct HostSpreadingTests {
  private static let names = (1...6).map { "g\($0)" }

  // rabbitmq/rabbitmq-server#3850
  @Test("Groups get the replicas that a grown cluster can give, the older ones by a rebalancing")
  func growth() async throws {
    try await Hosts.with(4, areStarted: false) {
      $0.assign(zones: "aabc", peers: 1)
    } body: { hosts in
      try await hosts.start(1)
      for name in Self.names { try await hosts[1].createGroup(name) }
      try await hosts.write(7, to: "g1", at: 1)
      for id in 2...4 { try await hosts.start(id) }
      try await hosts.waitUntilReady()
      try await hosts[1].createGroup("new")
      #expect(try await hosts.zones(of: "new") == "abc")
      #expect(try await hosts[1].prometheusText.contains("raft_groups_misplaced 6\n"))
      let moves = try await hosts[2].rebalance { $0 != "g6" }
      #expect(moves >= 10)
      for name in Self.names {
        #expect(try await hosts.zones(of: name) == (name == "g6" ? "a" : "abc"))
      }
      #expect(try await hosts[2].rebalance { $0 != "g6" } == 0)
      let (first, second) = try await (hosts[1].status.replicaCount, hosts[2].status.replicaCount)
      #expect(first + second >= 7 && second >= 3)
      #expect(try await hosts.read("g1", at: 3) == [7])
      #expect(try await hosts[4].groupNames() == Self.names + ["new"])
    }
  }

  @Test("A rebalancing begins no more moves than its rate allows")
  func rate() async throws {
    try await Hosts.with(2, areStarted: false) {
      $0.assign(zones: "ab", peers: 1)
    } body: { hosts in
      try await hosts.start(1)
      for name in Self.names { try await hosts[1].createGroup(name) }
      try await hosts.start(2)
      try await hosts.waitUntilReady()
      let work = hosts.task { try await hosts[1].rebalance(movesPerSecond: 0.001) }
      try await hosts.until { $0[1].replicaCount == 1 && $0.allSatisfy { $0.problemCount == 0 } }
      work.cancel()
      await expectError(.outcomeUnknown) { try await hosts.wait(for: work) }
      #expect(try await hosts[1].status.groups.count { $0.servers.count == 2 } == 1)
      await expectError(.invalid) { try await hosts[1].rebalance(movesPerSecond: .nan) }
    }
  }

  @Test("A learner takes no replicas until it replaces a dead host, which returns as a learner")
  func replacement() async throws {
    try await Hosts.with(4) { options in
      options.server.joinsAsLearner = options.server.peers.last == options.server.address
      options.assign(zones: "abcc", peers: 3)
      options.configuration.shortenElections()
      options.server.deadVoters = DeadVoterPolicy(after: .seconds(3), promotesLearners: true)
    } body: { hosts in
      let spare = try hosts[4].member.id
      for name in Self.names { try await hosts[4].createGroup(name) }
      try await hosts.write(7, to: "g1", at: 1)
      await expectError(.invalid) { try await hosts[1].moveGroup("g1", to: [1, 2, spare]) }
      await expectError(.invalid) { try await hosts[1].demoteServer(1) }
      #expect(try await hosts[4].status.replicaCount == 0)
      try await hosts.stop(3)
      try await hosts.until { $0.allSatisfy { $0.replicaCount == 6 && $0.problemCount == 0 } }
      #expect(try await hosts.read("g1", at: 4) == [7])
      try await hosts.start(3)
      try await hosts.until { $0[2].replicaCount == 0 && $0[2].readiness.passes }
      try await hosts[1].promoteServer(3)
      try await hosts[1].demoteServer(spare)
      try await hosts.until { $0.map(\.replicaCount) == [6, 6, 6, 0] }
      #expect(try await hosts.read("g1", at: 3) == [7])
    }
  }

  @Test(
    "A host that was taken for dead takes replicas as soon as it is ready again",
    arguments: TestDepth.cases([0, 250, 500, 750], sample: [250]))
  func returningHost(afterMilliseconds delay: Int) async throws {
    try await Hosts.with(4) {
      $0.server.deadVoters = DeadVoterPolicy(after: .seconds(5))
    } body: { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 3])
      hosts.network.isolate(address: hosts.address(4))
      try await hosts.wait {
        (try? await hosts[1].registry.read { $0.profile(of: 4).isExcluded }) == true
      }
      try await hosts.advance(by: .milliseconds(delay))
      hosts.network.heal()
      try await hosts.wait { hosts.count(ofMessage: "joined again") > 0 }
      try await hosts[4].waitUntilReady()
      try await hosts[1].drainServer(1)
    }
  }

  @Test("A host that has just started places a group only when it knows which others are present")
  func placementAfterStart() async throws {
    try await Hosts.with(4) { _ in
    } body: { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 3])
      try await hosts.crash(1)
      hosts.network.isolate(address: hosts.address(4))
      try await hosts.start(1)
      try await hosts.wait { (try? hosts[1].health.state.withLock { $0.isCurrent }) == true }
      hosts.network.heal()
      try await hosts[1].createGroup("b")
      #expect(try await hosts[1].registry.read { $0.groups["b"]?.servers.contains(4) } == true)
    }
  }

  @Test("The spare gets the replicas of the dead host, although other zones have room")
  func spareInZone() async throws {
    try await Hosts.with(6) { options in
      options.server.joinsAsLearner = options.server.peers.last == options.server.address
      options.assign(zones: "aabbcc", peers: 6)
      options.configuration.shortenElections()
      options.server.deadVoters = DeadVoterPolicy(after: .seconds(3), promotesLearners: true)
    } body: { hosts in
      for name in ["g1", "g2"] { try await hosts[1].createGroup(name) }
      try await hosts.write(7, to: "g1", at: 5)
      try await hosts.stop(5)
      try await hosts.until { $0[4].replicaCount == 2 && $0.allSatisfy { $0.problemCount == 0 } }
    }
  }

  @Test("A dead host stays a member while a group has no majority without it")
  func neededHost() async throws {
    try await Hosts.with(4) {
      $0.configuration.shortenElections()
      $0.server.deadVoters = DeadVoterPolicy(after: .seconds(2))
    } body: { hosts in
      try await hosts[1].createGroup("alone", on: [4])
      try await hosts.write(7, to: "alone", at: 4)
      try await hosts.stop(4)
      try await hosts.wait { hosts.count(ofMessage: "silent voter is kept") > 0 }
      #expect(try hosts[1].servers.count == 4)
      // The new replica of a move is empty until the host returns.
      await expectError(.outcomeUnknown) { try await hosts[1].drainServer(4, within: .seconds(3)) }
      #expect(try await hosts[1].obstacle(toRemoving: 4)?.contains("'alone'") == true)
    }
  }

  @Test("Leaderships go to the preferred zone, and are spread within it")
  func preference() async throws {
    try await Hosts.with {
      $0.assign(zones: "abb", peers: 3)
      $0.server.preferredZone = "b"
      $0.configuration.shortenElections()
    } body: { hosts in
      for name in Self.names { try await hosts[1].createGroup(name) }
      try await hosts.until { $0.map(\.leaderCount) == [0, 3, 3] }
      try await hosts.wait { try [2, 3].contains(hosts[1].registry.node.metrics.leader) }
    }
  }

  @Test("Timeouts that are set in one configuration apply to both")
  func timeouts() throws {
    func options(_ configure: (inout RaftHostOptions) -> Void) throws -> [Duration] {
      let options = try RaftHostOptions("127.0.0.1:1", "data", peers: ["127.0.0.1:1"], configure)
      return [options.configuration, options.server.configuration]
        .flatMap { [$0.electionTimeoutMax, $0.heartbeatInterval] }
    }
    let short: [Duration] = [.milliseconds(700), .milliseconds(100)]
    #expect(try options { $0.configuration.shortenElections() } == short + short)
    #expect(try options { $0.server.configuration.shortenElections() } == short + short)
    let both = try options {
      $0.configuration.shortenElections()
      $0.server.configuration.electionTimeoutMax = .seconds(3)
    }
    #expect(both == short + [.seconds(3), .milliseconds(250)])
  }
}

extension Hosts {
  /// The sorted zones of a group's servers.
  fileprivate func zones(of name: String) async throws -> String {
    try await self[1].servers(of: name).compactMap(\.zone).sorted().joined()
  }
}
