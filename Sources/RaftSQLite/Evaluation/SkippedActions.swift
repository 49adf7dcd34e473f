#if SQLite
import CSQLite
import Raft

/// Fails a migration step that relies on foreign key actions, such as `ON DELETE CASCADE`.
///
/// Migrations run without those actions, so that rebuilding a table deletes no rows. A step may
/// still ask for them with `PRAGMA foreign_keys = ON`. Obeying the pragma would give the step
/// another result than it had in the databases that have already run it. Always rejecting the
/// pragma would keep new databases from running that step. So the step fails only if a skipped
/// action matters.
///
/// A child row that is left without a parent is found by ``Orphans``. This type finds a child row
/// that silently gets another parent: its parent row loses its key, another row takes that key, and
/// the step never writes the child row. It follows the rows through SQLite's pre-update hook, and
/// keeps only hashes of keys.
final class SkippedActions {
  /// What the step has done to the rows of one foreign key.
  private final class Changes {
    /// The key values whose parent row was deleted or given another key, and has not returned.
    var vacated: Set<Int> = []
    /// The original key of each parent row that was given another one, by its current key.
    var origins: [Int: Int] = [:]
    /// A hash of the content of each deleted parent row, by its key.
    var deleted: [Int: Int] = [:]
    /// Whether the step has deleted child rows or dropped a child table.
    ///
    /// Inserted child rows may then be replacements, as when a table is rebuilt.
    var hasDeletedChildren: Bool = false
    /// How many child rows were inserted with each key.
    ///
    /// Unless `hasDeletedChildren` is set, the count restarts whenever a parent row loses that key.
    var insertedCounts: [Int: Int] = [:]
    /// How many child rows have been updated to each key.
    var updatedCounts: [Int: Int] = [:]
  }

  private typealias Watch = (key: WatchedKey, changes: Changes)

  /// Whether the step's last `PRAGMA foreign_keys` has turned the actions on.
  var areRequested: Bool = true

  private unowned let connection: Connection
  private let hook: raft_sqlite_preupdate = raft_sqlite_find_preupdate()
  private var watches: [Watch] = []
  /// Whether the schema may have changed since the foreign keys were read.
  private var isOutdated: Bool = true
  /// The traits of the statement that runs, or has run last.
  private var statement = Connection.Traits()

  /// Begins to watch the rows that the connection changes, until ``stop()``.
  init(in connection: Connection) {
    self.connection = connection
    _ = self.hook.install(
      connection.handle,
      { context, _, operation, schema, table, _, _ in
        guard sqlite3_stricmp(schema, "main") == 0 else { return }
        (unretained(context) as SkippedActions).note(operation, in: table)
      }, Unmanaged.passUnretained(self).toOpaque())
  }

  func stop() { _ = self.hook.install(self.connection.handle, nil, nil) }

  /// Prepares for a statement of the step.
  func willRun(_ traits: Connection.Traits) throws(StorageError) {
    if case .rollback = traits.control {
      // The hook does not report which changes a rollback undoes, so tracking starts afresh.
      self.watches = []
      self.isOutdated = true
    }
    // The keys are read before any statement that can change rows, but not between consecutive
    // schema changes. They are also read right after an `ALTER TABLE`, since only then can a
    // renaming be recognized.
    let followsAlteration: Bool = self.statement.altersTable && !self.watches.isEmpty
    if !traits.changesSchema || self.hasVacatedKeys || followsAlteration { try self.readKeys() }
    if traits.changesSchema { self.isOutdated = true }
    self.statement = traits
  }

  /// Ends the step; throws if a child row that it has not written now belongs to another parent row.
  func check(under limits: any LocalLimits) throws {
    guard self.hasVacatedKeys else { return }
    try self.readKeys()
    for (key, changes) in self.watches where !changes.vacated.isEmpty {
      var counts: [Int: Int] = [:]
      _ = try self.connection.run(key.references, under: CheckRules(limits)) { _, row in
        guard changes.vacated.contains(Self.hash(row.suffix(key.parentColumns.count))) else {
          return
        }
        let value: Int = Self.hash(row.prefix(key.childColumns.count))
        counts[value, default: 0] += 1
        let writtenCount: Int =
          changes.insertedCounts[value, default: 0] + changes.updatedCounts[value, default: 0]
        guard counts[value, default: 0] > writtenCount else { return }
        throw SQLiteError.foreignKey(
          " in \(key.child): its rows would belong to other rows of \(key.parent), since foreign keys have no "
            + "actions in a migration, even with PRAGMA foreign_keys = ON; so change those rows in it too"
        )
      }
    }
  }

  private var hasVacatedKeys: Bool { self.watches.contains { !$0.changes.vacated.isEmpty } }

