import RaftConcurrency
import Synchronization
import TestPace
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService

private enum CodedError: Error, Codable { case negative }
private enum PlainError: Error { case negative }

private protocol Rejecting: Error, Equatable { static var negative: Self { get } }
extension CodedError: Rejecting {}
extension PlainError: Rejecting {}

private struct Counter<Failure: Rejecting>: SynchronousStateMachine, Codable {
  var count = 0

  mutating func apply(_ step: Int, in context: ApplyContext) -> Result<Int, Failure> {
    self.count += 1
    return step < 0 ? .failure(.negative) : .success(self.count)
  }
}

/// Members whose response to every call is chosen by the test.
private final class Members: ServiceCaller {
  let errors = Guarded<[NodeID: TransportError]>([:])

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) throws(TransportError) -> [UInt8] {
    if let error = self.errors.withLock({ $0[member ?? 0] }) { throw error }
    return [ServiceState.version]
  }
}

@Suite("Idempotency keys on servers", .realTime, .serialized, .timeLimit(.minutes(5)))
struct KeyTests {
  /// The responses to two writes and their retries, before and after a restart from a snapshot.
  private static func responses<Failure: Rejecting>(failing _: Failure.Type) async throws
    -> (responses: [Result<Int, Failure>?], warnings: [Int])
  {
    try await TestCluster.run(Counter<Failure>(), servers: 1) { cluster in
      var (responses, counts): ([Result<Int, Failure>?], [Int]) = ([], [])
      var earlier = 0
      for _ in 0..<2 {
        let server = try cluster[1]
        for step in [1, -1, 1, -1] {
          do throws(ClusterError) {
            responses.append(try await server.write(step, key: "\(step)"))
          } catch {
            #expect(error.kind == .responseDiscarded)
            responses.append(nil)
          }
          let records = cluster.logRecords.dropFirst(earlier)
          counts.append(records.count { $0.message.contains("cannot be stored") })
        }
        #expect(try await server.read { $0.count } == 2)
        let applied = try #require(server.node.metrics.applied)
        server.node.triggers.buildSnapshot()
        try await server.node.wait(for: .snapshot(atLeast: applied.index), within: .seconds(30))
        try await cluster.stop(1)
        earlier = cluster.logRecords.count
        try await cluster.start(1)
      }
      return (responses, counts)
    }
  }

  @Test("A retry gets its first Result, also after a restart")
  func result() async throws {
    let (responses, warnings) = try await Self.responses(failing: CodedError.self)
    #expect(responses == (0..<8).map { $0 % 2 == 0 ? .success(1) : .failure(.negative) })
    #expect(warnings.allSatisfy { $0 == 0 })
  }

  @Test("An error that is not Codable is kept in memory, and the first write warns once")
  func uncodableError() async throws {
    let (responses, warnings) = try await Self.responses(failing: PlainError.self)
    let (success, failure) = (
      Result<Int, PlainError>.success(1), Result<Int, PlainError>.failure(.negative)
    )
    #expect(responses == [success, failure, success, failure, success, nil, success, nil])
    #expect(warnings.allSatisfy { $0 == 1 })
  }

  @Test("All replicas reject new keys at the limit, until it is raised; retries still succeed")
  func keyCountMax() async throws {
    try await TestCluster.run(Entries()) {
      $1.keyCountMax = 3
    } body: { cluster in
      for id in 1...3 {
        try await cluster[id].write(id - 1, key: "\(id - 1)")
      }
      for id in 1...3 {
        await expectError(.overloaded) {
          try await cluster[id].write(3, key: "3")
        }
        #expect(try await cluster[id].write(0, key: "0") == 1)
        let text = try await cluster[id].prometheusText
        for line in ["keys 3", "keys_max 3", "keys_used_percent 100"] {
          #expect(text.contains("\nraft_idempotency_\(line)\n"))
        }
      }
      try await cluster.stop(3)
      try await cluster.start(3) { $0.keyCountMax = 0 }
      await expectError(.unsupported) { try await cluster[3].write(3, key: "3") }
      try await cluster.stop(3)
      try await cluster.start(3) { $0.keyCountMax = .max }
      try await cluster[3].read { _ in }
      #expect(try await cluster[3].write(3, key: "3") == 4)
      #expect(try await cluster[1].read { $0.numbers } == [0, 1, 2, 3])
    }
  }

