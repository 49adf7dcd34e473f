#if SQLite
package import RaftSQLite
package import RaftService

package enum SQLiteJournal: SQLiteApplication {
  package typealias Event = JournalEntry
  package typealias Effect = JournalEntry

  struct Append: SQLiteOperation {
    typealias Failure = Rejection
    struct Outage: Error {}

    let entry: JournalEntry

    var requiredVersion: Int { self.entry.version }

    func apply(to database: SQLiteDatabase, in step: Step<SQLiteJournal>) throws -> Int {
      if let due = self.entry.due, step.now < due + .milliseconds(self.entry.outage) {
        throw Outage()
      }
      try SQLiteJournal.checkBuild(against: database)
      let number = try database.query("SELECT count(*) + 1 FROM journal", as: Int.self)[0]
      let new = self.entry.applied(as: number, in: step, operation: Self.init(entry:))
      try database.execute(
        """
        INSERT INTO journal VALUES
        (\(number), \(new.kind.rawValue), \(new.write), \(new.timer), \(new.delay), \(new.time),
          \(new.token), \(new.version), \(new.repeats), \(new.outage))
        """)
      if let text = self.entry.padding {
        try database.execute("INSERT INTO padding VALUES (\(text))")
      }
      guard self.entry.isRejected != true else { throw Rejection() }
      return number
    }
  }

  struct Ballast: SQLiteOperation {
    let byteCount: Int?
    let expires: Bool

    func apply(to database: SQLiteDatabase, in step: Step<SQLiteJournal>) throws -> Int {
      if self.expires { BallastExpiry.schedule(in: step) { Self(byteCount: $0, expires: false) } }
      let before = try database.query(
        "SELECT ifnull(sum(length(text)), 0) FROM padding WHERE typeof(text) = 'blob'", as: Int.self
      )
      try database.execute(
        self.byteCount.map { "INSERT INTO padding VALUES (randomblob(\($0)))" }
          ?? "DELETE FROM padding")
      return before[0]
    }
  }

  struct Obstacle: SQLiteOperation {
    let isPresent: Bool

    func apply(to database: SQLiteDatabase, in step: Step<SQLiteJournal>) throws {
      try database.execute(
        self.isPresent ? "INSERT INTO obstacles VALUES (1)" : "DELETE FROM obstacles")
    }
  }

  struct Note: SQLiteOperation {
    typealias Failure = Rejection

    let record: JobRecord

    func apply(to database: SQLiteDatabase, in step: Step<SQLiteJournal>) throws {
      let record = try self.record.applied(in: step, operation: Self.init(record:))
      try database.execute("INSERT INTO records VALUES (\(record))")
    }
  }

  struct Risk: SQLiteOperation {
    let timer: HazardousTimer

    func apply(to database: SQLiteDatabase, in step: Step<SQLiteJournal>) throws {
      self.timer.apply(in: step, operation: Self.init(timer:))
    }
  }

  struct Records: SQLiteQuery {
    typealias State = SQLiteJournal

    func run(on database: SQLiteDatabase) throws -> [JobRecord] {
      try database.query("SELECT json FROM records ORDER BY rowid")
    }
  }

  struct Read: SQLiteQuery {
    typealias State = SQLiteJournal
    let first: Int, last: Int

    func run(on database: SQLiteDatabase) throws -> [JournalEntry] {
      try SQLiteJournal.checkBuild(against: database)
      return try database.query(
        """
        SELECT *, NULL AS isUnsteady, NULL AS due, NULL AS isRejected, NULL AS padding, NULL AS hazard, NULL AS job
        FROM journal WHERE number BETWEEN \(self.first) AND \(self.last) ORDER BY number
        """,
        as: JournalEntry.self)
    }
  }

  struct Inspect: SQLiteQuery {
    typealias State = SQLiteJournal
    typealias Failure = Probe.Failure

    let probe: Probe

    func run(on database: SQLiteDatabase) throws -> Probe.Reading {
      try self.probe.result(with: Read(first: self.probe.first, last: .max).run(on: database))
    }
  }

  package static let version = 2
  /// ``machine(in:logger:)`` declares them instead, since they depend on the build.
  package static let migrations: SQLiteMigrations = []
  package static let operations: Operations<Self> = [
    "append": Append.self, "read": Read.self, "ballast": Ballast.self, "obstacle": Obstacle.self,
    "note": Note.self, "records": Records.self, "risk": Risk.self, "inspect": Inspect.self,
  ]
  private static let schema = [
    """
    CREATE TABLE journal (number INTEGER PRIMARY KEY, kind, write, timer, delay, time, token, version,
      repeats, outage)
    """, "CREATE TABLE padding (text)",
    "CREATE TABLE builds (number INTEGER PRIMARY KEY); CREATE TABLE obstacles (value)",
    "CREATE TABLE records (json)",
  ]

  /// The machine with its schema and its function, on the real disk.
  package static func machine(in directory: String, logger: NodeLogger = .forMachines) -> Machine {
    let build = Build.installed(in: directory)
    let check = SQLFunction("checkBuild", argumentCount: 1) { arguments in
      if case .integer(let count) = arguments[0], count < build.number {
        build.onFault("not migrated: build \(build.number) meets the database of build \(count)")
      }
      return .null
    }
    let machine = Machine(in: directory, functions: [check], logger: logger)
    machine.store.declare(SQLiteMigrations(Self.schema + build.migrations))
    return machine
  }

  /// Only the function knows the ``Build`` that runs it.
  private static func checkBuild(against database: SQLiteDatabase) throws {
    try database.execute("SELECT checkBuild(count(*)) FROM builds")
  }
}

