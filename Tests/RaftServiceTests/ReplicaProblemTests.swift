import RaftCluster
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import TestPace
import Testing

@testable import Raft
@testable import RaftService

/// A sum that publishes each of its values, and that a test can change on one replica.
private struct Sum: ReplicatedState {
  static let operations: Operations<Sum> = ["raise": Raise.self]
  typealias Event = Int
  var total = 0
}

private struct Raise: ReplicatedOperation {
  var amount = 1

  func apply(to sum: inout Sum, in step: Step<Sum>) -> Int {
    sum.total += self.amount
    step.publish(sum.total)
    return sum.total
  }
}

extension RaftServer {
  var problemKinds: [ReplicaProblem.Kind] { self.node.problems.map(\.kind) }
}

extension RaftServer<Sum> {
  fileprivate func spoil(by amount: Int = 100) async throws {
    try await self.node.withStateMachine { $0.total += amount }
  }

  /// Keeps the replica from supplying its state, until it restarts.
  fileprivate func withholdState() { self.node.core.worker.repairer.withLock { $0 = nil } }

  fileprivate func expectNoService(_ kind: ReplicaProblem.Kind, backingUpIn directory: String)
    async throws
  {
    let problem = try #require(self.node.problems[kind])
    let error = ClusterError(.unavailable, problem.description)
    #expect(await self.readiness.description == problem.description)
    #expect(await self.prometheusText.contains("raft_problem{kind=\"\(kind.rawValue)\"} 1\n"))
    await #expect(throws: error) { try await self.write(Raise()) }
    await #expect(throws: error) { try await self.replica.application.events(after: .start) }
    await #expect(throws: ReadError.self) { try await self.node.linearizableRead() }
    for consistency in [ReadConsistency.linearizable] + (kind == .diverged ? [.local] : []) {
      await #expect(throws: error) { try await self.read(consistency) { $0.total } }
      await #expect(throws: error) {
        try await self.backUp(to: directory + "/backup", consistency: consistency)
      }
    }
  }
}

@Suite("A replica that knows it is wrong does not serve", .timeLimit(.minutes(30)))
struct ReplicaProblemTests {
  private typealias Cluster = TestCluster<RaftServer<Sum>>

  /// Gives the follower 1 another state, which it cannot replace until a peer restarts.
  private static func diverge(in cluster: Cluster) async throws {
    cluster.allowMistakes()
    try await cluster[1].transferLeadership(to: 2)
    for id in 2...3 { try cluster[id].withholdState() }
    try await cluster[1].spoil()
    try await cluster[2].write(Raise())
    try await cluster.wait { try cluster[1].problemKinds == [.diverged] }
  }

  /// Starts a subscriber and an observer; the tasks return the messages with which they end.
  private static func listen(at server: RaftServer<Sum>, in cluster: Cluster) async throws
    -> [Task<String?, any Error>]
  {
    let (events, values) = (try await server.events(), server.observe { $0.total })
    let tasks = [
      cluster.task {
        await #expect(throws: ClusterError.self) { for try await _ in events {} }?.message
      },
      cluster.task {
        await #expect(throws: ClusterError.self) { for try await _ in values {} }?.message
      },
    ]
    try await cluster.advance(by: .seconds(1))
    return tasks
  }

  @Test("A replica that contradicts its log only stores and votes, until a peer supplies the state")
  func diverged() async throws {
    try await TestCluster.run(Sum()) { cluster in
      let listeners = try await Self.listen(at: cluster[1], in: cluster)
      try await Self.diverge(in: cluster)
      try await cluster[1].expectNoService(.diverged, backingUpIn: cluster.directory)
      for task in listeners {
        #expect(try await cluster.wait(for: task)?.contains("differs") == true)
      }
      #expect(try await cluster.client().write(Raise()) == 2)
      #expect(try !cluster[1].node.isLeader)
      #expect(try await !cluster[1].canStop(2).passes)
      try await cluster.stop(2)
      #expect(try await cluster[3].write(Raise()) == 3)
      try await cluster.start(2)
      try await cluster.wait { try cluster[1].problemKinds.isEmpty }
      #expect(try await cluster[1].read { $0.total } == 3)
    }
  }

