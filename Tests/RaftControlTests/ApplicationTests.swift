import RaftCommandLine
import RaftConcurrency
import RaftJSON
import RaftService
import TestPace
import TestServers
import Testing

@testable import raftctl

#if SQLite
import RaftSQLite
#endif

/// A text that would clear a terminal, begin a line, and reverse what follows.
private let noisy = "a\u{1B}[2J\nb\u{9B}\u{202E}é"

private struct Rejection: Error, CustomStringConvertible {
  var description: String { "rejected: \(noisy)" }
}

/// An operation that sets a timer with this name and asks for an effect.
private protocol Reminding: WriteOperation {
  init(name: String)
}

private struct Notes: ReplicatedState {
  typealias Effect = String

  struct Remind: ReplicatedOperation, Reminding {
    var name: String

    func apply(to notes: inout Notes, in step: Step<Notes>) {
      step.schedule(self, at: Timestamp(nanoseconds: 4_102_444_800_000_000_000), id: self.name)
      step.perform(self.name)
    }
  }

  /// Uses the options of effects and timers.
  struct Plan: ReplicatedOperation {
    func apply(to notes: inout Notes, in step: Step<Notes>) {
      step.schedule(self, every: .seconds(3600), id: "hourly")
      step.perform(
        "text", name: "first", queue: EffectQueue(noisy), retries: EffectRetries(attempts: 3))
    }
  }

  static let operations: Operations<Notes> = ["remind": Remind.self, "plan": Plan.self]
}

#if SQLite
private enum Tables: SQLiteApplication {
  typealias Effect = String

  struct Remind: SQLiteOperation, Reminding {
    var name: String

    func apply(to database: SQLiteDatabase, in step: Step<Tables>) throws {
      try database.migrate(["CREATE TABLE notes (name TEXT)"])
      try database.execute("INSERT INTO notes VALUES (\(self.name))")
      step.schedule(self, at: Timestamp(nanoseconds: 4_102_444_800_000_000_000), id: self.name)
      step.perform(self.name)
    }
  }

  /// Sets a timer that fails.
  struct Stumble: SQLiteOperation {
    var isTimer = false

    func apply(to database: SQLiteDatabase, in step: Step<Tables>) throws {
      if self.isTimer { throw Rejection() }
      step.schedule(Stumble(isTimer: true), at: step.now, id: "stumbles")
    }
  }

  static let migrations: SQLiteMigrations = []
  static let operations: Operations<Tables> = ["remind": Remind.self, "stumble": Stumble.self]
}
#endif

@Suite("raftctl looks into an application", .realTime, .serialized, .timeLimit(.minutes(5)))
struct ApplicationTests {
  /// Runs commands at an address, for a group or without one.
  private struct Operator {
    let address: String
    var group: String?

    /// The report of a command line, with a failure as its note.
    func callAsFunction(_ words: String...) async throws -> Report { try await self.run(words) }

    func json(_ words: String...) async throws -> JSON {
      let report = try await self.run(words + ["--format", "json"])
      try #require(report.code == .done, "\(report)")
      return try JSON(parsing: report.output)
    }

    func expect(
      _ code: ExitCode, _ note: String, from words: String...,
      sourceLocation: SourceLocation = #_sourceLocation
    ) async throws {
      let report = try await self.run(words)
      #expect(
        report.code == code && report.output.isEmpty && report.note?.contains(note) == true,
        "\(report)", sourceLocation: sourceLocation)
    }

