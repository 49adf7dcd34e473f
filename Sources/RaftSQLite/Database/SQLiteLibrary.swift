#if SQLite
import CRaftSQLite
import Raft

/// The system's SQLite, whose features depend on its version and on how it was built.
enum SQLiteLibrary {
  /// The name of its layer for real files.
  static let fileSystem = "unix"

  /// Throws if it lacks something that is needed, and names that.
  static func check() throws(StorageError) {
    sqlite3_initialize()
    let needs = [
      ("version 3.35 or later", sqlite3_libversion_number() >= 3_035_000),
      ("threads", sqlite3_threadsafe() != 0),
      // Without mutexes, all of them are one placeholder.
      (
        "mutexes, and so no SQLITE_CONFIG_SINGLETHREAD",
        sqlite3_mutex_alloc(SQLITE_MUTEX_STATIC_APP1)
          != sqlite3_mutex_alloc(SQLITE_MUTEX_STATIC_APP2)
      ),
      ("the pre-update hook", raft_sqlite_find_preupdate().install != nil),
      ("the write-ahead log", sqlite3_compileoption_used("OMIT_WAL") == 0),
      ("foreign keys", sqlite3_compileoption_used("OMIT_FOREIGN_KEY") == 0),
      ("triggers", sqlite3_compileoption_used("OMIT_TRIGGER") == 0),
    ]
    guard let (need, _) = needs.first(where: { !$1 }) else { return }
    let version = String(cString: sqlite3_libversion())
    throw StorageError(.foreign, "RaftSQLite needs \(need), which this SQLite \(version) lacks")
  }
}
#endif
