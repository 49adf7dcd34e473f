#if SQLite && !BEFORE_0_4
import RaftSQLite

/// The journal as a `SQLiteApplication`.
enum SQLOperationJournal: SQLiteApplication {
  typealias Event = String
  typealias Effect = String

  struct Append: SQLiteOperation, EntryOperation {
    typealias Failure = Rejection

    var entry: Entry

    func apply(to database: SQLiteDatabase, in step: Step<SQLOperationJournal>) throws -> Int {
      #if BEFORE_0_6
      try database.migrate([LineTable.schema])
      #endif
      let number = try LineTable.append(self.line(in: step), to: database)
      self.askForActions(in: step)
      if self.entry.fails { throw Rejection() }
      return number
    }
  }

  static let version: Int = 2
  static let operations: Operations<SQLOperationJournal> = ["append": Append.self]
  #if !BEFORE_0_6
  static let migrations: SQLiteMigrations = [LineTable.schema]
  #endif
}

extension SQLOperationJournal: Journal {
  typealias Machine = SQLiteMachine<AnyOperation<Self>>

  static func makeMachine(in directory: String) -> Machine { Machine(in: directory) }

  static func write(_ entry: Entry, key: String?, at server: RaftServer<Machine>) async throws
    -> Int?
  {
    do { return try await server.write(Append(entry: entry), key: key) } catch is Rejection {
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
