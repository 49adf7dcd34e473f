#if SQLite
import Raft
import RaftConcurrency
import RaftJSON
import RaftSQLite
import RaftSessions

/// The map in a table of SQLite.
struct SQLiteMap: KVMap, DurableStateMachine, SynchronousStateMachine {
  typealias Failure = StorageError

  static let mediaType = KVMachine.mediaType

  var history = ChangeHistory()
  var isExtended = false
  private(set) var byteCount = 0
  private var fingerprint = MapFingerprint()
  private let store: SQLiteStore
  /// The values that the present command has read, so that it holds each long one only once.
  private let recent = Guarded<[Key: VersionedValue]>([:])

  init(in directory: String) {
    self.store = SQLiteStore(in: directory)
    self.store.isConsistent = { database in
      var (found, stated): (MapFingerprint, UInt64?) = (MapFingerprint(), nil)
      // The order makes it read the index too.
      try database.scan("SELECT value, version, expires_ms, key FROM kv ORDER BY key") {
        found.replace(nil, by: Self.value($0), under: Key($0[3].text ?? ""))
      }
      try database.scan("SELECT fingerprint FROM kv_state") { stated = $0[0].bits }
      return found.value == stated
    }
  }

  var durableStore: (any DurableStore)? { self.store }
  var digest: UInt64? { self.fingerprint.value }

  static func encode(_ command: KVCommand, into writer: inout PayloadWriter) {
    KVMachine.encode(command, into: &writer)
  }

  static func decode(_ payload: PayloadReader) throws -> KVCommand { try KVMachine.decode(payload) }

  mutating func apply(_ command: KVCommand, in context: ApplyContext) throws -> KVReceipt {
    defer { self.recent.withLock { if !$0.isEmpty { $0 = [:] } } }
    return try self.perform(command, in: context)
  }

  // MARK: Rows

  private func scan(_ sql: SQL, _ body: ([SQLValue]) throws -> Void) throws(StorageError) {
    try self.store.runUnchecked { try $0.scan(sql, body) }
  }

  private func change(_ sql: SQL) throws(StorageError) {
    try self.store.runUnchecked(isChange: true) { try $0.scan(sql) { _ in } }
  }

  private static func value(_ row: [SQLValue]) -> VersionedValue {
    VersionedValue(value: row[0].text ?? "", version: row[1].bits ?? 0, expiry: row[2].bits)
  }

  /// Reads a value between commands.
  func stored(_ key: Key) throws(StorageError) -> VersionedValue? {
    var found: VersionedValue?
    try self.scan("SELECT value, version, expires_ms FROM kv WHERE key = \(key.text)") {
      found = Self.value($0)
    }
    return found
  }

  func value(of key: Key) throws(StorageError) -> VersionedValue? {
    if let value = self.recent.withLock({ $0[key] }) { return value }
    let value = try self.stored(key)
    self.recent.withLock { $0[key] = value }
    return value
  }

  mutating func replace(_ key: Key, by value: VersionedValue?) throws(StorageError)
    -> VersionedValue?
  {
    var replaced = self.recent.withLock { $0.removeValue(forKey: key) }
    if replaced == nil { replaced = try self.stored(key) }
    if let value {
      let (version, expiry) = (SQLValue(bits: value.version), SQLValue(bits: value.expiry))
      try self.change(
        replaced == nil
          ? "INSERT INTO kv VALUES (\(key.text), \(version), \(expiry), \(value.value))"
          : """
          UPDATE kv SET version = \(version), expires_ms = \(expiry), value = \(value.value)
          WHERE key = \(key.text)
          """)
    } else if replaced != nil {
      try self.change("DELETE FROM kv WHERE key = \(key.text)")
    }
    self.byteCount += MapSize.of(key, value?.value) - MapSize.of(key, replaced?.value)
    self.fingerprint.replace(replaced, by: value, under: key)
    return replaced
  }

