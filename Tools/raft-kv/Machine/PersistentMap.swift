#if RocksDB
import Raft
import RaftJSON
import RaftRocksDBStore
import RaftSessions

/// The map in the rows of a database: one row for each key, and one for the map's fingerprint.
///
/// The effect of a command, the fingerprint and the command's position are written atomically.
struct PersistentMap: DatabaseMap {
  private let table: RocksDBMachineTable
  private var fingerprint = MapFingerprint()

  /// A map in this table.
  init(_ table: RocksDBMachineTable) {
    self.table = table
  }

  /// The map's fingerprint.
  var digest: UInt64? { self.fingerprint.value }
  var durableStore: (any DurableStore)? { self.table }
  var map: (any KVMap)? { nil }

  /// The value of the key.
  func value(of key: Key) throws(StorageError) -> VersionedValue? {
    try self.table.value(of: PersistentRow.key(key)).map { (bytes) throws(StorageError) in
      try PersistentRow.value(bytes)
    }
  }

  /// Opens the stored map; returns the position of the last applied command.
  mutating func recover() async throws -> LogID? {
    guard let position = try self.table.recover() else { return nil }
    guard let bytes = try self.table.value(of: PersistentRow.fingerprint) else {
      // Entries without a command move the position before the first row is written.
      let rows = try await self.table.freeze().rows(after: PersistentRow.fingerprint, atMost: 1)
      if rows.isEmpty { return position }
      throw StorageError(
        .corrupted, "the database has a map at \(position), but not its fingerprint")
    }
    self.fingerprint = MapFingerprint(value: PersistentRow.number(bytes))
    return position
  }

  /// Applies the command; returns its result.
  mutating func apply(_ command: SessionCommand<KVCommand>, in context: ApplyContext) throws
    -> SessionResponse<KVReceipt>
  {
    guard case .plain(let command) = command else { throw Self.pause(at: context.logID) }
    let version = context.logID.index.rawValue
    let (key, replaced): (Key, VersionedValue?)
    var written: VersionedValue?
    switch command {
    case .set(let index, let value):
      key = index
      replaced = try self.value(of: key)
      written = VersionedValue(value: value, version: version)
    case .compareAndSet(let index, let expectedVersion, let value):
      key = index
      replaced = try self.value(of: key)
      if replaced?.version == expectedVersion {
        written = VersionedValue(value: value, version: version)
      }
    case .transaction, .expire: throw Self.pause(at: context.logID)
    }
    var fingerprint = self.fingerprint
    var changes: [RowChange] = []
    if let written {
      fingerprint.replace(replaced, by: written, under: key)
      changes.append(.put(PersistentRow.bytes(written), under: PersistentRow.key(key)))
    }
    changes.append(.put(PersistentRow.bytes(fingerprint.value), under: PersistentRow.fingerprint))
    try self.table.apply(changes, at: context.logID)
    self.fingerprint = fingerprint
    return .done(KVReceipt(logID: context.logID, response: KVResponse(value: written)))
  }

  /// The error for what this map does not know: to go on without it would change the data.
  static func pause(at logID: LogID) -> ApplyPause {
    ApplyPause(
      at: logID.index,
      reason:
        "a map in RocksDB knows only Set and CompareAndSet (use '--store file' and an empty directory)"
    )
  }

  /// The map as it is now.
  func freeze() throws(StorageError) -> any FrozenState {
    FrozenPersistentMap(table: try self.table.freeze())
  }

  /// Replaces the map by that of a snapshot, one part at a time.
  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    var fingerprint = MapFingerprint()
    var parts = JSONObjectSplitter()
    func fill(_ part: [UInt8]) throws {
      var rows: [MachineRow] = []
      for (name, node) in try JSONDocument(part).root.members() {
        let (key, value) = (Key(name), try VersionedValue(json: node))
        fingerprint.replace(nil, by: value, under: key)
        rows.append(MachineRow(key: PersistentRow.key(key), value: PersistentRow.bytes(value)))
      }
      try self.table.fill(rows)
    }
    var next = try await content.next()
    try KVMachine.rejectDatabase(beginning: next, at: snapshot.lastLogID)
    // An extended map, or sessions.
    if let first = next?.first, first == UInt8(ascii: "[") || first >= 0x80 {
      throw Self.pause(at: snapshot.lastLogID)
    }
    try self.table.clear()
    while let piece = next {
      next = try await content.next()
      if let part = parts.take(piece) { try fill(part) }
    }
    try fill(parts.rest)
    try self.table.apply(
      [.put(PersistentRow.bytes(fingerprint.value), under: PersistentRow.fingerprint)],
      at: snapshot.lastLogID)
    self.fingerprint = fingerprint
  }

  // Without sessions or batches, nothing of this map is only in memory.
  var hasSessions: Bool { false }
  func skips(_ command: SessionCommand<KVCommand>) -> Bool { false }
  func finishBatch() {}
  func freezeMemory(before rest: any FrozenState) -> any FrozenState { rest }
  func restoreMemory(reading content: any SnapshotReader) -> any SnapshotReader { content }
  func replay(_ command: SessionCommand<KVCommand>, in context: ApplyContext) {}
}

extension KVReplica {
  /// A map that is kept in this table.
  init(keptIn table: RocksDBMachineTable) { self.init(in: PersistentMap(table)) }
}

/// The form of the rows: one for each key, and one for the fingerprint.
enum PersistentRow {
  /// The row key of the fingerprint: lies before all others.
  static let fingerprint: [UInt8] = [0]
  /// The first byte of the row key of each key.
  private static let mark: UInt8 = 1

  /// The row key for a key of the map.
  static func key(_ key: Key) -> [UInt8] { [Self.mark] + key.text.utf8 }

  /// The key of the map for a row key; `nil` for the fingerprint.
  static func key(in bytes: [UInt8]) -> Key? {
    bytes.first == Self.mark
      ? Key(String(decoding: bytes.dropFirst(), as: UTF8.self)) : nil
  }

  /// The version in eight bytes, then the text.
  static func bytes(_ value: VersionedValue) -> [UInt8] {
    Self.bytes(value.version) + value.value.utf8
  }

  /// Reads a value from these bytes.
  static func value(_ bytes: [UInt8]) throws(StorageError) -> VersionedValue {
    guard bytes.count >= 8 else {
      throw StorageError(.corrupted, "a value of the map has \(bytes.count) bytes")
    }
    return VersionedValue(
      value: String(decoding: bytes.dropFirst(8), as: UTF8.self), version: Self.number(bytes))
  }

  /// A number in eight bytes, the most significant one first.
  static func bytes(_ number: UInt64) -> [UInt8] {
    withUnsafeBytes(of: number.bigEndian) { Array($0) }
  }

  /// Reads the number at the beginning of the bytes.
  static func number(_ bytes: [UInt8]) -> UInt64 {
    bytes.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
  }
}
#endif
