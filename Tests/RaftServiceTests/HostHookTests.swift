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

  private typealias VersionedHosts = ServerCluster<RaftHost<Versions>>

  @Test("A replica is prepared before it is handed out, and its job follows it")
  func hooks() async throws {
    let (attempts, jobs, gate) = (Guarded(0), Guarded<[Int]>([]), Promise<Void>())
    try await HostGroup.run(addresses: 2) { hosts in
      for id in 1...2 {
        try await hosts.start(id) { host in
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
        }
      }
      try await hosts[1].createGroup("acme", on: [1], within: HostGroup.limit)
      try await HostGroup.until { attempts.withLock { $0 > 1 } }
      let error = await #expect(throws: ClusterError.self) {
        try await hosts[1].group("acme", within: .milliseconds(50))
      }
      #expect(error?.message.contains("the gate is closed") == true && jobs.withLock { $0.isEmpty })
      #expect(try await hosts[1].status.groups[0].problem?.contains("the gate is closed") == true)
      gate.fulfill(())
      #expect(try await hosts.write(2, to: "acme", at: 1) == 2)
      try await hosts[1].moveGroup("acme", to: [2], within: HostGroup.limit)
      try await HostGroup.until { jobs.withLock { $0.sorted() } == [-1, 1, 2] }
      #expect(try await hosts.read("acme", at: 2) == [1, 2])
      try await hosts.stop(2)
      #expect(jobs.withLock { $0.last } == -2)
    }
  }

  @Test("A replica that a move has added is prepared before it votes")
  func arrivingReplica() async throws {
    try await HostGroup.run(addresses: 3) { hosts in
      for id in 1...3 {
        try await hosts.start(id) { $0.prepareEachReplica { try await $1.read { _ in } } }
      }
      try await hosts[1].createGroup("acme", on: [1], within: HostGroup.limit)
      try await hosts.waitUntilReady()
      try await hosts.stop(3)
      let move = Task { try await hosts[1].moveGroup("acme", to: [1, 2, 3]) }
      defer { move.cancel() }
      try await HostGroup.until { (try? await hosts.write(7, to: "acme", at: 2, key: "once")) == 1 }
    }
  }

  @Test("A redirection has the servers that respond, the leader first, with their present metadata")
  func redirection() async throws {
    let starts = Guarded(0)
    try await HostGroup.with(4) { options in
      starts.withLock { $0 += 1 }
      options.server.metadata["start"] = "\(starts.withLock { $0 })"
      options.balancesLeaders = false
    } body: { hosts in
      func redirection() async throws -> [String] {
        let error = await #expect(throws: ClusterError.self) { try await hosts[4].group("acme") }
        return error?.servers.compactMap { $0.metadata["start"] } ?? []
      }
      try await hosts[4].createGroup("acme", on: [1, 2, 3], within: HostGroup.limit)
      try await hosts[3].group("acme").transferLeadership(to: 3, within: HostGroup.limit)
      try await HostGroup.until { try await redirection() == ["3", "1", "2"] }
      try await hosts.stop(1)
      try await HostGroup.until { try await redirection() == ["3", "2"] }
      try await hosts.start(1)
      try await HostGroup.until { try await redirection() == ["3", "5", "2"] }
    }
  }

  private static func start(_ number: Int, in hosts: VersionedHosts, supporting version: Int)
    async throws
  {
    let host = try await RaftHost(
      at: hosts.addresses[number], in: "\(hosts.directory)/\(number)", peers: hosts.addresses
    ) { _ in
      Versions()
    } configure: {
      ($0.server.logger, $0.configuration.machineVersionMax) = (hosts.logger, version)
    }
    hosts.launch(host, as: number)
  }

  private static func write(_ command: Int, to name: String, in hosts: VersionedHosts) async throws
    -> Int
  {
    try await hosts[0].createGroup(name, within: HostGroup.limit)
    return try await hosts[0].group(name).write(command, within: HostGroup.limit)
  }

  @Test("A version is raised in all groups, and in new ones while a server is down")
  func raising() async throws {
    try await VersionedHosts.run(addresses: 3) { hosts in
      for number in 0...2 {
        try await Self.start(number, in: hosts, supporting: number == 2 ? 1 : 2)
      }
      try await hosts.waitUntilReady()
      #expect(try await Self.write(1, to: "old", in: hosts) == 1)
      await hosts.expect(.unsupported) { try await hosts[0].raiseMachineVersion() }
      try await hosts.stop(2)
      try await Self.start(2, in: hosts, supporting: 2)
      try await hosts.waitUntilReady()
      #expect(try await Self.write(1, to: "upgraded", in: hosts) == 1)
      try await hosts[1].raiseMachineVersion(within: HostGroup.limit)
      for name in ["old", "upgraded"] {
        #expect(try await hosts[2].group(name).node.metrics.machineVersion == 2)
      }
      try await hosts.stop(2)
      #expect(try await Self.write(1, to: "new", in: hosts) == 2)
      try await Self.start(2, in: hosts, supporting: 1)
      try await HostGroup.until {
        try await hosts[2].readiness.description.contains("lacks version 2")
      }
      try await HostGroup.until { try hosts[0].nodes.present.count == 3 }
      #expect(try hosts[0].avoided == [3])
    }
  }

  @Test("New groups begin with a version that a command has put into force, and old ones stay")
  func raisedByCommand() async throws {
    try await VersionedHosts.run(addresses: 3) { hosts in
      for number in 0...2 { try await Self.start(number, in: hosts, supporting: 2) }
      try await hosts.waitUntilReady()
      #expect(try await Self.write(1, to: "old", in: hosts) == 1)
      #expect(try await Self.write(2, to: "first", in: hosts) == 2)
      #expect(try await Self.write(1, to: "new", in: hosts) == 2)
      #expect(try await Self.write(1, to: "old", in: hosts) == 1)
    }
  }
}
