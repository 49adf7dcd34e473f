#if SQLite
import RaftConcurrency
import RaftFiles
import RaftMemoryStore
import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftSQLite
@testable import RaftService

@Suite("The migrations of tenants")
struct TenantMigrationTests {
  private typealias First = Users.First
  private typealias Second = Users.Second
  private typealias Old = Users.Undeclared

  /// Creates the tenant `good`, and `bad`, whose rows do not fit the second step.
  private static func fill<Build: UsersBuild>(_ host: RaftHost<SQLiteMachine<AnyOperation<Build>>>)
    async throws
  {
    for (name, rows) in [("good", "('x')"), ("bad", "('x'), ('x')")] {
      try await host.createGroup(name)
      try await host.group(name).apply(sql: "INSERT INTO users VALUES \(rows)")
    }
  }

  private static func migrating(_ count: Int) -> @Sendable (RaftHost<Old.Machine>) -> Void {
    { host in
      host.prepareEachReplica {
        try await $1.write(Users.Migrate<Old>(steps: Array(Users.steps.prefix(count))))
      }
    }
  }

  @Sendable private static func allowOperators(_: NodeID, _ options: inout RaftHostOptions) {
    options.server.allowsOperators = true
  }

  private static func operate(_ cluster: Users.Hosts<some UsersBuild>, at number: Int)
    -> OperatorClient
  {
    let (address, executor) = (cluster.address(number), cluster.clock.taskExecutor)
    let transport = cluster.network.makeTransport(on: executor ?? globalConcurrentExecutor)
    return OperatorClient(of: address, timeout: .seconds(10)) {
      name, body, limit throws(TransportError) in
      try await transport.call(name, body, at: address, member: nil, within: limit)
    }
  }

  @Test("A start with current tenants writes nothing, and wakes neither groups nor databases")
  func idleStart() async throws {
    let names = (0..<12).map { "t\($0)" }
    try await TestCluster.runHosts {
      Second.Machine(in: $0.directory)
    } configure: {
      $1.balancesLeaders = false
    } body: { cluster in
      for name in names {
        try await cluster[1].createGroup(name)
        // The others stay unused.
        if name < "t5" { #expect(try await cluster[1].group(name).users("note") == []) }
      }
      func ends() throws -> [LogIndex?] {
        try cluster[1].startedReplicas.sorted { $0.group < $1.group }
          .map { $0.server?.node.metrics.lastLogID?.index }
      }
      try await cluster.advance(by: .seconds(60))
      try await cluster.stop(3)
      try await cluster.advance(by: .seconds(60))
      let before = try ends()
      try await cluster.upgrade(
        3, machine: { Second.Machine(in: $0.directory) }, configure: { $1.balancesLeaders = false })
      try await cluster.advance(by: .seconds(60))
      #expect(try ends() == before && before.count == names.count)
      let stores = try cluster[3].startedReplicas.map { $0.server?.node.durableStore }
      #expect(stores.map { ($0 as? SQLiteStore)?.wakeCount } == names.map { _ in 0 })
    }
  }

  @Test("One tenant's failure is named, halts the upgrade, and is corrected by an operator")
  func failure() async throws {
    try await TestCluster.runHosts(
      machine: { First.Machine(in: $0.directory) },
      body: { cluster in
        try await Self.fill(cluster[1])
        let upgraded = try await cluster.upgrade(
          1, machine: { Second.Machine(in: $0.directory) }, configure: Self.allowOperators)
        try await cluster.advance(by: .seconds(5))
        let (host, cause) = (try upgraded[1], "migration 2: UNIQUE constraint failed: users.mail")
        #expect(try await host.group("good").users("note") == [nil])
        let status = await host.status
        #expect(
          status.readiness.passes && status.problemCount == 1 && status.groups[0].name == "bad")
        let problems = await host.registry.status.health?.problems.map(\.description) ?? []
        #expect(problems == ["group 'bad': the database cannot be migrated: \(cause)"])
        let halt = try await cluster[3].canStop(2).description
        #expect(halt.contains("the group 'bad'") && halt.hasSuffix(cause))
        #expect(try await cluster[3].canStop(1).passes)
        // Release 0.5.0 asks without the flag.
        var survey = Survey(
          cluster: host.registry.node.metrics.cluster, receiver: 1, groups: [], available: nil)
        survey.readsUnprepared = nil
        #expect(await host.registry.respond(to: survey)?.isReady == false)
        #expect(try await cluster[2].group("bad").users("mail") == ["x", "x"])

        let raftctl = Self.operate(upgraded, at: 1)
        let task = cluster.task {
          let rows = try await raftctl.query("SELECT * FROM users", in: "bad", limit: 9).rows
          #expect(rows.count == 2)
          try await raftctl.migrate(after: "DELETE FROM users WHERE rowid = 2", in: "bad")
        }
        try await cluster.wait(for: task)
        #expect(try await host.group("bad").users("note") == [nil])
        #expect(try await cluster[3].canStop(2).passes)
      })
  }

  @Test("The balancer seldom offers a leadership to a replica whose migration has failed")
  func balancing() async throws {
    try await TestCluster.runHosts(
      machine: { First.Machine(in: $0.directory) },
      body: { cluster in
        for number in 0..<6 {
          try await cluster[1].createGroup("t\(number)")
          try await cluster[1].group("t\(number)").apply(
            sql: "INSERT INTO users VALUES ('x'), ('x')")
        }
        try await cluster.upgrade(1, machine: { Second.Machine(in: $0.directory) })
        try await cluster.advance(by: .seconds(100))
        var pausedCount = 0
        for _ in 0..<100 {
          try await cluster.advance(by: .seconds(2))
          let replicas = try cluster[2].startedReplicas + cluster[3].startedReplicas
          pausedCount += replicas.count { $0.server?.node.metrics.transferTarget != nil }
        }
        #expect(pausedCount < 40)
      })
  }

