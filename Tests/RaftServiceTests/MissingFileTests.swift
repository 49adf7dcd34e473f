import RaftCluster
import RaftCommandLine
import RaftFiles
import RaftStoreTesting
import TestPace
import Testing

@testable import Raft
@testable import RaftService

@Suite("A server notices that its files are gone", .realTime, .timeLimit(.minutes(5)))
struct MissingFileTests {
  @Test("A server without one of its files acknowledges nothing, but can be backed up locally")
  func identity() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[1].write(1)
      try cluster.disk(1).rename("/data/IDENTITY", to: "/data/elsewhere")
      try await cluster.expect(1, isNotReady: "/data/IDENTITY was removed")
      await expectError(.unavailable) { try await cluster[1].write(9) }
      #expect(try await cluster[2].write(2) == 2)
      try await cluster[1].backUp(to: cluster.directory + "/backup", consistency: .local)
      try await cluster.stop(3)
      await expectError(.unavailable) { _ = try await cluster[2].read { $0.numbers } }
      try cluster.disk(1).rename("/data/elsewhere", to: "/data/IDENTITY")
      try await cluster[1].waitUntilReady()
      #expect(try await cluster[1].write(3) == 3)
    }
  }

  @Test("It stops to be rebuilt, also if the majority needs a server that has joined since")
  func laterMember() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(1)
      try cluster.disk(1).remove("/data/IDENTITY")
      try await cluster.expect(1, isNotReady: "/data/IDENTITY was removed")
      try await cluster.start(4, as: 4).waitUntilReady()
      try await cluster[4].transferLeadership(to: 4)
      try await cluster.wait { cluster.failure(of: 1) != nil }
      try await cluster.crash(1, .keepAll)
      try await cluster.start(1).waitUntilReady()
      #expect(try await cluster[1].read { $0.numbers } == [1])
    }
  }

  @Test("A founder that lists only itself is rebuilt once it restarts with the longer list")
  func founder() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      let own = [cluster.address(1)]
      try await cluster.start(1) { $0.peers = own }.write(1)
      for id in 2...3 { try await cluster.start(id).waitUntilReady() }
      try cluster.disk(1).removeAll("/data/log")
      try cluster.disk(1).syncDirectory("/data")
      try await cluster.expect(1, isNotReady: "was removed")
      try await cluster.advance(by: LossWatch.delay * 2)
      #expect(cluster.failure(of: 1) == nil)
      try await cluster.crash(1, .keepAll)
      // This start finds the corruption, and the next one replaces the data.
      try await cluster.start(1)
      try await cluster.wait { cluster.failure(of: 1) != nil }
      try await cluster.crash(1, .keepAll)
      try await cluster.start(1).waitUntilReady()
      #expect(cluster.count(ofMessage: "corrupt data moved aside") == 1)
      #expect(try await cluster[1].read { $0.numbers } == [1])
    }
  }

  @Test("Snapshots that are removed on all servers are built again")
  func snapshots() async throws {
    try await TestCluster.run(Entries()) { cluster in
      for id in 1...3 {
        try await cluster[id].write(id)
        try cluster[id].node.triggers.buildSnapshot()
        try await cluster.wait { try cluster[id].node.metrics.snapshot != nil }
      }
      let disks = try (1...3).map(cluster.disk)
      for disk in disks { try disk.removeAll("/data/snapshots") }
      try await cluster.wait {
        disks.allSatisfy {
          (try? $0.names(in: "/data/snapshots"))?.first?.hasSuffix("snapshot") == true
        }
      }
      #expect(cluster.count(ofMessage: "replica is out of service") == 0)
      #expect(try await cluster[1].write(4) == 4)
    }
  }

  @Test("A host without a file of its shared log leaves its groups to the others")
  func sharedLog() async throws {
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("a")
      let replica = try await hosts[1].group("a")
      try await replica.transferLeadership(to: 1)
      try await hosts.untilWellAndQuiescent()
      let path = try hosts.directory(1) + "/groups/IDENTITY"
      try hosts.disk(1).rename(path, to: path + "-elsewhere")
      try await hosts.wait { replica.problemKinds == [.filesMissing] }
      #expect(try await hosts[1].readiness.description.contains(path))
      #expect(try await hosts.write(1, to: "a", at: 2) == 1)
      try hosts.disk(1).rename(path + "-elsewhere", to: path)
      try await hosts.wait { (try? await replica.node.inspect { $0.numbers }) == [1] }
    }
  }

  @Test("Not one write is acknowledged after the directory was moved, and the state can be saved")
  func directory() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-missing-")
    defer { directory.remove() }
    let path = directory.path + "/data"
    let server = try await serverWithoutPeers(
      id: 1, machine: Entries(), at: "127.0.0.1:0", in: path
    ) { _ in
    }
    // Without the server's own tasks, only the sync can notice it.
    let running = Task { try await server.node.run() }
    try await server.node.bootstrap(with: [server.member])
    try await LoopbackSite.until { server.node.acceptsWrites }
    _ = try await server.node.write(1)
    try SystemFileSystem().renameDirectory(path, to: path + "-elsewhere")
    await #expect(throws: WriteError.self) { try await server.node.write(2) }
    try await LoopbackSite.until { server.problemKinds.contains(.filesMissing) }
    try await server.backUp(to: directory.path + "/backup", consistency: .local)
    #expect(try await server.read(.local, within: .generous) { $0.numbers } == [1])
    #expect(SystemFileSystem().lacks(path))
    await server.shutdown()
    try await running.value
  }
}
