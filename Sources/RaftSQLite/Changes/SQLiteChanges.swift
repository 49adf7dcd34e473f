#if SQLite
import Raft
import RaftCluster
import RaftConcurrency

/// The changes of a ``SQLiteMachine``: the pages that its commands change on the leader.
final class SQLiteChanges<Command: SQLiteCommand>: ChangeStore {
  private let store: SQLiteStore
  private let callName: @Sendable (Command) -> CallName

  init(_ store: SQLiteStore, callName: @escaping @Sendable (Command) -> CallName) {
    self.store = store
    self.callName = callName
  }

  var status: ChangeStatus { self.store.changes.status.withLock { $0 } }

  func observeStatus(_ observer: @escaping @Sendable () -> Void) {
    self.store.changes.observers.withLock { $0.append(observer) }
  }

  func deferWork(with schedule: @escaping WorkScheduler) {
    self.store.changes.schedule = schedule
  }

  var takesChanges: Bool { self.store.takesChanges == true }

  func limitChange(to room: DiskRoom, reserveSize: Int) {
    self.store.changes.room = room
    self.store.changes.reserveSize = reserveSize
  }

  func copyBase() throws(StorageError) -> any StateChange {
    self.store.conversion == nil ? try self.store.copyBase() : self.store.beginConversion()
  }

  func run(_ command: PayloadReader, in context: ApplyContext) throws -> [UInt8] {
    let command = try SQLiteMachine<Command>.decode(command)
    let loan = self.store.changes.loan
    guard loan?.isCancelled != true else { throw StorageError.discarded }
    let suspended = self.store.suspendFailure(for: command)
    let result = try self.store.evaluate {
      (evaluator) throws(StorageError) -> Result<Command.Output, SQLiteError> in
      if let error = try self.store.migrate(before: command, in: context, on: evaluator) {
        return .failure(error)
      }
      let result = try self.store.measure(self.callName(command)) { () throws(StorageError) in
        try evaluator.run(
          context, workLimit: command.workLimit, within: self.store.changes.room,
          reserveSize: self.store.changes.reserveSize, isText: Command.self == SQLCommand.self,
          under: loan
        ) { try command.applyWhole(to: $0, in: context) }
      }
      guard loan?.isCancelled != true, self.store.changes.evaluator === evaluator else {
        throw .discarded
      }
      return result
    }
    self.store.changes.lastFailure = nil
    if case .failure(let error) = result {
      if let suspended { self.store.note(suspended) }
      context.actions?.discard(because: error)
      if !command.declares(error) {
        self.store.changes.lastFailure = CommandFailure(error.cause, error.message)
      }
    }
    if Command.self == SQLCommand.self, let results = (try? result.get()) as? [SQLResult] {
      return DirectCoding.bytes(of: results)
    }
    if Command.Output.self == OperationResult.self, Command.conversionVersion == nil,
      case .success(let output) = result,
      let bytes = DirectCoding.bytes(of: unsafeBitCast(output, to: OperationResult.self))
    {
      return bytes
    }
    var writer = PayloadWriter()
    writer.encode(SQLiteResponse(result))
    if Command.conversionVersion != nil { writer.write(UInt8(1)) }
    return (try? writer.checked()) ?? []
  }

  var lastFailure: CommandFailure? { self.store.changes.lastFailure }

  func runCommands(under loan: MachineLoan?) { self.store.changes.loan = loan }

  func takeChange() throws(StorageError) -> (any StateChange)? {
    guard let evaluator = self.store.changes.evaluator else { return nil }
    let isLong = evaluator.droppedPageCount > LongWork.droppedPagesMin
    if isLong { self.store.longWork.begin(in: self.store.account?.budget) }
    defer { if isLong { self.store.longWork.end() } }
    return try self.store.evaluate { (evaluator) throws(StorageError) in try evaluator.takeChange()
    }
    .map { WatchedChange($0, self.store) }
  }

  func discardPending() { self.store.discardPending() }

  func migrationCommand(after correction: String?, accepting digest: String?) -> (any Sendable)? {
    let respelled: SQLiteMigrations? = self.store.changes.respelledMigrations.withLock { $0 }
    // A repair must have the texts that were compared.
    let migrations: SQLiteMigrations? =
      (digest == nil ? respelled : nil) ?? self.store.changes.migrations
    return (Command.self as? any ApplicationCommand.Type)?
      .init(migrations ?? [], after: correction, accepting: digest) as? Command
  }

  func checkMigrations() {
    guard self.status.schema != .current else { return }
    // An error stops the node.
    try? self.store.use { _ in try self.store.checkSchema() }
  }

  func note(_ schema: ChangeStatus.Schema) { self.store.note(schema) }

  func apply(_ part: PayloadReader, in context: ApplyContext) throws {
    if let conversion = self.store.conversion {
      return try self.store.apply(ChangePart(part), to: conversion, in: context)
    }
    try self.store.apply(ChangePart(part), bytes: part, at: context.logID)
  }
}

/// Stops the node if the pages of a change cannot be read.
final class WatchedChange: StateChange {
  private let change: any StateChange
  private let store: SQLiteStore

  init(_ change: any StateChange, _ store: SQLiteStore) {
    (self.change, self.store) = (change, store)
  }

  var cost: Int { self.change.cost }
  var admitsCommands: Bool { self.change.admitsCommands }
  var needsAppliedLog: Bool { self.change.needsAppliedLog }

  func nextPart(bytes: Int) throws(StorageError) -> (bytes: [UInt8], isLast: Bool) {
    try self.store.failingUnlessFull { () throws(StorageError) in
      try self.change.nextPart(bytes: bytes)
    }
  }
}
#endif
