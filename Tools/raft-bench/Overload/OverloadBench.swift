import RaftCommandLine
import RaftConcurrency
import RaftService

#if SQLite
import RaftSQLite
#endif

/// How much of its capacity a cluster keeps when it is offered more, and how soon it rejects the rest.
struct OverloadBench: Sendable {
  enum State: String, CaseIterable { case memory, sqlite }
  enum CallKind: String, CaseIterable { case operation, query }
  enum Entrance: String, CaseIterable { case leader, follower, client }

  static let help = Help(
    summary: "Offers a cluster one, three and ten times the calls that it can serve.",
    options: [
      Help.Option("state", "KIND", "memory or sqlite. Default: memory."),
      Help.Option("call", "KIND", "operation or query. Default: operation."),
      Help.Option("at", "PLACE", "leader, follower or client. Default: leader."),
      Help.Option("cost", "MS", "How long a call blocks its thread. Default: 1, 20 and 200."),
      Help.Option("load", "N", "The multiple of the capacity. Default: 1, 3 and 10."),
      Help.Option("seconds", "N", "How long each load lasts. Default: 30."),
      Help.Option(
        "running", "N", "How many of the three servers go on running: 2 or 3. Default: 3."),
      Help.Option("port", "N", "The first of the three ports of the servers. Default: 24691."),
    ],
    text: """
      Three durable servers with default options run in this process. The capacity is the rate of up
      to 256 callers that wait for their responses, or of a short overload if that is higher. Calls are
      then offered at a fixed rate. A row has the share of the capacity that succeeds in the last third
      of that time, the 99th percentiles of the times of successes and of rejections, the number of calls
      that fail in another way, and how long after the load a further call has succeeded.
      """, examples: ["raft-bench overload", "raft-bench overload --state sqlite --at client"])

  private let state: State
  private let kind: CallKind
  private let entrance: Entrance
  private let costs: [Int]
  private let loads: [Int]
  private let duration: Duration
  private let runningCount: Int
  private let peers: [String]

  init(_ arguments: Arguments) throws {
    self.state = try arguments.choice("state") ?? .memory
    self.kind = try arguments.choice("call") ?? .operation
    self.entrance = try arguments.choice("at") ?? .leader
    self.costs = try arguments.number("cost", in: 1...1000).map { [$0] } ?? [1, 20, 200]
    self.loads = try arguments.number("load", in: 1...100).map { [$0] } ?? [1, 3, 10]
    self.duration = .seconds(try arguments.number("seconds", in: 1...3600) ?? 30)
    self.runningCount = try arguments.number("running", in: 2...3) ?? 3
    let port: Int = try arguments.number("port", in: 1024...32765) ?? 24691
    self.peers = (0..<3).map { "127.0.0.1:\(port + $0)" }
  }

  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let directory = try TemporaryDirectory(prefix: "raft-bench-")
    defer { directory.remove() }
    let rows: [[String]]
    do {
      switch self.state {
      case .memory: rows = try await self.measure(CostlyState.self, in: directory.path, stop)
      case .sqlite:
        #if SQLite
        rows = try await self.measure(CostlyDatabase.Machine.self, in: directory.path, stop)
        #else
        throw BenchFailure("this build lacks the trait SQLite")
        #endif
      }
    } catch {
      throw Failure(.failed, "\(error)")
    }
    let titles: [String] = [
      "cost", "capacity", "offered", "served", "success", "rejected", "rejection", "failed",
      "recovery",
    ]
    return Report(output: TextTable.aligned([titles] + rows, left: 0))
  }

  private func measure<Machine: CostlyMachine>(
    _: Machine.Type, in directory: String, _ stop: Promise<ExitCode>
  ) async throws -> [[String]] {
    var servers: [RaftServer<Machine>] = []
    for (index, address) in self.peers.enumerated() {
      servers.append(
        try await Machine.open(at: address, in: "\(directory)/\(index)", peers: self.peers))
    }
    return try await withThrowingDiscardingTaskGroup { [servers] group in
      defer { group.cancelAll() }
      for server in servers { group.addTask { try await server.run() } }
      for server in servers { try await server.waitUntilReady() }
      if self.runningCount < servers.count { await servers.last { !$0.node.isLeader }?.shutdown() }
      let client = try RaftClient<Machine>(self.peers)
      let wantsLeader: Bool = self.entrance == .leader
      let server: RaftServer<Machine> =
        servers.first { $0.node.isLeader == wantsLeader } ?? servers[0]
      let call: Machine.Call =
        self.entrance == .client
        ? Machine.call(self.kind, by: client) : Machine.call(self.kind, at: server)
      var rows: [[String]] = []
      for cost in self.costs {
        let load = OfferedLoad(clock: server.node.clock) { try await call(cost) }
        let capacity: Double = try await load.capacity(callerCount: min(max(2000 / cost, 2), 256))
        for factor in self.loads {
          guard stop.current == nil else { throw BenchFailure("the benchmark was stopped") }
          // The server forgets the former overload meanwhile.
          await load.clock.sleep(for: .seconds(2))
          let result = await load.offer(rate: capacity * Double(factor), for: self.duration)
          rows.append(
            ["\(cost) ms", "\(Int(capacity.rounded()))/s", "\(factor)x"]
              + self.cells(of: result.tally, result.recovery, capacity: capacity))
        }
      }
      await client.close()
      return rows
    }
  }

  private func cells(of tally: OfferedLoad.Tally, _ recovery: Duration, capacity: Double)
    -> [String]
  {
    let share: Double = Double(tally.lateSuccessCount) / (self.duration / .seconds(3) * capacity)
    return [
      "\(Int((100 * share).rounded()))%", "\(tally.successTimes.latency(0.99) / 1_000_000) ms",
      "\(tally.rejectionCount)", "\(tally.rejectionTimes.latency(0.99) / 1_000_000) ms",
      "\(tally.failureCount)", "\(Int(recovery / .milliseconds(1))) ms",
    ]
  }
}
