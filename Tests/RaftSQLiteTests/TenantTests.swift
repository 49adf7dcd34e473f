#if SQLite
import Raft
import RaftTesting
import RaftConcurrency
import RaftFiles
import TestPace
import TestServers
import Testing

@testable import RaftSQLite
@testable import RaftService

@Suite("The databases of a host", .realTime, .serialized, .timeLimit(.minutes(5)))
struct TenantTests {
  private typealias Hosts = LoopbackCluster<RaftHost<SQLMachine>>

  private static let limit = Hosts.limit

  /// More than may be open.
  private static let names = (0..<DatabaseBudget.defaultSlotCount + 8).map { "t\($0)" }
  private static let twice = SQLFunction("twice") {
    .text(String(repeating: $0[0].text ?? "", count: 2))
  }

  private static func machine(for replica: HostedReplica) -> SQLMachine {
    SQLMachine(in: replica.directory, functions: [Self.twice])
  }

  /// Creates a group whose table has one row.
  @discardableResult
  private static func create(_ name: String, on host: RaftHost<SQLMachine>) async throws
    -> SQLiteStore
  {
    try await host.createGroup(name, within: Self.limit)
    let server = try await host.group(name, within: Self.limit)
    try await server.migrate(["CREATE TABLE t (body)"], within: Self.limit)
    try await server.execute("INSERT INTO t VALUES (\(name))", within: Self.limit)
    return try await server.read(within: Self.limit) { $0.store }
  }

  private static func forEachName(_ body: @escaping @Sendable (String) async throws -> Void)
    async throws
  {
    try await withThrowingTaskGroup(of: Void.self) { group in
      for name in Self.names { group.addTask { try await body(name) } }
      try await group.waitForAll()
    }
  }

  private static func rows(of name: String, on host: RaftHost<SQLMachine>) async throws -> [String]
  {
    try await host.group(name, within: Self.limit)
      .query("SELECT twice(body) FROM t", within: Self.limit)
  }

  private static func hasLog(_ store: SQLiteStore) throws -> Bool {
    try ["-wal", "-shm"].contains { try SystemFileSystem().status(of: store.path + $0) != nil }
  }

