import RaftCommandLine
import RaftConcurrency
import RaftService
import RaftServing

#if SQLite
import RaftSQLite
#endif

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

  private let id: Int
  private let data: String
  private let peers: [String]
  private let call: EmbeddedBench.Call
  private let options: ClusterOptions
  private let groupCount: Int
  private let via: ReadLoad.Target
  private let backups: BackupSchedule?
  private let parent: Int32?

  init(_ arguments: Arguments) throws {
    let peers = try arguments.required("peers").split(
      separator: ",", omittingEmptySubsequences: false)
    self.peers = peers.map(String.init)
    self.id = try arguments.number("id", in: 1...peers.count) ?? 1
    self.data = try arguments.required("data")
    self.call = try arguments.choice("call") ?? .write
    self.options = try EmbeddedBench.options(in: arguments)
    self.groupCount = try EmbeddedBench.groupCount(in: arguments)
    self.via = try arguments.choice("via") ?? .leader
    self.backups = try EmbeddedBench.schedule(in: arguments)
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

  /// The only address that a reading client gets, since it would otherwise stay with a random server.
  private var readAddresses: [String] {
    Array(self.peers.prefix(self.via == .leader ? 1 : 2).suffix(1))
  }

  // Each server is created where its machine is known, as in an application.
  private func serve() async throws {
    let load = Workload(self.options)
    switch self.call {
    case .operation, .key, .follower, .event, .subscriber:
      let server = try await RaftServer(
        OperatedMap(), at: self.address, in: self.data, peers: self.peers
      ) { $0.backups = self.backups }
      if self.call == .subscriber, self.id == 1 { Self.subscribe(at: server) }
      let publishes = self.call == .event || self.call == .subscriber ? true : nil
      try await self.run(server) { number in
        try await server.write(
          load.put(number, publishes: publishes), key: self.call == .key ? "request-\(number)" : nil
        )
      }
    case .client, .query, .mix, .serverQuery: try await self.serveMap(load)
    case .transfer, .plainTransfer:
      let server = try await RaftServer(
        Accounts(), at: self.address, in: self.data, peers: self.peers
      ) { $0.backups = self.backups }
      try await self.run(server) {
        try await Accounts.transfer($0, throwing: self.call == .transfer, at: server)
      } after: {
        try await server.write(Accounts.Open())
      }
    case .groups:
      let host = try await RaftHost(at: self.address, in: self.data, peers: self.peers) { _ in
        OperatedMap()
      } configure: {
        $0.server.backups = self.backups
      }
      try await self.run(host) {
        try await $0.write(load.put(0), within: .seconds(60))
      } write: {
        try await $0.write(load.put($1))
      }
    #if SQLite
    case .sql:
      let server = try await RaftServer(
        Table.Machine(in: self.data), at: self.address, in: self.data, peers: self.peers
      ) { $0.backups = self.backups }
      try await self.run(server) {
        try await server.write(load.insert($0))
      } after: {
        try await server.write(Table.Migrate())
      }
    case .sqlGroups:
      let host = try await RaftHost(at: self.address, in: self.data, peers: self.peers) {
        Table.Machine(in: $0.directory)
      } configure: {
        $0.server.backups = self.backups
      }
      try await self.run(host) {
        try await $0.write(Table.Migrate(), within: .seconds(60))
      } write: {
        try await $0.write(load.insert($1))
      }
    case .sqlRow, .sqlRowClient, .sqlList, .sqlListClient: try await self.serveTable()
    #endif
    case .write, .node:
      let server = try await RaftServer(
        CodableMap(), at: self.address, in: self.data, peers: self.peers
      ) { $0.backups = self.backups }
      try await self.run(server) { number in
        let put = CodableMap.Put(key: load.key(number), value: load.value)
        _ = try await self.call == .node ? server.node.write(put) : server.write(put)
      }
    case .batch:
      let server = try await RaftServer(
        ByteMap(), at: self.address, in: self.data, peers: self.peers
      ) { $0.backups = self.backups }
      let (size, keys, valueBytes) = (
        self.options.clients[0], self.options.keys, self.options.valueBytes
      )
      try await self.run(server) { number in
        try await server.write(
          contentsOf: (0..<size).map {
            ByteMap.command(key: (number * size + $0) % keys, valueBytes: valueBytes)
          })
      }
    case .libraft, .libraftCalls: throw BenchFailure("the servers of libraft are another program")
    case .etcdRange, .etcdMix: throw BenchFailure("the servers of etcd are another program")
    }
  }

  private func serveMap(_ load: Workload) async throws {
    let server = try await RaftServer(
      OperatedMap(), at: self.address, in: self.data, peers: self.peers
    ) { ($0.allowsClients, $0.backups) = (true, self.backups) }
    guard self.id == 1 else { return try await server.run() }
    guard self.call != .client else {
      let client = try RaftClient<OperatedMap>(self.peers)
      return try await self.run(server) { try await client.write(load.put($0)) }
    }
    let reads = ReadLoad(self.call, self.options)
    let client: RaftClient<OperatedMap>? =
      self.call == .serverQuery ? nil : try RaftClient(self.readAddresses)
    try await self.run(server) { number in
      guard let client else { return try await reads.call(number, at: server) }
      try await reads.call(number, through: client)
    } after: {
      try await reads.fill(server)
    }
  }

  #if SQLite
  private func serveTable() async throws {
    let server = try await RaftServer(
      Table.Machine(in: self.data), at: self.address, in: self.data, peers: self.peers
    ) { options in
      options.allowsClients = true
      options.backups = self.backups
    }
    guard self.id == 1 else { return try await server.run() }
    let reads = ReadLoad(self.call, self.options)
    let client: RaftClient<Table.Machine>? =
      self.call == .sqlRow || self.call == .sqlList ? nil : try RaftClient(self.readAddresses)
    try await self.run(server) { number in
      guard let client else { return try await reads.call(number, at: server) }
      try await reads.call(number, through: client)
    } after: {
      try await reads.fill(server)
    }
  }
  #endif

  /// Reads all events; a subscriber that falls behind spoils the figures, and so ends the server.
  private static func subscribe(at server: RaftServer<OperatedMap>) {
    Task {
      do { for try await _ in server.events(after: .start) {} } catch { await server.shutdown() }
    }
  }

  /// Creates and prepares the groups, and writes to random ones.
  private func run<Machine>(
    _ host: RaftHost<Machine>,
    prepare: @escaping @Sendable (RaftServer<Machine>) async throws -> Void,
    write: @escaping @Sendable (RaftServer<Machine>, Int) async throws -> Void
  ) async throws {
    guard self.id == 1 else { return try await host.run() }
    let names = (0..<self.groupCount).map { "g\($0)" }
    try await host.run {
      _ = try await EmbeddedBench.load(clients: 50, while: { $0 < names.count }) {
        try await host.createGroup(names[$0], within: .seconds(60))
        try await prepare(host.group(names[$0]))
      }
      try await self.measure { try await write(host.group(names[.random(in: names.indices)]), $0) }
    }
  }

  private func run(
    _ server: RaftServer<some StateMachine>, call: @escaping @Sendable (Int) async throws -> Void,
    after prepare: @escaping @Sendable () async throws -> Void = {}
  ) async throws {
    guard self.id == 1 else { return try await server.run() }
    try await server.run {
      try await server.waitUntilReady()
      try await server.transferLeadership(to: self.call == .follower ? 2 : 1)
      try await prepare()
      try await call(1 << 40)
      try await self.measure(call)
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
