#if SQLite
import CRaftSQLite
import Raft
import RaftConcurrency
import Synchronization

/// The open database file with its only writing connection, and a transaction for each batch.
///
/// In format 1, it runs each command in a savepoint. In format 2, ``pages`` applies changes instead.
final class Writer {
  static let format: UInt64 = 1
  /// "Raft", as the `application_id` in the file's header.
  static let applicationID: UInt64 = 0x5261_6674
  /// When the write-ahead log begins anew, it is cut to this size.
  static let logBytesKept = 50_000_000
  /// Creates the library's tables.
  static let schema = """
    PRAGMA application_id = \(Writer.applicationID);
    CREATE TABLE _raft_state (format INTEGER, term INTEGER, node INTEGER, log_index INTEGER, digest INTEGER);
    CREATE TABLE _raft_notes (log_index INTEGER PRIMARY KEY, part BLOB);
    CREATE TABLE IF NOT EXISTS _raft_migrations (number INTEGER PRIMARY KEY, sql TEXT);
    INSERT INTO _raft_state VALUES (\(Writer.format), NULL, NULL, NULL, 0)
    """

  let connection: Connection
  let log: WriteAheadLog
  /// `nil` in format 1.
  private(set) var pages: PageWriter?
  /// The position of the last command or batch, even if its transaction is still open.
  var position: LogID?
  /// The sum of a hash for each change that commands have made.
  private var changeSum: UInt64 = 0
  var checkpoints = Checkpoints()
  let path: String
  let layer: ChecksumVFS
  let readers: Readers
  private var rules: CommandRules?
  /// Repeats the commands of the open transaction that have changed something; `false` if one fails now.
  private var repeats: [() -> Bool] = []
  private var committedSum: UInt64 = 0
  private var isChecked = false
  private var hasDeferredKeys = false
  /// Whether the file of the hashes may say that the write-ahead log is empty.
  private var isLogKnownEmpty = true
  /// The most pages that the file has had since it was last cut.
  private var pagesPeak = 0
  /// Whether `secure_delete` is on.
  var erasesDeletedRows = false {
    didSet {
      if self.erasesDeletedRows, self.checkpoints.logPages > 0 {
        self.checkpoints.needsEmptyLog = true
      }
    }
  }

  /// Opens the database, or creates it.
  init(_ path: String, _ layer: ChecksumVFS, _ readers: Readers) throws(StorageError) {
    (self.path, self.layer, self.readers) = (path, layer, readers)
    self.connection = try Connection(path, vfs: layer.systems.writer, repair: layer.repair)
    // This skips what it cannot parse: a schema in format 2 may be that of a newer SQLite.
    _ = raft_sqlite_configure(self.connection.handle, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 1)
    // Where every replica runs a command, all must choose the same plan.
    _ = raft_sqlite_configure(self.connection.handle, SQLITE_DBCONFIG_ENABLE_QPSG, 1)
    var reserved = Int32(ChecksumVFS.reservedSize)
    try self.connection.runInternal("PRAGMA page_size = \(SQL(text: "\(ChecksumVFS.pageSize)"))")
    sqlite3_file_control(self.connection.handle, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved)
    // An automatic extension of the application may have created the file, without reserved bytes.
    if reserved == 0, try self.connection.setting("page_count") == 1 {
      try onDisk { [connection] in try connection.vacuum(through: layer.systems.writer) }
    }
    try self.connection.runInternal(
      """
      PRAGMA fullfsync = 1; PRAGMA checkpoint_fullfsync = 1; PRAGMA journal_mode = WAL;
      PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = \(SQL(text: "\(Self.logBytesKept)"));
      PRAGMA cache_size = -16384; PRAGMA secure_delete = 0; PRAGMA temp_store = FILE
      """)
    let isEmpty = try self.connection.runInternal("SELECT 1 FROM sqlite_master LIMIT 1").isEmpty
    self.log = try WriteAheadLog(self.connection, layer)
    // This also ends automatic checkpoints.
    sqlite3_wal_hook(
      self.connection.handle,
      { context, _, _, pages in
        let writer: Writer = unretained(context)
        writer.checkpoints.logPages = Int(pages)
        try? writer.log.noteCommit()
        return SQLITE_OK
      }, Unmanaged.passUnretained(self).toOpaque())
    if isEmpty { try self.connection.runInternal(SQL(text: "BEGIN; \(Self.schema); COMMIT")) }
    try self.load()
    layer.willWriteLog = self.pages == nil ? { [weak self] in self?.willWriteLog() } : nil
  }

