import RaftConcurrency
import RaftMemoryStore
import RaftTesting
import TestServers
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

/// A scenario that brings a problem about, and follows a part of its remedy.
struct WayOut: Sendable {
  let name: String
  /// The words of the printed remedy that the scenario follows.
  let advice: String
  let needsRealTime: Bool
  let scenario: @Sendable (Drill) async throws -> Void

  init(
    _ name: String, following advice: String, needsRealTime: Bool = false,
    _ scenario: @escaping @Sendable (Drill) async throws -> Void
  ) {
    self.name = name
    self.advice = advice
    self.needsRealTime = needsRealTime
    self.scenario = scenario
  }
}

/// A server or a host.
protocol StatusSource: Sendable {
  /// What `raftctl status` prints for it.
  var printedProblems: [ServerHealth.Problem] { get async }
}

extension RaftServer: StatusSource {
  var printedProblems: [ServerHealth.Problem] {
    get async { await self.status.health?.problems ?? [] }
  }
}

extension RaftHost: StatusSource {
  var printedProblems: [ServerHealth.Problem] {
    get async { await self.registry.printedProblems }
  }
}

/// A run of a ``WayOut``; it fails unless the scenario has seen its problem, and then a recovery.
final class Drill: Sendable, CustomTestStringConvertible {
  private enum Stage { case preparing, reported, recovered }

  /// The number that the check of a recovery writes.
  static let probe: Int = 1000

  let kind: String
  let way: WayOut
  private let stage = Guarded(Stage.preparing)

  init(_ kind: String, _ way: WayOut) {
    self.kind = kind
    self.way = way
  }

  var testDescription: String { "\(self.kind): \(self.way.name)" }

  func run() async throws {
    self.stage.withLock { $0 = .preparing }
    try await self.way.scenario(self)
    #expect(self.stage.withLock { $0 } == .recovered, "the scenario has checked no recovery")
  }

  // MARK: The problem

  /// The problem of this kind that a server prints with the advice, if there is one.
  func problem(at server: some StatusSource) async -> ServerHealth.Problem? {
    let problem: ServerHealth.Problem? = await server.printedProblems.first {
      $0.kind == self.kind && $0.remedy.contains(self.way.advice)
    }
    if problem != nil { self.stage.withLock { $0 = .reported } }
    return problem
  }

  /// Waits until a server prints the problem with the advice, and returns its description.
  @discardableResult
  func expectProblem<Server: StatusSource>(
    at server: some StatusSource, in cluster: TestCluster<Server>
  ) async throws -> String {
    try? await cluster.wait { await self.problem(at: server) != nil }
    let printed: [ServerHealth.Problem] = await server.printedProblems
    return try #require(await self.problem(at: server), "the status has \(printed)").description
  }

  // MARK: The recovery

  /// Notes that the cluster was found healthy, and with the right data.
  func noteRecovery() {
    let former: Stage = self.stage.withLock { exchange(&$0, with: .recovered) }
    #expect(former == .reported, "the scenario has not seen its problem")
  }

  /// Expects that all servers run and have no problem, and that each has these numbers and takes a further one.
  func expectRecovery<Machine: NumberList>(
    of cluster: TestCluster<RaftServer<Machine>>, with numbers: [Int]
  ) async throws {
    try await self.expectRecovery(of: cluster) {
      try await cluster.leader.write(Machine.adding(Self.probe))
      for id in cluster.ids {
        #expect(try await cluster[id].read { $0.numbers } == numbers + [Self.probe])
      }
    }
  }

  /// Expects that of hosts, and of the replicas of their group "a".
  func expectRecovery<Machine: NumberList>(
    of hosts: TestCluster<RaftHost<Machine>>, with numbers: [Int]
  ) async throws {
    try await self.expectRecovery(of: hosts) {
      try await hosts.leader(of: "a").write(Machine.adding(Self.probe))
      let servers: [NodeID] = try await hosts[1].status.groups.first?.servers ?? []
      #expect(servers.count == 3)
      for id in servers {
        #expect(try await hosts[id].group("a").read { $0.numbers } == numbers + [Self.probe])
      }
    }
  }

  /// Expects that all servers run and have no problem, both before and after the body checks their data.
  func expectRecovery<Server: StatusSource>(
    of cluster: TestCluster<Server>, checkingData check: () async throws -> Void
  ) async throws {
    #expect(cluster.running == cluster.ids)
    // The status remembers failed and slow writes for a minute.
    for seconds in [1, 2, 4, 8, 16, 32, 64] where try await !cluster.problems.isEmpty {
      try await cluster.advance(by: .seconds(seconds))
    }
    let lasting: [String] = try await cluster.problems
    try #require(lasting == [])
    try await check()
    try await cluster.advance(by: .seconds(2))
    let returned: [String] = try await cluster.problems
    #expect(returned == [])
    self.noteRecovery()
  }
}

extension TestCluster where Server: StatusSource {
  /// The problems of all running servers.
  var problems: [String] {
    get async throws {
      var lines: [String] = []
      for id in self.running {
        lines += try await self[id].printedProblems.map { "\(id): \($0.kind): \($0.description)" }
      }
      return lines
    }
  }

  /// Stops a server in order, and starts it again.
  func stopAndStart(_ number: Int, emptied isEmptied: Bool = false) async throws {
    try await self.stop(number, losingDisk: isEmptied)
    try await self.start(number)
  }
}

extension TestCluster {
  /// Sends the requests of `raftctl` to a server that allows operators.
  func operate<Value: Sendable>(
    at number: Int, _ body: @escaping @Sendable (OperatorClient) async throws -> Value
  ) async throws -> Value {
    let address: String = self.address(number)
    let executor: any TaskExecutor = try #require(self.clock.taskExecutor)
    let transport = self.network.makeTransport(on: executor)
    let client = OperatorClient(of: address, timeout: .seconds(20)) {
      (name, body, limit) async throws(TransportError) in
      try await transport.call(name, body, at: address, member: nil, within: limit)
    }
    return try await self.wait(for: self.task { try await body(client) })
  }

  /// Does what `raftctl backup --local` does, and returns the path of the backup.
  @discardableResult
  func backUpLocally(at number: Int) async throws -> String {
    let path: String = try "\(self.directory)/backup-\(number)"
    try await self.operate(at: number) { client in
      guard try await client.backUpHost(to: path, consistency: .local) == nil else { return }
      _ = try await client.backUp(to: path, consistency: .local)
    }
    return path
  }
}
