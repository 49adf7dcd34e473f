// The application of check-application-upgrade. It rejects nothing, so it shows what is applied twice.
import Glibc
import RaftHTTP
import RaftService

#if SQLITE
import RaftSQLite

/// The released build migrates by an operation; today's declares its migrations, and has one more.
enum Reminders: SQLiteApplication {
  typealias Event = String
  typealias Effect = String

  static let firstStep = "CREATE TABLE fired (name TEXT)"
  #if TODAY
  // The released build writes `Migrate` at each start.
  static let operations: Operations<Reminders> = [
    "add": Add.self, "fire": InternalOperation<Fire>.self, "list": List.self,
    "migrate": InternalOperation<Migrate>.self,
  ]
  static let migrations: SQLiteMigrations = [firstStep, "ALTER TABLE fired ADD note TEXT"]
  static let condition: SQL = "note IS NULL"
  #else
  static let operations: Operations<Reminders> = [
    "add": Add.self, "fire": Fire.self, "list": List.self, "migrate": Migrate.self,
  ]
  static let condition: SQL = "true"
  #endif
}

typealias Machine = Reminders.Machine

struct Migrate: SQLiteOperation {
  var steps = [Reminders.firstStep]

  func apply(to database: SQLiteDatabase, in step: Step<Reminders>) throws {
    try database.migrate(self.steps)
  }
}

extension Add: SQLiteOperation {
  func apply(to database: SQLiteDatabase, in step: Step<Reminders>) { self.schedule(in: step) }
}

extension Fire: SQLiteOperation {
  func apply(to database: SQLiteDatabase, in step: Step<Reminders>) throws {
    _ = try List().run(on: database)
    try database.execute("INSERT INTO fired (name) VALUES (\(self.fire(in: step)))")
  }
}

struct List: SQLiteQuery {
  typealias State = Reminders

  func run(on database: SQLiteDatabase) throws -> [String] {
    try database.query("SELECT name FROM fired WHERE \(Reminders.condition) ORDER BY rowid")
  }
}
#else
struct Reminders: ReplicatedState {
  typealias Event = String
  typealias Effect = String

  static let operations: Operations<Reminders> = [
    "add": Add.self, "fire": Fire.self, "list": List.self,
  ]
  var fired: [String] = []
}

typealias Machine = Reminders

extension Add: ReplicatedOperation {
  func apply(to reminders: inout Reminders, in step: Step<Reminders>) { self.schedule(in: step) }
}

extension Fire: ReplicatedOperation {
  func apply(to reminders: inout Reminders, in step: Step<Reminders>) {
    reminders.fired.append(self.fire(in: step))
  }
}

struct List: ReplicatedQuery {
  func run(on reminders: Reminders) -> [String] { reminders.fired }
}
#endif

struct Add {
  var name: String

  func schedule(in step: Step<Reminders>) {
    // With few different times, no backlog after a failover ends the rollback.
    let due = Timestamp(secondsSince1970: (step.now.secondsSince1970 + 2).rounded(.up))
    step.schedule(Fire(name: self.name, due: due), at: due)
  }
}

struct Fire {
  var name: String
  var due: Timestamp

  /// Returns the line for the state.
  func fire(in step: Step<Reminders>) -> String {
    step.publish(self.name)
    step.perform(self.name)
    return step.now < self.due ? "\(self.name) is early" : self.name
  }
}

@main struct Program {
  /// Usage: `PROGRAM PEERS DIRECTORY serve ID ADDRESS API`, or `… write|subscribe|list NAME`.
  static func main() async throws {
    let words = CommandLine.arguments
    let (peers, work, name) = (words[1].split(separator: ",").map(String.init), words[2], words[4])
    guard words[3] != "serve" else {
      return try await Self.serve(name, at: words[5], api: words[6], in: work, peers: peers)
    }
    let client = try RaftClient<Machine>(peers)
    switch words[3] {
    case "write":
      async let reading: Void = Self.read(with: client, until: "\(work)/enough")
      for number in 1... {
        guard access("\(work)/enough", F_OK) != 0 else { break }
        try await client.write(Add(name: "\(name)-\(number)"), within: .seconds(60))
        Self.append("\(name)-\(number)", to: "\(work)/acknowledged")
        try await Task.sleep(for: .milliseconds(30))
      }
      try await reading
    case "subscribe":
      for try await (event, _) in client.events(after: .start) {
        Self.append(event, to: "\(work)/events-\(name)")
      }
    default:
      for line in try await client.read(List(), within: .seconds(60)) { print(line) }
    }
    await client.close()
  }

  /// Sends concurrent queries until the file exists; the list only grows, so none may lack a line of an earlier one.
  static func read(with client: RaftClient<Machine>, until path: String) async throws {
    var known: [String] = []
    while access(path, F_OK) != 0 {
      let lists: [[String]] = try await withThrowingTaskGroup(of: [String].self) { group in
        for _ in 0..<4 { group.addTask { try await client.read(List(), within: .seconds(60)) } }
        return try await group.reduce(into: []) { $0.append($1) }
      }
      precondition(lists.allSatisfy { $0.starts(with: known) }, "a query has missed a write")
      known = lists.max { $0.count < $1.count } ?? known
      try await Task.sleep(for: .milliseconds(100))
    }
  }

  static func serve(_ id: String, at address: String, api: String, in work: String, peers: [String])
    async throws
  {
    let directory = "\(work)/data-\(id)"
    #if SQLITE
    let machine = Machine(in: directory)
    #else
    let machine = Machine()
    #endif
    let server = try await RaftServer(machine, at: address, in: directory, peers: peers) {
      $0.allowsClients = true
      ($0.configuration.snapshotAfter, $0.configuration.entriesKept) = (40, 5)
      $0.configuration.entriesKeptForPeers = 5
    }
    try await server.runUntilTerminated {
      #if SQLITE && !TODAY
      // A server that catches up by a snapshot cannot see whether its write is in there.
      while true {
        do {
          try await server.write(Migrate(), within: .seconds(60))
          break
        } catch let error as ClusterError where error.kind == .outcomeUnknown {}
      }
      #endif
      // Like any service, it takes requests only after its migration.
      let port = try await HTTPServer.bind(to: api) { request in
        do {
          try await server.waitUntilReady(within: .seconds(1))
          if request.path == "/lead" { try await server.transferLeadership(to: server.node.id) }
          return .text(try await server.read(List()).map { "\($0)\n" }.joined())
        } catch {
          return .text("\(error)\n", .serviceUnavailable)
        }
      }
      defer { withExtendedLifetime(port) {} }
      try await server.performEffects { name, id in
        // Some effects are under way whenever a leader stops.
        try await Task.sleep(for: .milliseconds(100))
        Self.append("\(name) \(id)", to: "\(work)/effects")
      }
    }
  }

  static func append(_ line: String, to path: String) {
    guard let file = fopen(path, "a") else { fatalError("cannot open \(path)") }
    fputs("\(line)\n", file)
    fclose(file)
  }
}