  var digest: UInt64 { self.pages?.state.checksum ?? self.changeSum }

  var isInTransaction: Bool { self.connection.isInTransaction || self.log.isInTransaction }

  private func stateRows() throws(StorageError) -> [[SQLValue]] {
    do { return try self.connection.runInternal("SELECT * FROM _raft_state") } catch {
      // Beside a write-ahead log, SQLite reads a truncated page 1, and skips the tables that it lacks.
      throw self.connection.failure ?? .corruption(self.path, "its table _raft_state is missing")
    }
  }

  private func load() throws(StorageError) {
    let rows =
      try self.connection.runInternal("PRAGMA application_id").first?[0].bits == Self.applicationID
      ? self.stateRows() : []
    guard let state = rows.first?.map(\.bits),
      state[0] == Self.format || state[0] == UInt64(StatePage.format)
    else {
      throw StorageError(.foreign, "\(self.path) is of another application, or of a newer format")
    }
    if let term = state[1], let node = state[2], let index = state[3] {
      self.position = LogID(
        leader: LeaderID(term: Term(term), node: NodeID(node)), index: LogIndex(index))
    }
    self.changeSum = state[4] ?? 0
    self.committedSum = self.changeSum
    guard state[0] != Self.format else {
      _ = raft_sqlite_configure(self.connection.handle, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 0)
      return try self.reloadSchema()
    }
    let notes: [UInt8] = if case .blob(let bytes)? = rows.last?[4] { bytes } else { [] }
    self.pages = try PageWriter(
      self.log, at: self.path, statePage: self.connection.statePage(), checksum: self.changeSum,
      notes: notes)
    self.pagesPeak = self.pages?.state.pageCount ?? 0
  }

  /// Lets all further reads be checked against the hashes, also of the pages that were read without them.
  ///
  /// - Returns: Whether the hashes are confirmed, by their file or by the checksum.
  func checkPages(_ committed: PageFiles.Committed) throws -> Bool {
    let isStored = try self.layer.repair.loadHashes(
      committed, statePage: self.connection.statePage(), position: self.position)
    sqlite3_db_release_memory(self.connection.handle)
    if self.pages == nil { try self.reloadSchema() }
    return isStored || self.pages != nil
  }

  /// Stores the hashes of the pages in the file, while no repair runs.
  ///
  /// - Parameter isSynced: Whether all batches are durable.
  func saveHashes(isSynced: Bool, isLogEmpty: Bool) {
    guard self.pages == nil else { return self.layer.repair.hashes.save(nil) }
    self.isLogKnownEmpty = isLogEmpty
    self.layer.repair.hashes.save { origin in
      if isSynced { origin.nextIndex = self.position.nextIndex.rawValue }
      origin.isLogEmpty = isLogEmpty
    }
  }

  /// Precedes each write to the write-ahead log in format 1; a transaction may have none.
  private func willWriteLog() {
    guard self.isLogKnownEmpty else { return }
    try? self.layer.repair.excluded { self.saveHashes(isSynced: false, isLogEmpty: false) }
  }

  // MARK: Commands

  /// Opens the batch's transaction if it is not open.
  func begin() throws(StorageError) {
    if !self.connection.isInTransaction { try self.connection.runInternal("BEGIN IMMEDIATE") }
  }

