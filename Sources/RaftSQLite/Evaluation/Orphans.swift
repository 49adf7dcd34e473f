#if SQLite
import Raft

/// The rows that violate a foreign key, which an imported database may have from the start.
struct Orphans {
  /// For each table, their number, or why they cannot be counted: a key refers to no unique column.
  private var tables: [String: Result<Int, SQLiteError>] = [:]

  init(in connection: Connection, under limits: any LocalLimits) throws {
    let query = "SELECT name FROM main.sqlite_master WHERE type = 'table' AND rootpage > 0"
    for table in try connection.texts(of: query, column: 0) {
      let check = SQL(text: "PRAGMA main.foreign_key_check(\(Sandbox.quoted(table)))")
      var count = 0
      do {
        _ = try connection.run(check, under: CheckRules(limits)) { _, _ in count += 1 }
        self.tables[table] = .success(count)
      } catch let error as SQLiteError where limits.verdict == nil {
        self.tables[table] = .failure(error)
      }
    }
  }

  /// Throws if a table has more than before; new names, which may be old tables, share what others have lost.
  func check(against former: Orphans) throws(SQLiteError) {
    let gone = former.tables.filter { self.tables[$0.key] == nil }.map { try? $0.value.get() }
    var spare = former.tables.reduce(0) { sum, table in
      sum + max(0, ((try? table.value.get()) ?? 0) - ((try? self.tables[table.key]?.get()) ?? 0))
    }
    for (table, found) in self.tables.sorted(by: { $0.key < $1.key }) {
      let before = former.tables[table]
      if case .failure = before { continue }
      if case .failure = found, before == nil, gone.contains(nil) { continue }
      let count = try found.get()
      if before == nil { spare -= count }
      guard spare >= 0, count <= (try before?.get() ?? count) else {
        throw .foreignKey(
          " in \(table): the migration leaves rows without a parent, so change those rows in it too"
        )
      }
    }
  }
}
#endif
