#if SQLite
import RaftSQLite
import RaftService

/// The application with its state in SQLite.
enum DatabaseApplication: SQLiteApplication {
  typealias Event = Int
  typealias Effect = Delivery

  struct Write: SQLiteOperation {
    let change: Change

    func apply(to database: SQLiteDatabase, in step: Step<DatabaseApplication>) throws -> Bool {
      var tables = Tables(database: database)
      return try self.change.apply(to: &tables, in: step)
    }
  }

  struct Read: SQLiteQuery {
    typealias State = DatabaseApplication

    private struct Row: Decodable {
      let name: String
      let value: Int
    }

    func run(on database: SQLiteDatabase) throws -> Counters {
      let rows: [Row] = try database.query(
        """
        SELECT name, value FROM counters
        UNION ALL SELECT \(Counter.rowSum.rawValue), ifnull(sum(value), 0) FROM items
        """)
      return Counters(rows.map { ($0.name, $0.value) })
    }
  }

  private struct Tables: CounterStorage {
    let database: SQLiteDatabase

    func value(of counter: Counter) throws -> Int {
      try self.database.queryFirst("SELECT value FROM counters WHERE name = \(counter.rawValue)")
        ?? 0
    }

    func add(_ amount: Int, to counter: Counter) throws {
      try self.database.execute(
        """
        INSERT INTO counters VALUES (\(counter.rawValue), \(amount))
        ON CONFLICT DO UPDATE SET value = value + excluded.value
        """)
    }

    func setRow(_ index: Int, to value: Int) throws {
      try self.database.execute("REPLACE INTO items VALUES (\(index), \(value), randomblob(100))")
    }
  }

  static let operations: Operations<Self> = ["write": Write.self, "read": Read.self]
  static let migrations: SQLiteMigrations = [
    """
    CREATE TABLE counters (name TEXT PRIMARY KEY, value INTEGER NOT NULL) WITHOUT ROWID;
    CREATE TABLE items (id INTEGER PRIMARY KEY, value INTEGER NOT NULL, padding BLOB NOT NULL)
    """
  ]
}

extension DatabaseApplication: CounterApplication {
  static func operation(_ change: Change) -> Write { Write(change: change) }

  static func server(in directory: String, _ start: ServerStart) async throws -> RaftServer<Machine>
  {
    try await RaftServer(Machine(in: directory), start)
  }

  static func host(
    at address: String, in directory: String, peers: [String],
    configure: (inout RaftHostOptions) -> Void
  ) async throws -> RaftHost<Machine> {
    try await RaftHost(
      at: address, in: directory, peers: peers, machine: { Machine(in: $0.directory) },
      configure: configure)
  }

  static func counters(at server: RaftServer<Machine>, _ consistency: ReadConsistency) async throws
    -> Counters
  {
    try await server.read(Read(), consistency: consistency)
  }

  static func counters(through client: RaftClient<Machine>) async throws -> Counters {
    try await client.read(Read())
  }

  static func observeCounters(at server: RaftServer<Machine>) -> ObservedValues<Counters> {
    server.observe(Read())
  }
}
#endif
