#if SQLite
import RaftConcurrency
import RaftSQLite
import RaftTesting
import TestServers
import Testing

@testable import RaftCluster

@Suite("The guarantees of keys, locks and queries on SQLite")
struct SQLiteGuaranteeTests {
  @Test("A retry gets the first error, although the statement would now succeed")
  func firstError() async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      try await cluster[1].execute("CREATE TABLE t (x UNIQUE); INSERT INTO t VALUES (1)")
      for id in cluster.ids {
        let error = await #expect(throws: SQLiteError.self) {
          try await cluster[id].execute("INSERT INTO t VALUES (1)", key: "k")
        }
        #expect(error?.constraint == .unique)
        try await cluster[id].execute("DELETE FROM t")
      }
    }
  }

  @Test("The retry of a failed statement whose error was not kept does not say that it took effect")
  func discardedError() async throws {
    try await TestCluster.run(
      machine: { SQLMachine(in: $0) }, servers: 1,
      body: { cluster in
        let server = try await cluster.leader
        try await server.execute("CREATE TABLE t (x)")
        // In place of 64 MiB.
        try await server.read { _ in server.forwarding.applier.state.keys.largeBytesMax = 4096 }
        let name = String(repeating: "x", count: 200)
        let failing = SQL(text: "INSERT INTO \(name) VALUES (1)")
        await #expect(throws: SQLiteError.self) { try await server.execute(failing, key: "k") }
        for number in 0..<30 { try await server.execute("SELECT \(name)", key: "\(number)") }

        let error = await #expect(throws: ClusterError.self) {
          try await server.execute(failing, key: "k")
        }
        #expect(error?.kind == .responseDiscarded)
        #expect(error?.message.contains("took effect") == false)
      })
  }

  @Test("A lease is extended behind long work, also beside a member that is down since the start")
  func memberDown() async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      try await cluster[1].execute("CREATE TABLE t (x)")
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids.dropLast() { try await cluster.restart(id) }

      let leader = try await cluster.leader
      try await leader.withLock("job") { _ in
        let holders = try await leader.coordination.holders(of: "job")
        let holder = try #require(holders.first)
        // What a holder sends while its renewal waits behind long work.
        let request = LeaseExtension(
          cluster: leader.node.metrics.cluster, name: "job", claim: holder.claim,
          lease: .seconds(15), isBusy: true)
        let call = cluster.task { await leader.forwarding.respond(to: request) }
        let isExtended = try await cluster.wait(for: call)
        #expect(isExtended)
      }
    }
  }

  @Test("A query sees one state in all its statements, although a write comes between them")
  func oneState() async throws {
    let log = try ChangeLog()
    try log.execute("CREATE TABLE t AS SELECT 1 AS x")
    let (store, begun, gate) = (log.follower.machine.store, Promise<Void>(), Monitor(false))
    let query = Task {
      defer { begun.fulfill(()) }
      return try await store.query(within: .seconds(600)) { database in
        let first = try database.query("SELECT x FROM t", as: Int.self)
        begun.fulfill(())
        _ = gate.wait { $0 ? true : nil }
        return try first + database.query("SELECT x FROM t", as: Int.self)
      }
    }
    await begun.wait()
    do {
      defer {
        gate.withLock { $0 = true }
        gate.wake()
      }
      try log.execute("UPDATE t SET x = 2")
      #expect(try await log.rows("SELECT x FROM t") == [[.integer(2)]])
    }
    #expect(try await query.value == [1, 1])
  }
}
#endif
