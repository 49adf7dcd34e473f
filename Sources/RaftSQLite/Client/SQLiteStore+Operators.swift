#if SQLite
import Raft
package import RaftCluster
import RaftConcurrency
package import RaftService

extension SQLiteStore: QueriedStore {
  package func rows(
    of sql: String, rowsMax: Int, bytesMax: Int, within limit: Duration, workLimit: Int
  ) async throws(ClusterError) -> QueryRows {
    let limit = min(max(limit, .seconds(1)), .seconds(EvaluationRules.seconds(for: workLimit)))
    return try await self.readForOperator(within: limit, named: .sqlQuery) {
      try $0.rows(of: sql, rowsMax, bytesMax)
    }
  }

  package func compareMigrations(within limit: Duration) async throws(ClusterError)
    -> MigrationComparison
  {
    let steps: [String] = self.changes.migrations?.steps ?? []
    let limit: Duration = max(limit, .seconds(1))
    // A host compares all of its databases, so one that is already migrated is not woken.
    if await self.readers.awaitCommit(within: limit),
      self.changes.status.withLock({ $0.schema.obstacle == nil })
    {
      return MigrationComparison(applied: [], declared: steps, at: [])
    }
    return try await self.readForOperator(within: limit) { try $0.compare(steps) }
  }

  /// Runs an operator's query once all acknowledged writes are visible, even before migrations.
  private func readForOperator<Value: Sendable>(
    within limit: Duration, named name: CallName? = nil,
    _ body: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) async throws(ClusterError) -> Value {
    guard self.holdsState else {
      throw ClusterError(.unsupported, "the state has not been converted to SQLite yet")
    }
    guard await self.readers.awaitCommit(within: limit) else {
      throw ClusterError(.unavailable, "timeout: the last writes are not in the database yet")
    }
    do {
      return try await self.inspect(within: limit, named: name, body)
    } catch let error as SQLiteError {
      throw ClusterError(error.isTimeout ? .unavailable : .invalid, "\(error)")
    } catch {
      throw error as? ClusterError ?? ClusterError(.unavailable, "\(error)")
    }
  }
}

extension SQLiteDatabase {
  /// Thrown to stop a statement when enough rows have been collected.
  private struct Enough: Error {}

  /// Runs a single statement, and returns as many rows as fit both limits.
  fileprivate func rows(of sql: String, _ rowsMax: Int, _ bytesMax: Int) throws -> QueryRows {
    var result = QueryRows()
    var room = bytesMax
    var ends: [Int] = []
    let notOne = SQLiteError(.invalid, "a query is one statement")
    do {
      let columns = try self.connection.run(SQL(text: sql), under: self.rules, keepsRows: true) {
        ends.append($0)
      } row: { columns, values in
        result.columns = columns
        room -= values.reduce(0) { $0 + 32 + $1.contentByteCount }
        guard result.rows.count < rowsMax, room >= 0 else { throw Enough() }
        result.rows.append(values.map(QueryRows.Value.init))
      }
      .columns
      result.columns = columns
    } catch is Enough {
      result.isTruncated = true
      let rest = SQL(text: String(decoding: sql.utf8.dropFirst(ends[0]), as: UTF8.self))
      _ = try self.connection.run(rest, under: self.rules) {
        ends.append($0)
      } row: { _, _ in
        throw notOne
      }
    }
    guard ends.count == 1 else { throw notOne }
    guard room >= 0 || !result.rows.isEmpty else {
      throw SQLiteError(.limit, "the first row has more than \(bytesMax) bytes: select less of it")
    }
    return result
  }
}

extension SQLValue {
  fileprivate var contentByteCount: Int {
    switch self {
    case .text(let text): text.utf8.count
    case .blob(let bytes): bytes.count
    case .null, .integer, .real: 0
    }
  }
}

extension QueryRows.Value {
  fileprivate init(_ value: SQLValue) {
    switch value {
    case .null: self = .null
    case .integer(let number): self = .integer(number)
    case .real(let number): self = .real(number)
    case .text(let text): self = .text(text)
    case .blob(let bytes): self = .blob(bytes)
    }
  }
}
#endif