  @Test(
    "A failed preparation halts the upgrade too, and an operator can correct the rows meanwhile")
  func failedPreparation() async throws {
    try await TestCluster.runHosts(
      machine: { Old.Machine(in: $0.directory) }, prepare: Self.migrating(1),
      body: { cluster in
        func upgrade(_ id: NodeID) async throws {
          try await cluster.upgrade(
            id, machine: { Old.Machine(in: $0.directory) }, configure: Self.allowOperators,
            prepare: Self.migrating(2))
          try await cluster.advance(by: .seconds(5))
        }
        func correct(_ group: String) async throws {
          let raftctl = Self.operate(cluster, at: 1)
          try await cluster.wait(
            for: cluster.task {
              try await raftctl.migrate(after: "DELETE FROM users WHERE rowid = 2", in: group)
            })
        }
        try await Self.fill(cluster[1])
        try await upgrade(1)
        let halt = try await cluster[3].canStop(2).description
        #expect(halt.contains("the group 'bad'") && halt.hasSuffix("failed: users.mail"))
        for id: NodeID in [2, 3] { try await upgrade(id) }
        // No server serves the tenant, so each may get another build.
        #expect(try await cluster[3].canStop(2).passes)
        await #expect(throws: ClusterError.self) { try await correct("good") }
        try await correct("bad")
        await #expect(throws: ClusterError.self) { try await correct("bad") }
        #expect(try await cluster[2].group("bad", within: .seconds(40)).users("note") == [nil])
      })
  }

  @Test("An import prepares each replica again, and a tenant's first write does not")
  func preparationAfterImport() async throws {
    let count = Guarded(0)
    try await TestCluster.runHosts(
      machine: { Old.Machine(in: $0.directory) },
      prepare: { host in
        Self.migrating(2)(host)
        host.prepareEachReplica { _, _ in count.withLock { $0 += 1 } }
      },
      body: { cluster in
        try await cluster[1].createGroup("acme")
        try await cluster.advance(by: .seconds(5))
        #expect(count.withLock { $0 } == 3)
        let path = try cluster.directory + "/dump.sql"
        let dump = "CREATE TABLE users (mail);\nINSERT INTO users VALUES ('x');\n"
        try SystemFileSystem().replaceFile(at: path, with: Array(dump.utf8))
        let task = cluster.task {
          try await cluster[1].group("acme").importDatabase(from: path, replacing: true)
        }
        #expect(try await cluster.wait(for: task))
        #expect(try await cluster[1].group("acme").users("note") == [nil])
        try await cluster.wait { count.withLock { $0 } == 6 }
      })
  }

  @Test("A preparation that imports does so once at each start")
  func importingPreparation() async throws {
    let (path, results) = (Guarded(""), Guarded<[Bool]>([]))
    try await TestCluster.runHosts(
      machine: { Old.Machine(in: $0.directory) }, servers: 1,
      prepare: { host in
        Self.migrating(1)(host)
        host.prepareEachReplica {
          let isImported = try await $1.importDatabase(from: path.withLock { $0 }, replacing: true)
          results.withLock { $0.append(isImported) }
        }
      },
      body: { cluster in
        let file = try cluster.directory + "/dump.sql"
        try SystemFileSystem().replaceFile(at: file, with: Array("CREATE TABLE other (a);\n".utf8))
        path.withLock { $0 = file }
        try await cluster[1].createGroup("acme")
        #expect(try await cluster[1].group("acme").users("mail") == [])
        #expect(results.withLock { $0 } == [true, false])
      })
  }

  @Test(
    "A host migrates four tenants at a time, first those with a query, and waits for none for ever")
  func turns() async throws {
    final class Tenant: Sendable {}
    try await TestCluster.runHosts(
      machine: { First.Machine(in: $0.directory) }, servers: 1,
      body: {
        cluster in
        let (turns, tenants) = (MigrationTurns(), (0..<8).map { _ in Tenant() })
        let begun = Guarded<[(number: Int, end: Promise<Void>)]>([])
        func numbers() async throws -> [Int] {
          try await cluster.advance(by: .seconds(1))
          return begun.withLock { $0.map(\.number) }
        }
        for (number, tenant) in tenants.enumerated() {
          _ = cluster.task {
            let end = await turns.begin(for: tenant, isUrgent: false, on: cluster.clock)
            begun.withLock { $0.append((number, end)) }
          }
          _ = try await numbers()
        }
        turns.hurry(tenants[6])
        begun.withLock { $0[0].end }.fulfill(())
        #expect(try await numbers() == [0, 1, 2, 3, 6])
        try await cluster.advance(by: .seconds(60))
        #expect(try await numbers() == [0, 1, 2, 3, 6, 4, 5, 7])
      })
  }

  @Test("A preparation that fails after a long time pauses for ten times as long")
  func longPreparation() async throws {
    let count = Guarded(0)
    try await TestCluster.runHosts(
      machine: { Old.Machine(in: $0.directory) }, servers: 1,
      prepare: { host in
        host.prepareEachReplica { _, tenant in
          count.withLock { $0 += 1 }
          await tenant.node.clock.sleep(for: .seconds(10))
          throw SQLiteError(.constraint, "UNIQUE")
        }
      },
      body: { cluster in
        try await cluster[1].createGroup("acme")
        try await cluster.advance(by: .seconds(100))
        #expect(count.withLock { $0 } == 1)
      })
  }
}
#endif
