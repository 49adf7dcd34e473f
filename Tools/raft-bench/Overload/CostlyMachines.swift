import RaftConcurrency
import RaftService

#if SQLite
import RaftSQLite
#endif

/// A machine whose operation and query block their thread for a given time.
///
/// They use no processor, so three servers on one computer do not take time from each other.
protocol CostlyMachine: StateMachine {
  typealias Call = @Sendable (_ milliseconds: Int) async throws -> Void

  static func open(at address: String, in directory: String, peers: [String]) async throws
    -> RaftServer<Self>
  static func call(_ kind: OverloadBench.CallKind, at server: RaftServer<Self>) -> Call
  static func call(_ kind: OverloadBench.CallKind, by client: RaftClient<Self>) -> Call
}

private func block(for milliseconds: Int) {
  _ = Monitor(()).wait(atMost: Int64(milliseconds) * 1_000_000) { _ in Bool?.none }
}

private func configure(_ options: inout ServerOptions) {
  options.allowsClients = true
  options.logger = NodeLogger { _ in }
}

struct CostlyState: ReplicatedState, CostlyMachine {
  struct Work: ReplicatedOperation {
    let milliseconds: Int

    func apply(to state: inout CostlyState, in step: Step<CostlyState>) {
      block(for: self.milliseconds)
      state.count += 1
    }
  }

  struct Look: ReplicatedQuery {
    let milliseconds: Int

    func run(on state: CostlyState) -> Int {
      block(for: self.milliseconds)
      return state.count
    }
  }

  static let operations: Operations<CostlyState> = ["work": Work.self, "look": Look.self]

  var count: Int = 0

  static func open(at address: String, in directory: String, peers: [String]) async throws
    -> RaftServer<Self>
  {
    try await RaftServer(Self(), at: address, in: directory, peers: peers, configure: configure)
  }

  static func call(_ kind: OverloadBench.CallKind, at server: RaftServer<Self>) -> Call {
    switch kind {
    case .operation: { try await server.write(Work(milliseconds: $0)) }
    case .query: { _ = try await server.read(Look(milliseconds: $0)) }
    }
  }

  static func call(_ kind: OverloadBench.CallKind, by client: RaftClient<Self>) -> Call {
    switch kind {
    case .operation: { try await client.write(Work(milliseconds: $0)) }
    case .query: { _ = try await client.read(Look(milliseconds: $0)) }
    }
  }
}

#if SQLite
enum CostlyDatabase: SQLiteApplication {
  struct Work: SQLiteOperation {
    let milliseconds: Int

    func apply(to database: SQLiteDatabase, in step: Step<CostlyDatabase>) throws {
      block(for: self.milliseconds)
      try database.execute("UPDATE counter SET count = count + 1")
    }
  }

  struct Look: SQLiteQuery {
    typealias State = CostlyDatabase

    let milliseconds: Int

    func run(on database: SQLiteDatabase) throws -> Int? {
      block(for: self.milliseconds)
      return try database.queryFirst("SELECT count FROM counter")
    }
  }

  static let migrations: SQLiteMigrations = [
    "CREATE TABLE counter (count INTEGER); INSERT INTO counter VALUES (0)"
  ]
  static let operations: Operations<CostlyDatabase> = ["work": Work.self, "look": Look.self]
}

extension SQLiteMachine<AnyOperation<CostlyDatabase>>: CostlyMachine {
  static func open(at address: String, in directory: String, peers: [String]) async throws
    -> RaftServer<CostlyDatabase.Machine>
  {
    try await RaftServer(
      CostlyDatabase.Machine(in: directory, logger: NodeLogger { _ in }), at: address,
      in: directory, peers: peers, configure: configure)
  }

  static func call(_ kind: OverloadBench.CallKind, at server: RaftServer<CostlyDatabase.Machine>)
    -> Call
  {
    switch kind {
    case .operation: { try await server.write(CostlyDatabase.Work(milliseconds: $0)) }
    case .query: { _ = try await server.read(CostlyDatabase.Look(milliseconds: $0)) }
    }
  }

  static func call(_ kind: OverloadBench.CallKind, by client: RaftClient<CostlyDatabase.Machine>)
    -> Call
  {
    switch kind {
    case .operation: { try await client.write(CostlyDatabase.Work(milliseconds: $0)) }
    case .query: { _ = try await client.read(CostlyDatabase.Look(milliseconds: $0)) }
    }
  }
}
#endif
