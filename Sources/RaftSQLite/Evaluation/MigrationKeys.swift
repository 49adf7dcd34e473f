#if SQLite
/// Decides for which statements of one migration step SQLite enforces foreign keys and runs their actions.
///
/// Usually that is every statement, as in an operation. But a step that drops or renames a table may be
/// rebuilding it. Dropping a parent table must then not delete its children, and the copies may refer to
/// tables that are not in place yet. Such a step enforces the keys only where it deletes or updates parent
/// rows. ``Orphans`` finds the violations that the other statements leave.
struct MigrationKeys {
  /// Whether the step has turned foreign keys off.
  var areOff: Bool = false

  private let mayRebuild: Bool

  init(ofStep text: String) {
    let words: [String] = MigrationHistory.tokens(of: text).map {
      String(decoding: $0, as: UTF8.self).lowercased()
    }
    self.mayRebuild = zip(words, words.dropFirst()).contains {
      $0 == ("drop", "table") || $0 == ("rename", "to")
    }
  }

  /// Whether the keys are enforced while a statement is compiled, before its traits are known.
  var areEnforced: Bool { !self.areOff && !self.mayRebuild }

  /// Whether they are enforced while this statement runs.
  func areEnforced(for traits: Connection.Traits, in connection: Connection) throws -> Bool {
    // With foreign keys, SQLite adds no column that has both a reference and a default.
    guard !self.areOff, !traits.altersTable else { return false }
    guard self.mayRebuild else { return true }
    guard !traits.changesSchema else { return false }
    // SQLite counts a deferred violation as resolved only by a statement that enforces the keys.
    if connection.hasDeferredViolations { return true }
    let changed: Set<String> = traits.deletedTables.union(traits.updatedTables)
    return try !changed.isEmpty && !changed.isDisjoint(with: Self.parentTables(in: connection))
  }

  /// The tables, in lower case, to which a foreign key refers.
  private static func parentTables(in connection: Connection) throws -> [String] {
    let query: String = "SELECT name FROM main.sqlite_master WHERE type = 'table' AND rootpage > 0"
    return try connection.texts(of: query, column: 0).flatMap { table in
      try connection.texts(of: "PRAGMA main.foreign_key_list(\(Sandbox.quoted(table)))", column: 2)
        .map { $0.lowercased() }
    }
  }
}
#endif
