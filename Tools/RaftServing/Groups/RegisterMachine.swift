import Raft
import RaftService

#if SQLite
import RaftSQLite
#endif

/// The state machine of a ``GroupServer``'s groups: ``Registers`` in memory, or the same in SQLite.
protocol RegisterMachine: StateMachine {
  /// Returns the new version, or `nil` if the key had another than expected.
  static func write(
    _ command: Registers.Command, at group: RaftServer<Self>, within limit: Duration
  )
    async throws -> UInt64?

  /// Reads one key.
  static func register(
    _ key: String, at group: RaftServer<Self>, _ consistency: ReadConsistency,
    within limit: Duration
  ) async throws -> Registers.Register?

  /// Reads all keys of this replica, linearizably.
  static func registers(at group: RaftServer<Self>) async throws -> [String: Registers.Register]
}

extension Registers: RegisterMachine {
  static func write(_ command: Command, at group: RaftServer<Self>, within limit: Duration)
    async throws -> UInt64?
  {
    try await group.write(command, within: limit)
  }

  static func register(
    _ key: String, at group: RaftServer<Self>, _ consistency: ReadConsistency,
    within limit: Duration
  ) async throws -> Register? {
    try await group.read(consistency, within: limit) { $0.values[key] }
  }

  static func registers(at group: RaftServer<Self>) async throws -> [String: Register] {
    try await group.read { $0.values }
  }
}

#if SQLite
extension Registers.Command: SQLiteCommand {
  func apply(to database: SQLiteDatabase, in context: ApplyContext) throws -> UInt64? {
    try database.migrate([
      "CREATE TABLE registers (version INTEGER PRIMARY KEY, key TEXT UNIQUE, value TEXT)"
    ])
    if let expected {
      let found: [UInt64] = try database.query(
        "SELECT version FROM registers WHERE key = \(self.key)")
      guard found == [expected] else { return nil }
    }
    let next: [UInt64] = try database.query("SELECT coalesce(max(version), 0) + 1 FROM registers")
    try database.execute("REPLACE INTO registers VALUES (\(next[0]), \(self.key), \(self.value))")
    return next[0]
  }
}

extension SQLiteMachine: RegisterMachine where Command == Registers.Command {
  private struct Row: Decodable {
    let key: String
    let value: String
    let version: UInt64
  }

  static func write(_ command: Command, at group: RaftServer<Self>, within limit: Duration)
    async throws -> UInt64?
  {
    try await group.execute(command, within: limit)
  }

  static func register(
    _ key: String, at group: RaftServer<Self>, _ consistency: ReadConsistency,
    within limit: Duration
  ) async throws -> Registers.Register? {
    try await group.query(consistency, within: limit) {
      try Self.registers("SELECT * FROM registers WHERE key = \(key)", in: $0)[key]
    }
  }

  static func registers(at group: RaftServer<Self>) async throws -> [String: Registers.Register] {
    try await group.query { try Self.registers("SELECT * FROM registers", in: $0) }
  }

  private static func registers(_ sql: SQL, in database: SQLiteDatabase) throws
    -> [String: Registers.Register]
  {
    // The first write creates the table.
    let tables: [String] = try database.query(
      "SELECT name FROM sqlite_master WHERE name = 'registers'")
    let rows: [Row] = tables.isEmpty ? [] : try database.query(sql)
    return Dictionary(
      uniqueKeysWithValues: rows.map { ($0.key, .init(value: $0.value, version: $0.version)) })
  }
}
#endif
