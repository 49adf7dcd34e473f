import RaftFileStore
import RaftMemoryStore
import RaftStoreTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("Spares take the place of voters that cannot work, and dead learners leave")
struct AutopilotSpareTests {
  private typealias Cluster = TestCluster<RaftServer<Entries>>

  enum Fault: CaseIterable { case paused, fullDisk, stalledDisk }

  private static let policy = DeadVoterPolicy(after: .seconds(4), promotesLearners: true)

  /// Starts the server with this letter of the zones; a capital letter is a spare.
  private static func start(_ number: Int, of zones: String, in cluster: Cluster) async throws {
    let zone = Array(zones)[number - 1]
    let store = FileStoreConfiguration(
      segmentSize: 64 << 10, segmentAllocation: .asWritten, reserveSize: 128 << 10, sealDelay: nil,
      scrubRate: nil)
    try await cluster.start(number, store: store) {
      ($0.zone, $0.joinsAsLearner, $0.deadVoters) = ("\(zone)", zone.isUppercase, Self.policy)
    }
  }

  /// Runs a test on servers in these zones, the first of which leads.
  private static func run(_ zones: String, _ body: @Sendable (Cluster) async throws -> Void)
    async throws
  {
    try await TestCluster.stage(Entries(), peers: zones.count(where: \.isLowercase)) { cluster in
      for number in 1...zones.count { try await Self.start(number, of: zones, in: cluster) }
      try await cluster.waitUntilReady()
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[1].write(7)
      try await body(cluster)
    }
  }

  private static func pause(_ server: RaftServer<Entries>) {
    server.node.report(ReplicaProblem(.paused, "it cannot apply an entry"))
  }

  /// A leader would take the jumps of `advance` for pauses of its own, which do not count.
  private static func pass(seconds: Int, in cluster: Cluster) async throws {
    let end = cluster.now + .seconds(seconds)
    try await cluster.wait { cluster.now >= end }
  }

  private static func reasons(for message: String, in cluster: Cluster) -> String {
    cluster.logRecords.filter { $0.message == message }.map { $0.line(.text) }.joined()
  }

  // hashicorp/vault#18004
  @Test("Both voters of a zone that is lost or cut off are replaced", arguments: [true, false])
  func lostZone(isCutOff: Bool) async throws {
    try await Self.run("abbccDE") { cluster in
      for number in 4...5 {
        if isCutOff {
          cluster.network.isolate(address: cluster.address(number))
        } else {
          try await cluster.stop(number)
        }
      }
      try await cluster.wait { cluster.count(ofMessage: "dead voter removed") == 2 }
      try await cluster.wait { try cluster[1].failuresTolerated == 2 }
      cluster.network.heal()
      for number in 4...5 where !isCutOff {
        try await Self.start(number, of: "abbccDE", in: cluster)
      }
      try await cluster.until(voters: [1, 2, 3, 6, 7], learners: [4, 5])
      #expect(try await cluster[5].read { $0.numbers } == [7])
    }
  }

  @Test("An unfit voter becomes a spare, and is used when it is well", arguments: Fault.allCases)
  func unfitVoter(_ fault: Fault) async throws {
    try await Self.run("abcD") { cluster in
      let disk = try cluster.disk(3)
      switch fault {
      case .paused: Self.pause(try cluster[3])
      case .stalledDisk: cluster.hangDisk(of: 3, limit: .seconds(1))
      case .fullDisk:
        disk.capacity = 1 << 40
        disk.capacity = try 1 << 40 - disk.availableBytes(at: "/") + 1000
      }
      try await cluster.wait {
        try await cluster[1].write(8)
        return try !cluster[3].node.problems.isEmpty
      }
      try await cluster.wait { cluster.count(ofMessage: "unfit voter replaced") == 1 }
      try await cluster.wait { try cluster[1].failuresTolerated == 1 }
      #expect(try cluster[1].node.learnerIDs == [3])
      try cluster[3].node.resolve(.paused)
      cluster.hangDisk(of: nil)
      disk.capacity = nil
      try await cluster.until(voters: [1, 2, 4], learners: [3])
      try await cluster.stop(2)
      try await cluster.until(voters: [1, 3, 4])
    }
  }

