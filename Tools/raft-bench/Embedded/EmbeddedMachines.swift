import RaftService

#if SQLite
import RaftSQLite
#endif

/// A `Codable` dictionary with a plain command.
struct CodableMap: StateMachine, Codable {
  struct Put: Codable {
    var key: String
    var value: String
  }

  var values: [String: String] = [:]

  mutating func apply(_ put: Put, in context: ApplyContext) -> Bool {
    self.values.updateValue(put.value, forKey: put.key) == nil
  }
}

/// The same with typed operations, as the tutorial has them.
struct OperatedMap: ReplicatedState {
  struct Put: ReplicatedOperation {
    var key: String
    var value: String
    var publishes: Bool?

    func apply(to map: inout OperatedMap, in step: Step<OperatedMap>) -> Bool {
      if self.publishes == true { step.publish(self.key) }
      return map.values.updateValue(self.value, forKey: self.key) == nil
    }
  }

  struct Get: ReplicatedQuery {
    var key: String

    func run(on map: OperatedMap) -> String? { map.values[self.key] }
  }

  typealias Event = String
  static let operations: Operations<OperatedMap> = ["put": Put.self, "get": Get.self]

  var values: [String: String] = [:]
}

#if SQLite
/// A table in SQLite, to which each measured write adds a row.
enum Table: SQLiteApplication {
  struct Insert: SQLiteOperation {
    var key: String
    var value: String

    func apply(to database: SQLiteDatabase, in step: Step<Table>) throws -> Int64 {
      try database.execute("INSERT INTO t (key, value) VALUES (\(self.key), \(self.value))")
        .lastInsertedRowID
    }
  }

  struct Migrate: SQLiteOperation {
    func apply(to database: SQLiteDatabase, in step: Step<Table>) throws {
      try database.migrate(["CREATE TABLE t (id INTEGER PRIMARY KEY, key TEXT, value TEXT)"])
    }
  }

  /// Adds the rows from 0 up to `count`.
  struct Fill: SQLiteOperation {
    var count: Int
    var value: String

    func apply(to database: SQLiteDatabase, in step: Step<Table>) throws {
      try database.execute(
        """
        WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i + 1 < \(self.count))
        INSERT INTO t SELECT i, 'k' || i, \(self.value) FROM n
        """)
    }
  }

  struct Row: Codable {
    var id: Int
    var key: String
    var value: String
  }

  struct Get: SQLiteQuery {
    typealias State = Table

    var id: Int

    func run(on database: SQLiteDatabase) throws -> Row? {
      try database.queryFirst("SELECT id, key, value FROM t WHERE id = \(self.id)")
    }
  }

  struct List: SQLiteQuery {
    typealias State = Table

    var first: Int
    var count: Int

    func run(on database: SQLiteDatabase) throws -> [Row] {
      try database.query(
        "SELECT id, key, value FROM t WHERE id >= \(self.first) ORDER BY id LIMIT \(self.count)")
    }
  }

  static let migrations: SQLiteMigrations = []
  static let operations: Operations<Table> = [
    "insert": Insert.self, "migrate": Migrate.self, "fill": Fill.self, "get": Get.self,
    "list": List.self,
  ]
}
#endif

/// The keys and the value that a measurement writes.
struct Workload: Sendable {
  private let keyCount: Int
  let value: String

  init(_ options: ClusterOptions) {
    (self.keyCount, self.value) = (options.keys, String(repeating: "x", count: options.valueBytes))
  }

  func key(_ number: Int) -> String { "k\(number % self.keyCount)" }

  func put(_ number: Int, publishes: Bool? = nil) -> OperatedMap.Put {
    OperatedMap.Put(key: self.key(number), value: self.value, publishes: publishes)
  }

  #if SQLite
  func insert(_ number: Int) -> Table.Insert {
    Table.Insert(key: self.key(number), value: self.value)
  }
  #endif
}

/// The machine of `.ci/programs/libraft.c`: a command is a key of eight bytes and a value, and a hash
/// table keeps the last command of each key.
struct ByteMap: StateMachine, FrozenState {
  private var commands: [UInt64: [UInt8]] = [:]

  static func command(key: Int, valueBytes: Int) -> [UInt8] {
    var bytes = [UInt8](repeating: UInt8(ascii: "x"), count: 8 + valueBytes)
    bytes.withUnsafeMutableBytes { $0.storeBytes(of: UInt64(key), as: UInt64.self) }
    return bytes
  }

  mutating func apply(_ command: [UInt8], in context: ApplyContext) { self.store(command) }

  private mutating func store(_ command: [UInt8]) {
    self.commands[command.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }] = command
  }

  func freeze() -> any FrozenState { self }

  func write(to sink: SnapshotSink) async throws {
    var piece: [UInt8] = []
    for command in self.commands.values {
      withUnsafeBytes(of: UInt32(command.count).littleEndian) { piece += $0 }
      piece += command
      guard piece.count >= 1 << 20 else { continue }
      try await sink.write(piece)
      piece.removeAll(keepingCapacity: true)
    }
    try await sink.write(piece)
  }

  mutating func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader)
    async throws
  {
    var reader = try await content.readToEnd()
    self.commands = [:]
    while !reader.isAtEnd { self.store(try reader.read(count: Int(reader.read(UInt32.self)))) }
  }
}
