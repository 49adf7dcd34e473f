#if SQLite
import CRaftSQLite
import Raft
import RaftConcurrency
import RaftFiles
import Synchronization

/// Reads the pages of the store's applied state.
///
/// It refers to the store and not to its write-ahead log, so it does not keep a connection open.
final class AppliedPages: PageSource {
  private weak var store: SQLiteStore?

  init(store: SQLiteStore) { self.store = store }

  func read(_ number: Int, into page: Page) throws(StorageError) {
    guard (try? self.store?.asleep?.pages?.read(number, into: page)) == nil else { return }
    try self.store?.wakeUp()
    guard let writer = self.store?.writer else { throw .storeClosed }
    guard let buffer = writer.pages?.buffer else { return try writer.log.read(number, into: page) }
    try buffer.read(number, into: page)
  }

  func knownHash(of number: Int) -> UInt64? {
    self.store?.writer?.pages?.buffer.knownHash(of: number)
  }
}

extension SQLiteStore {
  /// The state with which a store computes and applies page changes.
  ///
  /// Any thread may use the first four properties. The others belong to whoever has the machine.
  final class ChangeState {
    let status = Guarded(ChangeStatus())
    let observers = Guarded<[@Sendable () -> Void]>([])
    /// This build's migrations, or `nil` if it declares none; set before the node is created.
    var migrations: SQLiteMigrations?
    /// This build's migrations, with the database's recorded text for each step that is applied.
    ///
    /// It is `nil` unless some are pending. This list is sent to the leader, since a leader of
    /// release 0.6.0 rejects a step that differs even by a comment.
    let respelledMigrations = Guarded<SQLiteMigrations?>(nil)
    /// On the leader: runs commands, and holds their changes until they are applied.
    var evaluator: Evaluator?
    var loan: MachineLoan?
    var lastFailure: CommandFailure?
    /// How much disk space the next change may take.
    var room = DiskRoom.unlimited
    /// The size of the disk's reserve, part of which `room` includes.
    var reserveSize: Int = 0
    var wasDiskTight = false
    var schedule: WorkScheduler?
    var isUpkeepScheduled = false
    /// Roughly how many seconds have passed since a part of a large change was last staged.
    var secondsWithoutPart = 0
    /// The file with the parts of a change that is not complete.
    var parts: PartsFile?
    /// The copy of a base that is being assembled from those parts.
    var image: BaseImage?
    /// Whether the open batch changes the schema.
    var hasChangedSchema = false
    var conversion: Conversion?
    /// The notes of the database that the first base has replaced, until the base's batch ends.
    var formerNotes: [UInt8]?
  }

  /// The suffix of a complete copy of a base.
  ///
  /// Once that file exists, it replaces the database, at the next start if the process ends first.
  static let nextSuffix = "-next"

  // MARK: On the leader

  /// Runs the body, and discards the pending changes if it throws.
  ///
  /// Any error also stops the node, except a lack of space, which leaves the database intact.
  func failingUnlessFull<Value>(_ body: () throws(StorageError) -> Value) throws(StorageError)
    -> Value
  {
    do { return try body() } catch {
      self.changes.evaluator = nil
      if error.kind != .full { self.fail(error) }
      throw error
    }
  }

  /// Runs the body with the evaluator, which is created on top of the applied pages if there is
  /// none.
  func evaluate<Value>(_ body: (Evaluator) throws(StorageError) -> Value) throws(StorageError)
    -> Value
  {
    let asleep = self.hasFailed ? nil : self.asleep?.pages?.state
    let state =
      if let asleep { asleep } else { try self.use(keepingBuffer: true) { $0.pages?.state } }
    guard let state else { throw .storeClosed }
    let evaluator =
      self.changes.evaluator
      ?? Evaluator(
        on: AppliedPages(store: self), in: state, at: self.path, self.extensions,
        budget: self.account?.budget)
    self.changes.evaluator = evaluator
    return try self.failingUnlessFull { () throws(StorageError) in try body(evaluator) }
  }

  /// Begins the copy of this database that becomes the common base of all replicas.
  func copyBase() throws(StorageError) -> any StateChange {
    let live = BaseCopy.Live { [layer = self.layer] in
      exchange(&layer.changedPages, with: []) ?? []
    } willSeal: { [status = self.changes.status] in
      status.withLock { $0.takesCommands = false }
    }
    try self.use { _ in self.layer.changedPages = [] }
    let copy = try self.failingUnlessFull { () throws(StorageError) in
      try self.makeBase(of: AppliedPages(store: self), live: live) { () throws(StorageError) in
        try self.use { try $0.connection.statePage() }
      }
    }
    return WatchedChange(copy, self)
  }

