#if SQLite
public import Raft
public import RaftCluster
public import RaftService

// The calls of a `SQLMachine` that a `SQLiteApplication` lacks, so that the compiler says what to call instead.
extension RaftServer {
  /// An application declares its migrations.
  @available(
    *, unavailable,
    message:
      "declare 'static let migrations: SQLiteMigrations' in the application, and the server runs them"
  )
  public func migrate<Application: SQLiteApplication>(
    _ migrations: [String], workLimit: Int = 0, within limit: Duration = .zero
  ) async throws where Machine == SQLiteMachine<AnyOperation<Application>> {}

  /// An application writes through its operations.
  @available(
    *, unavailable, message: "list a SQLiteOperation that runs the SQL, and pass it to 'write'"
  )
  @discardableResult
  public func execute<Application: SQLiteApplication>(
    _ sql: SQL, key: String? = nil, within limit: Duration = .zero
  ) async throws -> SQLResult where Machine == SQLiteMachine<AnyOperation<Application>> {
    SQLResult()
  }
}

extension RaftClient {
  /// The client of an application sends no SQL.
  @available(*, unavailable, message: "list a SQLiteQuery that runs the SQL, and pass it to 'read'")
  public func query<Application: SQLiteApplication, Row: Decodable>(
    _ sql: SQL, as type: Row.Type = Row.self, consistency: ReadConsistency = .linearizable,
    within limit: Duration = .zero
  ) async throws -> [Row] where Machine == SQLiteMachine<AnyOperation<Application>> { [] }

  /// The client of an application sends no SQL.
  @available(
    *, unavailable, message: "list a SQLiteOperation that runs the SQL, and pass it to 'write'"
  )
  @discardableResult
  public func execute<Application: SQLiteApplication>(
    _ sql: SQL, key: String? = nil, within limit: Duration = .zero
  ) async throws -> SQLResult where Machine == SQLiteMachine<AnyOperation<Application>> {
    SQLResult()
  }
}
#endif
