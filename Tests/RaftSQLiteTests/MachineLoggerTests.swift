#if SQLite
import RaftConcurrency
import RaftTesting
import Testing

@testable import RaftSQLite

@Suite("The log output of a SQLite machine")
struct MachineLoggerTests {
  private static let message: String = "SQL commands now run only on the leader"
  private let records: Guarded<[NodeLogger.Record]> = Guarded([])

  private var logger: NodeLogger {
    NodeLogger(level: .notice) { [records] record in
      if record.message == Self.message { records.withLock { $0.append(record) } }
    }
  }

  private func values(of field: String) -> Set<String?> {
    self.records.withLock { Set($0.map { $0.fields[field] }) }
  }

  @Test("It goes through the logger of its server")
  func server() async throws {
    try await TestCluster.run(
      machine: { SQLMachine(in: $0) }, configure: { $1.logger = self.logger },
      body: { cluster in
        try await cluster[1].execute("CREATE TABLE t (x)")
        try await cluster.advance(by: .seconds(5))
        #expect(self.values(of: "node") == ["1", "2", "3"])
        #expect(!cluster.logRecords.contains { $0.message == Self.message })
      })
  }

  @Test("It names the group, also through the machine's own logger", arguments: [false, true])
  func host(hasOwnLogger: Bool) async throws {
    try await TestCluster.runHosts {
      SQLMachine(in: $0.directory, logger: hasOwnLogger ? self.logger : .forMachines)
    } configure: {
      if !hasOwnLogger { $1.server.logger = self.logger }
    } body: { cluster in
      try await cluster[1].createGroup("acme")
      try await cluster[1].group("acme").execute("CREATE TABLE t (x)")
      try await cluster.advance(by: .seconds(5))
      #expect(self.values(of: "group") == ["acme"])
    }
  }
}
#endif