  @Test("A divergence outlasts a crash if the snapshot has it")
  func divergedAfterCrash() async throws {
    try await TestCluster.run(Sum()) { cluster in
      try await Self.diverge(in: cluster)
      // A snapshot can begin between the request for a digest and the digest, and so before the difference is known.
      let core: RaftCore = try cluster[1].node.core
      _ = try await cluster.wait(
        for: cluster.task {
          let snapshot = try await core.frozenSnapshot()
          let (reader, writer) = (
            snapshot.read(), try await core.snapshotStore.begin(snapshot.meta)
          )
          while let piece = try await reader.next() { try await writer.write(piece) }
          return try await writer.commit()
        })
      try await cluster.advance(by: .seconds(1))
      for id: NodeID in [1, 2, 3] { try await cluster.crash(id) }
      try await cluster.start(1).expectNoService(.diverged, backingUpIn: cluster.directory)
      for id in 2...3 { try await cluster.start(id) }
      try await cluster.wait {
        try cluster[1].problemKinds.isEmpty && cluster.disk(1).lacks("/data/PROBLEMS")
      }
      #expect(try await cluster[1].read { $0.total } == 1)
    }
  }

  @Test("A divergence that only the memory had ends with a restart")
  func divergedInMemory() async throws {
    try await TestCluster.run(Sum()) { cluster in
      try await Self.diverge(in: cluster)
      try await cluster.stop(1)
      try await cluster.start(1).waitUntilReady()
      #expect(try await cluster[1].read { $0.total } == 1)
      try await cluster.wait { try cluster.disk(1).lacks("/data/PROBLEMS") }
    }
  }

  @Test("A diverged replica that must lead gives its state to no other one")
  func noSnapshot() async throws {
    try await TestCluster.run(Sum()) { cluster in
      try await Self.diverge(in: cluster)
      try await cluster.stop(3)
      for _ in 0..<5 { try await cluster[2].write(Raise()) }
      try await cluster.advance(by: .seconds(1))
      let node = try cluster[1].node
      node.triggers.buildSnapshot()
      try await cluster.crash(NodeID(2))
      try await cluster.start(3)
      try await cluster.wait { node.isLeader }
      // The other one applies the log itself, and then supplies its state.
      #expect(try await cluster[3].read(within: .seconds(40)) { $0.total } == 6)
      try await cluster.wait { node.problems.isEmpty }
      #expect(try await cluster[1].read { $0.total } == 6)
    }
  }

  @Test("An idle group stops reporting a full disk when space is freed")
  func fullDiskOfIdleGroup() async throws {
    try await Hosts.with(3) {
      $0.store.reserveSize = 128 << 10
    } body: { hosts in
      for name in ["a", "b"] { try await hosts[1].createGroup(name) }
      try await hosts[3].write(1, to: "a")
      try await hosts.untilWellAndQuiescent()
      let node = try await hosts[3].group("a").node
      let disk = try hosts.disk(3)
      disk.capacity = 1 << 40
      disk.capacity = try 1 << 40 - disk.availableBytes(at: "/") + 1000
      try await hosts.wait {
        // Only a write notices the lack of space, and only a replica that is awake reports it.
        _ = try? await hosts[1].write(1, to: "b")
        node.hosting?.wake()
        return node.problems[.diskFull] != nil
      }
      try await hosts.wait { node.hosting?.isQuiescent == true }
      disk.capacity = nil
      try await hosts.wait { node.problems.isEmpty }
    }
  }