  @Test(
    "A migration that a tenant has already writes nothing; a changed or a new one is still seen")
  func repeatedMigration() async throws {
    try await TestCluster.runHosts(machine: Self.machine, servers: 1) { cluster in
      let host = try cluster[1]
      try await Self.create("acme", on: host)
      let server = try await host.group("acme")
      let end = server.node.metrics.lastLogID
      try await server.migrate(["CREATE  TABLE t (body)"])
      #expect(try await server.node.withState(\.lastLogID) == end)
      await #expect(throws: SQLiteError.self) {
        try await server.migrate(["CREATE TABLE u (body)"])
      }
      try await server.migrate(
        ["CREATE TABLE t (body)", "CREATE TABLE u (body)"])
      #expect(try await server.query("SELECT count(*) FROM u", as: Int.self) == [0])
    }
  }

  @Test("More tenants than slots are written, queried and restarted together")
  func manyTenants() async throws {
    try await TestCluster.runHosts(machine: Self.machine, servers: 1) {
      $1.openDatabasesMax = DatabaseBudget.defaultSlotCount
    } body: { cluster in
      let stores = Guarded<[SQLiteStore]>([])
      let first = try cluster[1]
      try await Self.forEachName { name in
        let store = try await Self.create(name, on: first)
        stores.withLock { $0.append(store) }
      }
      let logCount = try stores.withLock { $0 }.count(where: Self.hasLog)
      #expect(logCount <= DatabaseBudget.defaultSlotCount)
      try await cluster.stop(1)
      #expect(first.nodes.databases.openCount == 0)

      let host = try await cluster.start(1)
      try await host.waitUntilReady()
      try await Self.forEachName { name in
        try await host.group(name)
          .execute("INSERT INTO t VALUES (twice('x'))")
        for _ in 0..<3 {
          #expect(try await Self.rows(of: name, on: host) == [name + name, "xxxx"])
          #expect(host.nodes.databases.openCount <= DatabaseBudget.defaultSlotCount)
        }
      }
    }
  }

  @Test("The removed file of a sleeping database is replaced without a request")
  func removedInSleep() async throws {
    try await Hosts.run(addresses: 3) { site in
      let hosts = try await site.startHosts { Self.machine(for: $0) }
      let (store, files) = (try await Self.create("acme", on: hosts[0]), SystemFileSystem())
      try await Hosts.until { store.file == nil }
      try files.remove(store.path)
      try await Hosts.until { !files.lacks(store.path) }
      try await Hosts.until { (try? await Self.rows(of: "acme", on: hosts[0])) == ["acmeacme"] }
    }
  }

  @Test("Idle replicas sleep, and wake for a backup, a write at a follower, and a query")
  func idle() async throws {
    try await TestCluster.runHosts(machine: Self.machine) { cluster in
      let hosts = try cluster.ids.map { try cluster[$0] }
      let store = try await Self.create("a", on: hosts[0])
      try await cluster.wait { hosts.allSatisfy { $0.nodes.databases.openCount == 0 } }
      #expect(try !Self.hasLog(store))
      #expect(
        try await store.query(within: .generous) {
          try $0.query("SELECT body FROM t", as: String.self)
        } == ["a"])
      let backup = try cluster.directory + "/backup"
      _ = try await hosts[1].group("a").backUp(to: backup)
      try await hosts[2].group("a").execute("INSERT INTO t VALUES ('b')")
      for host in hosts { #expect(try await Self.rows(of: "a", on: host) == ["aa", "bb"]) }
      try await hosts[0].createGroup("copy", restoring: backup)
      #expect(try await Self.rows(of: "copy", on: hosts[0]) == ["aa"])
    }
  }

  @Test("The status names the tenant that has reached its quota")
  func quota() async throws {
    try await TestCluster.runHosts(machine: Self.machine) { cluster in
      try await Self.create("a", on: cluster[1])
      let leader = try await cluster.leader(of: "a")
      try await leader.execute("PRAGMA max_page_count = 20")
      _ = try? await leader.execute("INSERT INTO missing VALUES (1)")
      #expect(await leader.status.health?.problems == [])
      _ = try? await leader.execute("INSERT INTO t VALUES (zeroblob(500000))")
      let problem = try await cluster[leader.node.id].registry.status.health?.problems.first
      #expect(problem?.kind == "quota" && problem?.description.contains("'a'") == true)
      #expect(leader.shared.monitor.times(of: .run, at: leader.node.clock.now()).total.count >= 3)
    }
  }

  @Test("Small writes wake no database, and reach its file after a pause, a crash or a stop")
  func deferredWrites() async throws {
    try await TestCluster.runHosts(machine: Self.machine) { cluster in
      let path = try await Self.create("a", on: cluster[1]).path
      func isAsleep() throws -> Bool {
        try cluster.ids.allSatisfy { try cluster[$0].nodes.databases.openCount == 0 }
      }
      func rowsInFile() throws -> UInt64? {
        let file = try Connection(path, isReadOnly: true)
        return try file.runInternal("SELECT count(*) FROM t").first?[0].bits
      }
      func write(_ count: Int, bytes: Int = 10) async throws {
        for _ in 0..<count {
          try await cluster[1].group("a").execute("INSERT INTO t VALUES (zeroblob(\(bytes)))")
        }
      }
      try await cluster.wait(until: isAsleep)
      try await write(3)
      #expect(try SystemFileSystem().status(of: path + "-wal") == nil && rowsInFile() == 1)
      try await cluster.advance(by: .seconds(10))
      #expect(try isAsleep() && rowsInFile() == 4)
      // A tenant that is never idle is written too, and so is one whose pages exceed their limit.
      for _ in 0..<40 {
        try await write(1)
        try await cluster.advance(by: .seconds(1))
      }
      #expect(try rowsInFile() ?? 0 > 30)
      try await cluster.wait(until: isAsleep)
      try await write(40, bytes: 4000)
      #expect(try rowsInFile() ?? 0 > 70)
      try await cluster.wait(until: isAsleep)
      try await write(1)
      try await cluster.crash(2)
      try await cluster.stop(1)
      #expect(try rowsInFile() == 85)
      for id in [1, 2] { try await cluster.start(id) }
      for id in cluster.ids { #expect(try await Self.rows(of: "a", on: cluster[id]).count == 85) }
    }
  }

  @Test("On a nearly full disk, a small write wakes its database instead of waiting in memory")
  func writesOnNearlyFullDisk() async throws {
    try await TestCluster.runHosts(machine: Self.machine) { cluster in
      let store: SQLiteStore = try await Self.create("a", on: cluster[1])
      func wakesForWrite(free: Int) async throws -> Bool {
        try await cluster.wait { try cluster[1].nodes.databases.openCount == 0 }
        let ledger = DiskLedger(reserveSize: 0)
        ledger.update { $0.free = free }
        store.observeDisk(ledger) { _ in false }
        try await cluster[1].group("a").execute("INSERT INTO t VALUES (1)")
        return try cluster[1].nodes.databases.openCount == 1
      }
      #expect(try await !wakesForWrite(free: 1 << 30))
      #expect(try await wakesForWrite(free: 20 << 20))
    }
  }

  @Test(
    "Slow queries take three threads for each tenant, keep their state, and delay no other",
    arguments: TestDepth.cases([1, 9, 12], sample: [12]))
  func slowQueries(tenants: Int) async throws {
    try await Hosts.run(addresses: 1) { site in
      let host = try await site.startHosts(Self.machine) {
        $0.openDatabasesMax = DatabaseBudget.defaultSlotCount
      }[0]
      var stores: [SQLiteStore] = []
      for number in 0..<tenants { stores.append(try await Self.create("slow\(number)", on: host)) }
      let gate = Monitor((running: [Int](repeating: 0, count: tenants), isOpen: false))
      let queries = (0..<20 * tenants).map { number in
        Task { [store = stores[number / 20]] in
          try await store.query(within: Self.limit * 4) {
            gate.withLock { $0.running[number / 20] += 1 }
            _ = gate.wait { $0.isOpen ? true : nil }
            return try $0.query("SELECT body FROM t", as: String.self)
          }
        }
      }
      func open() {
        gate.withLock { $0.isOpen = true }
        gate.wake()
      }
      defer { open() }
      try await Hosts.until {
        let counts = gate.withLock { $0.running }
        return !counts.contains(0) && (tenants > 9 || counts.allSatisfy { $0 >= 3 })
      }
      try await Self.forEachName { name in
        try await Self.create(name, on: host)
        let reads = (0..<4).map { _ in Task { try await Self.rows(of: name, on: host) } }
        for read in reads { #expect(try await read.value == [name + name]) }
      }
      #expect(gate.withLock { $0.running.allSatisfy { $0 <= 3 } })
      open()
      for (number, query) in queries.enumerated() {
        #expect(try await query.value == ["slow\(number / 20)"])
      }
    }
  }

  @Test("Replicas that pause applying give their slots back")
  func pausedReplicas() async throws {
    try await TestCluster.runHosts(machine: Self.machine, servers: 1) {
      $1.configuration.machineVersionMax = 1
      $1.openDatabasesMax = DatabaseBudget.defaultSlotCount
    } body: { cluster in
      // A group that the newer build created would make all later groups start at its version.
      try await Self.forEachName { try await Self.create($0, on: cluster[1]) }
      try await cluster.upgrade(1, machine: Self.machine) {
        $1.openDatabasesMax = DatabaseBudget.defaultSlotCount
      }
      let newer = try cluster[1]
      try await Self.forEachName { try await newer.group($0).node.raiseMachineVersion(to: 2) }
      try await cluster.upgrade(1, machine: Self.machine) {
        ($1.configuration.machineVersionMax, $1.openDatabasesMax) = (
          1, DatabaseBudget.defaultSlotCount
        )
      }
      let older = try cluster[1]
      try await cluster.wait {
        older.nodes.nodes.count { $0.metrics?.pause != nil } == Self.names.count
          && older.nodes.databases.openCount == 0
      }
      try await Self.create("new", on: older)
      #expect(try await Self.rows(of: "new", on: older) == ["newnew"])
      try await cluster.abandon()
    }
  }

  @Test("Nothing remains of a removed group")
  func removed() async throws {
    try await Hosts.run(addresses: 1) { site in
      let host = try await site.startHosts(Self.machine)[0]
      weak var store: SQLiteStore?
      store = try await Self.create("a", on: host)
      let path = try #require(store?.path)
      #expect(try await Self.rows(of: "a", on: host) == ["aa"])
      try await host.removeGroup("a", within: Self.limit)
      try await Hosts.until { try store == nil && SystemFileSystem().status(of: path) == nil }
      #expect(host.nodes.databases.openCount == 0)
    }
  }

  @Test("The write-ahead log of a busy tenant keeps to its share")
  func logShare() throws {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t (body)")
    try log.execute("INSERT INTO t VALUES (randomblob(4000000))")
    let store = log.follower.machine.store
    store.writer?.limitLog(to: 1 << 20)
    for _ in 0..<3 {
      try log.execute("UPDATE t SET body = randomblob(10)")
      try store.sync(discardingNotesThrough: nil)
    }
    #expect(try #require(try SystemFileSystem().status(of: store.path + "-wal")).size <= 3 << 19)
  }
}
#endif
