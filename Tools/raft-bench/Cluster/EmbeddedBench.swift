import RaftCommandLine
import RaftConcurrency
import RaftMemoryStore
import RaftService
import RaftServing
import RaftSockets
import Synchronization

/// Writes through a `RaftServer` in the application's own process.
struct EmbeddedBench: Sendable {
  private struct Map: StateMachine, Codable {
    struct Put: Codable {
      var key: String
      var value: String
    }

    var values: [String: String] = [:]

    mutating func apply(_ put: Put, in context: ApplyContext) -> Bool {
      self.values.updateValue(put.value, forKey: put.key) == nil
    }
  }

  private struct Table: ReplicatedState {
    struct Put: ReplicatedOperation {
      var key: String
      var value: String
      var publishes: Bool?

      func apply(to table: inout Table, in step: Step<Table>) -> Bool {
        if self.publishes == true { step.publish(self.key) }
        return table.values.updateValue(self.value, forKey: self.key) == nil
      }
    }

    typealias Event = String
    static let operations: Operations<Table> = ["put": Put.self]

    var values: [String: String] = [:]
  }

  private enum Call: String, CaseIterable {
    case write, key, node, operation, event, subscriber
  }

  private let options: ClusterOptions
  /// The number of writes whose instructions are counted; `nil` to measure rates.
  private let operations: Int?

  init(_ arguments: Arguments) throws {
    var options = try ClusterOptions(arguments)
    if !arguments.has("seconds") { options.seconds = 4 }
    if !arguments.has("clients") { options.clients = [256] }
    self.options = options
    self.operations = try arguments.magnitude("operations", in: 1...10_000_000_000)
  }

  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    try await self.options.inDirectory(until: stop) { directory, _ throws(Failure) in
      try await outcome {
        var rows: [(system: String, figures: Figures)] = []
        for clients in self.options.clients {
          if let operations {
            rows.append((Call.write.rawValue, try await self.count(operations, clients: clients)))
            continue
          }
          for call in Call.allCases {
            let figures = try await self.measure(call, clients, in: "\(directory)/\(rows.count)")
            rows.append((call.rawValue, figures))
          }
        }
        return self.options.report(rows)
      }.get()
    }
  }

  private func measure(_ call: Call, _ clients: Int, in directory: String) async throws -> Figures {
    let value = String(repeating: "x", count: self.options.valueBytes)
    guard [.operation, .event, .subscriber].contains(call) else {
      return try await self.measure(Map(), clients, in: directory) { leader, key, number in
        let put = Map.Put(key: key, value: value)
        switch call {
        case .key: try await leader.write(put, key: "request-\(number)")
        case .node: _ = try await leader.node.write(put)
        default: try await leader.write(put)
        }
      }
    }
    let publishes = call == .operation ? nil : true
    let subscribe: @Sendable (RaftServer<Table>) async throws -> Void = { leader in
      if call == .subscriber { for try await _ in try await leader.events() {} }
    }
    return try await self.measure(Table(), clients, in: directory, beside: subscribe) {
      leader, key, _ in
      try await leader.write(Table.Put(key: key, value: value, publishes: publishes))
    }
  }

  private func measure<Machine: StateMachine>(
    _ machine: Machine, _ clients: Int, in directory: String,
    beside work: @escaping @Sendable (RaftServer<Machine>) async throws -> Void = { _ in },
    write: @escaping @Sendable (RaftServer<Machine>, _ key: String, Int) async throws -> Void
  ) async throws -> Figures {
    let peers = try (0..<self.options.servers).map { _ in "\(try SocketAddress.freePort())" }
    var servers: [RaftServer<Machine>] = []
    for address in peers {
      let path = "\(directory)-\(servers.count)"
      servers.append(
        try await RaftServer(machine, at: address, in: path, peers: peers) {
          $0.logger = .standardError(level: .error)
        })
    }
    return try await Self.running(servers) { leader in
      try await leader.waitUntilReady()
      try await leader.transferLeadership(to: leader.node.id)
      try await write(leader, "first", -1)
      let task = Task { try await work(leader) }
      let end = ContinuousClock.now + .seconds(self.options.seconds)
      let figures = try await Self.load(clients: clients, while: { _ in .now < end }) { number in
        try await write(leader, "k\(number % self.options.keys)", number)
      }
      task.cancel()
      try await task.value
      return figures
    }
  }

  /// Without peers, disk and timers, and with all tasks on one thread, each run does the same work.
  private func count(_ operations: Int, clients: Int) async throws -> Figures {
    var options = ServerOptions(address: "127.0.0.1:0")
    (options.clock, options.logger) = (SlowClock(divisor: 1000), .standardError(level: .error))
    let server = try await RaftServer(
      id: 1, machine: BenchMachine(), logStore: MemoryLogStore(),
      snapshotStore: MemorySnapshotStore(), options: options)
    return try await Self.running([server]) { server in
      try await server.node.bootstrap(with: [server.member])
      server.node.triggers.startElection()
      return try await withTaskExecutorPreference(server.executor) {
        try await Self.load(clients: clients, while: { $0 < operations }) { _ in
          try await server.write(BenchMachine.Command(byteCount: 0))
        }
      }
    }
  }

  /// Runs the servers while the body uses the first one.
  private static func running<Machine>(
    _ servers: [RaftServer<Machine>], _ body: (RaftServer<Machine>) async throws -> Figures
  ) async throws -> Figures {
    try await withThrowingDiscardingTaskGroup { group in
      for server in servers { group.addTask { try await server.run() } }
      defer { group.cancelAll() }
      return try await body(servers[0])
    }
  }

  /// Lets each client write one command after another; the closures get the number of the write.
  private static func load(
    clients: Int, while isWanted: @escaping @Sendable (Int) -> Bool,
    _ write: @escaping @Sendable (Int) async throws -> Void
  ) async throws -> Figures {
    let (tally, before) = (Load.Tally(), ProcessFigures())
    try await withThrowingDiscardingTaskGroup { group in
      for _ in 0..<clients {
        group.addTask {
          while case let number = tally.taken.add(1, ordering: .relaxed).oldValue, isWanted(number)
          {
            let start = ProcessFigures.monotonic()
            try await write(number)
            tally.latencies.withLock { $0.add(ProcessFigures.monotonic() - start) }
          }
        }
      }
    }
    let (after, latencies) = (ProcessFigures(), tally.latencies.withLock { $0 })
    // Each client has taken one number that it did not write.
    let writes = Double(tally.taken.load(ordering: .relaxed) - clients)
    return [
      ("clients", Double(clients)), ("writes", writes),
      ("writesPerSecond", writes * 1e9 / Double(after.time - before.time)),
      ("p50Microseconds", Double(latencies.latency(0.5)) / 1e3),
      ("longestMicroseconds", Double(latencies.latency(1)) / 1e3),
      (
        "cpuMicrosecondsPerWrite", Double(after.processorTime - before.processorTime) / 1e3 / writes
      ),
      ("allocations", Double(after.allocations - before.allocations)),
    ]
  }
}
