#if SQLite
import RaftSQLite
import RaftService

/// The counter as a row in SQLite, beside a table of which only the newest row stays.
enum SQLiteCounter: SQLiteApplication {
  typealias Event = Int
  typealias Effect = Delivery

  struct Apply: SQLiteOperation {
    typealias Failure = Rejection

    let request: Request

    func apply(to database: SQLiteDatabase, in step: Step<SQLiteCounter>) throws -> Int {
      try self.request.act(in: step, count: Self(request: .count))
      try database.execute("UPDATE counter SET count = count + 1")
      return try Read().run(on: database)
    }
  }

  /// Inserts a note and deletes the older ones; it violates a constraint if the note exists.
  struct ReplaceNote: SQLiteOperation {
    let number: Int

    func apply(to database: SQLiteDatabase, in step: Step<SQLiteCounter>) throws {
      try database.execute("INSERT INTO notes VALUES (\(self.number), hex(randomblob(40)))")
      try database.execute("DELETE FROM notes WHERE number < \(self.number)")
    }
  }

  struct Read: SQLiteQuery {
    typealias State = SQLiteCounter

    func run(on database: SQLiteDatabase) throws -> Int {
      try database.query("SELECT count FROM counter", as: Int.self)[0]
    }
  }

  static let operations: Operations<Self> = [
    "apply": Apply.self, "replaceNote": ReplaceNote.self, "read": Read.self,
  ]
  static let migrations: SQLiteMigrations = [
    "CREATE TABLE counter (count INTEGER); INSERT INTO counter VALUES (0)",
    "CREATE TABLE notes (number INTEGER PRIMARY KEY, text TEXT UNIQUE)",
  ]
}

extension SQLiteMachine<AnyOperation<SQLiteCounter>>: CounterMachine {
  static func ownActivities(on deployment: some Deployment<SQLiteCounter.Machine>) -> [Activity] {
    [deployment.sql]
  }

  /// On so small a disk, a database limits its write-ahead log to a few dozen pages.
  static var diskCapacity: Int? { 4 << 20 }

  static func make(in directory: String) -> Self { Self(in: directory, logger: .discarding) }

  static func command(_ request: Request) -> AnyOperation<SQLiteCounter> {
    AnyOperation(SQLiteCounter.Apply(request: request))
  }

  static func count(in response: SQLiteResponse<OperationResult>) throws -> Int {
    try OperationResult.get(SQLiteCounter.Apply.self, from: response)
  }

  static func count(at server: RaftServer<SQLiteCounter.Machine>, _ consistency: ReadConsistency)
    async throws -> Int
  {
    try await server.read(SQLiteCounter.Read(), consistency: consistency)
  }

  static func count(by client: RaftClient<SQLiteCounter.Machine>) async throws -> Int {
    try await client.read(SQLiteCounter.Read())
  }

  static func counts(at server: RaftServer<SQLiteCounter.Machine>) -> ObservedValues<Int> {
    server.observe(SQLiteCounter.Read())
  }
}
#endif