  /// Runs a command, which has no effect if it fails.
  func perform<Output>(
    _ context: ApplyContext, workLimit: Int, _ body: @escaping (SQLiteDatabase) throws -> Output
  ) throws(StorageError) -> Result<Output, SQLiteError> {
    let result = try self.attempt(context, workLimit, body)
    self.position = context.logID
    if case .success = result, let rules, self.endsTransaction(rules) {
      try self.commitCommand()
      if rules.hasChangedSchema { self.readers.noteSchemaChange() }
    } else if case .success = result {
      self.repeats.append { [unowned self] in
        (try? self.attempt(context, workLimit, body).get()) != nil
      }
    } else if !self.connection.isInTransaction {
      // SQLite has rolled back the whole batch, which differs between replicas.
      self.changeSum = self.committedSum
      try self.reloadSchema()
      for again in self.repeats where !again() {
        throw self.connection.failure
          ?? StorageError(.application, "a command before \(context.logID) is not deterministic")
      }
      // Otherwise the next such command would repeat them once more.
      try self.commit(notes: [])
    }
    return result
  }

  /// Whether SQLite's count of deferred violations may be negative, which only a commit resets.
  ///
  /// A command that ends a violation which was not counted would hide one of the next in its batch.
  private func endsTransaction(_ rules: CommandRules) -> Bool {
    rules.needsKeyCheck || rules.hasChangedSchema || self.hasDeferredKeys && rules.digest != 0
  }

  private func commitCommand() throws(StorageError) {
    do { try self.commit(notes: []) } catch {
      guard self.connection.failure == nil, self.connection.isInTransaction else { throw error }
      // Newer versions of SQLite commit no negative count, but have this way to reset it.
      try self.connection.runInternal("PRAGMA defer_foreign_keys = 0")
      try self.commit(notes: [])
    }
  }

  private func attempt<Output>(
    _ context: ApplyContext, _ workLimit: Int, _ body: (SQLiteDatabase) throws -> Output
  ) throws(StorageError) -> Result<Output, SQLiteError> {
    let rules = if let rules = self.rules { rules } else { try self.makeRules() }
    try self.begin()
    try self.connection.runInternal("SAVEPOINT command")
    rules.begin(context, workLimit: workLimit)
    let database = SQLiteDatabase(connection: self.connection, rules: rules)
    // Old entries, and replicas of release 0.3.0, convert values as that release did.
    var result = Result { try SQLValue.$isLenient.withValue(true) { try body(database) } }
      .mapError { $0 as? SQLiteError ?? SQLiteError(.application, "\($0)") }
    if let failure = self.connection.failure { throw failure }
    if let verdict = rules.verdict { result = .failure(verdict) }
    if exchange(&self.connection.isInDoubt, with: false) {
      result = .failure(rules.verdict ?? .contradiction)
      try self.checkStructure()
    }
    guard self.connection.isInTransaction else { return result }
    if case .success = result, let flaw = try self.violation(rules) { result = .failure(flaw) }
    if case .success = result {
      self.changeSum &+= rules.digest
    } else {
      try self.connection.runInternal("ROLLBACK TO command")
    }
    try self.connection.runInternal("RELEASE command")
    if rules.hasChangedSchema { try self.reloadSchema() }
    return result
  }

  /// Rolls the batch back, and throws if the file itself is the cause of a contradiction.
  private func checkStructure() throws(StorageError) {
    if self.connection.isInTransaction { try self.connection.runInternal("ROLLBACK") }
    guard !exchange(&self.isChecked, with: true) else { return }
    // Rows that violate a constraint are reported too, and are the same on every replica.
    do {
      _ = try self.connection.run("PRAGMA quick_check", under: nil) { _, row in
        guard let finding = row[0].text, finding.hasPrefix("***") else { return }
        throw StorageError.corruption(self.path, finding)
      }
    } catch {
      // Any other error is that of an expression in the schema.
      if let failure = error as? StorageError { throw failure }
    }
  }

  private func makeRules() throws(StorageError) -> CommandRules {
    let rules = try CommandRules(self.connection, self.layer)
    self.rules = rules
    try self.reloadSchema()
    return rules
  }

