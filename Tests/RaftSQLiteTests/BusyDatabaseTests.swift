import RaftFiles

#if SQLite
import RaftConcurrency
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import RaftSQLite
@testable import RaftService

@Suite("A busy database", .realTime, .timeLimit(.minutes(5)))
struct BusyDatabaseTests {
  private typealias Hosts = LoopbackCluster<RaftHost<SQLMachine>>

  @Test("Long commands delay neither queries nor other tenants")
  func longCommands() async throws {
    let (isOpen, running) = (Guarded(false), Guarded(Set<String>()))
    let goesOn = SQLFunction("goes_on") { arguments in
      running.withLock { _ = $0.insert(arguments[0].text ?? "") }
      _ = Monitor(()).wait(atMost: 200_000) { _ in Bool?.none }
      return .integer(isOpen.withLock { $0 } ? 0 : 1)
    }
    try await Hosts.run(addresses: 1) { site in
      defer { isOpen.withLock { $0 = true } }
      let host = try await site.startHosts { SQLMachine(in: $0.directory, functions: [goesOn]) }[0]
      var servers: [RaftServer<SQLMachine>] = []
      for name in ["a", "b", "c", "d", "e"] {
        try await host.createGroup(name, within: Hosts.limit)
        servers.append(try await host.group(name, within: Hosts.limit))
        try await servers.last?.execute("CREATE TABLE t AS SELECT 1 AS x", within: Hosts.limit)
      }
      let commands = servers.dropLast().enumerated().map { number, server in
        let sql: SQL = """
          WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x FROM n WHERE goes_on(\("\(number)")))
          UPDATE t SET x = (SELECT max(x) + 1 FROM n)
          """
        return Task {
          try await server.execute(SQLCommand([sql], workLimit: 1 << 40), within: Hosts.limit * 4)
        }
      }
      try await Hosts.until { running.withLock { $0.count } == 4 }
      try await servers[4].execute("UPDATE t SET x = 5", within: Hosts.limit)
      #expect(try await servers[0].query("SELECT x FROM t", within: Hosts.limit) == [1])
      isOpen.withLock { $0 = true }
      for command in commands { _ = try await command.value }
      #expect(
        try await servers[0].query("SELECT x FROM t", consistency: .local, within: .generous) == [2]
      )
    }
  }

  @Test(
    "A long command costs no lock, delays no query, and takes effect once beside a new leader",
    arguments: [false, true])
  func locks(changesLeader: Bool) async throws {
    try await withGrowingLimit(from: .seconds(3)) {
      try await Self.keepsLock(lease: $0, changesLeader: changesLeader)
    }
  }

  private static func keepsLock(lease: Duration, changesLeader: Bool) async throws -> Bool {
    typealias Servers = LoopbackCluster<RaftServer<SQLMachine>>
    let (isOpen, hasBegun) = (Guarded(false), Guarded(false))
    let goesOn = SQLFunction("goes_on", argumentCount: 0) { _ in
      hasBegun.withLock { $0 = true }
      _ = Monitor(()).wait(atMost: 200_000) { _ in Bool?.none }
      return .integer(isOpen.withLock { $0 } ? 0 : 1)
    }
    var isKept = true
    try await Servers.run(addresses: 3) { site in
      defer { isOpen.withLock { $0 = true } }
      let servers = try await site.startAll { address, directory in
        try await RaftServer(
          SQLMachine(in: directory, functions: [goesOn]), at: address, in: directory,
          peers: site.addresses
        ) {
          $0.logger = site.logger
          $0.configuration.digestInterval = 0
        }
      }
      try await servers[0].execute("CREATE TABLE t AS SELECT 1 AS x", within: Hosts.limit)
      let leader = try #require(servers.first { $0.node.isLeader })
      let holder = try #require(servers.first { $0 !== leader })
      do {
        try await holder.withLock("job", lease: lease, within: Hosts.limit) { lock in
          let sql: SQL = """
            WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x FROM n WHERE goes_on())
            UPDATE t SET x = x + (SELECT max(x) FROM n)
            """
          async let long = lock.write(
            SQLCommand([sql], workLimit: 1 << 40), within: Hosts.limit * 4)
          defer { isOpen.withLock { $0 = true } }
          try await Hosts.until { hasBegun.withLock { $0 } }
          async let next = lock.write(SQLCommand(["CREATE TABLE u (x)"]), within: Hosts.limit * 4)
          if changesLeader { try await leader.transferLeadership(within: Hosts.limit) }
          // Only extensions of the lease enter the log now, and three of them outlast it.
          func applied() -> UInt64 { holder.node.metrics.applied?.index.rawValue ?? 0 }
          let extended = applied() + (changesLeader ? 4 : 3)
          try await Hosts.until { applied() >= extended }
          for server in servers {
            #expect(try await server.query("SELECT x FROM t", within: Hosts.limit) == [1])
          }
          isOpen.withLock { $0 = true }
          _ = try await (long.get(), next.get())
        }
      } catch let error
        where error as? CoordinationError == .leaseLost
        || (error as? ClusterError)?.kind == .lockLost
      {
        isKept = false
        return
      }
      #expect(try await leader.query("SELECT x FROM t", within: Hosts.limit) == [2])
    }
    return isKept
  }

  @Test("A command that waits for a thread is cancelled without one, and never runs")
  func cancelledInQueue() async throws {
    let (threads, isFree) = (try ThreadPool(named: "commands", threadsMax: 1), Monitor(false))
    threads.submit { _ = isFree.wait { $0 ? true : nil } }
    let (loan, hasRun) = (
      MachineLoan(from: MachineHolder(), machineThreads: nil) {}, Guarded(false)
    )
    #expect(!loan.start(on: threads) { hasRun.withLock { $0 = true } })
    loan.cancel()
    #expect(loan.lend())
    isFree.withLock { $0 = true }
    isFree.wake()
    await withCheckedContinuation { drained in threads.submit { drained.resume() } }
    #expect(!hasRun.withLock { $0 })
  }

  @Test("A snapshot leaves a query alone, and a replaced database repeats none of its rows")
  func rowsOnce() async throws {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t AS \(numbers(3)) SELECT x FROM n")
    let store = log.follower.machine.store
    for isReplaced in [false, true] {
      let gate = Monitor((rows: [Int](), isOpen: false))
      let query = Task {
        try await store.query(within: .seconds(200)) { database in
          try database.forEach("SELECT x FROM t", as: Int.self) { row in
            gate.withLock { $0.rows.append(row) }
            while gate.wait(atMost: 1_000_000, for: { $0.isOpen ? true : nil }) == nil,
              database.rules?.verdict == nil
            {}
          }
        }
      }
      try await Hosts.until { gate.withLock { $0.rows } == [1] }
      if isReplaced {
        try log.importDump("CREATE TABLE t AS SELECT 1 AS x;")
      } else {
        try log.execute("INSERT INTO t VALUES (4)")
        #expect(try await log.rows("SELECT count(*) FROM t") == [[.integer(4)]])
      }
      gate.withLock { $0.isOpen = true }
      let hasEnded = (try? await query.value) != nil
      #expect(
        hasEnded != isReplaced && gate.withLock { $0.rows } == (isReplaced ? [1] : [1, 2, 3]))
    }
  }

  @Test("A new database has all of SQLite although a member has never responded")
  func newDatabase() async throws {
    try await TestCluster.runHosts {
      SQLMachine(in: $0.directory)
    } body: { cluster in
      for id in cluster.ids { try await cluster.crash(id) }
      for id: NodeID in [1, 2] { try await cluster.start(Int(id.rawValue)) }
      try await cluster[1].createGroup("new")
      let server = try await cluster[1].group("new")
      try await server.execute("CREATE VIRTUAL TABLE t USING fts5 (text)")
      #expect(try await server.query("SELECT count(*) FROM t") == [0])
    }
  }

  @Test("Deleted rows leave the files without another write, and an import keeps the settings")
  func secureDelete() async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      let (server, files) = (try cluster[1], SystemFileSystem())
      try await server.execute("PRAGMA secure_delete = ON; PRAGMA max_page_count = 90")
      try files.replaceFile(
        at: cluster.directory + "/dump", with: Array("CREATE TABLE t (x);".utf8))
      _ = try await server.importDatabase(from: cluster.directory + "/dump")
      #expect(try await server.query("PRAGMA max_page_count") == [90])
      func markCount() throws -> Int {
        try ["", "-wal"].flatMap {
          try files.readFile(at: "\(cluster.directory(2))/state.sqlite\($0)")
        }
        .count { $0 == UInt8(ascii: "~") }
      }
      try await server.execute("INSERT INTO t VALUES (printf('%.3000c', '~'))")
      try await cluster.advance(by: .seconds(2))
      #expect(try markCount() >= 3000)
      try await server.execute("PRAGMA secure_delete = OFF")
      try await cluster.advance(by: .seconds(2))
      try await server.execute("PRAGMA secure_delete = ON; DELETE FROM t")
      try await cluster.advance(by: .seconds(2))
      #expect(try markCount() < 50)
    }
  }

  @Test("A query at a server whose database has just failed is sent elsewhere")
  func failedDatabase() async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      let store = try await cluster[1].read { $0.store }
      // The node does not know yet.
      store.observeFailures { _ in }
      store.fail(StorageError(.io, "the disk is gone"))
      let error = await #expect(throws: ClusterError.self) {
        try await cluster[1].query("SELECT 1", as: Int.self, consistency: .local)
      }
      #expect(error?.kind == .unavailable && error?.message == "the disk is gone")
      try await cluster.abandon()
    }
  }

  @Test("The default number of open databases follows from the limits of the process")
  func slots() {
    let limits = [(1024, 64 << 30), (16_024, 64 << 30), (1 << 20, 1 << 30), (.max, .max)]
    let counts = limits.map { DatabaseBudget.slotCount(descriptors: $0, memoryBytes: $1) }
    #expect(counts == [32, 1000, 128, 4096])
  }
}
#endif
