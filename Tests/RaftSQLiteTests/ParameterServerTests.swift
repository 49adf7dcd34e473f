#if SQLite
import RaftTesting
import RaftSQLite
import TestPace
import Testing

@Suite("Parameters and errors at a server", .realTime, .timeLimit(.minutes(5)))
struct ParameterServerTests {
  @Test("A rejected parameter writes nothing, and a retry gets the code of its error")
  func rejection() async throws {
    try await TestCluster.run(
      machine: { SQLMachine(in: $0) }, servers: 1,
      body: { cluster in
        let server = try cluster[1]
        try await server.migrate(["CREATE TABLE t (x CHECK (x > 0))"])
        let insert: SQL = "INSERT INTO t VALUES (\(UInt64.max))"
        await #expect(throws: SQLiteError.self) { try await server.execute(insert) }
        await #expect(throws: ClusterError.self) {
          try await server.write(SQLCommand([insert]))
        }
        for _ in 0..<2 {
          let error = await #expect(throws: SQLiteError.self) {
            try await server.execute("INSERT INTO t VALUES (0)", key: "k")
          }
          #expect(error?.constraint == .check)
        }
        #expect(try await server.query("SELECT count(*) FROM t") == [0])
      })
  }
}
#endif
