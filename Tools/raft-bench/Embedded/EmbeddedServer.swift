import RaftCommandLine
import RaftConcurrency
import RaftService
import RaftServing

/// One server of `raft-bench embedded`.
///
/// The first one prints a line when it begins to write, and its figures when it has finished.
struct EmbeddedServer: Sendable {
  static let help = Help(
    summary: "Runs one server of an application; the subcommand embedded starts these.",
    options: [
      .init("id", "N", "The position among the peers, from 1."),
      .init("data", "DIR", "The data directory."),
      .init("peers", "ADDRS", "The addresses of all servers."),
      .init("call", "ROW", "The row to measure."), .parent,
    ] + Help.embeddedLoad,
    examples: ["raft-bench serve-embedded --id 1 --data d --peers [::1]:2 --call write"])

  private static let groupCount = 1000

  private let id: Int
  private let data: String
  private let peers: [String]
  private let call: EmbeddedBench.Call
  private let options: ClusterOptions
  private let parent: Int32?

  init(_ arguments: Arguments) throws {
    let peers = try arguments.required("peers").split(
      separator: ",", omittingEmptySubsequences: false)
    self.peers = peers.map(String.init)
    self.id = try arguments.number("id", in: 1...peers.count) ?? 1
    self.data = try arguments.required("data")
    self.call = try arguments.choice("call") ?? .write
    self.options = try EmbeddedBench.options(in: arguments)
    self.parent = try arguments.number("parent", in: 1...Int32.max)
  }

  func run() -> Never {
    ProgramRun(Invocation.program).perform(parent: self.parent, .stopsInOrder) {
      stop throws(Failure) in
      try await stop.race { await outcome { try await self.serve() } }?.get()
      return Report(output: "")
    }
  }

  private var address: String { self.peers[self.id - 1] }

  // Each server is created where its machine is known, as in an application.
  private func serve() async throws {
    let (keys, valueBytes) = (self.options.keys, self.options.valueBytes)
    let value = String(repeating: "x", count: valueBytes)
    switch self.call {
    case .write, .key, .node, .follower:
      let server = try await RaftServer(
        CodableMap(), at: self.address, in: self.data, peers: self.peers)
      try await self.run(server) { number in
        let put = CodableMap.Put(key: "k\(number % keys)", value: value)
        switch self.call {
        case .key: try await server.write(put, key: "request-\(number)")
        case .node: _ = try await server.node.write(put)
        default: try await server.write(put)
        }
      }
    case .operation, .event, .subscriber:
      let server = try await RaftServer(
        OperatedMap(), at: self.address, in: self.data, peers: self.peers)
      if self.call == .subscriber, self.id == 1 { Self.subscribe(at: server) }
      let publishes = self.call == .operation ? nil : true
      try await self.run(server) {
        try await server.write(
          OperatedMap.Put(key: "k\($0 % keys)", value: value, publishes: publishes))
      }
    case .client:
      let server = try await RaftServer(
        OperatedMap(), at: self.address, in: self.data, peers: self.peers
      ) { $0.allowsClients = true }
      let client = self.id == 1 ? try RaftClient<OperatedMap>(self.peers) : nil
      try await self.run(server) {
        try await client?.write(OperatedMap.Put(key: "k\($0 % keys)", value: value, publishes: nil))
      }
    case .batch:
      let server = try await RaftServer(
        ByteMap(), at: self.address, in: self.data, peers: self.peers)
      let size = self.options.clients[0]
      try await self.run(server) { number in
        try await server.write(
          contentsOf: (0..<size).map {
            ByteMap.command(key: (number * size + $0) % keys, valueBytes: valueBytes)
          })
      }
    case .groups: try await self.serveGroups(value)
    case .libraft: throw BenchFailure("the servers of libraft are another program")
    }
  }

  /// Reads all events; a subscriber that falls behind spoils the figures, and so ends the server.
  private static func subscribe(at server: RaftServer<OperatedMap>) {
    Task {
      do { for try await _ in server.events(after: .start) {} } catch { await server.shutdown() }
    }
  }

  private func serveGroups(_ value: String) async throws {
    let host = try await RaftHost(at: self.address, in: self.data, peers: self.peers) { _ in
      CodableMap()
    }
    guard self.id == 1 else { return try await host.run() }
    let names = (0..<Self.groupCount).map { "g\($0)" }
    try await host.run {
      _ = try await EmbeddedBench.load(clients: 50, while: { $0 < names.count }) {
        try await host.createGroup(names[$0], within: .seconds(60))
        try await host.group(names[$0]).write(.init(key: "k", value: ""), within: .seconds(60))
      }
      try await self.measure {
        try await host.group(names[.random(in: names.indices)])
          .write(.init(key: "k\($0 % self.options.keys)", value: value))
      }
    }
  }

  private func run(
    _ server: RaftServer<some StateMachine>,
    _ write: @escaping @Sendable (Int) async throws -> Void
  ) async throws {
    guard self.id == 1 else { return try await server.run() }
    try await server.run {
      try await server.waitUntilReady()
      try await server.transferLeadership(to: self.call == .follower ? 2 : 1)
      try await write(1 << 40)
      try await self.measure(write)
    }
  }

  private func measure(_ write: @escaping @Sendable (Int) async throws -> Void) async throws {
    Output.write("start\n")
    let end = ContinuousClock.now + .seconds(self.options.seconds)
    let (clients, size) = (
      self.options.clients[0], self.call == .batch ? self.options.clients[0] : 1
    )
    let figures = try await EmbeddedBench.load(
      clients: clients / size, commands: size, while: { _ in .now < end }, write)
    Output.write(figures.text)
    // The parent reads this process's resources, and then ends it.
    try await ContinuousClock().sleep(for: .seconds(60))
  }
}
