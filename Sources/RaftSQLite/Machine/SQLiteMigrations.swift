#if SQLite
import Raft
import RaftCluster
import RaftConcurrency
public import RaftService

/// The steps that build the schema of a ``SQLiteApplication``, in their order.
///
/// ```swift
/// static let migrations: SQLiteMigrations = [
///   "CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT)",
///   "ALTER TABLE orders ADD COLUMN note TEXT",
/// ]
/// ```
///
/// Only ever append a step. Those that a database lacks run in one transaction, under the rules of
/// ``SQLiteDatabase/migrate(_:)`` and with the same history.
public struct SQLiteMigrations: ExpressibleByArrayLiteral, Sendable {
  let steps: [String]
  let workLimit: Int

  /// Creates the list of steps.
  ///
  /// The default work limit grows with the database, and suffices to index or rebuild its tables.
  public init(_ steps: [String], workLimit: Int = 100_000_000) {
    self.steps = steps
    self.workLimit = workLimit
  }

  /// Creates the list with the default limit.
  public init(arrayLiteral steps: String...) { self.init(steps) }
}

extension RaftServer {
  /// Retries this build's failed migrations, optionally after SQL that corrects the rows.
  ///
  /// The SQL takes effect only if the migrations then succeed. `raftctl migrate` does the same.
  ///
  /// - Throws: `ClusterError`, of the kind `invalid` if the SQL or a migration fails, or if there is SQL but no
  ///   migration is pending.
  public func retryMigrations<Application: SQLiteApplication>(
    after correction: String? = nil, within limit: Duration = .seconds(600)
  ) async throws where Machine == SQLiteMachine<AnyOperation<Application>> {
    guard let migrator else {
      throw ClusterError(.invalid, "\(Application.self) declares no migrations")
    }
    try await self.node.clock.attending { () throws(ClusterError) in
      try await migrator.migrate(after: correction, within: limit)
    }
  }
}

/// The operation with which a server has the leader run its migrations; FORMATS.md has the layout.
struct Migration<State: SQLiteApplication>: SQLiteOperation, LibraryCall {
  /// The form in which an ``AnyOperation`` encodes it.
  fileprivate struct Named: Decodable {
    enum CodingKeys: String, CodingKey { case migration = "raft.migrate" }

    let migration: Migration
  }

  static var callName: CallName { .migration }

  let steps: [String]
  let workLimit: Int
  let correction: String?
  /// The digest of a comparison; the steps that differ in it count as applied, without being run.
  let accepted: String?

  var command: AnyOperation<State> {
    AnyOperation(self, named: Named.CodingKeys.migration.rawValue)
  }

  func apply(to database: SQLiteDatabase, in step: Step<State>) throws {
    if let accepted {
      try database.accept(self.steps, comparedAs: accepted, after: self.correction)
    } else if let correction {
      guard try self.steps.isEmpty || !database.hasRun(self.steps) else {
        throw SQLiteError(.rejected, "this server's build has no pending migration")
      }
      try database.execute(SQL(text: correction))
    }
    try database.migrate(declared: self.steps)
  }
}

extension SQLiteDatabase {
  /// Runs a build's declared migrations; if one differs, the error says how to repair the history.
  fileprivate func migrate(declared steps: [String]) throws {
    if let index = try MigrationHistory(of: self.connection).indices(differingFrom: steps).first {
      throw SQLiteError.differentMigration(
        at: index,
        remedy: "; run 'raftctl migrate repair' at a server with the build that is to stay")
    }
    try self.migrate(steps)
  }

  /// Replaces the texts in the history that differ from these steps.
  ///
  /// It fails unless comparing them still gives `digest`. `correction` is SQL that stands in for
  /// the new texts, and therefore runs under the rules of a migration.
  fileprivate func accept(_ steps: [String], comparedAs digest: String, after correction: String?)
    throws
  {
    guard let rules = self.rules as? EvaluationRules else { throw SQLiteError.readOnly }
    let comparison: MigrationComparison = try self.compare(steps)
    guard !comparison.differences.isEmpty, comparison.digest == digest else {
      throw SQLiteError(
        .rejected,
        "the migrations have changed since they were compared: run 'raftctl migrate repair' again")
    }
    rules.noteChangedHistory()
    for number in comparison.differences.map(\.step) {
      let update: SQL =
        "UPDATE main._raft_migrations SET sql = \(steps[number - 1]) WHERE number = \(number)"
      _ = try self.connection.run(update, under: nil) { _, _ in }
    }
    guard let correction else { return }
    try rules.migrate(correction, in: self)
  }

  /// Compares the applied migrations with these; throws if a repair would run a step a second time.
  func compare(_ steps: [String]) throws -> MigrationComparison {
    let history = try MigrationHistory(of: self.connection)
    let differing: [Int] = history.indices(differingFrom: steps)
    for index in differing {
      let pending: ArraySlice<String> = steps.dropFirst(history.steps.count)
      guard
        let moved = pending.firstIndex(where: { MigrationHistory.isSame($0, history.steps[index]) })
      else { continue }
      throw SQLiteError(
        .rejected,
        "the applied migration \(index + 1) is migration \(moved + 1) of this build, and would run again: "
          + "move it back, and append the new one")
    }
    return MigrationComparison(applied: history.steps, declared: steps, at: differing)
  }
}

/// The command of a ``SQLiteApplication``.
protocol ApplicationCommand {
  static var migrations: SQLiteMigrations { get }
  var isMigration: Bool { get }
  var isCorrection: Bool { get }

