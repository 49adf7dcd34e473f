import RaftConcurrency
import RaftMemoryStore
import RaftService
import RaftServing
import RaftSockets
import RaftTCPTransport

#if SQLite
import RaftSQLite
#endif

// Without peers and timers, and with all tasks on one thread, each run does the same work.
extension EmbeddedBench {
  func count(_ operations: Int, of call: Call, _ clients: Int, in directory: String) async throws
    -> Figures
  {
    var options = ServerOptions(address: "127.0.0.1:0")
    (options.clock, options.logger) = (SlowClock(divisor: 1000), .standardError(level: .error))
    options.allowsClients = true
    let (load, empty) = (Workload(self.options), BenchMachine.Command(byteCount: 0))
    let reads = ReadLoad(call, self.options)
    @Sendable func repeating(size: Int = 1, _ call: @escaping @Sendable (Int) async throws -> Void)
      async throws -> Figures
    {
      try await Self.load(
        clients: clients / size, commands: size, while: { $0 * size < operations }, call)
    }
    switch call {
    case .write, .batch:
      let server = try await RaftServer(
        id: 1, machine: BenchMachine(), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(), options: options)
      return try await Self.running(server) {
        guard call == .batch else {
          return try await repeating { _ in try await server.write(empty) }
        }
        return try await repeating(size: clients) { _ in
          try await server.write(contentsOf: Array(repeating: empty, count: clients))
        }
      }
    case .operation, .key, .client:
      let server = try await RaftServer(
        id: 1, machine: OperatedMap(), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(), options: options)
      return try await Self.running(server) {
        try await server.write(load.put(0))
        guard call == .client else {
          return try await repeating {
            try await server.write(load.put($0), key: call == .key ? "request-\($0)" : nil)
          }
        }
        let client = try Self.client(of: server)
        return try await repeating { try await client.write(load.put($0)) }
      }
    case .query, .mix, .serverQuery:
      let server = try await RaftServer(
        id: 1, machine: OperatedMap(), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(), options: options)
      return try await Self.running(server) {
        try await reads.fill(server)
        guard call != .serverQuery else {
          return try await repeating { try await reads.call($0, at: server) }
        }
        let client = try Self.client(of: server)
        return try await repeating { try await reads.call($0, through: client) }
      }
    case .groups:
      return try await Self.inGroup {
        try await RaftHost(
          at: $0, in: directory, peers: [$0], machine: { _ in OperatedMap() }, configure: $1)
      } body: { host in
        try await repeating { try await host.group("g").write(load.put($0)) }
      }
    #if SQLite
    case .sql:
      let server = try await RaftServer(
        id: 1, machine: Table.Machine(in: directory), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(), options: options)
      return try await Self.running(server) {
        try await server.write(Table.Migrate(), within: .seconds(60))
        return try await repeating { try await server.write(load.insert($0)) }
      }
    case .sqlRow, .sqlRowClient, .sqlList, .sqlListClient:
      let server = try await RaftServer(
        id: 1, machine: Table.Machine(in: directory), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(), options: options)
      return try await Self.running(server) {
        try await reads.fill(server)
        guard call == .sqlRowClient || call == .sqlListClient else {
          return try await repeating { try await reads.call($0, at: server) }
        }
        let client = try Self.client(of: server)
        return try await repeating { try await reads.call($0, through: client) }
      }
    case .sqlGroups:
      return try await Self.inGroup {
        try await RaftHost(
          at: $0, in: directory, peers: [$0], machine: { Table.Machine(in: $0.directory) },
          configure: $1)
      } body: { host in
        try await host.group("g").write(Table.Migrate(), within: .seconds(60))
        return try await repeating { try await host.group("g").write(load.insert($0)) }
      }
    #endif
    case .follower, .event, .subscriber, .node, .libraft, .libraftCalls, .etcdRange, .etcdMix,
      .transfer, .plainTransfer:
      throw BenchFailure("--operations does not count the row \(call.rawValue)")
    }
  }

  private static func client<Machine>(of server: RaftServer<Machine>) throws -> RaftClient<Machine>
  {
    try RaftClient(
      [server.member.address], over: TCPTransport(for: Machine.self),
      clock: SlowClock(divisor: 1000))
  }

  /// A host has no stores in memory, and needs a running clock to create its group.
  private static func inGroup<Machine: StateMachine>(
    of makeHost: (String, (inout RaftHostOptions) -> Void) async throws -> RaftHost<Machine>,
    body: @escaping @Sendable (RaftHost<Machine>) async throws -> Figures
  ) async throws -> Figures {
    let clock = SlowingClock()
    let host = try await makeHost("\(try SocketAddress.freePort())") {
      ($0.server.clock, $0.server.logger) = (clock, .standardError(level: .error))
    }
    let figures = Promise<Figures>()
    try await host.run {
      try await host.createGroup("g", within: .seconds(60))
      _ = try await host.group("g").read(within: .seconds(60)) { _ in true }
      clock.slowDown()
      figures.fulfill(try await withTaskExecutorPreference(host.executor) { try await body(host) })
    }
    return figures.current ?? []
  }

  private static func running(
    _ server: RaftServer<some StateMachine>, _ body: @escaping @Sendable () async throws -> Figures
  ) async throws -> Figures {
    let figures = Promise<Figures>()
    try await server.run {
      try await server.node.bootstrap(with: [server.member])
      server.node.triggers.startElection()
      figures.fulfill(try await withTaskExecutorPreference(server.executor) { try await body() })
    }
    return figures.current ?? []
  }
}
