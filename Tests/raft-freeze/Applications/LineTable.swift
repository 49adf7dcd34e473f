#if SQLite
import RaftSQLite

/// The table in which the journals on SQLite keep their lines.
///
/// Each row also gets a random number and the time from SQL. Release 0.3.0 runs commands on every
/// replica, so a replay of its entries must draw the same values.
enum LineTable {
  static let schema: String = """
    CREATE TABLE lines (
      number INTEGER PRIMARY KEY, name TEXT, remark TEXT, time INTEGER, version INTEGER, drawn TEXT)
    """

  /// Returns the number of the line.
  static func append(_ line: Line, to database: SQLiteDatabase) throws -> Int {
    let result = try database.execute(
      """
      INSERT INTO lines (name, remark, time, version, drawn) VALUES
        (\(line.name), \(line.remark), \(line.time), \(line.version), random() || ' ' || datetime('now'))
      """)
    return Int(result.lastInsertedRowID)
  }

  static func contents<Command>(at server: RaftServer<SQLiteMachine<Command>>) async throws
    -> Contents
  {
    try await Contents(
      lines: server.query("SELECT name, remark, time, version FROM lines ORDER BY number"),
      extras: server.query("SELECT drawn FROM lines ORDER BY number"))
  }
}
#endif
