import RaftTesting
import Testing

#if SQLite
import RaftSQLite
#endif

@Suite("The first write of an idle group gets the time of the majority's clocks")
struct ClockJumpTests {
  private static func check<Machine>(
    _ hosts: TestCluster<RaftHost<Machine>>, after pause: Int,
    _ stamp: @Sendable (RaftServer<Machine>) async throws -> Timestamp
  ) async throws {
    try await hosts[1].createGroup("a")
    let leader = try await hosts.leader(of: "a")
    _ = try await stamp(leader)
    try await hosts.advance(by: .seconds(3))
    try await hosts.wait { try await hosts[1].status.awakeCount == 0 }
    let jump = Duration.seconds(4000)
    let before = hosts.now
    hosts.setClocks(offBy: jump)
    try await hosts.advance(by: .seconds(pause))
    let time = try await stamp(leader)
    #expect((jump + .seconds(pause)...jump + .seconds(pause + 1)).contains(time - before))
  }

  private struct Watch: ReplicatedState {
    struct Look: ReplicatedOperation {
      func apply(to watch: inout Watch, in step: Step<Watch>) -> Timestamp { step.now }
    }

    static let operations: Operations<Watch> = ["look": Look.self]
  }

  @Test("In memory", arguments: [1, 3], [2, 20])
  func memory(servers: Int, pause: Int) async throws {
    let machine: @Sendable (HostedReplica) -> Watch = { _ in Watch() }
    try await TestCluster.runHosts(machine: machine, servers: servers) { hosts in
      try await Self.check(hosts, after: pause) { try await $0.write(Watch.Look()) }
    }
  }

  #if SQLite
  private enum Table: SQLiteApplication {
    struct Look: SQLiteOperation {
      func apply(to database: SQLiteDatabase, in step: Step<Table>) -> Timestamp { step.now }
    }

    static let migrations: SQLiteMigrations = []
    static let operations: Operations<Table> = ["look": Look.self]
  }

  @Test("On SQLite", arguments: [1, 3], [2, 20])
  func sqlite(servers: Int, pause: Int) async throws {
    let machine: @Sendable (HostedReplica) -> Table.Machine = { Table.Machine(in: $0.directory) }
    try await TestCluster.runHosts(machine: machine, servers: servers) { hosts in
      try await Self.check(hosts, after: pause) { try await $0.write(Table.Look()) }
    }
  }
  #endif
}
