import RaftConcurrency
import RaftFiles
import TestPace
import Testing

@testable import Raft
@testable import RaftService

@Suite("Ready servers give their share of redundancy", .realTime, .timeLimit(.minutes(5)))
struct ReadinessTests {
  private static let limit = PeerGroup.limit

  /// Passes heartbeats on, but no entries while the flag is set.
  private struct Starving: ForwardingConnection {
    let base: any PeerConnection
    let isStarving: Guarded<Bool>

    func append(_ request: AppendRequest, within limit: Duration) async throws(TransportError)
      -> AppendResponse
    {
      guard request.entries.isEmpty || !self.isStarving.withLock({ $0 }) else { throw .timedOut }
      return try await self.base.append(request, within: limit)
    }
  }

  @Test("A server that lacks one entry for seconds is unready, and an empty one reads nothing")
  func catchingUp() async throws {
    let isStarving = Guarded(false)
    try await PeerGroup.with {
      $0.wrapTransport = {
        WrappingTransport($0) { $1.id == 3 ? Starving(base: $0, isStarving: isStarving) : $0 }
      }
    } body: { group in
      let leader = try group[0]
      try await leader.transferLeadership(to: 1, within: Self.limit)
      isStarving.withLock { $0 = true }
      try await leader.write(1, within: Self.limit)
      try await group.expect(2, isNotReady: "catching up")
      try await PeerGroup.until { leader.failuresTolerated == 0 }
      #expect(try await !leader.canStop(2, within: Self.limit).passes)
      await #expect(throws: ClusterError.self) { try await leader.removeMember(2, within: .zero) }

      try await group.stop(2, losingDisk: true)
      let empty = try await group.start(2)
      await group.expect(.unavailable) {
        _ = try await empty.read(.local, within: .milliseconds(300)) { $0.numbers }
      }
    }
  }

  @Test("The gauge and the check before a stop follow the servers that are ready")
  func stopping() async throws {
    try await PeerGroup.with { group in
      try await group[0].transferLeadership(to: 1, within: Self.limit)
      try await PeerGroup.until {
        try await group[0].prometheusText.contains("\nraft_failures_tolerated 1\n")
      }
      try await PeerGroup.until { try await group[1].canStop(1, within: Self.limit).passes }
      try await group.stop(2)
      let result = try await group[1].canStop(2, within: Self.limit)
      #expect(result.description.hasSuffix("the servers [3] are not ready"))
      #expect(try await group[1].canStop(3, within: Self.limit).passes)
      try await PeerGroup.until { try group[0].failuresTolerated == 0 }
      await group.expect(.notFound) { _ = try await group[1].canStop(9, within: Self.limit) }
    }
  }

  @Test("A rolled-back server is unready while the others are no majority, and then heals")
  func rollback() async throws {
    try await PeerGroup.with { group in
      let (files, data) = (SystemFileSystem(), "\(group.directory)/2")
      try await group[0].transferLeadership(to: 1, within: Self.limit)
      try await group.stop(2)
      try files.copyDirectory(data, to: "\(data)-copy")
      try await group.start(2)
      try await group.stop(1)
      try await group[2].write(1, within: Self.limit)
      try await group.stop(2)
      try files.copyDirectory("\(data)-copy", to: data)
      try await group.start(2)
      try await group.expect(2, isNotReady: "old copy")
      try await group.start(1)
      try await group[2].waitUntilReady(within: Self.limit)
      #expect(try await group[2].read(.local) { $0.numbers } == [1])
    }
  }

  @Test("A server on a copy from before its disk was replaced rejoins by itself")
  func superseded() async throws {
    try await PeerGroup.with { group in
      let (files, data) = (SystemFileSystem(), "\(group.directory)/2")
      try await group.stop(2)
      try files.copyDirectory(data, to: "\(data)-copy")
      try files.removeAll(data)
      try await group.start(2).write(1, within: Self.limit)
      try await group[2].waitUntilReady(within: Self.limit)
      try await group.stop(2)
      try files.copyDirectory("\(data)-copy", to: data)
      try await group.start(2).waitUntilReady(within: Self.limit)
      #expect(try await group[2].read(.local) { $0.numbers } == [1])
    }
  }

  @Test("A server on a copy from before the others' disks were replaced reports no lost majority")
  func outdatedMembership() async throws {
    try await PeerGroup.with { group in
      let (files, data) = (SystemFileSystem(), "\(group.directory)/2")
      try await group.stop(2)
      try files.copyDirectory(data, to: "\(data)-copy")
      try await group.start(2).waitUntilReady(within: Self.limit)
      for index in [0, 1] {
        try await group.stop(index, losingDisk: true)
        try await group.start(index).write(index, within: Self.limit)
        for index in 0..<3 { try await group[index].waitUntilReady(within: Self.limit) }
      }
      try await group.stop(2, losingDisk: true)
      try files.copyDirectory("\(data)-copy", to: data)
      try await group.start(2).waitUntilReady(within: Self.limit)
      #expect(try await group[2].read(.local) { $0.numbers } == [0, 1])
      #expect(group.count(ofMessage: "majority lost") == 0)
    }
  }

  @Test("Of two removals at once that together would cost the majority, one is rejected")
  func concurrentRemovals() async throws {
    try await PeerGroup.with { group in
      try await group.start(3).waitUntilReady(within: Self.limit)
      try await group.stop(3)
      try await group[0].write(1, within: Self.limit)
      let id = try #require(try group[0].node.leader?.id)
      let leader = try group[Int(id.rawValue) - 1]
      let others = ([1, 2, 3] as [NodeID]).filter { $0 != id }
      async let first: Void? = try? leader.removeMember(others[0], within: .seconds(3).scaled)
      async let second: Void? = try? leader.removeMember(others[1], within: .seconds(3).scaled)
      _ = await (first, second)
      try await leader.write(2, within: Self.limit)
      #expect(leader.node.voterIDs.count == 3)
    }
  }

