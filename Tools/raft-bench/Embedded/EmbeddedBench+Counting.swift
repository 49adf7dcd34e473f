import RaftConcurrency
import RaftMemoryStore
import RaftService
import RaftServing
import RaftSockets

// Without peers and timers, and with all tasks on one thread, each run does the same work.
extension EmbeddedBench {
  func count(_ operations: Int, of call: Call, _ clients: Int, in directory: String) async throws
    -> Figures
  {
    var options = ServerOptions(address: "127.0.0.1:0")
    (options.clock, options.logger) = (SlowClock(divisor: 1000), .standardError(level: .error))
    let empty = BenchMachine.Command(byteCount: 0)
    switch call {
    case .write, .key, .batch:
      let server = try await RaftServer(
        id: 1, machine: BenchMachine(), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(), options: options)
      let size = call == .batch ? clients : 1
      return try await Self.running(server) {
        try await Self.load(
          clients: clients / size, commands: size, while: { $0 * size < operations }
        ) { number in
          if call == .batch {
            try await server.write(contentsOf: Array(repeating: empty, count: size))
          } else {
            try await server.write(empty, key: call == .key ? "request-\(number)" : nil)
          }
        }
      }
    case .groups: return try await self.countInGroup(operations, clients, in: directory)
    default: throw BenchFailure("--operations counts the rows write, key, batch and groups")
    }
  }

  /// A host has no stores in memory, and needs a running clock to create its group.
  private func countInGroup(_ operations: Int, _ clients: Int, in directory: String) async throws
    -> Figures
  {
    let address = "\(try SocketAddress.freePort())"
    let host = try await RaftHost(at: address, in: directory, peers: [address]) { _ in
      BenchMachine()
    } configure: {
      ($0.server.clock, $0.server.logger) = (SlowClock(divisor: 4), .standardError(level: .error))
    }
    let figures = Promise<Figures>()
    try await host.run {
      try await host.createGroup("g", within: .seconds(60))
      figures.fulfill(
        try await withTaskExecutorPreference(host.executor) {
          try await Self.load(clients: clients, while: { $0 < operations }) { _ in
            try await host.group("g").write(BenchMachine.Command(byteCount: 0))
          }
        })
    }
    return figures.current ?? []
  }

  private static func running(
    _ server: RaftServer<BenchMachine>, _ body: @escaping @Sendable () async throws -> Figures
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
