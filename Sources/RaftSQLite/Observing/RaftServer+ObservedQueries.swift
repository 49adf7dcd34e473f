#if SQLite
import Raft
public import RaftCluster
public import RaftService

extension RaftServer {
  /// The value that the body computes from this server's database: now, and after each change.
  ///
  /// The body runs as in ``query(_:within:_:)``, again after every write to any table.
  ///
  /// - Parameters:
  ///   - limit: How long the first value waits for a leader, and how long each query may take.
  ///   - body: Reads the database.
  public func observe<Command, Value: Equatable & Sendable>(
    within limit: Duration = .seconds(10),
    _ body: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) -> ObservedValues<Value> where Machine == SQLiteMachine<Command> {
    self.observeDatabase(named: .closure, within: limit, body)
  }

  /// Observes the database, and measures each evaluation as a call with this name.
  private func observeDatabase<Command, Value: Equatable & Sendable>(
    named name: CallName?, within limit: Duration,
    _ body: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) -> ObservedValues<Value> where Machine == SQLiteMachine<Command> {
    // A query makes the writer commit the pages that it has collected in memory.
    ObservedValues(at: self, overhead: .milliseconds(2), dispatch: .microseconds(200)) {
      consistency, meter in
      try await Readers.isPaced.withValue(true) {
        try await self.query(named: name, consistency, within: limit, shedsLoad: false) {
          database in
          try meter.measure { try body(database) }
        }
      }
    }
  }

  /// The decoded rows of a statement: now, and whenever they differ.
  public func observe<Command, Row: Decodable & Equatable & Sendable>(
    _ sql: SQL, as type: Row.Type = Row.self, within limit: Duration = .seconds(10)
  ) -> ObservedValues<[Row]> where Machine == SQLiteMachine<Command> {
    self.observeDatabase(named: .sqlQuery, within: limit) { try $0.query(sql, as: type) }
  }

  /// The response of a query: now, and whenever it differs.
  public func observe<Query: SQLiteQuery>(_ query: Query, within limit: Duration = .seconds(10))
    -> ObservedValues<Query.Response>
  where Machine == SQLiteMachine<AnyOperation<Query.State>>, Query.Response: Equatable {
    self.observeDatabase(named: self.node.callMeter?.name(ofQuery: Query.self), within: limit) {
      try query.result(on: $0).get()
    }
  }

  /// The same for an application whose commands are no operations.
  public func observe<Query: SQLiteQuery>(_ query: Query, within limit: Duration = .seconds(10))
    -> ObservedValues<Query.Response>
  where Machine == SQLiteMachine<Query.State>, Query.Response: Equatable {
    self.observeDatabase(named: self.node.callMeter?.name(ofQuery: Query.self), within: limit) {
      try query.result(on: $0).get()
    }
  }
}
#endif
