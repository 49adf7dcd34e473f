#if SQLite
import Raft
import RaftConcurrency
import RaftFiles

/// What a store has in place of a database, until the log brings the conversion of a former machine.
///
/// The database meanwhile stays empty and has no position, so a restart replays the log from a whole
/// snapshot. A ``ConvertingMachine`` adds the former state. A ``SQLiteMachine`` skips it, since the
/// conversion replaces all of it.
class Conversion {
  /// The machine version from which the leader converts; 1 without a former machine.
  let version: Int
  /// The database that is arriving, and the entry of its seal.
  var copy: (image: BaseImage, seal: ApplyContext)?
  /// The notes of the batches that a restart may replay.
  var notes: [(last: LogIndex, bytes: [UInt8])] = []
  /// Whether there is a former state that this build has skipped.
  fileprivate var isSkipped = false

  init(from version: Int = 1) { self.version = version }

  /// Writes the former state.
  func write(to database: SQLiteDatabase) throws {}

  /// Postpones a snapshot that would lack the former state, or the parts of the copy.
  func checkSnapshot() throws(StorageError) {
    guard self.isSkipped || self.copy != nil else { return }
    throw StorageError(.application, "the conversion to SQLite is not complete")
  }

  /// The snapshot of a ``SQLiteMachine`` that has applied nothing.
  struct EmptyState: FrozenState {
    func write(to sink: SnapshotSink) {}
  }
}

/// A seal, and when that is applied, the converted state as a base.
private final class ConversionChange: StateChange {
  let admitsCommands = false
  private let store: SQLiteStore
  private var isSealed = false
  private var base: BaseCopy?
  private var failure: StorageError?

  init(_ store: SQLiteStore) { self.store = store }

  var cost: Int { self.base?.cost ?? 0 }
  var needsAppliedLog: Bool { self.base?.needsAppliedLog ?? true }

  func nextPart(bytes: Int) throws(StorageError) -> (bytes: [UInt8], isLast: Bool) {
    guard exchange(&self.isSealed, with: true) else {
      return (ChangePart.bytes([.base, .seal], number: 0), false)
    }
    if let failure { throw failure }
    if let base { return try base.nextPart(bytes: bytes) }
    do { self.base = try self.store.convert() } catch {
      guard error.kind == .full else { throw error }
      // Replicas build no snapshot until they know that no database follows.
      self.failure = error
      return (ChangePart.bytes([.base, .seal], number: 1), false)
    }
    return try self.nextPart(bytes: bytes)
  }
}

extension SQLiteStore: DeferredStore {
  package var holdsState: Bool { self.changes.status.withLock { $0.baseVersion == nil } }

  /// `nil` when the database has the state.
  var conversion: Conversion? {
    get { self.changes.conversion }
    set {
      self.changes.conversion = newValue
      self.changes.status.withLock { $0.baseVersion = newValue?.version }
    }
  }

  // MARK: On the leader

  /// Stops commands from entering the log, and returns the change that carries the converted state.
  func beginConversion() -> any StateChange {
    self.changes.status.withLock { $0.takesCommands = false }
    return WatchedChange(ConversionChange(self), self)
  }

  /// Writes the former state into pending pages, and begins a copy of them as the base.
  ///
  /// A failed conversion is thrown as a lack of space, since that error does not stop the node.
  fileprivate func convert() throws(StorageError) -> BaseCopy {
    let applied = AppliedPages(store: self)
    let page = Page()
    try applied.read(1, into: page)
    let statePage = try self.use { try $0.connection.statePage() }
    // The empty database is sent instead if there is no former machine, or if a command has
    // followed the seal. In the second case the replicas ignore the copy.
    guard let conversion, conversion.version > 1, let seal = conversion.copy?.seal else {
      return try self.makeBase(of: applied) { statePage }
    }
    let state = PageState(pageCount: page[header: .pageCount], statePage: statePage, checksum: 0)
    let evaluator = Evaluator(on: applied, in: state, at: self.path, self.extensions)
    self.logger.log(.notice, "converting the state to SQLite", [:])
    do {
      try evaluator.run(seal, workLimit: .max, within: self.changes.room, conversion.write).get()
      let (pages, statePage) = try evaluator.pendingPages()
      return try self.makeBase(of: pages) { statePage }
    } catch {
      self.logger.log(.error, "the state cannot be converted to SQLite", ["reason": "\(error)"])
      throw StorageError(.full, "\(error)")
    }
  }

  // MARK: On every replica

  /// Applies one part of the converted database; the last part completes the conversion.
  func apply(_ part: ChangePart, to conversion: Conversion, in context: ApplyContext) throws {
    if part.flags.contains(.seal), part.number > 0 { return try self.dropConvertedCopy() }
    try self.guarded {
      if part.flags.contains(.seal) {
        conversion.copy = (try BaseImage(beside: self.path, self.layer.space), context)
      }
      guard let image = conversion.copy?.image else { return }
      try image.add(part)
      guard let end = part.end else { return }
      try image.finish(as: end.state, at: context.logID)
      try self.files.replaceFile(at: self.path + Self.notesSuffix, with: [])
      try self.files.rename(self.path + BaseImage.suffix, to: self.path + Self.nextSuffix)
      try self.installNext()
      self.conversion = nil
      self.changes.formerNotes = conversion.notes.flatMap(\.bytes)
      try self.connect()
      self.logger.log(.notice, "the state is in SQLite now", [:])
    }
  }

  /// Drops a partly received database, because the former state has changed or its leader is gone.
  func dropConvertedCopy() throws(StorageError) {
    guard self.conversion?.copy.take() != nil else { return }
    try self.guarded { try self.remove(BaseImage.suffix) }
  }

  /// Keeps this replica from leading and from serving queries until the conversion arrives.
  func skipFormerState() throws(StorageError) {
    try self.dropConvertedCopy()
    guard let conversion, !exchange(&conversion.isSkipped, with: true) else { return }
    self.updateStatus { $0.obstacle = SQLiteError.formerState.message }
  }
}

extension PiecewiseReader {
  /// Whether the content is neither a database nor empty.
  func hasFormerState() async throws(StorageError) -> Bool {
    guard try await self.peek(1) != nil else { return false }
    return try await self.peek(SQLiteStore.magic.count) != SQLiteStore.magic
  }
}

extension SQLiteError {
  static let formerState = SQLiteError(
    .rejected,
    "this server has not reached the conversion to SQLite; if the cluster has none, run a build "
      + "with a ConvertingMachine")
}
#endif
