import RaftCommandLine
import RaftServing
import RaftSockets

/// One run of a ``ReadLoad`` on three new servers of etcd, for its rows in `raft-bench embedded`.
///
/// The callers are tasks of the measuring process, on the thread of their connections, so that they take
/// little from the servers. Like a `RaftClient`, they write at the leader wherever they read.
struct EtcdReads: Sendable {
  private typealias Connections = [LoopConfined<GRPCConnection>]

  /// How long each writer pauses while the keys are filled in.
  ///
  /// After a burst of writes, each read of etcd 3.4 takes about twice the processor time, and that lasts.
  private static let fillPause: Duration = .milliseconds(100)

  let load: ReadLoad
  let options: ClusterOptions
  let via: ReadLoad.Target
  let loop: EventLoop

  func measure(clients: Int, in directory: String) async throws -> Figures {
    let group = try ServerGroup(.etcd, self.options, through: nil, in: directory, on: self.loop)
    let result = await outcome {
      try await group.start()
      return try await withTaskExecutorPreference(self.loop) {
        try await self.figures(of: group, clients: clients)
      }
    }
    await group.end()
    do {
      return try result.get()
    } catch {
      throw Failure(.failed, "etcd: \(error)\n\(group.servers.logTails)")
    }
  }

  private func figures(of group: ServerGroup, clients: Int) async throws -> Figures {
    let leader: SocketAddress = try await group.leader()
    let follower: SocketAddress = group.servers.all.map(\.api).first { $0 != leader } ?? leader
    let count: Int = GRPCLoad.spread(clients).connections
    return try await self.withConnections(count, to: leader) { writers in
      try await self.load.fill { key in
        try await self.put(key, over: writers)
        try await ContinuousClock().sleep(for: Self.fillPause)
      }
      guard self.via == .follower else {
        return try await self.figures(of: group, clients, readers: writers, writers: writers)
      }
      return try await self.withConnections(count, to: follower) { readers in
        try await self.figures(of: group, clients, readers: readers, writers: writers)
      }
    }
  }

  private func figures(
    of group: ServerGroup, _ clients: Int, readers: Connections, writers: Connections
  ) async throws -> Figures {
    let serversBefore: UInt64 = try group.processorTime()
    let callersBefore: UInt64 = ProcessFigures().processorTime
    let end: ContinuousClock.Instant = .now + .seconds(self.options.seconds)
    let isWanted: @Sendable (Int) -> Bool = { _ in .now < end && !Task.isCancelled }
    let figures: Figures = try await EmbeddedBench.load(clients: clients, while: isWanted) {
      number in
      try await self.load.call(number) { key in
        try await self.range(key, over: readers)
      } write: { key in
        try await self.put(key, over: writers)
      }
    }
    let servers = Double(try group.processorTime() - serversBefore)
    let callers = Double(ProcessFigures().processorTime - callersBefore)
    let callCount: Double = max(figures["writes"], 1)
    // The rows of a `RaftClient` include its processor time, so these include that of the callers.
    return figures.filter { $0.name != "allocations" } + [
      ("cpuMicrosecondsPerWrite", (servers + callers) / 1e3 / callCount),
      ("clientCPUMicroseconds", callers / 1e3 / callCount),
    ]
  }

  private func range(_ key: String, over connections: Connections) async throws -> String? {
    let request: [UInt8] = EtcdMessage.range(key: key.utf8)
    let response: [UInt8] = try await connections.call(EtcdMessage.rangePath, request)
    return EtcdMessage.value(of: key.utf8, in: response).map { String(decoding: $0, as: UTF8.self) }
  }

  private func put(_ key: String, over connections: Connections) async throws {
    let request: [UInt8] = EtcdMessage.put(key: key.utf8, value: self.load.value.utf8)
    _ = try await connections.call(EtcdMessage.putPath, request)
  }

  private func withConnections(
    _ count: Int, to server: SocketAddress, _ body: (Connections) async throws -> Figures
  ) async throws -> Figures {
    var connections: Connections = []
    defer { for connection in connections { connection.run { $0.close() } } }
    for _ in 0..<count {
      connections.append(try await GRPCConnection.open(to: server, on: self.loop))
    }
    return try await body(connections)
  }
}
