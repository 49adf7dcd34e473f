#if SQLite
import CRaftSQLite
import Raft

/// The rules of a command, which may change the database.
protocol WritingRules: StatementRules {
  /// Whether existing rows may violate a foreign key without SQLite having counted them.
  var needsKeyCheck: Bool { get set }
  /// Runs one migration, after which foreign keys must be checked.
  func migrate(_ step: String, in database: SQLiteDatabase) throws
}

extension Connection {
  static let statePageQuery =
    "SELECT rootpage FROM sqlite_master WHERE name = '_raft_state' AND type = 'table'"

  /// The page of the table `_raft_state`.
  func statePage() throws(StorageError) -> Int {
    guard let number = try self.runInternal(SQL(text: Self.statePageQuery)).first?[0].bits else {
      throw StorageError(.foreign, "the database has no table _raft_state")
    }
    return Int(clamping: number)
  }

  /// Makes every version of SQLite convert a real number to a text with 15 digits.
  ///
  /// Newer ones write 17, so that a `TEXT` column would store the `Decimal` 39.148107041545 as
  /// 39.148107041545003. Commands that every replica runs keep the default, since logs hold them.
  func limitDigitsOfReals() {
    _ = raft_sqlite_configure(self.handle, raft_sqlite_real_digits, 15)
  }

  /// A column of a query of the library; unlike those of `runInternal`, errors of SQL name no file.
  func texts(of query: String, column: Int) throws -> [String] {
    var texts: [String] = []
    _ = try self.run(SQL(text: query), under: nil) { texts.append($1[column].text ?? "") }
    return texts
  }

  /// What a command must not leave behind where every replica runs it.
  func violation(after rules: any WritingRules) throws(StorageError) -> SQLiteError? {
    if rules.needsKeyCheck {
      do {
        _ = try self.run("PRAGMA foreign_key_check", under: nil) { _, row in
          throw SQLiteError.foreignKey(" in \(row[0].text ?? "")")
        }
      } catch {
        if let failure = self.failure { throw failure }
        return error as? SQLiteError
      }
    }
    return try self.temporaryObjectError()
  }

  func temporaryObjectError(hasCommitted: Bool = false) throws(StorageError) -> SQLiteError? {
    guard hasCommitted || sqlite3_txn_state(self.handle, "temp") == SQLITE_TXN_WRITE,
      try !self.runInternal("SELECT 1 FROM sqlite_temp_master").isEmpty
    else { return nil }
    return SQLiteError(.rejected, "temporary objects must be dropped before the command ends")
  }

  /// Passes on the rows of a statement whose first step has had this result, and returns that of its last step.
  ///
  /// - Parameter areKept: Whether the rules count the memory of the rows.
  func readRows(
    of statement: OpaquePointer, after firstCode: Int32, areKept: Bool,
    _ body: ([SQLValue]) throws -> Void
  ) throws -> Int32 {
    let rules: (any StatementRules)? = self.rules
    let count: Int32 = sqlite3_column_count(statement)
    let isExplanation: Bool = sqlite3_stmt_isexplain(statement) == 1
    var code: Int32 = firstCode
    var values: [SQLValue] = []
    while code == SQLITE_ROW {
      values.removeAll(keepingCapacity: true)
      values.reserveCapacity(Int(count))
      var uncounted: Int = 0
      for index in 0..<count {
        let value = SQLValue(sqlite3_column_value(statement, index))
        uncounted += value.byteCount
        values.append(value)
        // Columns can share one long value in SQLite, so each long one counts before the next is copied.
        guard areKept, uncounted > 4096 else { continue }
        rules?.collect(exchange(&uncounted, with: 0))
        if let verdict = rules?.verdict { throw verdict }
      }
      if areKept { rules?.collect(uncounted) }
      if isExplanation {
        // An address follows.
        values = values.map { $0.text?.hasPrefix("vtab:") == true ? .text("vtab") : $0 }
      }
      try body(values)
      if let failure { throw failure }
      if let verdict = rules?.verdict { throw verdict }
      code = sqlite3_step(statement)
    }
    return code
  }

  /// Runs a `VACUUM`, which attaches a temporary database through the connection's file system.
  func vacuum(through files: VirtualFileSystem?) throws {
    sqlite3_limit(self.handle, SQLITE_LIMIT_ATTACHED, 1)
    defer { sqlite3_limit(self.handle, SQLITE_LIMIT_ATTACHED, 0) }
    _ = try files?.whileKnown { try self.run("VACUUM", under: nil) { _, _ in } }
  }

  /// The text of a `VACUUM`, which SQLite does not name to the authorizer; `nil` for other statements.
  static func vacuumText(of statement: OpaquePointer) -> String? {
    guard var text = sqlite3_sql(statement) else { return nil }
    while text.pointee != 0 {
      let isLine = sqlite3_strnicmp(text, "--", 2) == 0
      if isLine || sqlite3_strnicmp(text, "/*", 2) == 0 {
        let end = isLine ? "\n" : "*/"
        text += 2
        while text.pointee != 0, sqlite3_strnicmp(text, end, Int32(end.utf8.count)) != 0 {
          text += 1
        }
        if text.pointee != 0 { text += end.utf8.count }
      } else if text.pointee <= 32 || text.pointee == UInt8(ascii: ";") {
        text += 1
      } else {
        break
      }
    }
    return sqlite3_strnicmp(text, "vacuum", 6) == 0 ? String(cString: text) : nil
  }
}

extension SQLiteError {
  static let contradiction = SQLiteError(
    .invalid,
    "SQLite found a contradiction in the database: a command may have changed rows that it was "
      + "still reading, or an index may need REINDEX")
  static let noRowIDLeft = SQLiteError(
    .limit,
    "no rowid or page number is left; for AUTOINCREMENT, delete the table's row in sqlite_sequence")
  static let noPageLeft = SQLiteError(
    limit:
      "the database is full: it has reached its PRAGMA max_page_count, or a table has no rowid left",
    cause: .quota, extendedCode: SQLITE_FULL)
  static let rowIDsExhausted = SQLiteError(
    .rejected, "the rowid \(Int64.max) is not allowed: SQLite would choose the next ones at random")

  /// The error that SQLite gives for a violated foreign key.
  static func foreignKey(_ detail: String = "") -> SQLiteError {
    let code = SQLITE_CONSTRAINT | 3 << 8
    return SQLiteError(.constraint, "FOREIGN KEY constraint failed" + detail, extendedCode: code)
  }
}
#endif
