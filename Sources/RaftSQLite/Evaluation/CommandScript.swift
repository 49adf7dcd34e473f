#if SQLite
import CRaftSQLite
import Raft

/// Follows the statements of one command that act on later ones: transactions, savepoints and settings.
///
/// On a connection, they would outlast the call. Here they end with the command, which is rejected if
/// it expects more.
struct CommandScript {
  /// Such a statement.
  enum Control {
    case begin, commit
    case savepoint(String)
    case release(String)
    case rollback(to: String)
    case setting(String, value: String)
  }

  /// The settings that last for one command, and their defaults.
  static let settings: [String: UInt64] = [
    "foreign_keys": 1, "legacy_alter_table": 0, "recursive_triggers": 0, "automatic_index": 1,
    "reverse_unordered_selects": 0, "analysis_limit": 0, "defer_foreign_keys": 0,
  ]
  private static let settingsOfWrites = [
    "foreign_keys", "defer_foreign_keys", "legacy_alter_table", "recursive_triggers",
  ]
  /// The settings that the table `_raft_settings` keeps for later commands.
  static let storedSettings = ["max_page_count", "secure_delete"]

  /// Whether the connection may have other settings than a new one.
  var hasChangedConnection = false
  private(set) var changesStoredSettings = false
  private var hasBegun = false
  private var savepoints: [(name: String, isUsed: Bool)] = []
  private var (endsWithSavepoint, endsWithControl) = (false, false)
  /// The settings that no statement has followed yet.
  private var unusedSettings: [String] = []

  /// Whether plain SQLite would be within a transaction.
  var isInTransaction: Bool { self.hasBegun || !self.savepoints.isEmpty }

  /// The statements that store settings.
  static func text(storing settings: [String: UInt64]) -> String {
    """
    CREATE TABLE IF NOT EXISTS main._raft_settings (name TEXT PRIMARY KEY, value INTEGER) WITHOUT ROWID;
    REPLACE INTO main._raft_settings VALUES \(settings.map { "('\($0)', \($1))" }.joined(separator: ", "))
    """
  }

  /// Notes a statement that is about to run.
  mutating func note(_ control: Control?, isWrite: Bool) throws(SQLiteError) {
    (self.endsWithSavepoint, self.endsWithControl) = (false, control != nil)
    switch control {
    case nil: self.unusedSettings.removeAll { isWrite || !Self.settingsOfWrites.contains($0) }
    case .setting(let name, _):
      self.unusedSettings.append(name)
      if Self.storedSettings.contains(name) { self.changesStoredSettings = true }
    case .begin:
      guard !self.isInTransaction else {
        throw SQLiteError(.invalid, "cannot start a transaction within a transaction")
      }
      self.hasBegun = true
    case .commit:
      guard self.isInTransaction else { throw Self.split("COMMIT", "BEGIN") }
      (self.hasBegun, self.savepoints, self.unusedSettings) = (false, [], [])
    case .savepoint(let name):
      self.savepoints.append((name, false))
      self.endsWithSavepoint = true
    case .release(let name): self.savepoints.removeSubrange(try self.index(of: name)...)
    case .rollback(let name):
      self.savepoints.replaceSubrange(try self.index(of: name)..., with: [(name, true)])
    }
  }

  private func index(of savepoint: String) throws(SQLiteError) -> Int {
    if let index = self.savepoints.lastIndex(where: { $0.name == savepoint }) { return index }
    throw SQLiteError(.invalid, "no such savepoint: \(savepoint)")
  }

  /// Throws if the command has left something for a later one.
  ///
  /// - Parameters:
  ///   - isText: Whether it is mere SQL; a function may have meant a savepoint for an error that did not come.
  ///   - value: Returns the present value of a setting.
  func finish(isText: Bool, value: (String) throws -> UInt64?) throws {
    guard !self.hasBegun else { throw Self.split("BEGIN", "COMMIT") }
    guard !self.endsWithSavepoint, !isText || self.savepoints.allSatisfy(\.isUsed) else {
      throw Self.split("SAVEPOINT", "RELEASE")
    }
    // A function may have read, and found nothing to write.
    if isText || self.endsWithControl { try self.checkSettings(value) }
  }

  /// Throws if a setting has had no effect.
  func checkSettings(_ value: (String) throws -> UInt64?) throws {
    for name in self.unusedSettings {
      guard let standard = Self.settings[name], try value(name) != standard else { continue }
      throw SQLiteError(
        .rejected,
        "PRAGMA \(name) lasts only for its command or migration: send it together with the statements that need it"
      )
    }
  }

  private static func split(_ present: String, _ missing: String) -> SQLiteError {
    SQLiteError(
      .rejected,
      "the command has a \(present) without a \(missing): send the whole transaction as one command"
    )
  }
}

extension Connection {
  /// The value of a setting.
  func setting(_ name: String) throws(StorageError) -> UInt64? {
    try self.runInternal(SQL(text: "PRAGMA \(name)")).first?[0].bits
  }

  /// Whether foreign keys would keep the open transaction from committing.
  var hasDeferredViolations: Bool {
    var (violations, unused) = (Int32(0), Int32(0))
    sqlite3_db_status(self.handle, SQLITE_DBSTATUS_DEFERRED_FKS, &violations, &unused, 0)
    return violations != 0
  }

  /// What a value means for a setting that SQLite would not change within a transaction.
  static func meaning(of value: String, for name: String) -> UInt64? {
    let text = "PRAGMA \(name) = \(Sandbox.quoted(value)); PRAGMA \(name)"
    return (try? Connection(":memory:").runInternal(SQL(text: text)))?.first?[0].bits
  }

  /// The settings that the database has stored.
  func storedSettings() throws(StorageError) -> [String: UInt64] {
    var settings: [String: UInt64] = [:]
    do {
      _ = try self.run("SELECT name, value FROM _raft_settings", under: nil) { _, row in
        guard let name = row[0].text, CommandScript.storedSettings.contains(name) else { return }
        settings[name] = row[1].bits
      }
    } catch {
      // Most databases have no such table.
      if let failure = error as? StorageError { throw failure }
    }
    return settings
  }

  /// Takes them over.
  func loadSettings() throws(StorageError) {
    let settings = try self.storedSettings().merging(["secure_delete": 0]) { stored, _ in stored }
    for (name, value) in settings {
      let text = name == "secure_delete" && value == 2 ? "FAST" : "\(value)"
      try self.runInternal(SQL(text: "PRAGMA \(name) = \(text)"))
    }
  }

  /// Stores the present ones in the open transaction, even beyond the limit of pages.
  func storeSettings() throws {
    var settings: [String: UInt64] = [:]
    for name in CommandScript.storedSettings { settings[name] = try self.setting(name) }
    let text = "PRAGMA max_page_count = \(Int32.max); " + CommandScript.text(storing: settings)
    _ = try self.run(SQL(text: text), under: nil) { _, _ in }
    try self.loadSettings()
  }

  /// Whether the database has tables of the application.
  func hasTables() throws(StorageError) -> Bool {
    try !self.runInternal(
      "SELECT 1 FROM sqlite_master WHERE tbl_name NOT GLOB '_raft_*' AND tbl_name NOT GLOB 'sqlite_*' LIMIT 1"
    ).isEmpty
  }
}
#endif
