#if SQLite
import RaftConcurrency
import RaftFiles
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import RaftSQLite

@Suite("A database on a full disk", .realTime, .timeLimit(.minutes(5)))
struct FullDiskTests {
  private typealias Servers = LoopbackCluster<RaftServer<SQLMachine>>

  @Test("A checkpoint that does not fit is put off")
  func checkpoint() async throws {
    let log = try ChangeLog()
    let store = log.follower.machine.store
    try log.execute("CREATE TABLE t AS SELECT randomblob(100000) AS x")
    let size = store.byteCount
    store.layer.space.available.replace { 50_000 }
    #expect(try !store.use { try $0.checkpoint(isUrgent: false) } && store.byteCount == size)
    #expect(try await log.rows("SELECT length(x) FROM t").count == 1)
    store.layer.space.available.replace { 1 << 30 }
    #expect(try store.use { try $0.checkpoint(isUrgent: false) } && store.byteCount > size)
  }

  @Test("A checkpoint that a hidden quota would stop halfway is put off, and the node learns of it")
  func checkpointUnderQuota() async throws {
    let log = try ChangeLog()
    let store: SQLiteStore = log.follower.machine.store
    let ledger = DiskLedger(reserveSize: 64 << 10)
    ledger.update { $0.reserved = 64 << 10 }
    store.observeDisk(ledger) { _ in false }
    try log.execute("CREATE TABLE t AS SELECT randomblob(200000) AS x")
    let size: UInt64 = store.byteCount
    store.layer.space.allocate.replace { min($0, 20_000) }
    #expect(try !store.use { try $0.checkpoint(isUrgent: false) } && store.byteCount == size)
    #expect(ledger.isLow)
    ledger.update { $0.free = 400_000 }
    #expect(try store.use { try $0.checkpoint(isUrgent: false) } && store.byteCount > size)
  }

  /// Makes a server find so many free bytes beside its database, and waits until its leader knows.
  private static func limit(
    _ number: Int, to byteCount: Int, in cluster: TestCluster<RaftServer<SQLMachine>>
  ) async throws {
    try await cluster[number].read(.local) { $0.store.layer.space }.available.replace { byteCount }
    try await cluster.advance(by: .seconds(2))
  }

  @Test("An import needs room on a majority")
  func importing() async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      let (server, path) = (try cluster[1], try cluster.directory + "/dump")
      try SystemFileSystem().replaceFile(
        at: path, with: Array("CREATE TABLE t AS SELECT zeroblob(400000) AS x;".utf8))
      for number in [2, 3] { try await Self.limit(number, to: 1 << 20, in: cluster) }
      let error = await #expect(throws: ClusterError.self) {
        try await server.importDatabase(from: path)
      }
      #expect(error?.kind == .storageFull)
      try await Self.limit(2, to: 1 << 30, in: cluster)
      #expect(try await server.importDatabase(from: path))
      try await Self.limit(3, to: 1 << 30, in: cluster)
    }
  }

  @Test("A large change needs room on a majority, and its rejection fails no other write")
  func largeChange() async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      let server = try cluster[1]
      try await server.transferLeadership(to: 1)
      try await server.execute("CREATE TABLE t (x)")
      let insert: SQL = "INSERT INTO t VALUES (zeroblob(4400000))"
      try await Self.limit(2, to: 10 << 20, in: cluster)
      try await server.execute(insert)
      try await Self.limit(3, to: 10 << 20, in: cluster)
      let last = server.node.metrics.lastLogID
      let error = await #expect(throws: ClusterError.self) {
        try await server.execute(insert, within: .milliseconds(200))
      }
      #expect(error?.kind == .storageFull && server.node.metrics.lastLogID == last)
      let writes = ["INSERT INTO t VALUES (1)", insert, "INSERT INTO t VALUES (2)"].map { sql in
        cluster.task { try await cluster[2].execute(sql) }
      }
      var kinds: [ClusterError.Kind?] = []
      for write in writes {
        do { _ = try await cluster.wait(for: write) } catch let error as ClusterError {
          kinds.append(error.kind)
          continue
        }
        kinds.append(nil)
      }
      #expect(kinds == [nil, .storageFull, nil])
      #expect(try await cluster[3].query("SELECT count(*) FROM t") == [3])
    }
  }

  @Test("A change of the schema waits for a descriptor", .exitsProcess)
  func withoutDescriptors() async {
    await #expect(processExitsWith: .success) {
      let log = try ChangeLog()
      ProcessLimit.withholdDescriptors()
      try log.execute("CREATE TABLE t AS SELECT 1")
      #expect(try await log.rows("SELECT * FROM t").count == 1)
    }
  }

  @Test(
    "A write waits for space or for the end, and commands are rejected", arguments: [false, true])
  func waiting(isStopped: Bool) async throws {
    try await Servers.run(addresses: 1) { site in
      let server = try await site.startAll { address, directory in
        try await RaftServer(
          SQLMachine(in: directory), at: address, in: directory, peers: site.addresses
        ) {
          $0.logger = site.logger
        }
      }[0]
      try await server.execute("CREATE TABLE t (x)", within: Servers.limit)
      let (space, isFull) = (
        try await server.read(within: .generous) { $0.store.layer.space }, Guarded(true)
      )
      async let written = PageRepair.onThread {
        try space.retrying { if isFull.withLock({ $0 }) { throw FileError(.write, "", .noSpace) } }
        return true
      }
      defer { isFull.withLock { $0 = false } }
      try await Servers.until {
        server.node.problems[.diskFull]?.description.contains("the database") == true
      }
      try await withGrowingLimit(from: .seconds(1)) { limit in
        let error = await #expect(throws: ClusterError.self) {
          try await server.execute("INSERT INTO t VALUES (1)", within: limit)
        }
        return error?.kind == .storageFull
      }
      if isStopped { await site.stopAll() } else { isFull.withLock { $0 = false } }
      #expect(await written == (isStopped ? nil : true))
      guard !isStopped else { return }
      try await Servers.until { server.node.metrics.storageTrouble == nil }
      try await server.execute("INSERT INTO t VALUES (2)", within: Servers.limit)
      #expect(try await server.query("SELECT x FROM t", within: .generous) == [2])
    }
  }
}
#endif
