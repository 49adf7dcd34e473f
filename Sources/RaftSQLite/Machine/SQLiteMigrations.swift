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

  /// Creates the list; the default limit grows with the database, and suffices to index or rebuild its tables.
  public init(_ steps: [String], workLimit: Int = 100_000_000) {
    (self.steps, self.workLimit) = (steps, workLimit)
  }

  /// Creates the list with the default limit.
  public init(arrayLiteral steps: String...) { self.init(steps) }
}

extension RaftServer {
  /// Runs this build's migrations again after they have failed, and before them the SQL that corrects the rows.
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
struct Migration<State: SQLiteApplication>: SQLiteOperation {
  /// The form in which an ``AnyOperation`` encodes it.
  fileprivate struct Named: Decodable {
    enum CodingKeys: String, CodingKey { case migration = "raft.migrate" }

    let migration: Migration
  }

  let steps: [String]
  let workLimit: Int
  let correction: String?

  var command: AnyOperation<State> {
    AnyOperation(self, named: Named.CodingKeys.migration.rawValue)
  }

  func apply(to database: SQLiteDatabase, in step: Step<State>) throws {
    if let correction {
      guard try self.steps.isEmpty || !database.hasRun(self.steps) else {
        throw SQLiteError(.rejected, "this server's build has no pending migration")
      }
      try database.execute(SQL(text: correction))
    }
    try database.migrate(self.steps)
  }
}

/// The command of a ``SQLiteApplication``.
protocol ApplicationCommand {
  static var migrations: SQLiteMigrations { get }
  var isMigration: Bool { get }
  var isCorrection: Bool { get }

  init(_ migrations: SQLiteMigrations, after correction: String?)
  /// Reads what no `Decodable` initializer accepts, since an application may pass it the input of its users.
  init(migration payload: inout PayloadReader) throws
}

extension AnyOperation: ApplicationCommand where Application: SQLiteApplication {
  static var migrations: SQLiteMigrations { Application.migrations }
  var isMigration: Bool { self.operation is Migration<Application> }
  var isCorrection: Bool { (self.operation as? Migration<Application>)?.correction != nil }

  init(_ migrations: SQLiteMigrations, after correction: String?) {
    self =
      Migration(steps: migrations.steps, workLimit: migrations.workLimit, correction: correction)
      .command
  }

  init(migration payload: inout PayloadReader) throws {
    self = try payload.decode(Migration<Application>.Named.self).migration.command
    try self.entry?.checkSender()
  }
}

extension Connection {
  /// Whether the database has these steps; it keeps them for as long as the connection lasts.
  func has(_ migrations: SQLiteMigrations) throws(StorageError) -> Bool {
    if !self.isMigrated { self.isMigrated = try self.hasRun(migrations.steps) }
    return self.isMigrated
  }
}

extension ClusterError {
  static let notMigrated = ClusterError(.unavailable, "the database has not been migrated yet")
}

// No command, timer or query of a build meets a database without its migrations. Each connection checks that
// for itself, so the status only tells the `Migrator` when to act.
extension SQLiteStore {
  /// Sets this build's migrations, before the node is created.
  package func declare(_ migrations: SQLiteMigrations) {
    guard !migrations.steps.isEmpty else { return }
    self.changes.migrations = migrations
    self.changes.status.withLock { ($0.hasMigrations, $0.schema) = (true, .unused) }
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
      let result = try evaluator.run(
        context, workLimit: migrations.workLimit, within: self.changes.room, under: loan
      ) { try $0.migrate(migrations.steps) }
      guard loan?.isCancelled != true, self.changes.evaluator === evaluator else {
        throw .discarded
      }
      guard case .failure(let error) = result else { return nil }
      schema = .failed("\(error.message.prefix(1000))")
      self.note(schema)
    }
    return SQLiteError(limit: schema.obstacle ?? "", cause: .migration)
  }

  /// Withdraws and returns a failure during a correction, which a search for a better leader would cancel.
  func suspendFailure<Command>(for command: Command) -> ChangeStatus.Schema? {
    guard self.changes.migrations != nil,
      case let schema = self.changes.status.withLock({ $0.schema }),
      case .failed = schema, (command as? any ApplicationCommand)?.isCorrection == true
    else { return nil }
    self.updateStatus { if $0.schema == schema { $0.schema = .outdated } }
    return schema
  }

  /// Finds out whether the applied state has the migrations.
  func schema(in connection: Connection) throws(StorageError) -> ChangeStatus.Schema {
    guard let migrations = self.changes.migrations, try !connection.has(migrations) else {
      return .current
    }
    return try connection.hasTables() ? .outdated : .unused
  }

  func note(_ schema: ChangeStatus.Schema) {
    self.updateStatus {
      if $0.schema == .unused || $0.schema != .current && schema != .outdated { $0.schema = schema }
    }
  }

  /// Changes the status, and tells the log and the observers.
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