  @Test("A ready cluster takes its first write before an election timeout", arguments: [1, 3])
  func firstWrite(count: Int) async throws {
    try await PeerGroup.with(starting: 0) { group in
      for index in 0..<count {
        try await group.start(index) { options in
          options.peers = Array(group.addresses.prefix(count))
          options.configuration.electionTimeoutMin = .seconds(59)
          options.configuration.electionTimeoutMax = .seconds(60)
        }
      }
      for index in 0..<count { try await group[index].waitUntilReady(within: Self.limit) }
      #expect(try await group[0].write(1, within: .seconds(40)) == 1)
    }
  }

  // MARK: Hosts

  private static let names = (0..<40).map { "tenant \($0)" }

  private static func fill(_ hosts: HostGroup, with number: Int) async throws {
    for name in Self.names {
      try await hosts[1].createGroup(name, within: Self.limit)
      try await hosts.write(number, to: name, at: 1)
    }
  }

  /// Checks, without waiting, that all replicas of a ready host have these numbers and a vote.
  private static func expectReady(_ host: HostGroup.Host, with numbers: [Int]) async throws {
    try await host.waitUntilReady(within: Self.limit)
    for name in Self.names {
      let node = try await host.group(name, within: .zero).node
      #expect(try await node.read { $0.numbers } == numbers)
      #expect(node.voterIDs.contains(node.id))
    }
  }

  @Test("Hosts that get new disks one by one, each when the last is ready, lose no group")
  func newDisks() async throws {
    try await HostGroup.with { hosts in
      try await Self.fill(hosts, with: 7)
      for id in 1...3 {
        try await hosts.stop(id, losingDisk: true)
        try await hosts.start(id)
        try await Self.expectReady(hosts[id], with: [7])
      }
    }
  }

  @Test("A host that missed writes, or was rolled back, is ready only with all of them")
  func missedWrites() async throws {
    try await HostGroup.with { hosts in
      let (files, data) = (SystemFileSystem(), "\(hosts.directory)/3")
      try await Self.fill(hosts, with: 1)
      try await hosts.stop(3)
      try files.copyDirectory(data, to: "\(data)-copy")
      try await Self.fill(hosts, with: 2)
      for _ in 1...2 {
        try await hosts.start(3)
        try await Self.expectReady(hosts[3], with: [1, 2])
        try await hosts.untilWellAndQuiescent()
        try await hosts.stop(3)
        try files.copyDirectory("\(data)-copy", to: data)
      }
    }
  }

  @Test("A host on a copy from before its disk was replaced gets new replicas")
  func supersededHost() async throws {
    try await HostGroup.with { hosts in
      let (files, data) = (SystemFileSystem(), "\(hosts.directory)/3")
      try await Self.fill(hosts, with: 1)
      try await hosts.stop(3)
      try files.copyDirectory(data, to: "\(data)-copy")
      try files.removeAll(data)
      try await hosts.start(3)
      try await Self.fill(hosts, with: 2)
      try await hosts.untilWellAndQuiescent()
      try await hosts.stop(3)
      try files.copyDirectory("\(data)-copy", to: data)
      try await hosts.start(3)
      try await Self.expectReady(hosts[3], with: [1, 2])
    }
  }

  @Test("A host that serves its groups is ready without the directory's majority or a broken group")
  func faultElsewhere() async throws {
    try await HostGroup.with { hosts in
      try await hosts[1].createGroup("own", on: [1], within: Self.limit)
      try await hosts[1].createGroup("shared", within: Self.limit)
      for name in ["own", "shared"] { try await hosts.write(1, to: name, at: 1) }
      try await PeerGroup.until { try await hosts[2].canStop(3, within: Self.limit).passes }
      let result = try await hosts[2].canStop(1, within: Self.limit)
      #expect(result.description.contains("the group 'own' has no majority"))
      #expect(try hosts[1].failuresTolerated == 0)

      for id in [3, 2] { try await hosts.stop(id) }
      try await PeerGroup.until { try await !hosts[1].registry.node.hasLeaderContact }
      #expect(try await hosts[1].readiness.passes)
      try await hosts.stop(1)
      try await hosts.start(1)
      try await hosts[1].waitUntilReady(within: Self.limit)
    }
  }
}

@Suite("Lag is measured by time")
struct CatchUpTests {
  @Test("A member must have what was committed when contact began, and later what was a period ago")
  func due() {
    var catchUp = CatchUp()
    func note(committed: LogIndex, at seconds: Double, isInformed: Bool = true) -> LogIndex? {
      let now = Instant(nanoseconds: Int64(seconds * 1e9))
      catchUp.note(
        committed: isInformed ? committed : nil, applied: nil, contactEnd: now + .seconds(2),
        at: now)
      return catchUp.dueIndex
    }
    #expect(note(committed: 1, at: 0, isInformed: false) == nil)
    #expect(note(committed: 9, at: 0.5) == 10)
    #expect([note(committed: 19, at: 2), note(committed: 29, at: 3)] == [10, 10])
    #expect([note(committed: 39, at: 4.5), note(committed: 49, at: 5.5)] == [10, 30])
    #expect(note(committed: 99, at: 8) == 100)
    #expect(!catchUp.hasCaughtUp)
  }
}