  @Test("A limit enters the log only near a million keys, and only if all members can read it")
  func upgrade() async throws {
    try await TestCluster.run(Entries()) { cluster in
      let (members, table, node) = (Members(), KeyService.Gauge(), try cluster[1].node)
      func service() -> KeyService {
        KeyService(node, caller: members, keysMax: 10_000_000, logger: NodeLogger { _ in })
      }
      table.count.store(499_999, ordering: .relaxed)
      #expect(await service().limit(for: table) == nil)
      table.count.store(500_000, ordering: .relaxed)
      for error in [TransportError.unsupported("404"), .unreachable("down")] {
        members.errors.withLock { $0[3] = error }
        #expect(await service().limit(for: table) == nil)
      }
      let keys = service()
      #expect(await keys.limit(for: table) == nil)
      members.errors.withLock { $0 = [:] }
      try await cluster.wait { await keys.limit(for: table) == 10_000_000 }
      members.errors.withLock { $0[3] = .unsupported("rolled back") }
      try await cluster.wait { await keys.limit(for: table) == nil }
    }
  }

  @Test("A member that has confirmed once does not keep the limit from changing while it is down")
  func memberDown() async throws {
    try await TestCluster.run(Entries()) {
      $1.keyCountMax = 1
    } body: { cluster in
      let keys = try #require(try cluster[1].forwarding.keys)
      try await cluster.wait { keys.versions[3] == ServiceState.version }
      try await cluster.stop(3)
      try await cluster[1].write(0, key: "0")
      await expectError(.overloaded) { try await cluster[1].write(1, key: "1") }
    }
  }

  @Test("Expired keys go on all servers although nobody writes")
  func idle() async throws {
    try await TestCluster.run(Entries()) {
      $1.keyLifetime = .milliseconds(500)
      $1.keyRetention = .zero
    } body: { cluster in
      for round in 0..<2 {
        try await withThrowingTaskGroup(of: Void.self) { writers in
          for number in 0..<40 {
            writers.addTask {
              try await cluster[number % 3 + 1].write(
                number, key: "\(round) \(number)")
            }
          }
          try await writers.waitForAll()
        }
        for id in 1...3 {
          let server = try cluster[id]
          #expect(
            try await server.read { $0.numbers.count } == 40 * (round + 1))
          try await cluster.wait { server.forwarding.sweeper.withLock { $0.task == nil } }
          #expect(server.forwarding.applier.gauge.count.load(ordering: .relaxed) == 0)
        }
      }
    }
  }

  @Test("The groups of a host have a limit each, and one gauge")
  func hostLimit() async throws {
    try await Hosts.with {
      $0.server.keyCountMax = 2
    } body: { hosts in
      for name in ["a", "b"] {
        try await hosts[1].createGroup(name)
        try await hosts.write(1, to: name, at: 1, key: "1")
      }
      try await hosts.write(2, to: "a", at: 1, key: "2")
      await expectError(.overloaded) { try await hosts.write(3, to: "a", at: 1, key: "3") }
      let text = try await hosts[1].prometheusText
      #expect(text.contains("\nraft_idempotency_keys 3\n") && text.contains("_used_percent 100\n"))
      try await hosts[1].removeGroup("a")
      try await hosts.wait {
        try await hosts[1].prometheusText.contains("\nraft_idempotency_keys 1\n")
      }
    }
  }

  @Test("A silent group of a host drops its expired keys, and falls silent again")
  func hostIdle() async throws {
    try await Hosts.with {
      $0.server.keyLifetime = .seconds(3)
      $0.server.keyRetention = .zero
    } body: { hosts in
      try await hosts[1].createGroup("a")
      try await hosts.write(1, to: "a", at: 1, key: "1")
      for id in 1...3 {
        #expect(try await hosts.read("a", at: id) == [1])
      }
      for id in 1...3 {
        try await hosts.wait {
          try await hosts[id].prometheusText.contains("\nraft_idempotency_keys 0\n")
        }
      }
      try await hosts.untilWellAndQuiescent()
    }
  }
}
