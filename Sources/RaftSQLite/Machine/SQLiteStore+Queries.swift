#if SQLite
import Raft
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
    guard let migrations = self.changes.migrations else {
      return try await self.inspect(within: limit, body)
    }
    return try await self.inspect(within: limit) { database in
      guard try database.connection.has(migrations) else {
        self.note(.outdated)
        throw ClusterError.notMigrated
      }
      return try body(database)
    }
  }

  /// The same for the library and its operators, whether the database is migrated or not.
  func inspect<Value: Sendable>(
    within limit: Duration = .seconds(10),
    _ body: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) async throws -> Value {
    if let obstacle = self.changes.status.withLock({ $0.obstacle }) {
      throw ClusterError(.unavailable, obstacle)
    }
    do { return try await self.readers.query(within: limit, body) } catch let error as StorageError
    {
      if error.kind == .corrupted || (try? self.layer.index.check()) == nil { self.fail(error) }
      // A query can miss the file before the server does.
      let lost = error.kind == .io ? self.lostPath.map(StorageError.lostFile) : nil
      guard lost != nil || error.kind == .full else { throw error }
      throw ClusterError(.unavailable, (lost ?? error).message)
    }
  }
}
#endif
