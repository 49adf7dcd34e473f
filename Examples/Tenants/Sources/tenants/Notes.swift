import RaftSQLite

/// The database of one tenant.
enum Notes: SQLiteApplication {
  static let operations: Operations<Notes> = [
    "add": AddNote.self, "expire": InternalOperation<ExpireNotes>.self,
  ]
  static let migrations: SQLiteMigrations = [
    "CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL, written INTEGER NOT NULL)",
    "CREATE INDEX notes_by_time ON notes (written)",
  ]
}

/// Stores a note with the cluster's time.
struct AddNote: SQLiteOperation {
  var text: String

  func apply(to database: SQLiteDatabase, in step: Step<Notes>) throws {
    try database.execute("INSERT INTO notes (text, written) VALUES (\(self.text), unixepoch())")
  }
}

/// Deletes the notes that are older than 30 days, and returns their number.
struct ExpireNotes: SQLiteOperation {
  func apply(to database: SQLiteDatabase, in step: Step<Notes>) throws -> Int {
    try database.execute("DELETE FROM notes WHERE written < unixepoch() - 30 * 86400").changes
  }
}
