#if SQLite
import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles
public import RaftService
import Synchronization

extension RaftServer {
  /// Makes a SQLite database file, or the output of `sqlite3 .dump`, the state of the cluster.
  ///
  /// Call it on one voter that has the file. That server takes over the leadership, and sends the pages through
  /// the log in bounded memory. Writes wait meanwhile, and queries see the former state until the import takes
  /// effect as a whole. A majority needs over three times the size of the database as free space, and this
  /// server four times. Declared migrations then run on the imported tables.
  ///
  /// - Parameters:
  ///   - path: The file. Its content is not changed, and the application may have it open.
  ///   - replacing: Whether to replace a state that has rows, or comes from an import. Empty tables are replaced
  ///     anyway, unless one with `AUTOINCREMENT` has had rows. Idempotency keys, locks and a quota stay.
  ///   - progress: Gets the share of the work that is done, from 0 to 1; it must be quick.
  /// - Returns: `false` if the cluster has rows or an earlier import, which were not to be replaced.
  /// - Throws: ``SQLiteError`` if the file cannot be imported; `ClusterError`.
  public func importDatabase<Command>(
    from path: String, replacing: Bool = false,
    progress: @escaping @Sendable (Double) -> Void = { _ in }
  ) async throws -> Bool where Machine == SQLiteMachine<Command> {
    try await self.importDatabase(from: path, history: nil, replacing, progress)
  }

  /// Imports a file whose schema is that of the first declared migrations, so that only the others run on it.
  ///
  /// - Parameters:
  ///   - path: The file.
  ///   - count: How many of the application's migrations the file has.
  ///   - replacing: Whether to replace a state that has rows, or comes from an import.
  ///   - progress: Gets the share of the work that is done.
  /// - Returns: `false` if the cluster has rows or an earlier import, which were not to be replaced.
  public func importDatabase<Application: SQLiteApplication>(
    from path: String, migratedThrough count: Int, replacing: Bool = false,
    progress: @escaping @Sendable (Double) -> Void = { _ in }
  ) async throws -> Bool where Machine == SQLiteMachine<AnyOperation<Application>> {
    let steps = Application.migrations.steps
    guard 0...steps.count ~= count else {
      throw SQLiteError(
        .invalid, "\(Application.self) declares \(steps.count) migrations, not \(count)")
    }
    return try await self.importDatabase(
      from: path, history: Array(steps[..<count]), replacing, progress)
  }

  private func importDatabase<Command>(
    from path: String, history: [String]?, _ replacing: Bool,
    _ progress: @escaping @Sendable (Double) -> Void
  ) async throws -> Bool where Machine == SQLiteMachine<Command> {
    guard !Preparation.isRepeated.get() else { return false }
    let store = try await self.read(named: nil, .linearizable, within: .seconds(60)) { $0.store }
    if !replacing, try await store.inspect({ try $0.connection.isInUse() }) { return false }
    let thread = try BackgroundThread(named: "raft-import")
    let time = TestThread.time
    let copy: DatabaseImport
    do {
      // A real timer may resume the task on that thread, which then holds no virtual time by itself.
      time?.hold()
      defer { time?.release() }
      copy = try await onExecutor(thread) {
        try await DatabaseImport.make(of: path, history: history, for: store) { progress($0 / 2) }
      }
    }
    let isKept = Guarded(false)
    let deadline = self.node.clock.deadline(in: .seconds(60))
    func send() async throws(ClusterError) {
      if !self.node.isLeader { try await self.transferLeadership(to: self.node.id) }
      try await self.forwarding.replaceState { () throws(StorageError) in
        let change = try store.replacement(by: copy, onlyIfEmpty: !replacing) {
          progress(0.5 + $0 / 2)
        }
        isKept.withLock { $0 = change == nil }
        return change
      }
    }
    while true {
      do throws(ClusterError) {
        if let migrator { try await migrator.allowingLeadership(send) } else { try await send() }
        return isKept.withLock { !$0 }
      } catch {
        guard error.kind == .unavailable, !deadline.isOver else { throw error }
      }
      try Task.checkCancellation()
      await self.node.clock.sleep(for: .milliseconds(100))
    }
  }
}

extension DatabaseImport {
  /// Runs on the task's preferred executor, whatever the caller's isolation.
  @concurrent
  fileprivate static func make(
    of path: String, history: [String]?, for store: SQLiteStore,
    progress: @Sendable (Double) -> Void
  ) async throws -> DatabaseImport {
    let settings = try await store.inspect { try $0.connection.storedSettings() }
    return try DatabaseImport(
      of: path, beside: store.path, store.extensions, settings: settings, history: history
    ) {
      try Task.checkCancellation()
      progress($0)
    }
  }
}

extension Connection {
  /// Whether the database has something that an import must not replace unasked.
  ///
  /// An earlier import counts even without rows, and so does a counter of `AUTOINCREMENT` that has
  /// advanced. A program that imports at each start would otherwise bring back the rows that it has deleted.
  fileprivate func isInUse() throws(StorageError) -> Bool {
    let query: SQL =
      "SELECT name FROM main.sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*'"
    let tables: [String] = try self.runInternal(query).compactMap { $0[0].text }
    if tables.contains("_raft_settings"), try self.hasTables() {
      let mark: SQL = "SELECT 1 FROM main._raft_settings WHERE name = \(DatabaseImport.mark)"
      if try !self.runInternal(mark).isEmpty { return true }
    }
    let sequences: SQL = "SELECT 1 FROM main.sqlite_master WHERE name = 'sqlite_sequence'"
    if try !self.runInternal(sequences).isEmpty {
      // Copying an empty table, as a migration may, leaves a counter at 0.
      let advanced: SQL = "SELECT 1 FROM main.sqlite_sequence WHERE seq > 0 LIMIT 1"
      if try !self.runInternal(advanced).isEmpty { return true }
    }
    // Even an empty virtual table has rows in its shadow tables.
    for table in tables
    where !table.hasPrefix(CommandRules.prefix) && !Sandbox.isShadow(table, in: self.handle) {
      if try self.hasRows(in: table) { return true }
    }
    return false
  }

  /// Also `true` for a virtual table that cannot be scanned.
  private func hasRows(in table: String) throws(StorageError) -> Bool {
    do {
      let query: String = "SELECT 1 FROM main.\(Sandbox.quoted(table)) LIMIT 1"
      return try !self.texts(of: query, column: 0).isEmpty
    } catch {
      if let failure = error as? StorageError { throw failure }
      return true
    }
  }
}

extension SQLiteStore {
  fileprivate func replacement(
    by copy: DatabaseImport, onlyIfEmpty: Bool, progress: @escaping (Double) -> Void
  ) throws(StorageError) -> (any StateChange)? {
    if onlyIfEmpty, try self.use({ try $0.connection.isInUse() }) { return nil }
    return try self.makeBase(of: copy, progress: progress) { copy.statePage }
  }
}
#endif