  /// What a command must not leave behind.
  private func violation(_ rules: CommandRules) throws(StorageError) -> SQLiteError? {
    // SQLite would find it only at the end of the batch.
    guard !self.connection.hasDeferredViolations else { return .foreignKey() }
    // A later command that ends such a violation would make SQLite's count negative for the batch.
    return try self.connection.violation(after: rules)
  }

  /// Gives the connection the schema and statistics that a new one would have.
  private func reloadSchema() throws(StorageError) {
    self.connection.clearCache()
    try self.connection.runInternal("PRAGMA writable_schema = RESET; SELECT 1 FROM _raft_state")
    self.hasDeferredKeys = try !self.connection.runInternal(
      "SELECT 1 FROM sqlite_master WHERE type = 'table' AND sql LIKE '%initially%deferred%' LIMIT 1"
    ).isEmpty
  }

  // MARK: Batches

  /// Ends the batch, and makes a checkpoint if one is due.
  func commit(notes: [UInt8]) throws(StorageError) {
    if let pages, let position {
      // This drops the staged pages.
      if self.log.suspendedCount > 256 { self.checkpoints.needsEmptyLog = true }
      let count = try pages.commit(through: position, notes: notes, within: self.checkpoints)
      self.readers.noteCommit()
      if self.erasesDeletedRows { self.checkpoints.needsEmptyLog = true }
      guard let count else { return }
      (self.checkpoints.logPages, self.pagesPeak) = (
        count, max(self.pagesPeak, pages.state.pageCount)
      )
      if self.pagesPeak - pages.state.pageCount > max(256, self.pagesPeak / 8) {
        (self.pagesPeak, self.checkpoints.needsEmptyLog) = (pages.state.pageCount, true)
        return try self.continueCheckpoint()
      }
    } else {
      try self.commitCommands(notes: notes)
      self.readers.noteCommit()
    }
    self.checkpoints.affordable = self.layer.space.logPagesMax
    if self.checkpoints.isDue { try self.continueCheckpoint() }
  }

  /// Writes parts ahead of the end of their change, unless the log is about to begin anew.
  ///
  /// Until then, no position is committed, and a crash repeats their entries.
  func stage(_ parts: PartsFile, at position: LogID) throws {
    if self.isInTransaction {
      try parts.sync()
      self.position = position
      try self.commit(notes: [])
    }
    if self.checkpoints.phase == .copying { try self.continueCheckpoint() }
    if self.checkpoints.phase != .copying { try self.pages?.stage(parts) }
  }

  private func commitCommands(notes: [UInt8]) throws(StorageError) {
    try self.begin()
    let (leader, index) = (self.position?.leader, self.position?.index.rawValue)
    try self.connection.runInternal(
      """
      UPDATE _raft_state SET term = \(SQLValue(bits: leader?.term.rawValue)),
        node = \(SQLValue(bits: leader?.node.rawValue)), log_index = \(index),
        digest = \(SQLValue(bits: self.changeSum))
      """)
    if !notes.isEmpty, notes.count < Connection.lengthMax - 64 {
      try self.connection.runInternal("REPLACE INTO _raft_notes VALUES (\(index), \(notes))")
    }
    try self.layer.index.check()
    try self.connection.runInternal("COMMIT")
    do { try self.layer.index.check() } catch {
      throw .corruption(self.path, "its last batch may have missed its own changes")
    }
    (self.repeats, self.committedSum) = ([], self.changeSum)
  }

  /// The notes of each batch.
  func notes() throws(StorageError) -> [[UInt8]] {
    if let pages { return pages.notes.isEmpty ? [] : [pages.notes] }
    return try self.connection.runInternal("SELECT part FROM _raft_notes").compactMap {
      if case .blob(let bytes) = $0[0] { bytes } else { nil }
    }
  }

  /// Removes the notes of the batches up to an index, or all.
  func discardNotes(through index: LogIndex? = nil) throws(StorageError) {
    if let pages {
      if index == nil { pages.notes = [] }
      return
    }
    let last = index?.rawValue ?? UInt64(Int64.max)
    try self.connection.runInternal("DELETE FROM _raft_notes WHERE log_index <= \(last)")
  }
}
#endif
