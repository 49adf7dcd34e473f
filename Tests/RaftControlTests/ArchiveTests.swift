#if SQLite
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftSQLite
import RaftServing
import TestPace
import TestServers
import Testing

@testable import raftctl

@Suite("raftctl restores a point of the archived log", .realTime, .timeLimit(.minutes(5)))
struct ArchiveTests {
  private enum Notes: SQLiteApplication {
    static let operations: Operations<Notes> = ["add": Add.self]
    static let migrations: SQLiteMigrations = ["CREATE TABLE notes (text TEXT)"]
  }

  private struct Add: SQLiteOperation {
    let text: String

    func apply(to database: SQLiteDatabase, in step: Step<Notes>) throws {
      try database.execute("INSERT INTO notes VALUES (\(self.text))")
      step.schedule(Add(text: "later"), after: .seconds(86_400))
    }
  }

  private static func run(_ words: String...) async throws -> Report {
    let invocation = try Invocation(words)
    do { return try await invocation.perform() } catch {
      return Report(note: error.message, code: error.code)
    }
  }

  /// Runs a server, and passes the directory of its backups to the body.
  private static func with<Machine: StateMachine>(
    _ machine: @escaping @Sendable (String) -> Machine,
    _ body: (RaftServer<Machine>, String) async throws -> Void
  ) async throws {
    try await LoopbackCluster<RaftServer<Machine>>.run(addresses: 1) { cluster in
      let backups = cluster.directory + "/backups"
      try SystemFileSystem().createDirectory(backups)
      let servers = try await cluster.startAll {
        try await RaftServer(machine($1), at: $0, in: $1, peers: cluster.addresses) {
          ($0.allowsOperators, $0.logger) = (true, cluster.logger)
          $0.backups = BackupSchedule(in: backups, logEvery: .milliseconds(100))
        }
      }
      try await body(servers[0], backups)
    }
  }

  /// Waits until the archive has all that the server has applied; a backup can be ahead of its log.
  private static func awaitArchive(of server: RaftServer<some StateMachine>, in backups: String)
    async
  {
    let index = await server.node.settledMetrics.committed?.index ?? 0
    while !Task.isCancelled {
      let entries = (try? await LogArchive.verify(backups))?.first?.ranges.first?.entries
      if entries?.lowerBound == 0, entries?.contains(index) == true { return }
      await server.node.clock.sleep(for: .milliseconds(50))
    }
  }

