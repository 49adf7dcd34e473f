import RaftService

#if SQLite
import RaftSQLite
import Synchronization
#endif

/// The calls that `raft-bench scale` makes, for a counter in memory and for one in SQLite.
protocol ScaleMachine: StateMachine, RaftApplication where Effect == ScaleReceiver {
  /// Writes the action, and returns the counter after it.
  @discardableResult
  static func write(_ action: ScaleAction, key: String?, at server: RaftServer<Self>) async throws
    -> Int

  static func write(_ action: ScaleAction, through client: RaftClient<Self>) async throws

  /// Reads the counter, with all writes that any server has acknowledged.
  static func count(at server: RaftServer<Self>) async throws -> Int
}

extension Duration {
  /// The limit of each call and wait of `raft-bench scale`; a slow one is a result, and must not end the run.
  static let scaleLimit = Duration.seconds(280)
}

/// The counter in memory.
struct MemoryCounter: ReplicatedState, ScaleApplication {
  struct Act: ReplicatedOperation {
    let action: ScaleAction

    func apply(to counter: inout MemoryCounter, in step: Step<MemoryCounter>) -> Int {
      counter.value += self.action.carryOut(in: step)
      return counter.value
    }
  }

  typealias Effect = ScaleReceiver

  static let operations: Operations<MemoryCounter> = ["act": Act.self]

  var value = 0

  static func operation(_ action: ScaleAction) -> Act { Act(action: action) }
}

extension MemoryCounter: ScaleMachine {
  static func write(_ action: ScaleAction, key: String?, at server: RaftServer<Self>) async throws
    -> Int
  {
    try await server.write(Act(action: action), key: key, within: .scaleLimit)
  }

  static func write(_ action: ScaleAction, through client: RaftClient<Self>) async throws {
    try await client.write(Act(action: action), within: .scaleLimit)
  }

  static func count(at server: RaftServer<Self>) async throws -> Int {
    try await server.read(within: .scaleLimit) { $0.value }
  }
}

#if SQLite
/// The counter in a table.
enum SQLiteCounter: SQLiteApplication, ScaleApplication {
  struct Act: SQLiteOperation {
    let action: ScaleAction

    func apply(to database: SQLiteDatabase, in step: Step<SQLiteCounter>) throws -> Int {
      let rise = self.action.carryOut(in: step)
      let values: [Int] = try database.query(
        "UPDATE counter SET value = value + \(rise) RETURNING value")
      return values[0]
    }
  }

  typealias Effect = ScaleReceiver

  static let operations: Operations<SQLiteCounter> = ["act": Act.self]

  /// How many migrations this process has; set it before the first machine is created.
  static let migrationCount = Atomic(1)

  /// The counter's table, and then in turn a further table, a column and an index.
  static let migrations = SQLiteMigrations(
    (0..<Self.migrationCount.load(ordering: .relaxed)).map(Self.migration))

  private static func migration(_ number: Int) -> String {
    guard number > 0 else {
      return "CREATE TABLE counter (value INTEGER NOT NULL); INSERT INTO counter VALUES (0)"
    }
    let table = "table\((number - 1) / 3)"
    switch number % 3 {
    case 1: return "CREATE TABLE \(table) (id INTEGER PRIMARY KEY, name TEXT, amount INTEGER)"
    case 2: return "ALTER TABLE \(table) ADD COLUMN note TEXT"
    default: return "CREATE INDEX \(table)_by_name ON \(table) (name)"
    }
  }

  static func operation(_ action: ScaleAction) -> Act { Act(action: action) }
}

extension SQLiteMachine: ScaleMachine where Command == AnyOperation<SQLiteCounter> {
  static func write(_ action: ScaleAction, key: String?, at server: RaftServer<Self>) async throws
    -> Int
  {
    try await server.write(SQLiteCounter.Act(action: action), key: key, within: .scaleLimit)
  }

  static func write(_ action: ScaleAction, through client: RaftClient<Self>) async throws {
    try await client.write(SQLiteCounter.Act(action: action), within: .scaleLimit)
  }

  static func count(at server: RaftServer<Self>) async throws -> Int {
    try await server.queryFirst("SELECT value FROM counter", within: .scaleLimit) ?? 0
  }
}
#endif
