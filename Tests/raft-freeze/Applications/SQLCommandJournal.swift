#if SQLite
import RaftSQLite

/// The journal on SQLite, with a typed command.
enum SQLCommandJournal: Journal {
  struct Append: SQLiteCommand {
    static let version: Int = 2

    var entry: Entry

    func apply(to database: SQLiteDatabase, in context: ApplyContext) throws -> Int {
      try database.migrate([LineTable.schema])
      let number = try LineTable.append(Line(of: self.entry, in: context), to: database)
      // A replica that runs commands itself rejects this function, and so rolls the line back.
      if self.entry.fails { try database.execute("UPDATE lines SET drawn = sqlite_version()") }
      return number
    }
  }

  typealias Machine = SQLiteMachine<Append>

  static func makeMachine(in directory: String) -> Machine { Machine(in: directory) }

  static func write(_ entry: Entry, key: String?, at server: RaftServer<Machine>) async throws
    -> Int?
  {
    do {
      return try await server.execute(Append(entry: entry), key: key)
    } catch is SQLiteError where entry.fails {
      return nil
    }
  }

  static func write(_ entry: Entry, under lock: HeldLock<Machine>) async throws {
    _ = try await lock.write(Append(entry: entry))
  }

  static func contents(at server: RaftServer<Machine>) async throws -> Contents {
    try await LineTable.contents(at: server)
  }
}
#endif
