import RaftConcurrency
import RaftTesting
import TestServers
import Testing

@testable import RaftService

private struct Stock: ReplicatedState {
  struct Missing: Error, Codable {}

  struct Add: ReplicatedOperation {
    var count: Int
    var delay: Int?

    func apply(to stock: inout Stock, in step: Step<Stock>) throws(Missing) {
      if let delay { return step.schedule(Expire(), after: .seconds(delay)) }
      guard stock.count + self.count >= 0 else { throw Missing() }
      stock.count += self.count
    }
  }

  struct Expire: ReplicatedOperation {
    func apply(to stock: inout Stock, in step: Step<Stock>) { stock.count = 0 }
  }

  struct Count: ReplicatedQuery {
    var least: Int = 0

    func run(on stock: Stock) throws(Missing) -> Int {
      guard stock.count >= self.least else { throw Missing() }
      return stock.count
    }
  }

  struct Unlisted: ReplicatedQuery {
    func run(on stock: Stock) -> Int { stock.count }
  }

  static let operations: Operations<Stock> = [
    "add": Add.self, "put": Add.self, "expire": InternalOperation<Expire>.self, "count": Count.self,
  ]

  var count: Int = 0
}

@Suite("Calls to a state in memory count once in a cluster", .timeLimit(.minutes(30)))
struct CallReportTests {
  private struct Sum: SynchronousStateMachine, Codable {
    var value: Int = 0

    mutating func apply(_ number: Int, in context: ApplyContext) { self.value += number }
  }

  /// The calls and errors of each name, on all servers together.
  private static func counts(in cluster: TestCluster<RaftServer<some StateMachine>>) throws
    -> [String: [Int]]
  {
    let rows: [CallReport.CallRow] = try cluster.running.flatMap {
      try cluster[$0].callReport(of: .sinceStart).calls
    }
    return Dictionary(rows.map { ($0.call.name, [$0.figures.count, $0.figures.errorCount]) }) {
      zip($0, $1).map(+)
    }
  }

  @Test("Operations and timers count once, also after a change of the leader, and not in a replay")
  func operations() async throws {
    try await TestCluster.run(Stock()) { cluster in
      #expect(
        try Self.counts(in: cluster) == ["add": [0, 0], "expire": [0, 0], "count": [0, 0]])
      for id in cluster.ids {
        try await cluster[id].transferLeadership(to: id)
        try await cluster.follower.write(Stock.Add(count: 1))
      }
      for _ in 0..<2 { try await cluster[1].write(Stock.Add(count: 1), key: "once") }
      await #expect(throws: Stock.Missing.self) { try await cluster[1].write(Stock.Add(count: -9)) }
      try await cluster[1].write(Stock.Add(count: 0, delay: 5))
      try await cluster.advance(by: .seconds(10))
      #expect(
        try Self.counts(in: cluster) == ["add": [6, 1], "expire": [1, 0], "count": [0, 0]])

      try await cluster.empty(2)
      for id: NodeID in [1, 3] {
        try await cluster.crash(id)
        try await cluster.restart(id)
      }
      try await cluster.advance(by: .seconds(10))
      #expect(try Self.counts(in: cluster)["add"] == [0, 0])
      try await cluster[1].write(Stock.Add(count: 1))
      try await cluster.advance(by: .seconds(1))
      #expect(try Self.counts(in: cluster)["add"] == [1, 0])
    }
  }

  @Test("Each way to read counts under its name")
  func queries() async throws {
    try await TestCluster.run(Stock()) { _, options in
      options.allowsClients = true
    } body: { cluster in
      let server: RaftServer<Stock> = try await cluster.follower
      let client: RaftClient<Stock> = cluster.client()
      _ = try await server.read(Stock.Count())
      _ = try? await server.read(Stock.Count(least: 1))
      _ = try await client.read(Stock.Count())
      #expect(try Self.counts(in: cluster)["count"] == [3, 1])
      let reads = (0..<20).map { number in
        cluster.task { try? await client.read(Stock.Count(least: number % 2)) }
      }
      for read in reads { _ = try await cluster.wait(for: read) }
      #expect(try Self.counts(in: cluster)["count"] == [23, 11])
      for try await _ in server.observe(Stock.Count()) { break }
      #expect(try Self.counts(in: cluster)["count"] == [24, 11])

      _ = try await server.read(Stock.Unlisted())
      _ = try await server.read { $0.count }
      _ = try? await server.read { try Stock.Count(least: 1).run(on: $0) }
      for try await _ in server.observe({ $0.count }) { break }
      let counts: [String: [Int]] = try Self.counts(in: cluster)
      #expect(counts["(unlisted)"] == [1, 0] && counts["(closure)"] == [3, 1])
      let page: String = await server.prometheusText
      #expect(page.contains(#"raft_call_errors_total{kind="query",name="(closure)"} 1"# + "\n"))
    }
  }

  @Test("The commands of a plain machine count together")
  func commands() async throws {
    try await TestCluster.run(Sum()) { cluster in
      try await cluster.follower.write(1)
      try await cluster.leader.write(contentsOf: [1, 2, 3])
      try await cluster.advance(by: .seconds(1))
      #expect(try Self.counts(in: cluster) == ["(command)": [4, 0]])
    }
  }

  @Test("A backup is no call of the application")
  func backup() async throws {
    try await TestCluster.run(Sum(), servers: 1) { cluster in
      try await cluster[1].write(1)
      try await cluster[1].backUp(to: cluster.directory + "/backup")
      #expect(try Self.counts(in: cluster) == ["(command)": [1, 0]])
    }
  }

  @Test("A host lists its busiest groups, wakes none, and forgets one that is removed")
  func groups() async throws {
    let machine: @Sendable (HostedReplica) -> Stock = { _ in Stock() }
    try await TestCluster.runHosts(machine: machine, servers: 1) { hosts in
      let host: RaftHost<Stock> = try hosts[1]
      for (name, count) in [("idle", 0), ("calm", 1), ("busy", 3)] {
        try await host.createGroup(name)
        for _ in 0..<count { try await host.group(name).write(Stock.Add(count: 1)) }
      }
      try await hosts.advance(by: .seconds(20))
      let report: CallReport = host.callReport()
      #expect(report.groups.map(\.group) == ["busy", "calm"])
      #expect(report.calls.map(\.figures.count) == [4, 0, 0])
      #expect(host.callReport(groupCountMax: 1).groups.map(\.figures.count) == [3])
      #expect(await host.status.awakeCount == 0)
      let page: String = await host.prometheusText
      #expect(page.contains(#"raft_calls_total{kind="operation",name="add"} 4"#))
      #expect(!page.contains("busy"))
      try await host.removeGroup("busy")
      try await hosts.wait { host.callReport(of: .sinceStart).groups.map(\.group) == ["calm"] }
    }
  }

  @Test("A threshold of zero is rejected")
  func threshold() async throws {
    let error = await #expect(throws: (any Error).self) {
      try await TestCluster.run(Stock(), servers: 1) { _, options in
        options.slowCallThreshold = .zero
      } body: { _ in
      }
    }
    #expect("\(error as Any)".contains("slowCallThreshold must be more than zero"))
  }
}