  func visit(from key: Key, while body: (Key, VersionedValue) -> Bool) throws(StorageError) {
    struct Enough: Error {}
    try self.store.runUnchecked { database in
      do {
        try database.scan(
          "SELECT value, version, expires_ms, key FROM kv WHERE key >= \(key.text) ORDER BY key"
        ) { if !body(Key($0[3].text ?? ""), Self.value($0)) { throw Enough() } }
      } catch is Enough {}
    }
  }

  // Times from 2^63 on are stored as negative numbers, and never come.

  func due(at now: UInt64, atMost count: Int) throws(StorageError) -> [Key] {
    var keys: [Key] = []
    try self.scan(
      "SELECT key FROM kv WHERE expires_ms BETWEEN 0 AND \(now) ORDER BY expires_ms, key LIMIT \(count)"
    ) { keys.append(Key($0[0].text ?? "")) }
    return keys
  }

  func nextExpiry() throws(StorageError) -> UInt64? {
    var next: UInt64?
    try self.scan("SELECT min(expires_ms) FROM kv WHERE expires_ms >= 0") { next = $0[0].bits }
    return next
  }

  // MARK: The whole map

  mutating func recover() async throws -> LogID? {
    let position = try self.store.open()
    if position == nil { try self.create() }
    try self.load(at: position)
    return position
  }

  private func create() throws(StorageError) {
    try self.change(
      """
      CREATE TABLE kv (key TEXT PRIMARY KEY, version INTEGER, expires_ms INTEGER, value TEXT);
      CREATE INDEX kv_expiry ON kv (expires_ms, key) WHERE expires_ms IS NOT NULL;
      CREATE TABLE kv_state (fingerprint INTEGER, bytes INTEGER, extended INTEGER);
      INSERT INTO kv_state VALUES (0, 0, 0)
      """)
  }

  private mutating func load(at position: LogID?) throws(StorageError) {
    var state: [UInt64] = [0, 0, 0]
    try self.scan("SELECT * FROM kv_state") { state = $0.map { $0.bits ?? 0 } }
    self.fingerprint = MapFingerprint(value: state[0])
    (self.byteCount, self.isExtended) = (Int(clamping: state[1]), state[2] != 0)
    self.history = ChangeHistory(after: position?.index.rawValue ?? 0)
  }

  func finishBatch() throws {
    try self.change(
      """
      UPDATE kv_state SET fingerprint = \(SQLValue(bits: self.fingerprint.value)),
        bytes = \(self.byteCount), extended = \(self.isExtended)
      """)
  }

  func freeze() throws -> any FrozenState { try self.store.freeze() }

  /// Takes a database file, or imports the snapshot of a map in memory.
  mutating func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader)
    async throws
  {
    let content = PiecewiseReader(content)
    if try await content.peek(SQLiteStore.magic.count) == SQLiteStore.magic {
      try await self.store.restore(at: snapshot.lastLogID, reading: content)
      return try self.load(at: snapshot.lastLogID)
    }
    try self.store.reset()
    try self.create()
    try self.load(at: snapshot.lastLogID)
    var (members, entries) = (MapSnapshotParser(), [ValueMap.Entry]())
    var isAtEnd = false
    while !isAtEnd {
      if let piece = try await content.next() {
        members.take(piece) { entries.append(.init(key: $0, value: $1)) }
      } else {
        try members.finish { entries.append(.init(key: $0, value: $1)) }
        isAtEnd = true
      }
      for entry in exchange(&entries, with: []) { _ = try self.replace(entry.key, by: entry.value) }
      try self.store.commitImport()
    }
    self.isExtended = members.isExtended
    try self.finishBatch()
    try self.store.commit(through: snapshot.lastLogID, notes: [])
  }
}

extension SessionMachine<SQLiteMap>: DatabaseMap {
  var map: (any KVMap)? { self.machine }

  func value(of key: Key) throws(StorageError) -> VersionedValue? { try self.machine.stored(key) }
}
#endif
