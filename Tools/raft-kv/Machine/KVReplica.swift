import Raft
import RaftSessions

#if RocksDB
import RaftRocksDBStore
#endif

/// The map of one server: in memory, or kept in RocksDB.
///
/// Both kinds have the same form of snapshots, so a cluster may mix them. But a map in RocksDB supports
/// only version 1.
struct KVReplica: SynchronousStateMachine {
  static let mediaType = KVMachine.mediaType
  /// Version 1 has `Set` and `CompareAndSet`; version 2 adds transactions, lifetimes and sessions.
  ///
  /// Commands mean the same under both: logs from before machine versions have all under version 1.
  static let version = 2

  static func version(of command: SessionCommand<KVCommand>) -> Int {
    if case .plain(let command) = command { command.version } else { 2 }
  }

  /// The size of the map in memory.
  let size = MapSize()
  private var memory = SessionMachine(KVMachine())
  #if RocksDB
  /// Replaces the map in memory, which then stays empty.
  private var kept: KeptMap?
  #endif

  /// The map in memory; `nil` if it is in RocksDB.
  var map: KVMachine? {
    #if RocksDB
    if self.kept != nil { return nil }
    #endif
    return self.memory.machine
  }

  /// Whether a command of version 2 was applied.
  var isExtended: Bool { self.memory.hasSessions || self.memory.machine.isExtended }

  /// Whether the command is a retry in a session, which does not reach the map.
  func skips(_ command: SessionCommand<KVCommand>) -> Bool { self.memory.skips(command) }

  /// A map in memory.
  init() {}

  #if RocksDB
  /// A map that is kept in this table.
  init(keptIn table: RocksDBMachineTable) {
    self.kept = KeptMap(table)
  }
  #endif

  var digest: UInt64? {
    #if RocksDB
    if let kept = self.kept { return kept.digest }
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
    return .success(self.memory.machine.read(key))
  }

  static func encode(_ command: SessionCommand<KVCommand>, into writer: inout PayloadWriter) {
    SessionMachine<KVMachine>.encode(command, into: &writer)
  }

  static func decode(_ payload: PayloadReader) throws -> SessionCommand<KVCommand> {
    try SessionMachine<KVMachine>.decode(payload)
  }

  mutating func recover() throws -> LogID? {
    #if RocksDB
    if self.kept != nil { return try self.kept?.recover() }
    #endif
    return nil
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
    defer { self.size.bytes = self.memory.machine.byteCount }
    let addition: KVResponse.Addition?
    switch try self.memory.apply(command, in: context) {
    case .done(let receipt): return receipt
    case .opened(let session): addition = .session(session)
    case .closed: addition = nil
    case .refused(let refusal): addition = .refusal(refusal)
    }
    return KVReceipt(
      logID: context.logID, response: KVResponse(value: nil, addition: addition))
  }

  mutating func freeze() async throws -> any FrozenState {
    #if RocksDB
    if let kept = self.kept { return try kept.freeze() }
    #endif
    return try await self.memory.freeze()
  }

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    #if RocksDB
    if var kept = self.kept {
      try await kept.restore(from: snapshot, reading: content)
      self.kept = kept
      return
    }
    #endif
    try await self.memory.restore(from: snapshot, reading: content)
    self.size.bytes = self.memory.machine.byteCount
  }
}