  @Test("A diverged replica makes its host unready, and spares its other groups")
  func divergedInGroup() async throws {
    try await TestCluster.runHosts { _ in
      Sum()
    } body: { hosts in
      for name in ["a", "b"] { try await hosts[1].createGroup(name) }
      try await hosts[2].group("a").transferLeadership(to: 2)
      hosts.allowMistakes()
      for id in 2...3 { try await hosts[id].group("a").withholdState() }
      try await hosts[1].group("a").spoil()
      try await hosts[2].group("a").write(Raise())
      try await hosts.wait { try await hosts[1].readiness.description.contains("differs") }
      try await hosts[1].group("a").expectNoService(.diverged, backingUpIn: hosts.directory)
      #expect(try await hosts[1].group("b").write(Raise()) == 1)
      #expect(try await hosts[1].status.groups.first?.problem?.contains("differs") == true)
      #expect(try await hosts[1].prometheusText.contains("groups_problems{kind=\"diverged\"} 1\n"))
      try await hosts.stop(3)
      try await hosts.start(3)
      try await hosts.wait { try await hosts[1].readiness.passes }
      #expect(try await hosts[1].group("a").read { $0.total } == 1)
    }
  }

  @Test("A second cluster stays out of service until the first has no server left")
  func rival() async throws {
    try await TestCluster.stage(Sum()) { cluster in
      let alone: @Sendable (inout ServerOptions) -> Void = { $0.peers = [cluster.address(1)] }
      try await cluster.start(1, alone).write(Raise())
      for id in 2...3 { try await cluster.start(id).waitUntilReady() }
      for id in [3, 2, 1] { try await cluster.stop(id, losingDisk: id == 1) }
      try await cluster.start(1, alone).write(Raise(amount: 7))
      for id in 2...3 { try await cluster.start(id) }
      try await cluster.wait { try cluster[1].problemKinds == [.rivalCluster] }
      try await cluster[1].expectNoService(.rivalCluster, backingUpIn: cluster.directory)
      #expect(try await cluster[2].write(Raise()) == 2 && !cluster[1].node.isLeader)

      for id: NodeID in [1, 2, 3] { try await cluster.crash(id) }
      try await cluster.start(1, alone)
      try await cluster.advance(by: .seconds(20))
      try await cluster[1].expectNoService(.rivalCluster, backingUpIn: cluster.directory)
      #expect(try !cluster[1].node.isLeader)
      try await cluster[1].backUp(to: cluster.directory + "/rescued", consistency: .local)

      for id in 2...3 {
        try cluster.erase(id)
        try await cluster.start(id)
      }
      #expect(try await cluster[3].write(Raise(), within: .seconds(30)) == 8)
    }
  }

  @Test("A cluster serves again when its disks are put back on a majority, one after the other")
  func disksPutBack() async throws {
    try await TestCluster.run(Sum()) { cluster in
      try await cluster[1].write(Raise())
      for id: NodeID in [1, 2, 3] { try await cluster.crash(id) }
      let disks = try (1...3).map(cluster.disk)
      for id in 1...3 { try cluster.erase(id) }
      for id in 1...3 { try await cluster.start(id) }
      try await cluster.waitUntilReady()
      for id in 1...2 {
        try await cluster.stop(id)
        cluster.install(disks[id - 1], at: id)
        try await cluster.start(id)
        try await cluster.wait { try (cluster[1].problemKinds == [.rivalCluster]) == (id == 1) }
      }
      #expect(try await cluster[1].read { $0.total } == 1)
      try await cluster.abandon()
    }
  }

  @Test("A rival takes all groups of a host out of service")
  func rivalOfHost() async throws {
    try await Hosts.stageHosts(peers: 3) { _ in
      Entries()
    } body: { hosts in
      let alone: @Sendable (inout ServerOptions) -> Void = { $0.peers = [hosts.address(1)] }
      try await hosts.start(1, alone).waitUntilReady()
      for id in 2...3 { try await hosts.start(id).waitUntilReady() }
      for id in [3, 2, 1] { try await hosts.stop(id, losingDisk: id == 1) }
      try await hosts.start(1, alone).createGroup("a")
      let replica = try await hosts[1].group("a")
      try await replica.write(1)
      for id in 2...3 { try await hosts.start(id) }
      try await hosts.wait { replica.problemKinds == [.rivalCluster] }
      await expectError(.unavailable) { try await replica.write(2) }
      try await hosts.abandon()
    }
  }

