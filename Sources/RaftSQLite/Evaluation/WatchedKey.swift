#if SQLite
import Raft

/// A foreign key with an action such as `CASCADE`, whose rows ``SkippedActions`` follows.
struct WatchedKey {
  /// A column that SQLite's pre-update hook can read.
  struct Column {
    let name: String
    let index: Int32
    let hasDefault: Bool
    /// The column's position in the primary key, from 1; 0 if it is not part of that.
    let keyPosition: UInt64
  }

  let child: String
  let parent: String
  /// The root page of the child table, which a renaming does not change.
  let childPage: SQLValue
  let childColumns: [Column]
  let parentColumns: [Column]
  /// The columns by which a parent row is recognized when it is deleted and inserted again.
  ///
  /// Columns with a default are left out. The default may be the current time, and the hook may not
  /// see it in older rows.
  let contentColumns: [Column]
  let actsOnUpdate: Bool
  let actsOnDelete: Bool

  /// Reads all foreign keys of the database that have an action.
  static func all(in connection: Connection) throws(StorageError) -> [WatchedKey] {
    let query: SQL = """
      SELECT name, rootpage FROM main.sqlite_master
      WHERE type = 'table' AND rootpage > 0 AND instr(lower(sql), 'references')
      """
    let actions: Set<String?> = ["CASCADE", "SET NULL", "SET DEFAULT"]
    var keys: [WatchedKey] = []
    for table in try connection.runInternal(query) {
      let child: String = table[0].text ?? ""
      // Each row has: id, seq, table, from, to, on_update, on_delete.
      let list: [[SQLValue]] = try connection.runInternal(
        SQL(text: "PRAGMA main.foreign_key_list(\(Sandbox.quoted(child)))"))
      for first in list where first[1] == .integer(0) {
        guard actions.contains(first[5].text) || actions.contains(first[6].text) else { continue }
        let rows: [[SQLValue]] = list.filter { $0[0] == first[0] }
        let parent: String = first[2].text ?? ""
        let ofParent: [Column] = try Self.columns(of: parent, in: connection)
        let sources: [Column] = Self.find(
          rows.map { $0[3] }, among: try Self.columns(of: child, in: connection))
        let targets: [Column] =
          first[4] == .null
          ? ofParent.filter { $0.keyPosition > 0 }.sorted { $0.keyPosition < $1.keyPosition }
          : Self.find(rows.map { $0[4] }, among: ofParent)
        guard sources.count == rows.count, targets.count == rows.count else { continue }
        keys.append(
          WatchedKey(
            child: child, parent: parent, childPage: table[1], childColumns: sources,
            parentColumns: targets, contentColumns: ofParent.filter { !$0.hasDefault },
            actsOnUpdate: actions.contains(first[5].text),
            actsOnDelete: actions.contains(first[6].text)))
      }
    }
    return keys
  }

  /// The query for each child row that has a parent: the child's columns, and then those of the parent.
  var references: SQL {
    let sources: [String] = self.childColumns.map { "c.\(Sandbox.quoted($0.name))" }
    let targets: [String] = self.parentColumns.map { "p.\(Sandbox.quoted($0.name))" }
    let condition: String = zip(targets, sources).map { "\($0) = \($1)" }.joined(separator: " AND ")
    return SQL(
      text: """
        SELECT \((sources + targets).joined(separator: ", ")) FROM main.\(Sandbox.quoted(self.child)) AS c
        JOIN main.\(Sandbox.quoted(self.parent)) AS p ON \(condition)
        """)
  }

  /// Whether both have the same child table and columns, by their names.
  func hasSameNames(as other: WatchedKey) -> Bool {
    self.child == other.child && self.childColumns.map(\.name) == other.childColumns.map(\.name)
  }

  /// Whether both have the same child table and columns, whatever their names are.
  func hasSameStorage(as other: WatchedKey) -> Bool {
    self.childPage == other.childPage
      && self.childColumns.map(\.index) == other.childColumns.map(\.index)
  }

  /// The columns of a table, up to its first virtual generated column.
  ///
  /// Versions of SQLite differ in how the hook numbers the columns after that one.
  private static func columns(of table: String, in connection: Connection) throws(StorageError)
    -> [Column]
  {
    var rows: [[SQLValue]] = []
    do {
      // Each row has: cid, name, type, notnull, dflt_value, pk, hidden.
      let pragma = SQL(text: "PRAGMA main.table_xinfo(\(Sandbox.quoted(table)))")
      _ = try connection.run(pragma, under: nil) { _, row in rows.append(row) }
    } catch {
      // The name may be that of a view which cannot be compiled at this point of the migration.
      if let failure = error as? StorageError { throw failure }
    }
    return rows.prefix { $0[6] != .integer(2) }.enumerated().map { index, row in
      Column(
        name: row[1].text ?? "", index: Int32(index), hasDefault: row[4] != .null,
        keyPosition: row[5].bits ?? 0)
    }
  }

  private static func find(_ names: [SQLValue], among columns: [Column]) -> [Column] {
    names.compactMap { name in columns.first { $0.name.lowercased() == name.text?.lowercased() } }
  }
}
#endif
