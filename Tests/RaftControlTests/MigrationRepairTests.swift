#if SQLite
import RaftCommandLine
import RaftJSON
import RaftSQLite
import RaftService
import TestPace
import TestServers
import Testing

@testable import raftctl

private enum Coupons: SQLiteApplication {
  struct Run: SQLiteOperation {
    let text: String

    func apply(to database: SQLiteDatabase, in step: Step<Coupons>) throws {
      try database.execute(SQL(text: self.text))
    }
  }

  static let migrations: SQLiteMigrations = []
  static let operations: Operations<Coupons> = ["run": Run.self]

  /// The machine of a build with these steps.
  static func machine(in directory: String, declaring steps: [String]) -> Machine {
    let machine = Machine(in: directory)
    machine.store.declare(SQLiteMigrations(steps))
    return machine
  }
}

@Suite("raftctl repairs edited migrations", .realTime, .serialized, .timeLimit(.minutes(5)))
struct MigrationRepairTests {
  private typealias Host = RaftHost<Coupons.Machine>
  private typealias Server = RaftServer<Coupons.Machine>

  private static let limit: Duration = LoopbackSite.limit
  private static let former: String = "CREATE TABLE coupons (\n  code\n)"
  private static let edited: String = "CREATE TABLE coupons (\n  code, cents\n)"
  private static let correction: String = "ALTER TABLE coupons ADD cents"
  private static let insertion = Coupons.Run(text: "INSERT INTO coupons (code) VALUES ('a')")
  private static let update = Coupons.Run(text: "UPDATE coupons SET cents = 5")

  /// The report of the command with these words, with a failure as its note.
  private static func repair(_ words: String...) async throws -> Report {
    try await Self.run(["migrate", "repair"] + words)
  }

  private static func run(_ words: [String]) async throws -> Report {
    let invocation = try Invocation(words)
    do { return try await invocation.perform() } catch {
      return Report(note: error.message, code: error.code)
    }
  }

  /// Runs the command that a report ends with, as a shell would split it.
  private static func follow(_ report: Report) async throws -> Report {
    let line: Substring = try #require(report.output.split(separator: "\n").last)
    let words: [String] = line.split(separator: "'").enumerated().flatMap { index, part in
      index.isMultiple(of: 2) ? part.split(separator: " ").map(String.init) : [String(part)]
    }
    try #require(words.first == "raftctl", "\(report)")
    return try await Self.run(Array(words.dropFirst()))
  }

  /// Starts the only server of the cluster with a build that has these steps.
  private static func start(_ steps: [String], in cluster: LoopbackCluster<Server>) async throws
    -> Server
  {
    let address: String = cluster.addresses[0]
    let machine: Coupons.Machine = Coupons.machine(in: cluster.directory, declaring: steps)
    let server = try await Server(machine, at: address, in: cluster.directory, peers: [address]) {
      $0.allowsOperators = true
      $0.logger = cluster.logger
    }
    cluster.launch(server, as: 0)
    return server
  }

  /// Restarts the server with steps that differ, and waits until its status advises the repair.
  private static func replace(with steps: [String], in cluster: LoopbackCluster<Server>)
    async throws -> Server
  {
    try await cluster.stop(0)
    let server: Server = try await Self.start(steps, in: cluster)
    try await LoopbackSite.until {
      try await Self.run(["status", cluster.addresses[0]]).output.contains(
        "'raftctl migrate repair'")
    }
    return server
  }

  @Test("The SQL of a repair runs as a migration, so it can rebuild a table but leave no orphans")
  func rebuild() async throws {
    try await LoopbackCluster<Server>.run(addresses: 1) { cluster in
      let address: String = cluster.addresses[0]
      let orders: String = "CREATE TABLE orders (code REFERENCES coupons ON DELETE CASCADE)"
      let rows = Coupons.Run(
        text: "INSERT INTO coupons VALUES ('a'); INSERT INTO orders VALUES ('a')")
      try await Self.start(["CREATE TABLE coupons (code PRIMARY KEY)", orders], in: cluster)
        .write(rows, within: Self.limit)
      _ = try await Self.replace(
        with: ["CREATE TABLE coupons (code TEXT PRIMARY KEY)", orders], in: cluster)
      let failed: Report = try await Self.follow(
        Self.repair(address, "--after", "DROP TABLE coupons"))
      #expect(failed.code == .failed && failed.output.contains("leaves rows without a parent"))
      let rebuild: String =
        "CREATE TABLE copy (code TEXT PRIMARY KEY); INSERT INTO copy SELECT * FROM coupons; "
        + "DROP TABLE coupons; ALTER TABLE copy RENAME TO coupons"
      let done: Report = try await Self.follow(Self.repair(address, "--after", rebuild))
      #expect(done.output.hasSuffix("\n1 database repaired\n"))
      let found: Report = try await Self.run([
        "query", "SELECT 'kept ' || code FROM orders", address,
      ])
      #expect(found.output.contains("kept a"), "\(found)")
    }
  }

