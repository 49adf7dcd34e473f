#if SQLite
import RaftFiles
import RaftSQLite
import TestPace
import TestServers
import Testing

@testable import RaftService

@Suite("A server with peers replaces what it cannot repair", .realTime, .timeLimit(.minutes(5)))
struct RebuildTests {
  private typealias Cluster = LoopbackCluster<RaftServer<SQLMachine>>

  private static let log = "log/00000000000000000001.log"

  private let files = SystemFileSystem()

  private func open(_ number: Int, of cluster: Cluster, repairs: Bool = true) async throws
    -> RaftServer<SQLMachine>
  {
    let directory = "\(cluster.directory)/\(number)"
    return try await RaftServer(
      SQLMachine(in: directory, logger: cluster.logger), at: cluster.addresses[number],
      in: directory, peers: cluster.addresses
    ) { ($0.logger, $0.repairsCorruption) = (cluster.logger, repairs) }
  }

  /// Runs the body when the first of three servers is stopped, and these files of it are emptied.
  private func run(emptying names: [String], _ body: (Cluster) async throws -> Void) async throws {
    try await Cluster.run(addresses: 3) { cluster in
      for number in 0..<3 { cluster.launch(try await self.open(number, of: cluster), as: number) }
      try await cluster.waitUntilReady()
      try await cluster[0].execute(
        "CREATE TABLE t (x); INSERT INTO t VALUES (7)", within: .generous)
      try await cluster.stop(0)
      // It would restore a log of a single block.
      try self.files.removeParity(of: "\(cluster.directory)/0/\(Self.log)")
      for name in names {
        try self.files.replaceFile(at: "\(cluster.directory)/0/\(name)", with: [])
      }
      try await body(cluster)
    }
  }

  @Test(
    "It rejoins, after a restart if only its node finds the corruption",
    arguments: [["IDENTITY", Self.log], [Self.log]])
  func rebuilds(names: [String]) async throws {
    try await self.run(emptying: names) { cluster in
      if names == [Self.log] {
        let server = try await self.open(0, of: cluster)
        await #expect(throws: NodeFailure.self) { try await server.run() }
      }
      cluster.launch(try await self.open(0, of: cluster), as: 0)
      try await cluster.waitUntilReady()
      #expect(try await cluster[0].query("SELECT x FROM t", as: Int.self) == [7])
      #expect(!self.files.lacks("\(cluster.directory)/0.damaged-1/\(Self.log)"))
      try await Cluster.until { self.files.lacks("\(cluster.directory)/0.rebuilding") }
    }
  }

  @Test("A server that has lost its log while it ran stops after a while, and is rebuilt")
  func missingFile() async throws {
    try await self.run(emptying: []) { cluster in
      let server = try await self.open(0, of: cluster)
      async let ending: Void = server.run()
      try await server.waitUntilReady(within: Cluster.limit)
      try self.files.remove("\(cluster.directory)/0/\(Self.log)")
      do {
        try await ending
        Issue.record("it has stopped without an error")
      } catch {
        #expect("\(error)".contains("was removed"))
      }
      cluster.launch(try await self.open(0, of: cluster), as: 0)
      try await cluster.waitUntilReady()
      #expect(try await cluster[0].query("SELECT x FROM t", as: Int.self) == [7])
    }
  }

