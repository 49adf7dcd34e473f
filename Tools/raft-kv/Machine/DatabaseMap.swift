import Raft
import RaftSessions

/// A map in a database, with the sessions of its clients if it supports them.
///
/// The conforming types exist only with their package traits, so ``KVReplica`` needs no conditions.
/// Most requirements are those of a durable state machine.
protocol DatabaseMap: Sendable {
  /// The map with all its functions; `nil` if it supports only version 1.
  var map: (any KVMap)? { get }
  var hasSessions: Bool { get }
  var digest: UInt64? { get }
  var durableStore: (any DurableStore)? { get }

  func value(of key: Key) throws(StorageError) -> VersionedValue?
  func skips(_ command: SessionCommand<KVCommand>) -> Bool
  mutating func recover() async throws -> LogID?
  mutating func apply(_ command: SessionCommand<KVCommand>, in context: ApplyContext) throws
    -> SessionResponse<KVReceipt>
  mutating func finishBatch() throws
  mutating func freeze() async throws -> any FrozenState
  mutating func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader)
    async throws
  func freezeMemory(before rest: any FrozenState) -> any FrozenState
  mutating func restoreMemory(reading content: any SnapshotReader) async throws
    -> any SnapshotReader
  mutating func replay(_ command: SessionCommand<KVCommand>, in context: ApplyContext)
}