extension SQLiteMachine<AnyOperation<SQLiteJournal>>: JournalMachine {
  package var fingerprint: Int { Int(truncatingIfNeeded: self.digest ?? 0) }

  package static func make(in directory: String) -> Self {
    let machine = SQLiteJournal.machine(in: directory)
    machine.store.simulateDisk { FullDisks.availableBytes(in: directory) }
    return machine
  }

  package static func ballast(_ byteCount: Int?, expires: Bool) -> AnyOperation<SQLiteJournal> {
    AnyOperation(SQLiteJournal.Ballast(byteCount: byteCount, expires: expires))
  }

  package static func obstacle(isPresent: Bool) -> AnyOperation<SQLiteJournal>? {
    AnyOperation(SQLiteJournal.Obstacle(isPresent: isPresent))
  }

  package static func command(_ entry: JournalEntry) -> AnyOperation<SQLiteJournal> {
    AnyOperation(SQLiteJournal.Append(entry: entry))
  }

  package static func command(_ record: JobRecord) -> AnyOperation<SQLiteJournal> {
    AnyOperation(SQLiteJournal.Note(record: record))
  }

  package static func command(_ timer: HazardousTimer) -> AnyOperation<SQLiteJournal> {
    AnyOperation(SQLiteJournal.Risk(timer: timer))
  }

  package static func records(by client: RaftClient<SQLiteJournal.Machine>) async throws
    -> [JobRecord]
  {
    try await client.read(SQLiteJournal.Records())
  }

  package static func records(at server: RaftServer<SQLiteJournal.Machine>) async throws
    -> [JobRecord]
  {
    try await server.read(SQLiteJournal.Records(), within: .seconds(60))
  }

  package static func number(in response: SQLiteResponse<OperationResult>) throws -> Int {
    try OperationResult.get(SQLiteJournal.Append.self, from: response)
  }

  package static func entries(
    _ numbers: ClosedRange<Int>, at server: RaftServer<SQLiteJournal.Machine>
  ) async throws -> [JournalEntry] {
    try await server.read(SQLiteJournal.Read(first: numbers.lowerBound, last: numbers.upperBound))
  }

  package static func entries(
    _ numbers: ClosedRange<Int>, by client: RaftClient<SQLiteJournal.Machine>,
    _ consistency: ReadConsistency
  ) async throws -> [JournalEntry] {
    let query = SQLiteJournal.Read(first: numbers.lowerBound, last: numbers.upperBound)
    return try await client.read(query, consistency: consistency)
  }

  package static func reading(of probe: Probe, by client: RaftClient<SQLiteJournal.Machine>)
    async throws -> Probe.Reading
  {
    try await client.read(SQLiteJournal.Inspect(probe: probe))
  }
}
#endif