    private func run(_ words: [String]) async throws -> Report {
      let timeout = words.contains("--timeout") ? [] : ["--timeout", "60"]
      let invocation = try Invocation(
        words + [self.address] + timeout + (self.group.map { ["--group", $0] } ?? []))
      do { return try await invocation.perform() } catch {
        return Report(note: error.message, code: error.code)
      }
    }
  }

  private static let limit = LoopbackSite.limit

  private static func text(_ json: JSON?) throws -> String {
    guard case .string(let text)? = json else { throw Rejection() }
    return text
  }

  private static func expectInert(_ table: String, lines: Int) {
    #expect(table.contains(#"a\u{1B}[2J\nb\u{009B}\u{202E}é"#), "\(table)")
    #expect(table.unicodeScalars.filter { !$0.isPrintable }.count == lines, "\(table)")
  }

  /// Tries all commands for timers and effects; `servers` are all replicas.
  private static func operate<Machine: RaftApplication, Remind: Reminding>(
    _ servers: [RaftServer<Machine>], with _: Remind.Type, by raftctl: Operator
  ) async throws where Machine.Command == AnyOperation<Remind.State>, Machine.Effect == String {
    #expect(try await raftctl("timers").output == "ID  DUE  NAME  COMMAND\n0 timers\n")
    for name in ["waits", noisy, "last"] {
      try await servers[0].write(Remind(name: name), within: Self.limit)
    }
    let timers = try await raftctl.json("timers", "--limit", "2")
    #expect(timers["count"] == 3 && timers["timers"]?[2] == nil)
    #expect(timers["timers"]?[0]?["due"] == 4_102_444_800_000_000_000)
    #expect(timers["timers"]?[0]?["command"] == #"{"remind": {"name": "waits"}}"#)
    #expect(timers["timers"]?[1]?["name"] == .string(noisy))
    let table = try await raftctl("timers", "--limit", "2").output
    #expect(table.contains("  2100-01-01T00:00:00Z  waits  "))
    #expect(table.hasSuffix("\n3 timers, 2 shown; see --limit\n"))
    Self.expectInert(table, lines: 4)

    let timer = try Self.text(timers["timers"]?[0]?["id"])
    try await raftctl.expect(.noMatch, "no pending effect", from: "effects", "remove", timer)
    #expect(try await raftctl.json("timers", "cancel", timer) == ["cancelled": .string(timer)])
    Self.expectInert(try await raftctl("timers", "cancel", noisy).output, lines: 1)
    for id in [timer, "none"] {
      try await raftctl.expect(.noMatch, "no pending timer", from: "timers", "cancel", id)
    }
    let rest = try await raftctl.json("timers")
    #expect(rest["count"] == 1 && rest["timers"]?[0]?["name"] == "last")

    let isRejecting = Guarded(true)
    try await withThrowingDiscardingTaskGroup { group in
      defer { group.cancelAll() }
      for server in servers {
        group.addTask {
          try await server.performEffects(timeout: .seconds(600)) { effect, _ in
            guard effect == noisy else { return await Promise<Void>().value() ?? () }
            if isRejecting.withLock({ $0 }) { throw Rejection() }
          }
        }
      }
      try await LoopbackSite.until { try await raftctl.json("effects")["failing"] == 1 }
      let effects = try await raftctl.json("effects")
      let (failing, waiting) = (effects["effects"]?[0], effects["effects"]?[1])
      #expect(effects["count"] == 3 && waiting?["effect"] == #""waits""#)
      #expect(waiting?["failures"] == 0 && waiting?["running"] == true)
      #expect(failing?["last_failure"] == .string("rejected: \(noisy)"))
      let table = try await raftctl("effects", "--limit", "1").output
      #expect(table.hasSuffix("\n3 effects, 1 failing, 1 shown; see --limit\n"))
      Self.expectInert(table, lines: 3)

      // Without retries, these attempts would take more than half an hour.
      let id = try Self.text(failing?["id"])
      try await LoopbackSite.until {
        #expect(try await raftctl("effects", "retry", id).output == "the effect \(id) is due\n")
        return try await servers[0].pendingEffects(within: Self.limit)[1].failureCount >= 15
      }
      let other = try Self.text(waiting?["id"])
      try await raftctl.expect(.noMatch, "no pending timer", from: "timers", "cancel", other)
      try await raftctl.expect(.noMatch, "no pending", from: "effects", "remove", "other/\(other)")
      #expect(try await raftctl.json("effects", "remove", other) == ["removed": .string(other)])
      for subcommand in ["remove", "retry"] {
        try await raftctl.expect(.noMatch, "no pending effect", from: "effects", subcommand, other)
      }
      isRejecting.withLock { $0 = false }
      try await LoopbackSite.until {
        _ = try await raftctl("effects", "retry", id)
        return try await raftctl.json("effects")["count"] == 1
      }
    }
  }

  private static func withServers<Machine: StateMachine>(
    _ count: Int, _ machine: (String) -> Machine,
    body: ([RaftServer<Machine>], Operator) async throws -> Void
  ) async throws {
    try await LoopbackCluster<RaftServer<Machine>>.run(addresses: count) { cluster in
      let servers = try await cluster.startAll {
        try await RaftServer(machine($1), at: $0, in: $1, peers: cluster.addresses) {
          ($0.allowsOperators, $0.logger) = (true, cluster.logger)
        }
      }
      let index = servers.firstIndex { !$0.node.isLeader } ?? 0
      try await body(servers, Operator(address: cluster.addresses[index]))
    }
  }

  /// The groups "a" and "b" are on the second host, and the operator asks the first one.
  private static func withGroups<Machine: StateMachine>(
    _ machine: @escaping @Sendable (String) -> Machine,
    body: (RaftHost<Machine>, Operator) async throws -> Void
  ) async throws {
    try await LoopbackCluster<RaftHost<Machine>>.run(addresses: 2) { cluster in
      let hosts = try await cluster.startHosts {
        machine($0.directory)
      } configure: {
        $0.server.allowsOperators = true
      }
      for name in ["a", "b"] { try await hosts[1].createGroup(name, on: [2], within: Self.limit) }
      try await body(hosts[1], Operator(address: cluster.addresses[0], group: "a"))
    }
  }

  @Test("Timers and effects of servers in memory, also without a majority")
  func servers() async throws {
    try await Self.withServers(2) { _ in
      Notes()
    } body: { servers, raftctl in
      try await Self.operate(servers, with: Notes.Remind.self, by: raftctl)
      try await raftctl.expect(.failed, "keeps no state in SQLite", from: "query", "SELECT 1")
      try await raftctl.expect(.failed, "has no groups", from: "timers", "--group", "a")
      await servers.first { $0.member.address != raftctl.address }?.shutdown()
      #expect(try await raftctl("timers", "--timeout", "1").code == .failed)
      #expect(try await raftctl.json("timers", "--local")["count"] == 1)
    }
    try await Self.withServers(1) { _ in
      Sum()
    } body: { _, raftctl in
      for command in ["timers", "effects"] {
        try await raftctl.expect(.failed, "Sum is not a RaftApplication", from: command)
      }
    }
  }

  @Test("Queues, limits of attempts and intervals are shown")
  func options() async throws {
    try await Self.withServers(1) { _ in
      Notes()
    } body: { servers, raftctl in
      try await servers[0].write(Notes.Plan(), within: Self.limit)
      let effects = try await raftctl.json("effects")
      #expect(
        effects["queues"] == [
          ["name": .string(noisy), "count": 1, "running": 0, "failing": 0, "given_up": 0]
        ])
      #expect(
        effects["effects"]?[0]?["attempts_max"] == 3 && effects["effects"]?[0]?["name"] == "first")
      let table = try await raftctl("effects").output
      #expect(table.hasPrefix("QUEUE") && table.contains("0 of 3"))
      Self.expectInert(table, lines: 6)
      #expect(try await raftctl.json("timers")["timers"]?[0]?["interval"] == 3_600_000_000_000)
      #expect(try await raftctl("timers").output.contains("EVERY"))
    }
  }

  @Test("Timers and effects of a group in memory, and the effects of a whole host")
  func group() async throws {
    try await Self.withGroups { _ in
      Notes()
    } body: { host, raftctl in
      let replica = try await host.group("a", within: Self.limit)
      try await Self.operate([replica], with: Notes.Remind.self, by: raftctl)
      try await raftctl.expect(.failed, "keeps no state in SQLite", from: "query", "SELECT 1")
      try await raftctl.expect(.failed, "is on the servers 2", from: "timers", "--local")
      try await Operator(address: raftctl.address, group: "c").expect(
        .noMatch, "'c'", from: "timers")
      let whole = Operator(address: host.member.address)
      try await whole.expect(.failed, "name a group", from: "effects")
      for name in ["a", "b"] {
        let replica = try await host.group(name, within: Self.limit)
        for effect in try await replica.pendingEffects(within: Self.limit) {
          try await replica.removeEffect(effect.id, within: Self.limit)
        }
        try await replica.write(Notes.Remind(name: name), within: Self.limit)
        _ = try await replica.pendingEffects(within: Self.limit)
      }
      let all = try await whole.json("effects", "--local")
      #expect(all["count"] == 2)
      #expect(
        try (0...1).map { try Self.text(all["effects"]?[$0]?["id"]).prefix(2) } == ["a/", "b/"])
    }
  }

  #if SQLite
  /// Tries queries on the table that ``operate(_:with:by:)`` has filled.
  private static func query(by raftctl: Operator) async throws {
    let values = try await raftctl(
      "query", "SELECT 1 AS i, 0.5 AS r, 9e999 AS f, NULL AS n, x'00ff' AS b", "--format", "json")
    #expect(
      values.output
        == #"{"columns":["i","r","f","n","b"],"rows":[[1,0.5,"inf",null,{"hex":"00ff"}]],"truncated":false}"#
        + "\n")
    Self.expectInert(try await raftctl("query", "SELECT * FROM notes").output, lines: 5)
    #expect(try await raftctl("query", "SELECT * FROM notes WHERE 0").output == "name\n0 rows\n")
    let long = "SELECT count(*) FROM notes /* \(String(repeating: "x", count: 100_000)) */"
    #expect(try await raftctl.json("query", long)["rows"] == [[3]])

    let endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT"
    #expect(
      try await raftctl("query", "\(endless) i FROM n; -- all", "--limit", "2").output
        == "i\n1\n2\nmore than 2 rows, 2 shown; see --limit\n")
    let wide = try await raftctl("query", "\(endless) zeroblob(1000000) FROM n").output
    #expect(wide.count < 2000 && wide.hasSuffix("4 shown; the rest does not fit into a response\n"))
    try await raftctl.expect(.failed, "select less", from: "query", "SELECT zeroblob(5000000)")
    try await raftctl.expect(
      .failed, "timeout", from: "query", "\(endless) count(*) FROM n", "--timeout", "1")
    for (sql, reason) in [
      ("DELETE FROM notes", "can only read"), ("SELECT 1; DROP TABLE notes", "can only read"),
      ("CREATE TEMP TABLE t (x)", "can only read"), ("PRAGMA user_version = 1", "not allowed"),
      ("SELECT 1; SELECT 2", "one statement"), ("", "one statement"),
      ("\(endless) i FROM n; SELECT 2", "one statement"),
      ("\(endless) i FROM n; DELETE FROM notes", "can only read"),
      ("SELECT * FROM \"\(noisy)\"", #"no such table: a\u{1B}"#),
    ] {
      try await raftctl.expect(.failed, reason, from: "query", sql)
    }
    #expect(
      try await raftctl.json("query", "SELECT count(*) FROM notes", "--limit", "1")["rows"] == [[3]]
    )
  }

  @Test("Timers, effects and queries of servers on SQLite")
  func serversOnSQLite() async throws {
    try await Self.withServers(2) {
      Tables.Machine(in: $0)
    } body: { servers, raftctl in
      try await Self.operate(servers, with: Tables.Remind.self, by: raftctl)
      try await Self.query(by: raftctl)
      try await raftctl.expect(
        .failed, "no migrations are declared", from: "migrate", "--after", "DELETE FROM notes")
      try await servers[0].write(Tables.Stumble(), within: Self.limit)
      try await LoopbackSite.until { try await raftctl.json("timers")["failing"] == 1 }
      let failing = try await raftctl.json("timers")["timers"]?[0]
      #expect(failing?["last_failure"] == .string("\(Rejection())") && failing?["failures"] != 0)
      let table = try await raftctl("timers").output
      #expect(table.contains("LAST FAILURE") && table.hasSuffix("\n2 timers, 1 failing\n"))
      Self.expectInert(table, lines: 4)
      _ = try await raftctl.json("timers", "cancel", "stumbles")
      #expect(try await raftctl.json("timers")["failing"] == 0)
      await servers.first { $0.member.address != raftctl.address }?.shutdown()
      #expect(try await raftctl("query", "SELECT 1", "--timeout", "1").code == .failed)
      #expect(try await raftctl.json("query", "SELECT 1", "--local")["rows"] == [[1]])
    }
  }

  @Test("A migration that fails is run after the SQL that lets it succeed")
  func migration() async throws {
    try await Self.withServers(1) {
      let machine = Tables.Machine(in: $0)
      machine.store.declare(["CREATE INDEX names ON notes (name)"])
      return machine
    } body: { _, raftctl in
      try await raftctl.expect(.failed, "migration 1: no such table", from: "migrate")
      let long = "CREATE TABLE notes (name) /* \(String(repeating: "x", count: 100_000)) */"
      #expect(try await raftctl.json("migrate", "--after", long) == ["done": true])
      #expect(try await raftctl("migrate").output == "done\n")
      try await raftctl.expect(
        .failed, "no pending", from: "migrate", "--after", "DROP TABLE notes")
    }
  }

  @Test("Timers, effects and queries of a group on SQLite")
  func groupOnSQLite() async throws {
    try await Self.withGroups {
      Tables.Machine(in: $0)
    } body: { host, raftctl in
      let replica = try await host.group("a", within: Self.limit)
      try await Self.operate([replica], with: Tables.Remind.self, by: raftctl)
      try await Self.query(by: raftctl)
      try await Operator(address: raftctl.address, group: "b")
        .expect(.failed, "no such table", from: "query", "SELECT * FROM notes")
    }
  }
  #endif
}
