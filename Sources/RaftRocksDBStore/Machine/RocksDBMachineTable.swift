#if RocksDB
public import Raft
internal import RaftCodec
internal import RaftConcurrency

/// The rows in which a state machine keeps its state on the disk, and how far that reaches.
///
/// ```swift
/// struct PersistentMap: DurableStateMachine {
///   let table: RocksDBMachineTable
///   var durableStore: (any DurableStore)? { self.table }
///
///   func recover() throws -> LogID? { try self.table.recover() }
///
///   func apply(_ command: [UInt8], in context: ApplyContext) throws -> [UInt8]? {
///     let key = Array(command.prefix(8))
///     let before = try self.table.value(of: key)
///     try self.table.apply([.put(command, under: key)], at: context.logID)
///     return before
///   }
///
///   func freeze() throws -> any FrozenState { try self.table.freeze() }
///
///   func restore(from meta: SnapshotMeta, reading content: any SnapshotReader) async throws {
///     try await self.table.restore(from: meta, reading: content)
///   }
/// }
/// ```
///
/// The effect of a command and its position are written in one step, so a command is never applied
/// twice. That write is not synced: after a power cut the table may be a little older, and the node
/// applies the missing commands again. The machine need not store the membership, which the node
/// knows from its log and snapshots.
///
/// Calls block until RocksDB returns, usually for microseconds. One thread at a time may change the
/// table; any number may read meanwhile.
public final class RocksDBMachineTable: Sendable {
  private let database: Database
  private let thread: WorkerThread

  init(_ database: Database, thread: WorkerThread) {
    self.database = database
    self.thread = thread
  }

  /// The position of the last command whose effect the table contains; `nil` if the table is empty.
  ///
  /// For `StateMachine.recover()`. Removes rows without a position, which an interrupted
  /// ``restore(from:reading:)`` leaves.
  ///
  /// - Throws: `StorageError` if the position cannot be read.
  public func recover() throws(StorageError) -> LogID? {
    if let position = try self.position() { return position }
    try self.clear()
    return nil
  }

  /// The value of a key; `nil` if there is none.
  ///
  /// - Throws: `StorageError`, of kind `corrupted` if the row is corrupt.
  public func value(of key: [UInt8]) throws(StorageError) -> [UInt8]? {
    try self.database.value(of: MachineKey.row(key), in: .machine)
  }

  /// Writes the changes of a command and its position, completely or not at all.
  ///
  /// - Throws: `StorageError`; the store then rejects all writes.
  public func apply(_ changes: [RowChange], at position: LogID) throws(StorageError) {
    try self.database.write(.buffered) { rows in
      rows.change(changes)
      rows.put(position)
    }
  }

  /// The present content of the table for a snapshot; later changes do not affect it.
  ///
  /// - Throws: `StorageError` of kind `closed` if the store is closed.
  public func freeze() throws(StorageError) -> RocksDBFrozenTable {
    RocksDBFrozenTable(
      try self.database.makeView(), of: self.database, thread: self.thread)
  }

  // MARK: Restoring

  /// Replaces the table by the output of ``RocksDBFrozenTable/write(to:)``.
  ///
  /// After a crash during the call, ``recover()`` finds an empty table.
  ///
  /// - Throws: `StorageError`, of kind `corrupted` if the content has another format.
  public func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws(StorageError) {
    var rows = FrozenRows()
    try self.clear()
    while let piece = try await content.next() {
      try self.fill(rows.take(piece))
    }
    try rows.expectEnd()
    try self.apply([], at: snapshot.lastLogID)
  }

  /// Removes all rows and the position, in one step.
  ///
  /// For machines with a snapshot format of their own: clear the table, ``fill(_:)`` it, and finish
  /// with ``apply(_:at:)`` at the snapshot's position.
  public func clear() throws(StorageError) {
    try self.database.write(.buffered) { rows in
      rows.remove(from: MachineKey.position, upTo: MachineKey.end, in: .machine)
    }
  }

  /// Adds rows to a table without a position; after a crash the table counts as empty.
  ///
  /// - Precondition: the table has no position.
  public func fill(_ rows: [MachineRow]) throws(StorageError) {
    guard !rows.isEmpty else { return }
    if let position = try self.position() {
      preconditionFailure("rows are filled into a table that is at \(position)")
    }
    try self.database.write(.buffered) { batch in
      for row in rows { batch.put(row.value, under: MachineKey.row(row.key), in: .machine) }
    }
  }

  private func position() throws(StorageError) -> LogID? {
    guard let bytes = try self.database.value(of: MachineKey.position, in: .machine) else {
      return nil
    }
    return try self.database.decode(bytes, "the machine's position") {
      (reader) throws(CodecError) in try reader.readLogID()
    }
  }
}

extension RocksDBMachineTable: DurableStore {
  /// The size of the table's files.
  public var byteCount: UInt64 { self.database.byteCount(of: .machine) }

  /// Stores the position and the notes; the effects of the commands are written already.
  public func commit(through position: LogID, notes: [UInt8]) throws(StorageError) {
    try self.database.write(.buffered) { rows in
      if !notes.isEmpty {
        rows.put(notes, under: MachineKey.notes(position.index.rawValue), in: .machine)
      }
      rows.put(position)
    }
  }

  /// Syncs RocksDB's log.
  public func sync(discardingNotesThrough index: LogIndex?) throws(StorageError) {
    try self.database.write(.synced) { rows in
      guard let index else { return }
      rows.remove(
        from: MachineKey.notes(0), upTo: MachineKey.notes(index.next.rawValue), in: .machine)
    }
  }

  /// The notes of each batch.
  public func notes() throws(StorageError) -> [[UInt8]] {
    try self.database.scan(.machine) { (cursor) throws(StorageError) in
      var notes: [[UInt8]] = []
      var isAtRow = try cursor.seek(to: MachineKey.notes(0))
      while isAtRow, cursor.key.starts(with: MachineKey.position) {
        notes.append(try cursor.value())
        isAtRow = try cursor.advance()
      }
      return notes
    }
  }
}

extension WriteBatch {
  fileprivate mutating func put(_ position: LogID) {
    var writer = ByteWriter()
    writer.write(position)
    self.put(writer.takeBytes(), under: MachineKey.position, in: .machine)
  }

  /// Adds changes of the machine's table.
  fileprivate mutating func change(_ changes: [RowChange]) {
    for change in changes {
      switch change {
      case .put(let value, let key):
        self.put(value, under: MachineKey.row(key), in: .machine)
      case .remove(let key): self.remove(MachineKey.row(key), from: .machine)
      }
    }
  }
}
#endif