  /// Begins a copy of these pages for all replicas; logs and throws if that fails, as on a full
  /// disk.
  func makeBase(
    of source: any PageSource, live: BaseCopy.Live? = nil,
    progress: @escaping (Double) -> Void = { _ in },
    statePage: @escaping () throws(StorageError) -> Int
  ) throws(StorageError) -> BaseCopy {
    do {
      return try BaseCopy(
        of: source, within: self.changes.room, live: live, progress: progress, statePage: statePage)
    } catch {
      self.logger.log(.warning, "a database cannot be copied to the replicas", ["reason": error])
      throw error
    }
  }

  /// Cancels the running command, and forgets the changes that are not applied yet.
  func discardPending() {
    self.changes.loan?.cancel()
    self.changes.evaluator = nil
    self.layer.changedPages = nil
    // Commands cannot go into the log before a conversion if this build lacks the former machine,
    // since it would skip them.
    let takesCommands =
      self.takesChanges == false && self.conversion?.version != 1 && self.changes.migrations == nil
    self.changes.status.withLock { $0.takesCommands = takesCommands }
  }

  // MARK: On every replica

  /// Applies one part of a change, unless the database already contains its entry.
  ///
  /// A small change is applied in memory if possible. The parts of a large one are stored, and the
  /// last part makes them all take effect. The last part of a base replaces the database.
  func apply(_ part: ChangePart, bytes: PayloadReader, at logID: LogID) throws {
    guard logID.index > self.position?.index ?? 0 else { return }
    if let end = part.end, self.applyAsleep(part, at: logID) { return self.noteApplied(end.state) }
    try self.wakeUp()
    guard try !self.applyInMemory(part, at: logID) else { return }
    if let end = part.end,
      (self.changes.parts?.content?.size ?? 0) + bytes.bytes.count > 16 << 10
        || self.writer?.pages?.state.pageCount ?? 0 > end.state.pageCount + LongWork.droppedPagesMin
    {
      self.longWork.begin(in: self.account?.budget)
    }
    let isComplete = try self.use(keepingBuffer: true) { writer in
      try writer.pages?.buffer.flush()
      guard let parts = self.changes.parts else { throw StorageError.storeClosed }
      if part.number == 0 {
        // A first part means that any earlier change was abandoned. The entry before it has the
        // same leader, since a leader's first entry is never a part.
        let before = LogID(leader: logID.leader, index: LogIndex(logID.index.rawValue - 1))
        try self.removeParts(after: before)
      }
      guard part.number == parts.partCount else {
        throw StorageError.corruption(self.path, "earlier parts of a large change are missing")
      }
      guard let end = part.end else {
        try self.layer.space.retrying {
          try parts.append(bytes.bytes, flags: part.flags, at: logID)
        }
        if part.flags.contains(.base) {
          _ = try self.updateImage(parts)
        } else {
          self.changes.secondsWithoutPart = 0
          try writer.stage(parts, at: logID)
        }
        return false
      }
      guard !part.flags.contains(.base) else {
        return try self.finishImage(with: part, end, at: logID, parts, writer)
      }
      guard let pages = writer.pages else {
        throw StorageError.corruption(self.path, "it lacks the common base of the replicas")
      }
      try pages.apply(part, end, after: parts)
      if part.number > 0 { writer.checkpoints.stagedCount += writer.log.openCount }
      if part.flags.contains(.schema) { self.changes.hasChangedSchema = true }
      self.readers.noteOpenBatch(changesSchema: part.flags.contains(.schema))
      self.noteApplied(end.state)
      try self.removeParts(after: logID)
      return false
    }
    guard isComplete else { return }
    let wasShared = self.writer?.pages != nil
    try self.guarded { try self.installNext() }
    try self.connect(isReplacement: wasShared || !self.changes.status.withLock { $0.isNew })
    if !wasShared { self.logger.log(.notice, "SQL commands now run only on the leader", [:]) }
  }

  /// Applies a change in memory; `false` unless it has a single part and fits the ``PageBuffer``.
  private func applyInMemory(_ part: ChangePart, at logID: LogID) throws(StorageError) -> Bool {
    guard part.flags == .last, part.number == 0, self.changes.parts?.content == nil,
      let end = part.end,
      try self.use(keepingBuffer: true, { try $0.pages?.applyInMemory(part, end, at: logID) })
        == true
    else { return false }
    self.noteApplied(end.state)
    return true
  }

  /// Tells the evaluator which state is applied, and drops it if its pending changes no longer fit.
  private func noteApplied(_ state: PageState) {
    if self.changes.evaluator?.noteApplied(state) == false { self.changes.evaluator = nil }
  }