  @Test("A rolled-back server does not elect a leader without its lost entries after a crash")
  func rollback() async throws {
    try await TestCluster.run(Sum()) { cluster in
      try await cluster[1].transferLeadership(to: 1)
      try await cluster.stop(3)
      let copy = try cluster.disk(3).copy()
      try await cluster.start(3)
      try await cluster.stop(2)
      try await cluster[3].write(Raise())
      try await cluster.stop(3)
      cluster.install(copy, at: 3)
      try await cluster.start(3)
      try await cluster.wait { try cluster[3].problemKinds == [.rolledBack] }
      try await cluster.advanceWhileLagging(by: .seconds(1))
      for id: NodeID in [1, 3] { try await cluster.crash(id) }
      for id in 2...3 { try await cluster.start(id) }
      await expectError(.unavailable) { _ = try await cluster[2].read { $0.total } }
      try await cluster.start(1)
      #expect(try await cluster[3].read { $0.total } == 1)
      try await cluster.wait { try cluster.disk(3).lacks("/data/PROBLEMS") }
    }
  }

  @Test("The subscribers and observers of a removed server get an error, also after its restart")
  func removed() async throws {
    try await TestCluster.run(Sum()) { cluster in
      let listeners = try await Self.listen(at: cluster[3], in: cluster)
      try await cluster[1].removeMember(3)
      for task in listeners {
        #expect(try await cluster.wait(for: task)?.contains("member") == true)
      }
      try await cluster.stop(3)
      let server = try await cluster.start(3) { $0.peers = [] }
      try await cluster.wait { server.problemKinds == [.removed] }
      await expectError(.unavailable) {
        _ = try await server.replica.application.events(after: .start)
      }
    }
  }

  @Test("A host is unready with a machine that fails only there, and ready if it fails everywhere")
  func failedMachine() async throws {
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("broken at 1, 2 and 3")
      try await hosts[1].createGroup("broken at 3")
      try await hosts.write(1, to: "broken at 3", at: 1)
      #expect(try await hosts[3].readiness.description.contains("'broken at 3' has stopped"))
      for id in 1...2 { try await hosts[id].waitUntilReady() }
      try await hosts.abandon()
    }
  }

  @Test("Stored problems keep their bytes, and every changed byte is found")
  func format() throws {
    let cluster = ClusterID(high: 1, low: 2)
    let record = ProblemRecord(
      incarnation: Incarnation(3), cluster: cluster,
      problems: [
        .init(.rivalCluster, "r", evidence: .rival(cluster: cluster, addresses: ["a:1"])),
        .init(.diverged, "d", evidence: .differs(after: 4)),
        .init(.rolledBack, "b", evidence: .lost(through: LogID(term: 5, node: 6, index: 7))),
      ])
    let text = record.bytes.map { String(Int($0) + 256, radix: 16).dropFirst() }.joined()
    let golden = """
      0101bf6b696e6361726e6174696f6e703030303030303030303030303030303367636c7573746572782030303030\
      303030303030303030303031303030303030303030303030303030326870726f626c656d739fbf646b696e646d72\
      6976616c5f636c75737465726b6465736372697074696f6e61726865766964656e6365bf65726976616cbf67636c\
      75737465727820303030303030303030303030303030313030303030303030303030303030303269616464726573\
      7365739f63613a31ffffffffbf646b696e646864697665726765646b6465736372697074696f6e61646865766964\
      656e6365bf6764696666657273bf65616674657204ffffffbf646b696e646b726f6c6c65645f6261636b6b646573\
      6372697074696f6e61626865766964656e6365bf646c6f7374bf677468726f756768bf666c6561646572bf647465\
      726d05646e6f646506ff65696e64657807ffffffffffff634ee6a0
      """
    #expect(text == golden)
    #expect(try ProblemRecord(record.bytes) == record)
    for index in record.bytes.indices {
      var bytes = record.bytes
      bytes[index] ^= 1
      let error = #expect(throws: StorageError.self) { try ProblemRecord(bytes) }
      #expect(error?.kind == .corrupted)
    }
  }
}
