#if SQLite
import CSQLite
import Raft

/// The rules of a command, which may change the database.
protocol WritingRules: StatementRules {
  var hasChangedSchema: Bool { get }
  /// Whether existing rows may violate a foreign key without SQLite having counted them.
  var needsKeyCheck: Bool { get set }
}

extension Connection {
  static let statePageQuery = "SELECT rootpage FROM sqlite_master WHERE name = '_raft_state'"

  /// The page of the table `_raft_state`.
  func statePage() throws(StorageError) -> Int {
    guard let number = try self.runInternal(SQL(text: Self.statePageQuery)).first?[0].bits else {
      throw StorageError(.foreign, "the database has no table _raft_state")
    }
    return Int(clamping: number)
  }

  /// What a command must not leave behind.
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
    guard rules.hasChangedSchema, try !self.runInternal("SELECT 1 FROM sqlite_temp_master").isEmpty
    else { return nil }
    return SQLiteError(.rejected, "temporary objects must be dropped before the command ends")
  }

  /// Whether a statement is `VACUUM`, which SQLite does not name to the authorizer.
  static func isVacuum(_ statement: OpaquePointer) -> Bool {
    guard var text = sqlite3_sql(statement) else { return false }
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
    return sqlite3_strnicmp(text, "vacuum", 6) == 0
  }
}

extension SQLiteError {
  /// The error that SQLite gives for a violated foreign key.
  static func foreignKey(_ detail: String = "") -> SQLiteError {
    let code = SQLITE_CONSTRAINT | 3 << 8
    return SQLiteError(.constraint, "FOREIGN KEY constraint failed" + detail, extendedCode: code)
  }
}
#endif
