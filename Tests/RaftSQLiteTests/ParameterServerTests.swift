#if SQLite
import RaftSQLite
import TestPace
import TestServers
import Testing

@Suite("Parameters and errors at a server", .realTime, .timeLimit(.minutes(5)))
struct ParameterServerTests {
  @Test("A rejected parameter writes nothing, and a retry gets the code of its error")
  func rejection() async throws {
    try await BackupSite.with { site in
      let limit = BackupSite.limit
      let machine = SQLMachine(in: site.directory("one", at: 0))
      let server = try await site.start(machine, in: "one", at: 0, of: 1) { _ in }.server
      try await server.migrate(["CREATE TABLE t (x CHECK (x > 0))"], within: limit)
      let insert: SQL = "INSERT INTO t VALUES (\(UInt64.max))"
      await #expect(throws: SQLiteError.self) { try await server.execute(insert, within: limit) }
      await #expect(throws: ClusterError.self) {
        try await server.write(SQLCommand([insert]), within: limit)
      }
      for _ in 0..<2 {
        let error = await #expect(throws: SQLiteError.self) {
          try await server.execute("INSERT INTO t VALUES (0)", key: "k", within: limit)
        }
        #expect(error?.constraint == .check)
      }
      #expect(try await server.query("SELECT count(*) FROM t", within: limit) == [0])
      await site.stopAll()
    }
  }
}
#endif
