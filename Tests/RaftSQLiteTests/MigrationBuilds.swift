#if SQLite
import RaftSQLite
import RaftTesting

/// A build of one application, whose operations run any SQL.
protocol UsersBuild: SQLiteApplication {}

extension UsersBuild {
  static var operations: Operations<Self> {
    [
      "run": Users.Run<Self>.self, "later": Users.Later<Self>.self, "list": Users.List<Self>.self,
      "migrate": InternalOperation<Users.Migrate<Self>>.self,
    ]
  }
}

/// The builds and the operations of the tests of migrations.
enum Users {
  typealias Servers<Build: UsersBuild> = TestCluster<RaftServer<Build.Machine>>
  typealias Hosts<Build: UsersBuild> = TestCluster<RaftHost<Build.Machine>>

  static let steps = [
    "CREATE TABLE IF NOT EXISTS users (mail)",
    "ALTER TABLE users ADD note; CREATE UNIQUE INDEX mails ON users (mail)",
  ]

  /// It leaves the schema to its operations.
  enum Undeclared: UsersBuild {
    static let migrations: SQLiteMigrations = []
  }

  enum First: UsersBuild {
    static let migrations: SQLiteMigrations = [Users.steps[0]]
  }

  enum Second: UsersBuild {
    static let migrations = SQLiteMigrations(Users.steps)
  }

  enum Edited: UsersBuild {
    static let migrations: SQLiteMigrations = ["CREATE TABLE users (mail, note)"]
  }

  enum Commented: UsersBuild {
    static let migrations: SQLiteMigrations = [Users.steps[0] + " -- in lower case\n"]
  }

  enum CommentedSecond: UsersBuild {
    static let migrations = SQLiteMigrations([
      "-- in lower case\n" + Users.steps[0], Users.steps[1],
    ])
  }

  struct Run<State: SQLiteApplication>: SQLiteOperation {
    let text: String

    func apply(to database: SQLiteDatabase, in step: Step<State>) throws {
      try database.execute(SQL(text: self.text))
    }
  }

  struct Later<State: SQLiteApplication>: SQLiteOperation {
    let text: String
    let seconds: Int

    func apply(to database: SQLiteDatabase, in step: Step<State>) {
      step.schedule(Run<State>(text: self.text), after: .seconds(self.seconds))
    }
  }

  struct List<State: SQLiteApplication>: SQLiteQuery {
    let column: String

    func run(on database: SQLiteDatabase) throws -> [String?] {
      try database.query(SQL(text: "SELECT \(self.column) FROM users ORDER BY rowid"))
    }
  }

  struct Migrate<State: SQLiteApplication>: SQLiteOperation {
    let steps: [String]

    func apply(to database: SQLiteDatabase, in step: Step<State>) throws {
      try database.migrate(self.steps)
    }
  }
}

extension RaftServer {
  func apply<Build: UsersBuild>(sql text: String) async throws
  where Machine == SQLiteMachine<AnyOperation<Build>> {
    try await self.write(Users.Run<Build>(text: text))
  }

  func users<Build: UsersBuild>(_ column: String) async throws -> [String?]
  where Machine == SQLiteMachine<AnyOperation<Build>> {
    try await self.read(Users.List<Build>(column: column))
  }
}
#endif