  @Test(
    "Two servers replace their databases by that of the third, also if it needs a page of theirs",
    arguments: [false, true])
  func databases(isThirdCorrupt: Bool) async throws {
    try await self.run(emptying: ["IDENTITY"]) { cluster in
      cluster.launch(try await self.open(0, of: cluster), as: 0)
      try await cluster.waitUntilReady()
      for number in 0..<3 {
        let node = try cluster[number].node
        try await Cluster.until {
          node.triggers.buildSnapshot()
          node.triggers.purgeLog(through: 1000)
          return node.metrics.purged != nil && node.metrics.purged == node.metrics.lastLogID
        }
      }
      await cluster.stopAll()
      try self.files.remove("\(cluster.directory)/0/state.sqlite")
      try self.files.open("\(cluster.directory)/1/state.sqlite", .readWrite)
        .write([UInt8](repeating: 1, count: 4096), at: 0)
      if isThirdCorrupt {
        let file = try self.files.open("\(cluster.directory)/2/state.sqlite", .readWrite)
        try file.write([UInt8](repeating: 1, count: 4096), at: file.size() - 4096)
      }
      for number in 0..<3 { cluster.launch(try await self.open(number, of: cluster), as: number) }
      try await cluster.waitUntilReady()
      for number in 0..<3 {
        #expect(
          try await cluster[number].query("SELECT x FROM t", as: Int.self, within: .generous) == [7]
        )
      }
      #expect(try self.files.names(in: cluster.directory) == ["0", "1", "2"])
      #expect(!self.files.lacks("\(cluster.directory)/1/corrupt.sqlite"))
    }
  }

  @Test("A host replaces its registry or its shared log", arguments: ["directory", "groups"])
  func hosts(part: String) async throws {
    try await LoopbackCluster<RaftHost<SQLMachine>>.run(addresses: 3) { cluster in
      @Sendable func open() async throws -> RaftHost<SQLMachine> {
        try await RaftHost(
          at: cluster.addresses[0], in: "\(cluster.directory)/0", peers: cluster.addresses
        ) {
          SQLMachine(in: $0.directory)
        } configure: {
          $0.server.logger = cluster.logger
        }
      }
      let first = try await cluster.startHosts { SQLMachine(in: $0.directory) }[0]
      try await first.createGroup("a", within: Cluster.limit)
      try await first.group("a", within: .generous).execute(
        "CREATE TABLE t (x); INSERT INTO t VALUES (7)", within: .generous)
      try await cluster.stop(0)
      try self.files.remove("\(cluster.directory)/0/\(part)/\(Self.log)")
      if part == "directory" {
        let host = try await open()
        await #expect(throws: NodeFailure.self) { try await host.run() }
      }
      cluster.launch(try await open(), as: 0)
      try await Cluster.until {
        (try? await cluster[0].group("a").query("SELECT x FROM t", as: Int.self)) == [7]
      }
      #expect(!self.files.lacks("\(cluster.directory)/0/\(part).damaged-1"))
      try await Cluster.until { self.files.lacks("\(cluster.directory)/0/\(part).rebuilding") }
    }
  }

  @Test("A host that has lost its shared log while it ran stops, even as the registry's leader")
  func leadingHost() async throws {
    try await LoopbackCluster<RaftHost<SQLMachine>>.run(addresses: 3) { cluster in
      var ends: [Task<Void, any Error>] = []
      for (number, address) in cluster.addresses.enumerated() {
        let host = try await RaftHost(
          at: address, in: "\(cluster.directory)/\(number)", peers: cluster.addresses
        ) {
          SQLMachine(in: $0.directory)
        } configure: {
          $0.server.logger = cluster.logger
        }
        ends.append(cluster.launch(host, as: number, mayFail: true))
      }
      try await cluster[0].createGroup("a", within: Cluster.limit)
      try await cluster[0].group("a", within: .generous).execute(
        "CREATE TABLE t (x)", within: .generous)
      let id = try cluster[0].registry.node.metrics.leader
      let leader = try #require(try (0..<3).first { try cluster[$0].member.id == id })
      try self.files.remove("\(cluster.directory)/\(leader)/groups/\(Self.log)")
      await #expect(throws: NodeFailure.self) { try await ends[leader].value }
    }
  }

  @Test("A host keeps a corrupt shared log with a group that has no majority without it")
  func onlyReplica() async throws {
    try await LoopbackCluster<RaftHost<SQLMachine>>.run(addresses: 3) { cluster in
      let first = try await cluster.startHosts { SQLMachine(in: $0.directory) }[0]
      try await first.createGroup("a", on: [first.member.id], within: Cluster.limit)
      for number in 0..<60 {
        try await first.group("a", within: .generous).execute(
          SQL(text: "CREATE TABLE t\(number) (x)"), within: .generous)
      }
      try await cluster.stop(0)
      try self.files.open("\(cluster.directory)/0/groups/\(Self.log)", .readWrite)
        .write([UInt8](repeating: 0, count: 8192), at: 4096)
      await #expect(throws: StorageError.self) {
        try await RaftHost(
          at: cluster.addresses[0], in: "\(cluster.directory)/0", peers: cluster.addresses
        ) {
          SQLMachine(in: $0.directory)
        } configure: {
          $0.server.logger = cluster.logger
        }
      }
      #expect(self.files.lacks("\(cluster.directory)/0/groups.damaged-1"))
    }
  }

  @Test(
    "It keeps its data if it must not be rebuilt",
    arguments: ["no majority", "repairs off", "three copies"])
  func keepsData(reason: String) async throws {
    try await self.run(emptying: ["IDENTITY", Self.log]) { cluster in
      if reason == "no majority" { try await cluster.stop(1) }
      for number in 1...3 where reason == "three copies" {
        try self.files.createDirectory("\(cluster.directory)/0.damaged-\(number)")
      }
      let names = try self.files.names(in: cluster.directory).sorted()
      let error = await #expect(throws: StorageError.self) {
        try await self.open(0, of: cluster, repairs: reason != "repairs off")
      }
      #expect(error?.kind == .corrupted)
      #expect(try self.files.names(in: cluster.directory).sorted() == names)
    }
  }
}
#endif
