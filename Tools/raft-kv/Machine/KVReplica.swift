import Raft
import RaftSessions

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

  static func freesSpace(_ command: SessionCommand<KVCommand>) -> Bool {
    SessionMachine<KVMachine>.freesSpace(command)
  }

  /// The size of the map, unless it is in RocksDB.
  let size = MapSize()
  private var memory = SessionMachine(KVMachine())
  /// Replaces the map in memory, which then stays empty.
  private var database: (any DatabaseMap)?

  /// A map in the database, or else in memory.
  init(in database: (any DatabaseMap)? = nil) {
    self.database = database
  }

  /// The map with all its functions; `nil` if it is in RocksDB.
  var map: (any KVMap)? { self.database == nil ? self.memory.machine : self.database?.map }

  /// Whether a command of version 2 was applied.
  var isExtended: Bool {
    (self.database?.hasSessions ?? self.memory.hasSessions) || self.map?.isExtended == true
  }

  var digest: UInt64? { self.database?.digest ?? self.memory.digest }

  /// Whether the command is a retry in a session, which does not reach the map.
  func skips(_ command: SessionCommand<KVCommand>) -> Bool {
    self.database?.skips(command) ?? self.memory.skips(command)
  }

  /// The value of the key, or the reason why it cannot be read.
  func read(_ key: Key) -> Result<KVResponse, StorageError> {
    guard let database else { return .success(self.memory.machine.read(key)) }
    return Result { () throws(StorageError) in KVResponse(value: try database.value(of: key)) }
  }

  static func encode(_ command: SessionCommand<KVCommand>, into writer: inout PayloadWriter) {
    SessionMachine<KVMachine>.encode(command, into: &writer)
  }

  static func decode(_ payload: PayloadReader) throws -> SessionCommand<KVCommand> {
    try SessionMachine<KVMachine>.decode(payload)
  }

  mutating func recover() async throws -> LogID? {
    defer { self.size.bytes = self.map?.byteCount ?? 0 }
    return try await self.database?.recover()
  }

  mutating func apply(
    _ command: SessionCommand<KVCommand>, in context: ApplyContext
  ) throws -> KVReceipt {
    if let response = try self.database?.apply(command, in: context) {
      self.size.bytes = self.map?.byteCount ?? 0
      return Self.receipt(of: response, at: context.logID)
    }
    defer { self.size.bytes = self.memory.machine.byteCount }
    return Self.receipt(of: try self.memory.apply(command, in: context), at: context.logID)
  }

  @inline(__always)
  private static func receipt(of response: SessionResponse<KVReceipt>, at logID: LogID) -> KVReceipt
  {
    let addition: KVResponse.Detail?
    switch response {
    case .done(let receipt): return receipt
    case .opened(let session): addition = .session(session)
    case .closed: addition = nil
    case .refused(let rejection): addition = .rejection(rejection)
    }
    return KVReceipt(logID: logID, response: KVResponse(value: nil, addition: addition))
  }

  mutating func freeze() async throws -> any FrozenState {
    if let state = try await self.database?.freeze() { return state }
    return try await self.memory.freeze()
  }

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    defer { self.size.bytes = self.map?.byteCount ?? 0 }
    if try await self.database?.restore(from: snapshot, reading: content) != nil { return }
    try await self.memory.restore(from: snapshot, reading: content)
  }

  // MARK: On disk

  var durableStore: (any DurableStore)? { self.database?.durableStore }

  mutating func finishBatch() throws { try self.database?.finishBatch() }

  func freezeMemory(before rest: any FrozenState) -> any FrozenState {
    self.database?.freezeMemory(before: rest) ?? rest
  }

  mutating func restoreMemory(reading content: any SnapshotReader) async throws
    -> any SnapshotReader
  {
    try await self.database?.restoreMemory(reading: content) ?? content
  }

  mutating func replay(_ command: SessionCommand<KVCommand>, in context: ApplyContext) {
    self.database?.replay(command, in: context)
  }
}