  @Test("It needs no code of an application on SQLite")
  func database() async throws {
    try await Self.with {
      Notes.Machine(in: $0)
    } _: { server, backups in
      try await server.write(Add(text: "the first note"), within: .generous)
      let index = await server.node.settledMetrics.committed?.index ?? 0
      try await server.write(Add(text: "the second note"), within: .generous)
      await Self.awaitArchive(of: server, in: backups)
      let ranges = try await Self.run("backup", "verify", backups)
      #expect(ranges.code == .done && ranges.output.contains(", entries 0 to "))
      // The server counts a round only after it has synced the files that are already visible.
      while await server.status.health?.archiveAge == nil, !Task.isCancelled {
        await server.node.clock.sleep(for: .milliseconds(50))
      }
      let status = try await Self.run("status", server.member.address, "--timeout", "120")
      #expect(status.output.contains("log archived until "))

      let (file, database) = (backups + ".backup", backups + ".sqlite")
      let report = try await Self.run(
        "backup", "replay", backups, file, "--until", "entry \(index)")
      #expect(report.output.contains("through entry \(index), last changed at 20"))
      #expect(report.output.contains("with 1 timer and 0 effects pending"))
      #expect(try await BackupInfo.verify(file).machine.contains("Notes"))
      #expect(try await Self.run("backup", "extract", file, database).code == .done)
      let text = String(decoding: try SystemFileSystem().readFile(at: database), as: UTF8.self)
      #expect(text.contains("the first note") && !text.contains("the second note"))

      #expect(
        try await Self.run("backup", "replay", backups, file).note?.contains("not in use") == true)
      let early = try await Self.run(
        "backup", "replay", backups, file + "2", "--until", "2 days ago")
      #expect(early.code == .failed && early.note?.contains("what can be restored") == true)
    }
  }

  private static func writes(_ words: String...) async throws -> (
    output: String, notes: String, code: ExitCode
  ) {
    guard case .listWrites(let subcommand) = try Invocation(["backup", "writes"] + words) else {
      throw UsageError("it is another subcommand")
    }
    var output: String = ""
    var notes: String = ""
    do throws(Failure) {
      let report: Report = try await subcommand.list(to: { output += $0 }, notes: { notes += $0 })
      return (output, notes + (report.note ?? ""), report.code)
    } catch {
      return (output, error.message, error.code)
    }
  }

  @Test("The point that is listed before a write on SQLite restores all writes before that one")
  func listing() async throws {
    try await Self.with {
      Notes.Machine(in: $0)
    } _: { server, backups in
      try await server.write(Add(text: "the first note"), within: .generous)
      try await server.write(Add(text: "the second note"), within: .generous)
      await Self.awaitArchive(of: server, in: backups)
      let table = try await Self.writes(backups, "--since", "1h ago")
      #expect(table.code == .done && table.output.hasPrefix("time "))
      #expect(table.notes.hasPrefix("the archive has all writes only through 20"))
      let row: Substring = try #require(table.output.split(separator: "\n").last)
      let cells: [Substring] = row.split(separator: " ")
      #expect(row.hasSuffix("(1 write)"))
      let json = try await Self.writes(backups, "--since", "1h ago", "--format", "json")
      #expect(json.output.contains("\"point_before\":\"\(cells[3])\""))

      let file: String = backups + ".backup"
      _ = try await Self.run("backup", "replay", backups, file, "--until", String(cells[3]))
      _ = try await Self.run("backup", "extract", file, file + ".sqlite")
      let text = String(
        decoding: try SystemFileSystem().readFile(at: file + ".sqlite"), as: UTF8.self)
      #expect(text.contains("the first note") && !text.contains("the second note"))

      let early = try await Self.writes(backups, "--since", "2h ago", "--until", "1h ago")
      #expect(early.output.isEmpty && early.notes == "the archive has no write in that range")
      #expect(try await Self.writes(backups, "--since", "1h ago", "--group", "a").code == .unusable)
    }
  }

  @Test(
    "A range that is no range of time is rejected",
    arguments: [
      [], ["--since", "end"], ["--since", "2027-01-02 09:30"],
      ["--since", "1h ago", "--until", "2h ago"], ["--since", "1h ago", "--until", "entry 3"],
    ])
  func wrongRange(options: [String]) {
    #expect(throws: UsageError.self) { try Invocation(["backup", "writes", "dir"] + options) }
  }

  @Test("An archive fails the check if its newest state is older than the given age")
  func age() async throws {
    try await Self.with { _ in
      Sum()
    } _: { server, backups in
      await Self.awaitArchive(of: server, in: backups)
      while (try? await LogArchive.verify(backups))?.first?.newestTime == nil, !Task.isCancelled {
        await server.node.clock.sleep(for: .milliseconds(50))
      }
      await server.shutdown()
      await SystemClock().sleep(for: .milliseconds(2))
      #expect(try await Self.run("backup", "verify", backups, "--max-age", "1h").code == .done)
      let old: Report = try await Self.run("backup", "verify", backups, "--max-age", "1ms")
      #expect(old.code == .failed && old.note?.hasPrefix("nothing recent") == true)
    }
  }

  @Test("For a state in memory, it names the application's call")
  func memory() async throws {
    try await Self.with { _ in
      Sum()
    } _: { server, backups in
      await Self.awaitArchive(of: server, in: backups)
      let report = try await Self.run("backup", "replay", backups, backups + ".backup")
      #expect(report.code == .failed && report.note?.contains("LogArchive.replay") == true)
    }
  }
}
#endif