  /// Reads the foreign keys again if they are outdated.
  ///
  /// A key keeps its recorded changes when its table is renamed, but not when it is dropped.
  private func readKeys() throws(StorageError) {
    guard exchange(&self.isOutdated, with: false) else { return }
    var former: [Watch] = self.watches
    self.watches = try WatchedKey.all(in: self.connection).map { key in
      // A table that is renamed can take the name of one that was dropped.
      var index: Int? = former.firstIndex {
        $0.key.hasSameNames(as: key) && $0.key.childPage == key.childPage
      }
      if index == nil, self.statement.altersTable {
        index = former.firstIndex { $0.key.hasSameStorage(as: key) }
      }
      if index == nil { index = former.firstIndex { $0.key.hasSameNames(as: key) } }
      return (key, index.map { former.remove(at: $0).changes } ?? Changes())
    }
    let parentsOfDropped: Set<String> = Set(former.map { $0.key.parent.lowercased() })
    for (key, changes) in self.watches where parentsOfDropped.contains(key.parent.lowercased()) {
      changes.hasDeletedChildren = true
    }
  }

  // MARK: Rows

  private func note(_ operation: Int32, in table: UnsafePointer<CChar>?) {
    for watch in self.watches {
      if sqlite3_stricmp(table, watch.key.parent) == 0 { self.noteParent(operation, watch) }
      if sqlite3_stricmp(table, watch.key.child) == 0 { self.noteChild(operation, watch) }
    }
  }

  private func noteParent(_ operation: Int32, _ watch: Watch) {
    let key: WatchedKey = watch.key
    let changes: Changes = watch.changes
    switch operation {
    case SQLITE_UPDATE:
      let old: Int = self.hash(before: key.parentColumns)
      let new: Int = self.hash(after: key.parentColumns)
      guard old != new else { return }
      let origin: Int = changes.origins.removeValue(forKey: old) ?? old
      if key.actsOnUpdate { self.vacate(old, in: changes) }
      if origin == new { changes.vacated.remove(new) } else { changes.origins[new] = origin }
    case SQLITE_DELETE:
      let old: Int = self.hash(before: key.parentColumns)
      let hasMoved: Bool = changes.origins.removeValue(forKey: old) != nil
      // A `REPLACE` also deletes a row, but counts as an update that keeps the key.
      guard key.actsOnDelete, self.statement.deletedTables.contains(key.parent.lowercased()) else {
        return
      }
      if !hasMoved, !changes.vacated.contains(old) {
        changes.deleted[old] = self.hash(before: key.contentColumns)
      }
      self.vacate(old, in: changes)
    default:
      guard !changes.deleted.isEmpty else { return }
      let new: Int = self.hash(after: key.parentColumns)
      if changes.deleted[new] == self.hash(after: key.contentColumns) {
        changes.vacated.remove(new)
      }
    }
  }

  /// Records that a parent row has lost this key, if the step expects an action for that.
  private func vacate(_ value: Int, in changes: Changes) {
    guard self.areRequested else { return }
    changes.vacated.insert(value)
    if !changes.hasDeletedChildren { changes.insertedCounts[value] = nil }
  }

  private func noteChild(_ operation: Int32, _ watch: Watch) {
    guard operation != SQLITE_DELETE else {
      watch.changes.hasDeletedChildren = true
      return
    }
    let new: Int = self.hash(after: watch.key.childColumns)
    if operation == SQLITE_INSERT {
      watch.changes.insertedCounts[new, default: 0] += 1
    } else if new != self.hash(before: watch.key.childColumns) {
      watch.changes.updatedCounts[new, default: 0] += 1
    }
  }

  private func hash(before columns: [WatchedKey.Column]) -> Int {
    self.hash(columns, reading: self.hook.before)
  }

  private func hash(after columns: [WatchedKey.Column]) -> Int {
    self.hash(columns, reading: self.hook.after)
  }

  private func hash(
    _ columns: [WatchedKey.Column],
    reading read: (OpaquePointer?, Int32, UnsafeMutablePointer<OpaquePointer?>?) -> Int32
  ) -> Int {
    let values: [SQLValue] = columns.map { column in
      var value: OpaquePointer?
      _ = read(self.connection.handle, column.index, &value)
      return value == nil ? .null : SQLValue(value)
    }
    return Self.hash(values[...])
  }

  /// Hashes values so that a whole number has the same hash as an integer, a real or a text.
  ///
  /// The hook can see a value before its column's affinity has converted it.
  private static func hash(_ values: ArraySlice<SQLValue>) -> Int {
    var hasher = Hasher()
    for value in values {
      switch value {
      case .real(let number): hasher.combine(Int64(exactly: number).map(SQLValue.integer) ?? value)
      case .text(let text): hasher.combine(Int64(text).map(SQLValue.integer) ?? value)
      default: hasher.combine(value)
      }
    }
    return hasher.finalize()
  }
}
#endif
