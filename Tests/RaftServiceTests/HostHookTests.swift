import RaftConcurrency
import TestPace
import Testing

@testable import RaftService

@Suite("What a host does for its application", .realTime, .serialized, .timeLimit(.minutes(5)))
struct HostHookTests {
  /// Responds with the version under which a command is applied; the command is the one that it needs.
  private struct Versions: SynchronousStateMachine, Codable {
    static var version: Int { 2 }
    static func version(of command: Int) -> Int { command }

    mutating func apply(_ command: Int, in context: ApplyContext) -> Int { context.version }
  }

  /// The next one that starts after `gate` is set waits there, before its node's first turn.
  private struct Gated: SynchronousStateMachine, Codable {
    static let gate = Guarded<(reached: Promise<Void>, opened: Promise<Void>)?>(nil)

    func recover() async -> LogID? {
      guard let gate = Self.gate.withLock({ $0.take() }) else { return nil }
      gate.reached.fulfill(())
      _ = await gate.opened.value()
      return nil
    }

    mutating func apply(_ command: Int, in context: ApplyContext) -> Int { command }
  }

  private typealias VersionedHosts = TestCluster<RaftHost<Versions>>

  @Test("A replica is prepared before it is handed out, and its job follows it")
  func hooks() async throws {
    let (attempts, jobs, gate) = (Guarded(0), Guarded<[Int]>([]), Promise<Void>())
    try await Hosts.with(2) { _ in
    } prepare: { host in
      let id = Int(host.member.id.rawValue)
      host.prepareEachReplica { _, replica in
        attempts.withLock { $0 += 1 }
        guard gate.current != nil else { throw ClusterError(.invalid, "the gate is closed") }
        try await replica.write(1, key: "migration")
      }
      host.runOnEachReplica { name, _ in
        #expect(name == "acme")
        jobs.withLock { $0.append(id) }
        _ = await Promise<Void>().value()
        jobs.withLock { $0.append(-id) }
      }
    } body: { hosts in
      try await hosts[1].createGroup("acme", on: [1])
      try await hosts.wait { attempts.withLock { $0 > 1 } }
      let error = await #expect(throws: ClusterError.self) {
        try await hosts[1].group("acme", within: .milliseconds(50))
      }
      #expect(error?.message.contains("the gate is closed") == true && jobs.withLock { $0.isEmpty })
      #expect(try await hosts[1].status.groups[0].problem?.contains("the gate is closed") == true)
      gate.fulfill(())
      #expect(try await hosts.write(2, to: "acme", at: 1) == 2)
      try await hosts[1].moveGroup("acme", to: [2])
      try await hosts.wait { jobs.withLock { $0.sorted() } == [-1, 1, 2] }
      #expect(try await hosts.read("acme", at: 2) == [1, 2])
      try await hosts.stop(2)
      #expect(jobs.withLock { $0.last } == -2)
    }
  }

  @Test("A host without hooks redirects while an arriving replica reads its stores")
  func startingReplica() async throws {
    try await TestCluster.runHosts { _ in
      Gated()
    } body: { hosts async throws in
      try await hosts.wait { try hosts[1].nodes.present.count == 3 }
      try await hosts[1].createGroup("acme", on: [1])
      try await hosts[1].group("acme").read { _ in }
      let (reached, opened) = (Promise<Void>(), Promise<Void>())
      Gated.gate.withLock { $0 = (reached, opened) }
      let move = hosts.task { try await hosts[1].moveGroup("acme", to: [1, 2]) }
      _ = await reached.value()
      await expectError(.misdirected) { _ = try await hosts[2].group("acme", within: .zero) }
      opened.fulfill(())
      try await hosts.wait(for: move)
    }
  }

  @Test("A replica that a move has added is prepared before it votes")
  func arrivingReplica() async throws {
    try await Hosts.with { _ in
    } prepare: {
      $0.prepareEachReplica { try await $1.read { _ in } }
    } body: { hosts in
      try await hosts[1].createGroup("acme", on: [1])
      try await hosts.waitUntilReady()
      try await hosts.stop(3)
      let move = hosts.task { try await hosts[1].moveGroup("acme", to: [1, 2, 3]) }
      defer { move.cancel() }
      try await hosts.wait { (try? await hosts.write(7, to: "acme", at: 2, key: "once")) == 1 }
    }
  }

  @Test("A redirection has the servers that respond, the leader first, with their present metadata")
  func redirection() async throws {
    let starts = Guarded(0)
    try await Hosts.with(4) { options in
      starts.withLock { $0 += 1 }
      options.server.metadata["start"] = "\(starts.withLock { $0 })"
      options.balancesLeaders = false
    } body: { hosts in
      func redirection() async throws -> [String] {
        let error = await #expect(throws: ClusterError.self) { try await hosts[4].group("acme") }
        return error?.servers.compactMap { $0.metadata["start"] } ?? []
      }
      try await hosts[4].createGroup("acme", on: [1, 2, 3])
      try await hosts[3].group("acme").transferLeadership(to: 3)
      try await hosts.wait { try await redirection() == ["3", "1", "2"] }
      try await hosts.stop(1)
      try await hosts.wait { try await redirection() == ["3", "2"] }
      try await hosts.start(1)
      try await hosts.wait { try await redirection() == ["3", "5", "2"] }
    }
  }

  private static func start(_ id: NodeID, in hosts: VersionedHosts, supporting version: Int)
    async throws
  {
    try await hosts.upgrade(id) { _ in
      Versions()
    } configure: {
      $1.configuration.machineVersionMax = version
    }
  }

  private static func write(_ command: Int, to name: String, in hosts: VersionedHosts) async throws
    -> Int
  {
    try await hosts[1].createGroup(name)
    return try await hosts[1].group(name).write(command)
  }

  @Test("A version is raised in all groups, and in new ones while a server is down")
  func raising() async throws {
    try await TestCluster.runHosts { _ in
      Versions()
    } configure: {
      $1.configuration.machineVersionMax = $0 == 3 ? 1 : 2
    } body: { hosts in
      #expect(try await Self.write(1, to: "old", in: hosts) == 1)
      await expectError(.unsupported) { try await hosts[1].raiseMachineVersion() }
      try await hosts.stop(3)
      try await Self.start(3, in: hosts, supporting: 2)
      try await hosts.waitUntilReady()
      #expect(try await Self.write(1, to: "upgraded", in: hosts) == 2)
      #expect(try await Self.write(1, to: "old", in: hosts) == 1)
      try await hosts[2].raiseMachineVersion()
      for name in ["old", "upgraded"] {
        #expect(try await hosts[3].group(name).node.metrics.machineVersion == 2)
      }
      try await hosts.stop(3)
      #expect(try await Self.write(1, to: "new", in: hosts) == 2)
      try await Self.start(3, in: hosts, supporting: 1)
      try await hosts.wait {
        try await hosts[3].readiness.description.contains("lacks version 2")
      }
      try await hosts.wait { try hosts[1].nodes.present.count == 3 }
      #expect(try hosts[1].avoided == [3])
      try await hosts.abandon()
    }
  }

  @Test("A write under the required version waits until the leader has heard that all support it")
  func requiredVersion() async throws {
    try await TestCluster.run(Versions()) {
      $1.configuration.machineVersionMax = $0 == 3 ? 1 : 2
    } body: { cluster in
      try await cluster.stop(NodeID(3))
      #expect(try await cluster[1].write(1) == 1)
      // A host does so once the registry knows that server 3 is upgraded.
      let server = try cluster[1]
      server.forwarding.requireVersion(2)
      let write = cluster.task { try await server.write(1) }
      try await cluster.advance(by: .seconds(1))
      try await cluster.start(3) { $0.configuration.machineVersionMax = 2 }
      #expect(try await cluster.wait(for: write) == 2)
    }
  }

  @Test("New groups begin with a version that a command has put into force, and old ones stay")
  func raisedByCommand() async throws {
    try await TestCluster.runHosts { _ in
      Versions()
    } configure: {
      $1.configuration.machineVersionMax = $0 == 3 ? 1 : 2
    } body: { hosts async throws in
      for name in ["old", "first"] { #expect(try await Self.write(1, to: name, in: hosts) == 1) }
      try await Self.start(3, in: hosts, supporting: 2)
      try await hosts.waitUntilReady()
      #expect(try await Self.write(2, to: "first", in: hosts) == 2)
      try await hosts.stop(3)
      #expect(try await Self.write(1, to: "new", in: hosts) == 2)
      #expect(try await Self.write(1, to: "old", in: hosts) == 1)
    }
  }
}
