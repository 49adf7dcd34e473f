import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftService
import RaftServing

#if SQLite
import RaftSQLite
import Synchronization
#endif

/// One server or host of `raft-bench scale`.
///
/// It prints a line when it is ready. Its HTTP port takes the steps of its ``ScaleWorkload``, so the calls come
/// from the server's own process, as in an application that embeds it.
struct ScaleServer: Sendable {
  static let help = Help(
    summary: "Runs one server of a large application; the subcommand scale starts these.",
    options: [
      .init("id", "N", "The node ID."),
      .init("data", "DIR", "The data directory."),
      .init("api-addr", "HOST:PORT", "The address at which it takes the steps of a measurement."),
      .init("raft-addr", "HOST:PORT", "The address for peers."),
      .init("peers", "ADDRS", "The addresses of all servers for peers."),
      .init("subject", "NAME", "What the cluster has many of. Default: timers."),
      .init("store", "memory|sqlite", "Where the state is. Default: memory."),
      .init("size", "N", "How many it has. Default: the usual size."),
      .init("interval", "SECONDS", "The interval of each tenant's timer. Default: 30."), .parent,
    ],
    examples: [
      "raft-bench serve-scale --id 1 --data d --api-addr [::1]:1 --raft-addr [::1]:2 --peers [::1]:2"
    ])

  /// How long one step of a measurement may take; a million first attempts of effects take minutes.
  static let stepLimit = Duration.seconds(3600)

  private let options: TestServerOptions
  private let measured: ScaleCase
  private let interval: Duration

  init(_ arguments: Arguments) throws {
    let subject: ScaleCase.Subject = try arguments.choice("subject") ?? .timers
    self.options = try TestServerOptions(arguments)
    self.measured = ScaleCase(
      subject: subject, store: try arguments.choice("store") ?? .memory,
      size: try arguments.magnitude("size", in: 1...100_000_000) ?? subject.usualSize)
    self.interval = .seconds(try arguments.number("interval", in: 1...86_400) ?? 30)
  }

  func run() -> Never {
    self.options.run(as: Invocation.program) { _, stop in
      if self.measured.subject == .tenants {
        try await self.runHost(until: stop)
      } else {
        try await self.runServer(until: stop)
      }
    }
  }

  // Each server is created where its machine is known, as in an application.
  private func runServer(until stop: Promise<ExitCode>) async throws {
    let options = self.options
    switch self.measured.store {
    case .memory:
      let server = try await RaftServer(
        MemoryCounter(), id: options.id, at: options.address, in: options.data,
        peers: options.peers, configure: self.configure)
      try await self.serve(server, until: stop)
    #if SQLite
    case .sqlite:
      if self.measured.subject == .migrations {
        SQLiteCounter.migrationCount.store(self.measured.size, ordering: .relaxed)
      }
      let server = try await RaftServer(
        SQLiteCounter.Machine(in: options.data), id: options.id, at: options.address,
        in: options.data, peers: options.peers, configure: self.configure)
      try await self.serve(server, until: stop)
    #endif
    }
  }

  private func runHost(until stop: Promise<ExitCode>) async throws {
    let options = self.options
    switch self.measured.store {
    case .memory:
      let host = try await RaftHost(
        id: options.id, at: options.address, in: options.data, peers: options.peers,
        machine: { _ in MemoryCounter() })
      try await self.serve(host, until: stop)
    #if SQLite
    case .sqlite:
      let host = try await RaftHost(
        id: options.id, at: options.address, in: options.data, peers: options.peers,
        machine: { SQLiteCounter.Machine(in: $0.directory) })
      try await self.serve(host, until: stop)
    #endif
    }
  }

  /// Changes only what a measurement cannot do without.
  private func configure(_ options: inout ServerOptions) {
    options.allowsClients = self.measured.subject == .clients
    // The default backlog has no room for a million effects.
    options.effectCountMax = max(options.effectCountMax, self.measured.size)
  }

  private func serve(_ server: RaftServer<some ScaleMachine>, until stop: Promise<ExitCode>)
    async throws
  {
    let failureCount = Guarded(0)
    let workload = ServerWorkload(server: server, measured: self.measured) {
      failureCount.withLock { $0 }
    }
    let port = try await self.options.openPort(on: server.executor, within: Self.stepLimit) {
      request in
      await Self.respond(to: request, with: workload) { server.node.isLeader ? 1 : 0 }
    }
    try await server.run {
      try await withThrowingDiscardingTaskGroup { group in
        group.addTask {
          try await server.performEffects { receiver, _ in
            if receiver == .down { failureCount.withLock { $0 += 1 } }
            try await receiver.receive()
          }
        }
        try await server.waitUntilReady(within: .scaleLimit)
        await Self.serve(port, until: stop)
        group.cancelAll()
      }
    }
  }

  private func serve(_ host: RaftHost<some ScaleMachine>, until stop: Promise<ExitCode>)
    async throws
  {
    let workload = TenantWorkload(host: host, size: self.measured.size, interval: self.interval)
    let port = try await self.options.openPort(on: host.executor, within: Self.stepLimit) {
      request in
      await Self.respond(to: request, with: workload) { await host.status.leaderCount }
    }
    try await host.run {
      try await host.waitUntilReady(within: .scaleLimit)
      await Self.serve(port, until: stop)
    }
  }

  private static func serve(_ port: HTTPServer, until stop: Promise<ExitCode>) async {
    Output.write("ready\n")
    _ = await stop.value()
    await port.shutdown(within: .seconds(1))
  }

  private static func respond(
    to request: HTTPRequest, with workload: some ScaleWorkload,
    leaderCount: @escaping @Sendable () async -> Int
  ) async -> HTTPResponse {
    // The calls must not run on the event loop, which the server needs for its messages.
    let task = Task.detached { () -> String in
      switch request.path {
      case "/leaders": return "\(await leaderCount())"
      case "/fill": try await workload.fill()
      case "/call": try await workload.call(Self.numbers(in: request))
      case "/resume": try await workload.resume()
      case "/verify": try await workload.verify()
      default: throw BenchFailure("no such request")
      }
      return ""
    }
    do {
      return .text(try await task.value)
    } catch {
      return .text("\(error)", .serviceUnavailable)
    }
  }

  private static func numbers(in request: HTTPRequest) throws(BenchFailure) -> Range<Int> {
    guard let first = request.queryValue("first").flatMap({ UInt32($0) }),
      let count = request.queryValue("count").flatMap({ UInt32($0) })
    else { throw BenchFailure("the request needs the numbers first and count") }
    return Int(first)..<Int(first) + Int(count)
  }
}