  /// Adds the stored parts that it lacks to the copy of the base, and returns that copy.
  private func updateImage(_ parts: PartsFile) throws -> BaseImage {
    let image = try self.changes.image ?? BaseImage(beside: self.path, self.layer.space)
    self.changes.image = image
    var offset = image.offset
    try parts.forEachPart(from: &offset, image.add)
    image.offset = offset
    return image
  }

  /// Completes the copy of a base, and renames it so that it will replace the database.
  ///
  /// - Returns: `false` if the copy was dropped, because it may lack the effect of a command.
  private func finishImage(
    with part: ChangePart, _ end: ChangePart.End, at logID: LogID, _ parts: PartsFile,
    _ writer: Writer
  ) throws -> Bool {
    guard writer.pages != nil || parts.isSealed else {
      try self.removeParts(after: logID)
      self.discardPending()
      return false
    }
    let image = try self.updateImage(parts)
    try image.add(part)
    try image.finish(as: end.state, at: logID)
    if writer.pages == nil { try self.keepNotes(Array(writer.notes().joined()), before: logID) }
    try self.files.rename(self.path + BaseImage.suffix, to: self.path + Self.nextSuffix)
    try self.files.syncDirectory(FilePath.parent(of: self.path))
    return true
  }

  /// Replaces the database by the complete copy of a base, if there is one.
  func installNext() throws {
    guard try self.files.status(of: self.path + Self.nextSuffix) != nil else { return }
    try self.removeDatabase()
    try self.files.rename(self.path + Self.nextSuffix, to: self.path)
    try self.files.syncDirectory(FilePath.parent(of: self.path))
  }

  /// Syncs the database at a position from which it needs no stored parts, and then removes them.
  func removeParts(after position: LogID) throws {
    guard let parts = self.changes.parts, parts.content != nil, let writer else { return }
    try parts.sync()
    writer.position = position
    try writer.commit(notes: [])
    try writer.sync()
    try parts.remove()
    self.changes.image = nil
    try self.remove(BaseImage.suffix)
  }

  /// Schedules work on the write-ahead log, so that it happens even if no further write arrives.
  ///
  /// That work continues a checkpoint, frees space, erases deleted rows, and drops the pages of an
  /// abandoned change.
  func scheduleUpkeep() {
    guard let writer, writer.checkpoints.isUnfinished || writer.log.suspendedCount > 0,
      !exchange(&self.changes.isUpkeepScheduled, with: true)
    else { return }
    self.changes.schedule?(writer.checkpoints.phase == .copying ? .zero : .seconds(1)) {
      [weak self] in
      self?.changes.isUpkeepScheduled = false
      guard let self, let stagedCount = self.writer?.log.suspendedCount else { return }
      self.changes.secondsWithoutPart += 1
      if stagedCount == 0 || self.changes.secondsWithoutPart > 5 {
        // An error stops the node.
        guard (try? self.use { try $0.continueCheckpoint() }) != nil else { return }
      }
      self.scheduleUpkeep()
    }
  }

  /// Lets queries see a new schema, and notes whether this build and its SQLite can use it.
  func checkSchema(isReplacement: Bool = false) throws(StorageError) {
    self.readers.noteSchemaChange()
    self.layer.checksSchema.store(true, ordering: .relaxed)
    defer { self.layer.checksSchema.store(false, ordering: .relaxed) }
    let connection = try Connection(
      self.path, vfs: self.layer.systems.reader, isReadOnly: true, repair: self.layer.repair)
    // A function that SQLite does not accept is thus found at the start, and not by the first leader.
    try self.extensions.add(to: connection.handle)
    let code = sqlite3_exec(connection.handle, "SELECT 1 FROM _raft_state", nil, nil, nil)
    var obstacle: String?
    var schema = ChangeStatus.Schema.current
    if code & 0xFF == SQLITE_CORRUPT || code == SQLITE_ERROR {
      obstacle =
        "SQLite \(String(cString: sqlite3_libversion())) cannot read the schema, so this server only "
        + "replicates until its SQLite is upgraded: \(String(cString: sqlite3_errmsg(connection.handle)))"
    } else {
      try connection.check(code)
      try connection.loadSettings()
      self.writer?.erasesDeletedRows = try connection.setting("secure_delete") != 0
      schema = try self.schema(in: connection)
    }
    self.updateStatus {
      $0.obstacle = obstacle
      $0.erasesDeletedData = self.writer?.erasesDeletedRows == true
      $0.isUnused = schema == .unused
      if isReplacement { $0.replacementCount += 1 }
      // A failed migration stays in the status until it is attempted again.
      if isReplacement || schema == .current || $0.schema.obstacle == nil { $0.schema = schema }
    }
  }
}
#endif
