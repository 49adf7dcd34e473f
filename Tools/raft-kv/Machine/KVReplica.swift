import Raft
import RaftSessions

#if RocksDB
import RaftRocksDBStore
#endif

/// The map of one server: in memory, in SQLite, or in RocksDB.
///
/// A cluster may mix them, but only a map in SQLite reads the snapshots of another such map. A map in
/// RocksDB supports only version 1.
struct KVReplica: SynchronousStateMachine, PartlyDurableMachine {
  static let mediaType = KVMachine.mediaType
  /// Version 1 has `Set` and `CompareAndSet`; version 2 adds transactions, lifetimes and sessions.
  ///
  /// Commands mean the same under both: logs from before machine versions have all under version 1.
  static let version = 2

  static func version(of command: SessionCommand<KVCommand>) -> Int {
    if case .plain(let command) = command { command.version } else { 2 }
  }

  /// The size of the map, unless it is in RocksDB.
  let size = MapSize()
  private var memory = SessionMachine(KVMachine())
  // Each of these replaces the map in memory, which then stays empty.
  #if RocksDB
  private var kept: KeptMap?
  #endif
  #if SQLite
  private var stored: SessionMachine<SQLiteMap>?
  #endif

  /// The map with all its functions; `nil` if it is in RocksDB.
  var map: (any KVMap)? {
    #if RocksDB
    if self.kept != nil { return nil }
    #endif
    #if SQLite
    if let stored { return stored.machine }
    #endif
    return self.memory.machine
  }

  /// Whether a command of version 2 was applied.
  var isExtended: Bool {
    #if SQLite
    if self.stored?.hasSessions == true { return true }
    #endif
    return self.memory.hasSessions || self.map?.isExtended == true
  }

  /// Whether the command is a retry in a session, which does not reach the map.
  func skips(_ command: SessionCommand<KVCommand>) -> Bool {
    #if SQLite
    if let stored { return stored.skips(command) }
    #endif
    return self.memory.skips(command)
  }

  /// A map in memory.
  init() {}

  #if RocksDB
  /// A map that is kept in this table.
  init(keptIn table: RocksDBMachineTable) {
    self.kept = KeptMap(table)
  }
  #endif

  #if SQLite
  /// A map in the SQLite database of this directory.
  init(storedIn directory: String) {
    self.stored = SessionMachine(SQLiteMap(in: directory))
  }
  #endif

  var digest: UInt64? {
    #if RocksDB
    if let kept = self.kept { return kept.digest }
    #endif
    #if SQLite
    if let stored { return stored.digest }
    #endif
    return self.memory.digest
  }

  /// The value of the key, or the reason why it cannot be read.
  func read(_ key: Key) -> Result<KVResponse, StorageError> {
    #if RocksDB
    if let kept = self.kept {
      return Result { () throws(StorageError) in KVResponse(value: try kept.value(of: key)) }
    }
    #endif
    #if SQLite
    if let map = self.stored?.machine {
      return Result { () throws(StorageError) in KVResponse(value: try map.stored(key)) }
    }
    #endif
    return .success(self.memory.machine.read(key))
  }

  static func encode(_ command: SessionCommand<KVCommand>, into writer: inout PayloadWriter) {
    SessionMachine<KVMachine>.encode(command, into: &writer)
  }

  static func decode(_ payload: PayloadReader) throws -> SessionCommand<KVCommand> {
    try SessionMachine<KVMachine>.decode(payload)
  }

  mutating func recover() async throws -> LogID? {
    #if RocksDB
    if self.kept != nil { return try self.kept?.recover() }
    #endif
    #if SQLite
    defer { self.size.bytes = self.map?.byteCount ?? 0 }
    return try await self.stored?.recover()
    #else
    return nil
    #endif
  }

  mutating func apply(
    _ command: SessionCommand<KVCommand>, in context: ApplyContext
  ) throws -> KVReceipt {
    #if RocksDB
    if self.kept != nil {
      guard case .plain(let command) = command,
        let receipt = try self.kept?.apply(command, in: context)
      else { throw KeptMap.pause(at: context.logID) }
      return receipt
    }
    #endif
    #if SQLite
    if let response = try self.stored?.apply(command, in: context) {
      self.size.bytes = self.stored?.machine.byteCount ?? 0
      return Self.receipt(of: response, at: context.logID)
    }
    #endif
    defer { self.size.bytes = self.memory.machine.byteCount }
    return Self.receipt(of: try self.memory.apply(command, in: context), at: context.logID)
  }

  @inline(__always)
  private static func receipt(of response: SessionResponse<KVReceipt>, at logID: LogID) -> KVReceipt
  {
    let addition: KVResponse.Addition?
    switch response {
    case .done(let receipt): return receipt
    case .opened(let session): addition = .session(session)
    case .closed: addition = nil
    case .refused(let refusal): addition = .refusal(refusal)
    }
    return KVReceipt(logID: logID, response: KVResponse(value: nil, addition: addition))
  }

  mutating func freeze() async throws -> any FrozenState {
    #if RocksDB
    if let kept = self.kept { return try kept.freeze() }
    #endif
    #if SQLite
    if let state = try await self.stored?.freeze() { return state }
    #endif
    return try await self.memory.freeze()
  }

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    defer { self.size.bytes = self.map?.byteCount ?? 0 }
    #if RocksDB
    if try await self.kept?.restore(from: snapshot, reading: content) != nil { return }
    #endif
    #if SQLite
    if try await self.stored?.restore(from: snapshot, reading: content) != nil { return }
    #endif
    try await self.memory.restore(from: snapshot, reading: content)
  }

  // MARK: On disk

  var durableStore: (any DurableStore)? {
    #if RocksDB
    if let kept = self.kept { return kept.table }
    #endif
    #if SQLite
    if let stored { return stored.durableStore }
    #endif
    return nil
  }

  mutating func finishBatch() throws {
    #if SQLite
    try self.stored?.finishBatch()
    #endif
  }

  func freezeMemory(before rest: any FrozenState) -> any FrozenState {
    #if SQLite
    if let stored { return stored.freezeMemory(before: rest) }
    #endif
    return rest
  }

  mutating func restoreMemory(reading content: any SnapshotReader) async throws
    -> any SnapshotReader
  {
    #if SQLite
    if let rest = try await self.stored?.restoreMemory(reading: content) { return rest }
    #endif
    return content
  }

  mutating func replay(_ command: SessionCommand<KVCommand>, in context: ApplyContext) {
    #if SQLite
    self.stored?.replay(command, in: context)
    #endif
  }
}
