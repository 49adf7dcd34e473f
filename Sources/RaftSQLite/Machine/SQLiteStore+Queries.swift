#if SQLite
package import Raft
import RaftCluster
import RaftConcurrency

extension SQLiteStore {
  /// Runs the body on a read-only connection, beside writes and other queries.
  ///
  /// Eight queries run at once; on a `RaftHost`, three in one database. Further ones wait, which counts
  /// towards their limit.
  ///
  /// It sees one state, which has at least what the machine had applied before the call. A received
  /// snapshot, or 256 MiB of writes, interrupt it. It then begins again, or fails if `forEach` has passed
  /// it a row.
  ///
  /// - Throws: What the body throws; ``SQLiteError`` after the limit; `StorageError`; `ClusterError` if
  ///   this server's SQLite is too old for the schema, its database was removed or is not migrated yet, or its
  ///   disk is full.
  public func query<Value: Sendable>(
    within limit: Duration = .seconds(10),
    _ body: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) async throws -> Value {
    try await self.query(named: .closure, within: limit, body)
  }

  /// Runs a query, and measures its body under a name; without one, the body may measure itself.
  func query<Value: Sendable>(
    named name: CallName?, within limit: Duration,
    _ body: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) async throws -> Value {
    guard let migrations = self.changes.migrations else {
      return try await self.inspect(within: limit, named: name, body)
    }
    return try await self.inspect(within: limit, named: name) { database in
      guard try database.connection.has(migrations) else {
        self.note(.outdated)
        throw ClusterError.notMigrated
      }
      return try body(database)
    }
  }

  /// Runs a query for the library or an operator, even if the database is not migrated yet.
  func inspect<Value: Sendable>(
    within limit: Duration = .seconds(10), named name: CallName? = nil,
    _ body: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) async throws -> Value {
    if let obstacle = self.changes.status.withLock({ $0.obstacle }) {
      throw ClusterError(.unavailable, obstacle)
    }
    do {
      return try await self.readers.query(within: limit, named: name, body)
    } catch let error as StorageError {
      if error.kind == .corrupted || (try? self.layer.index.check()) == nil { self.fail(error) }
      // A query may be the first to notice that a file was removed.
      let lost = error.kind == .io ? self.lostPath.map(StorageError.lostFile) : nil
      guard lost != nil || error.kind == .full else { throw error }
      throw ClusterError(.unavailable, (lost ?? error).message)
    }
  }
}

extension SQLiteStore: MeteredStore {
  package func adopt(_ meter: CallMeter) { self.readers.callMeter.withLock { $0 = meter } }

  /// Runs a command, and measures it if there is a server.
  ///
  /// - Parameter entry: The command's position if every replica runs it; `nil` if only the leader does.
  func measure<Output, Failure>(
    _ name: CallName, at entry: LogID? = nil,
    _ run: () throws(Failure) -> Result<Output, SQLiteError>
  ) throws(Failure) -> Result<Output, SQLiteError> {
    guard let call = self.readers.callMeter.withLock({ $0 })?.begin(name) else { return try run() }
    var hasFailed: Bool = true
    defer {
      if let entry {
        call.end(at: entry, hasFailed: hasFailed)
      } else {
        call.end(hasFailed: hasFailed)
      }
    }
    let result: Result<Output, SQLiteError> = try run()
    if case .success = result { hasFailed = false }
    return result
  }
}
#endif