  init(_ migrations: SQLiteMigrations, after correction: String?, accepting digest: String?)
  /// Decodes a migration command.
  ///
  /// No `Decodable` initializer accepts one, since an application may pass its users' input to
  /// those.
  init(migration payload: inout PayloadReader) throws
}

extension AnyOperation: ApplicationCommand where Application: SQLiteApplication {
  static var migrations: SQLiteMigrations { Application.migrations }
  var isMigration: Bool { self.operation is Migration<Application> }
  var isCorrection: Bool {
    guard let migration = self.operation as? Migration<Application> else { return false }
    return migration.correction != nil || migration.accepted != nil
  }

  init(_ migrations: SQLiteMigrations, after correction: String?, accepting digest: String? = nil) {
    let migration = Migration<Application>(
      steps: migrations.steps, workLimit: migrations.workLimit, correction: correction,
      accepted: digest)
    self = migration.command
  }

  init(migration payload: inout PayloadReader) throws {
    self = try payload.decode(Migration<Application>.Named.self).migration.command
    try self.entry?.checkSender()
  }
}

extension Connection {
  /// Whether the database has run these steps.
  ///
  /// A positive result is cached, since only a repair of the history can change it.
  func has(_ migrations: SQLiteMigrations) throws(StorageError) -> Bool {
    if !self.isMigrated {
      self.isMigrated = try MigrationHistory(of: self).includes(migrations.steps)
    }
    return self.isMigrated
  }
}

extension ClusterError {
  static let notMigrated = ClusterError(.unavailable, "the database has not been migrated yet")
}

// No command, timer or query of a build may see a database that lacks the build's migrations. Each
// connection checks that itself, so the status only tells the `Migrator` when to act.
extension SQLiteStore {
  /// Sets this build's migrations, before the node is created.
  package func declare(_ migrations: SQLiteMigrations) {
    guard !migrations.steps.isEmpty else { return }
    self.changes.migrations = migrations
    self.changes.status.withLock {
      $0.hasMigrations = true
      $0.schema = .unused
    }
  }

  /// Runs the pending migrations before a command; returns the error if the command must not run.
  func migrate<Command>(before command: Command, in context: ApplyContext, on evaluator: Evaluator)
    throws(StorageError) -> SQLiteError?
  {
    guard let migrations = self.changes.migrations, try !evaluator.has(migrations),
      (command as? any ApplicationCommand)?.isMigration != true
    else { return nil }
    var schema = self.changes.status.withLock { $0.schema }
    if schema.obstacle == nil || schema == .outdated {
      let loan = self.changes.loan
      let result = try self.measure(.migration) { () throws(StorageError) in
        try evaluator.run(
          context, workLimit: migrations.workLimit, within: self.changes.room, under: loan
        ) { try $0.migrate(declared: migrations.steps) }
      }
      guard loan?.isCancelled != true, self.changes.evaluator === evaluator else {
        throw .discarded
      }
      guard case .failure(let error) = result else { return nil }
      schema = .failed("\(error.message.prefix(1000))")
      self.note(schema)
    }
    return SQLiteError(limit: schema.obstacle ?? "", cause: .migration)
  }

  /// Clears a failed migration from the status while a correction runs, and returns that failure.
  ///
  /// With the failure in the status, the server would hand over its leadership, which cancels the
  /// correction.
  func suspendFailure<Command>(for command: Command) -> ChangeStatus.Schema? {
    guard self.changes.migrations != nil,
      case let schema = self.changes.status.withLock({ $0.schema }),
      case .failed = schema, (command as? any ApplicationCommand)?.isCorrection == true
    else { return nil }
    self.updateStatus { if $0.schema == schema { $0.schema = .outdated } }
    return schema
  }

  /// Finds out whether the applied state has the migrations, and which texts it has recorded for them.
  func schema(in connection: Connection) throws(StorageError) -> ChangeStatus.Schema {
    guard let migrations = self.changes.migrations, try !connection.has(migrations) else {
      self.changes.respelledMigrations.withLock { $0 = nil }
      return .current
    }
    let steps: [String] = try MigrationHistory(of: connection).respelling(migrations.steps)
    self.changes.respelledMigrations.withLock {
      $0 = SQLiteMigrations(steps, workLimit: migrations.workLimit)
    }
    return try connection.hasTables() ? .outdated : .unused
  }

  /// Updates the status of the schema, but never from `current`, nor from `failed` to `outdated`.
  func note(_ schema: ChangeStatus.Schema) {
    self.updateStatus {
      if $0.schema == .unused || $0.schema != .current && schema != .outdated { $0.schema = schema }
    }
  }

  /// Changes the status, logs a new obstacle or failure, and notifies the observers of a change.
  func updateStatus(_ change: (inout ChangeStatus) -> Void) {
    let (old, new) = self.changes.status.withLock { status in
      let old = status
      change(&status)
      return (old, status)
    }
    if new.obstacle != old.obstacle, let obstacle = new.obstacle {
      self.logger.log(.error, "this server serves no queries", ["reason": obstacle])
    }
    if new.schema != old.schema, case .failed(let reason) = new.schema {
      self.logger.log(.error, "migration failed", ["database": self.path, "reason": reason])
    }
    guard
      (new.obstacle, new.schema, new.replacementCount)
        != (old.obstacle, old.schema, old.replacementCount)
    else { return }
    for observer in self.changes.observers.withLock({ $0 }) { observer() }
  }
}
#endif