  @Test("Two paused voters of three are both replaced")
  func pausedMajority() async throws {
    try await Self.run("abcDE") { cluster in
      for number in 2...3 { Self.pause(try cluster[number]) }
      try await cluster.until(voters: [1, 4, 5], learners: [2, 3])
      for number in 2...3 { try cluster[number].node.resolve(.paused) }
    }
  }

  @Test("A spare that is unfit too is not used, and a voter that recovers in time stays")
  func uselessSpare() async throws {
    try await Self.run("abcD") { cluster in
      for _ in 1...3 {
        Self.pause(try cluster[3])
        try await Self.pass(seconds: 3, in: cluster)
        try cluster[3].node.resolve(.paused)
        try await Self.pass(seconds: 1, in: cluster)
      }
      // The leader sees nothing wrong with it.
      try cluster[4].node.report(ReplicaProblem(.unfitMachine, "its machine is slow"))
      Self.pause(try cluster[3])
      try await Self.pass(seconds: 12, in: cluster)
      #expect(
        Self.reasons(for: "unfit voter is kept", in: cluster)
          .contains("it cannot apply an entry; no spare can take its place"))
      try await cluster.until(voters: [1, 2, 3], learners: [4])
      try cluster[4].node.resolve(.unfitMachine)
      try await cluster.until(voters: [1, 2, 4], learners: [3])
      try cluster[3].node.resolve(.paused)
    }
  }

  @Test("A learner that restarts stays; a dead one is removed, and returns as a learner")
  func deadLearner() async throws {
    try await Self.run("abcD") { cluster in
      for _ in 1...3 {
        try await cluster.stop(4)
        try await Self.pass(seconds: 2, in: cluster)
        try await Self.start(4, of: "abcD", in: cluster)
        try await Self.pass(seconds: 1, in: cluster)
      }
      #expect(cluster.count(ofMessage: "dead learner removed") == 0)
      try await cluster.stop(4)
      try await cluster.until(voters: [1, 2, 3])
      #expect(cluster.count(ofMessage: "dead learner removed") == 1)
      try await cluster[1].write(8)
      // The cluster knows the role, whatever the server is started with.
      try await Self.start(4, of: "abcd", in: cluster)
      try await cluster.until(voters: [1, 2, 3], learners: [4])
      try await Self.pass(seconds: 5, in: cluster)
      try await cluster.until(voters: [1, 2, 3], learners: [4])
      #expect(try await cluster[4].read { $0.numbers } == [7, 8])
    }
  }

  @Test("A learner that has failed together with a voter is kept, and replaces it on its return")
  func commonOutage() async throws {
    try await Self.run("abcC") { cluster in
      for number in 3...4 { try await cluster.stop(number) }
      try await Self.pass(seconds: 20, in: cluster)
      #expect(Self.reasons(for: "silent learner is kept", in: cluster).contains("partition"))
      try await cluster.until(voters: [1, 2, 3], learners: [4])
      try await Self.start(4, of: "abcC", in: cluster)
      try await cluster.until(voters: [1, 2, 4])
    }
  }

  @Test("The replicas of a host with a full disk move to a spare; the host is removed when it dies")
  func fullHost() async throws {
    try await Hosts.with(4) { options in
      options.server.joinsAsLearner = options.server.peers.last == options.server.address
      (options.server.deadVoters, options.store.reserveSize) = (Self.policy, 128 << 10)
    } body: { hosts in
      try await hosts[1].createGroup("a")
      try await hosts.write(7, to: "a", at: 3)
      let disk = try hosts.disk(3)
      disk.capacity = 1 << 40
      disk.capacity = try 1 << 40 - disk.availableBytes(at: "/") + 1000
      try await hosts.wait {
        _ = try? await hosts[1].write(8, to: "a")
        return try hosts[3].store.shortage != nil
      }
      try await hosts.until { $0.map(\.replicaCount) == [1, 1, 0, 1] }
      #expect(hosts.count(ofMessage: "unfit voter replaced") == 1)
      #expect(try await hosts.read("a", at: 4).first == 7)
      disk.capacity = nil
      try await hosts.stop(3)
      try await hosts.wait { try hosts[1].servers.count == 3 }
      #expect(hosts.count(ofMessage: "dead learner removed") == 1)
    }
  }
}