  @Test("Pending steps are shown, and a step that has run is never among them")
  func pending() async throws {
    try await LoopbackCluster<Server>.run(addresses: 1) { cluster in
      let address: String = cluster.addresses[0]
      let seed: String = "INSERT INTO coupons (code) VALUES ('first')"
      try await Self.start([Self.former, seed], in: cluster).write(
        Self.insertion, within: Self.limit)
      _ = try await Self.replace(
        with: [Self.former, Self.correction, seed + " -- moved"], in: cluster)
      let refused: Report = try await Self.repair(address, "--after", Self.correction)
      #expect(
        refused.note?.contains("migration 2 is migration 3 of this build") == true, "\(refused)")
      #expect(refused.note?.contains("move it back, and append the new one") == true)
      let server: Server = try await Self.replace(
        with: [Self.former.lowercased(), seed, Self.correction], in: cluster)
      let shown: Report = try await Self.repair(address)
      #expect(shown.output.contains("migration 3 is pending, and the repair runs it"), "\(shown)")
      #expect(shown.output.contains("\n  \(Self.correction)\n"))
      let json = try JSON(parsing: try await Self.repair(address, "--format", "json").output)
      #expect(json["databases"]?[0]?["pending"]?[0]?["lines"] == ["ALTER TABLE coupons ADD cents"])
      #expect(try await Self.follow(shown).output.hasSuffix("\n1 database repaired\n"))
      try await server.write(Self.update, within: Self.limit)
    }
  }

  @Test("A server shows the difference, and changes nothing without the code for it")
  func server() async throws {
    try await LoopbackCluster<Server>.run(addresses: 1) { cluster in
      let address: String = cluster.addresses[0]
      try await Self.start([Self.former], in: cluster).write(Self.insertion, within: Self.limit)
      let server: Server = try await Self.replace(with: [Self.edited], in: cluster)
      let plain: Report = try await Self.repair(address)
      #expect(plain.output.contains("migration 1, from line 2\n-   code\n+   code, cents\n\n"))
      let code = String(try #require(plain.output.split(whereSeparator: \.isWhitespace).last))
      let other: Report = try await Self.repair(address, "--after", "SELECT 1", "--confirm", code)
      #expect(other.code == .failed && other.note?.contains("nothing was changed") == true)
      let failed: Report = try await Self.follow(Self.repair(address, "--after", "DROP TABLE t"))
      #expect(failed.code == .failed && failed.output.contains("no such table: t"))
      #expect(try await Self.repair(address) == plain)

      let shown: Report = try await Self.repair(address, "--after", Self.correction)
      #expect(try await Self.follow(shown).output.hasSuffix("\n1 database repaired\n"))
      try await server.write(Self.update, within: Self.limit)
      try await server.waitUntilReady(within: Self.limit)
      #expect(
        try await Self.follow(shown)
          == Report(output: "No applied migration differs in 1 database.\n"))
    }
  }

  @Test("One group or all are repaired through any host, unless the hosts' builds differ")
  func groups() async throws {
    try await LoopbackCluster<Host>.run(addresses: 2) { cluster in
      let address: String = cluster.addresses[0]
      func start(_ steps: [String]) async throws -> [Host] {
        await cluster.stopAll()
        return try await cluster.startHosts { replica in
          let isFirst: Bool = replica.directory.hasPrefix("\(cluster.directory)/0")
          return Coupons.machine(in: replica.directory, declaring: [steps[isFirst ? 0 : 1]])
        } configure: {
          $0.server.allowsOperators = true
        }
      }
      var hosts: [Host] = try await start([Self.former, Self.former])
      let owners: [String: Int] = ["a": 0, "b": 1, "c": 1, "new": 0]
      func write(_ operation: Coupons.Run, in name: String) async throws {
        let host: Host = hosts[owners[name] ?? 0]
        try await host.createGroup(name, on: [host.member.id], within: Self.limit)
        try await host.group(name, within: Self.limit).write(operation, within: Self.limit)
      }
      for name in ["a", "b", "c"] { try await write(Self.insertion, in: name) }
      hosts = try await start([Self.edited, Self.former])
      try await write(Self.insertion, in: "new")
      #expect(try await Self.repair(address).note?.contains("declare different migrations") == true)

      hosts = try await start([Self.edited, Self.edited])
      let all: Report = try await Self.repair(address, "--after", Self.correction)
      #expect(all.output.hasPrefix("In 'a', 'b', 'c', applied (-)"), "\(all)")
      let one: Report = try await Self.repair(address, "--group", "b", "--after", Self.correction)
      #expect(try await Self.follow(one).output.hasSuffix("\n1 database repaired\n"))
      #expect(
        try await Self.repair(address, "--group", "b").output
          == "No applied migration in 'b' differs from those of \(cluster.addresses[1]).\n")
      #expect(try await Self.follow(all).code == .failed)
      #expect(try await Self.repair(address, "--group", "none").code == .noMatch)
      let json = try JSON(parsing: try await Self.repair(address, "--format", "json").output)
      #expect(json["databases"]?[0]?["differences"]?[0]?["declared"] == ["  code, cents"])
      #expect(json["databases"]?[1]?["differences"] == [])
      let rest: Report = try await Self.repair(address, "--after", Self.correction)
      #expect(try await Self.follow(rest).output.hasSuffix("\n2 databases repaired\n"))
      for name in owners.keys { try await write(Self.update, in: name) }
    }
  }

  @Test("The address is that of one server, since its build decides")
  func oneAddress() {
    #expect(throws: UsageError.self) { try Invocation(["migrate", "repair", "a:1,b:1"]) }
  }
}
#endif
