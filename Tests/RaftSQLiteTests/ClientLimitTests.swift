#if SQLite
import RaftConcurrency
@testable import RaftService
import RaftSessions
import RaftTesting
import Testing

@testable import RaftSQLite

private struct Forest: ReplicatedState {
  typealias Event = Int

  struct Plant: ReplicatedOperation {
    var all: [Plant] = []

    func apply(to _: inout Forest, in step: Step<Forest>) { step.publish(1) }
  }

  struct Count: ReplicatedQuery {
    var all: [Count] = []

    func run(on _: Forest) -> Int { self.all.count }
  }

  static let operations: Operations<Self> = ["plant": Plant.self, "count": Count.self]
}

@Suite("What a client's request may cost and reach", .timeLimit(.minutes(30)))
struct ClientLimitTests {
  /// A value of twice as many levels.
  private static func tree(_ depth: Int) -> [UInt8] {
    let level: [UInt8] = [0xBF, 0x63] + "all".utf8 + [0x9F]
    return Array(repeatElement(level, count: depth).joined())
      + repeatElement(0xFF, count: 2 * depth)
  }

  @Test("Size and depth are checked before anything is decoded")
  func decoding() async throws {
    try await TestCluster.run(Forest(), servers: 1) { cluster in
      let server = try await cluster.leader
      func error(_ action: ClientRequest.Action, _ value: [UInt8] = [], field: [UInt8] = [0])
        async throws -> ClusterError?
      {
        var body = [UInt8](
          encoding: ClientRequest(target: .init(), action: action, nanoseconds: 1 << 32))
        body.insert(contentsOf: [0x61, 0x78] + field, at: body.count - 1)
        return try await ClientMessage<ClientReply>(
          server.respond(toClient: body + [1] + value)
        ).header.error
      }
      let query = ClientRequest.Action.query(name: "count", isLocal: true)
      let write = ClientRequest.Action.write(key: nil, sentAt: 0, keyLifetime: 0)
      #expect(try await error(query, Self.tree(128), field: Self.tree(100)) == nil)
      for action in [query, write] {
        #expect(try await error(action, Self.tree(129))?.message.contains("256 levels") == true)
      }
      let long: [UInt8] = [0x9F] + repeatElement(0, count: 1 << 16) + [0xFF]
      for action in [.greet, query, write, .eventPosition, .events(after: .start)] {
        #expect(try await error(action, Self.tree(1), field: Self.tree(200))?.kind == .unsupported)
        #expect(try await error(action, Self.tree(1), field: long)?.kind == .unsupported)
        #expect(try await error(action, .init(repeating: 0, count: 16 << 20))?.kind == .tooLarge)
      }
    }
  }

  @Test("The server limits the work of clients, but not its own")
  func work() async throws {
    try await TestCluster.run(
      machine: { SQLMachine(in: $0) }, configure: { $1.clientWorkLimit = 5000 },
      body: { cluster in
        let (client, costly) = (cluster.client(), SQLCommand(["SELECT 1"], workLimit: 5001))
        let error = await #expect(throws: ClusterError.self) { try await client.execute(costly) }
        #expect(error?.kind == .invalid && error?.message.contains("clientWorkLimit") == true)
        try await client.execute(SQLCommand(["SELECT 1"], workLimit: 5000))
        try await cluster.follower.execute(costly)
      })
  }

  @Test("The limit of work reaches a machine that another one wraps")
  func wrapped() throws {
    var writer = PayloadWriter()
    SQLMachine.encode(SQLCommand([], workLimit: .max), into: &writer)
    let decode = { _ = try SessionMachine<SQLMachine>.decode(PayloadReader(writer.bytes)) }
    try decode()
    #expect(throws: ClusterError.self) {
      try RequestLimits.current.withValue(RequestLimits(work: 1), operation: decode)
    }
    let nested = [UInt8](encoding: [SQLCommand([], workLimit: 2)])
    #expect(throws: ClusterError.self) {
      try RequestLimits.current.withValue(RequestLimits(work: 1)) {
        try nested.decoded(as: [SQLCommand].self)
      }
    }
  }

  @Test("A client's SQL does not reach a machine whose replicas would all run it")
  func everyReplica() async throws {
    try await TestCluster.run {
      SessionMachine(SQLMachine(in: $0))
    } body: { cluster in
      let command = SessionMachine<SQLMachine>.Command.plain(SQLCommand(["SELECT 1"]))
      let error = await #expect(throws: ClusterError.self) {
        try await cluster.client().write(command)
      }
      #expect(error?.kind == .invalid && error?.message.contains("every replica") == true)
      try await cluster.leader.write(command)
    }
  }

  @Test("A machine without a database takes a client's SQL as any other value")
  func withoutDatabase() async throws {
    struct Jobs: SynchronousStateMachine, Codable {
      func apply(_ job: SQLCommand, in context: ApplyContext) -> Int { job.statements.count }
    }
    try await TestCluster.run(Jobs()) { cluster in
      let count = try await cluster.client().write(SQLCommand(["SELECT 1"]))
      #expect(count == 1)
    }
  }

  @Test("A query that meets a stopping server may be repeated at another")
  func stoppingServer() async throws {
    try await TestCluster.run {
      SQLMachine(in: $0)
    } body: { cluster in
      try await cluster[1].read { $0.store.readers.reject(with: .storeClosed) }
      let error = await #expect(throws: ClusterError.self) {
        try await cluster[1].query("SELECT 1", as: Int.self)
      }
      #expect(error?.kind == .unavailable)
    }
  }

  @Test("The filter sees the group and the action of every request")
  func filter() async throws {
    try await TestCluster.runHosts(
      machine: { _ in Forest() }, servers: 1,
      configure: { _, options in
        options.server.clientAccessFilter = { access in
          switch (access.group, access.action) {
          case ("open", _), ("read", .connect): true
          case ("read", .query(let query)): query is Forest.Count
          default: false
          }
        }
      },
      body: { cluster in
        for group in ["open", "read", "closed"] { _ = try await cluster[1].createGroup(group) }
        for (group, allowedCount) in [("open", 4), ("read", 1), ("closed", 0), ("missing", 0)] {
          let client = cluster.client(group: group)
          let calls: [() async throws -> Void] = [
            { _ = try await client.read(Forest.Count()) },
            { try await client.write(Forest.Plant()) },
            { _ = try await client.eventPosition() },
            { for try await _ in client.events(after: .start) { break } },
          ]
          for call in calls.prefix(allowedCount) { try await call() }
          for call in calls.dropFirst(allowedCount) {
            let error = await #expect(throws: ClusterError.self) { try await call() }
            #expect(error?.kind == .invalid, "\(group)")
          }
        }
      })
  }
}
#endif
