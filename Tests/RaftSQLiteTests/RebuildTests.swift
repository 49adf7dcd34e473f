#if SQLite
import RaftFiles
import RaftSQLite
import RaftService
import TestPace
import TestServers
import Testing

@Suite("A server with peers replaces what it cannot repair", .realTime, .timeLimit(.minutes(5)))
struct RebuildTests {
  private typealias Cluster = LoopbackCluster<RaftServer<SQLMachine>>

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

  /// Runs the body when the first of three servers is stopped, and a block of its file is zeroed.
  private func run(zeroing name: String, _ body: (Cluster) async throws -> Void) async throws {
    try await Cluster.run(addresses: 3) { cluster in
      for number in 0..<3 { cluster.launch(try await self.open(number, of: cluster), as: number) }
      try await cluster.waitUntilReady()
      try await cluster[0].execute("CREATE TABLE t (x); INSERT INTO t VALUES (7)")
      try await cluster.stop(0)
      let file = try self.files.open("\(cluster.directory)/0/\(name)", .readWrite)
      try file.write([UInt8](repeating: 0, count: 4096), at: 0)
      file.close()
      try await body(cluster)
    }
  }

  @Test(
    "It rejoins, after a restart if only its node finds the corruption",
    arguments: ["IDENTITY", "log/00000000000000000001.log", "state.sqlite"])
  func rebuilds(name: String) async throws {
    try await self.run(zeroing: name) { cluster in
      if name != "IDENTITY" {
        let server = try await self.open(0, of: cluster)
        await #expect(throws: NodeFailure.self) { try await server.run() }
      }
      cluster.launch(try await self.open(0, of: cluster), as: 0)
      try await cluster.waitUntilReady()
      #expect(try await cluster[0].query("SELECT x FROM t", as: Int.self) == [7])
      #expect(try self.files.status(of: "\(cluster.directory)/0.damaged-1/\(name)") != nil)
      try await Cluster.until {
        try self.files.status(of: "\(cluster.directory)/0.rebuilding") == nil
      }
    }
  }

  @Test(
    "It keeps its data if it must not be rebuilt",
    arguments: ["no majority", "repairs off", "three copies"])
  func keepsData(reason: String) async throws {
    try await self.run(zeroing: "IDENTITY") { cluster in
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
