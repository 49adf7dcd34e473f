import RaftConcurrency
import RaftSockets
import RaftTCPTransport
import TestPace
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

@Suite("Hosts that cannot reach each other", .realTime, .timeLimit(.minutes(5)))
struct HostLinkTests {
  private static let limit = LoopbackSite.limit
  private static let whole: [NodeID: [NodeID]] = [1: [1, 2, 3], 2: [1, 2, 3], 3: [1, 2, 3]]
  private static let cut: [NodeID: [NodeID]] = [1: [1, 3], 2: [2, 3], 3: [1, 2, 3]]

  @Test("The server that reaches both leads their groups and the directory, and keeps them")
  func partialPartition() async throws {
    try await Hosts.with { hosts in
      let names = (0..<6).map { "g\($0)" }
      for name in names { try await hosts[1].createGroup(name) }
      try await hosts[1].registry.transferLeadership(to: 1)
      try await hosts.until { $0.allSatisfy { $0.leaderCount == 2 } }
      for (id, other) in [(1, NodeID(2)), (2, 1)] {
        try hosts[id].network.connect(to: hosts[id].servers.filter { $0.id != other })
      }
      try await hosts.until { $0.map(\.leaderCount) == [0, 0, 6] }
      try await hosts.wait { try hosts[3].registry.node.isLeader }
      for name in names {
        for id in 1...3 { try await hosts.write(id, to: name, at: id) }
      }
      try await hosts.until { $0[2].awakeCount == 0 && $0[2].leaderCount == 6 }
      try await hosts.wait {
        let result = try await hosts[3].canStop(3)
        #expect(!result.passes)
        return result.description.hasSuffix("do not reach all others")
      }
      for id in 1...2 { try hosts[id].network.connect(to: hosts[id].servers) }
      try await hosts.until { $0.allSatisfy { $0.present.count == 3 } }
      #expect(try hosts[3].nodes.leaderCount == 6)
    }
  }

  @Test("A call to a hung host fails before its timeout")
  func hung() async throws {
    let loop = try EventLoop.start(named: "test-hung")
    let port = try await Listener.bind(to: .loopback(port: 0), on: loop) { accepted in
      let connection = AsyncConnection(accepted)
      Task {
        _ = try await connection.read()
        let consent = "HTTP/1.1 101 Switching Protocols\r\nRaft-Frame-Bytes-Max: 100000\r\n\r\n"
        try await connection.write(Array(consent.utf8))
        while try await connection.read() != nil {}
      }
    }
    try await LoopbackCluster<RaftHost<Entries>>.run(addresses: 3) { site in
      let host = try await site.startHosts { _ in Entries() }[0]
      try await LoopbackSite.until { await host.status.present.count == 3 }
      host.network.connect(
        to: host.servers.map { $0.id == 2 ? Member(id: 2, address: "\(port.address)") : $0 })
      let error = await #expect(throws: TransportError.self) {
        try await host.network.view(of: 1).call("wait", [], at: "", member: 2, within: Self.limit)
      }
      #expect(error != .timedOut)
    }
    await loop.shutdown()
  }

  /// The links after these reports, each repeated for some seconds.
  private static func links(_ phases: ([NodeID: [NodeID]], seconds: Int)...) -> LinkMonitor {
    var (links, now) = (LinkMonitor(timeout: .seconds(2)), Instant(nanoseconds: 0))
    for (reports, seconds) in phases {
      for _ in 0..<seconds {
        now = now + .seconds(1)
        links.note(reports, at: now)
      }
    }
    return links
  }

  /// To whom a leader of 100 groups, or of as many as each other server, gives one of the members 1
  /// to 3.
  private static func successor(
    of id: NodeID, _ links: LinkMonitor, isEven: Bool, isLeaving: Bool = false,
    dueIndex: LogIndex = 2
  )
    throws -> NodeID?
  {
    let last = LogID(leader: LeaderID(term: 1, node: id), index: 1)
    let ids: [NodeID] = [1, 2, 3]
    var metrics = Metrics(unstarted: id)
    (metrics.hasQuorumContact, metrics.dueIndex) = (true, dueIndex)
    metrics.effectiveMembership = LoggedMembership(
      logID: last, membership: try Membership(voters: ids.map { Member(id: $0, address: "") }))
    metrics.replication = ids.filter { $0 != id }.map {
      Metrics.Replication(
        id: $0, matched: last, acknowledgedAt: nil, trouble: nil, phase: .replicating,
        replacedBy: nil)
    }
    // Server 1 or 2 receives nothing from the other.
    let others = (id == 3 ? [1, 2] : [3]).map { (NodeID($0), isEven ? 100 : 0) }
    var balance = LeaderBalance(
      own: 100, others: Dictionary(uniqueKeysWithValues: others), isLeaving: isLeaving,
      evensOut: true)
    return balance.successor(in: metrics, over: links)
  }

  @Test("Leaderships leave a broken link, and return only when it has been steady")
  func steady() throws {
    #expect(try Self.successor(of: 1, Self.links((Self.cut, 3)), isEven: true) == nil)
    #expect(try Self.successor(of: 1, Self.links((Self.cut, 8)), isEven: true) == 3)
    for links in [Self.links((Self.cut, 1)), Self.links((Self.cut, 8), (Self.whole, 20))] {
      #expect(try Self.successor(of: 3, links, isEven: false) == nil)
      #expect(try Self.successor(of: 1, links, isEven: true) == nil)
      #expect(try Self.successor(of: 3, links, isEven: false, isLeaving: true) == 1)
    }
    let healed = Self.links((Self.cut, 8), (Self.whole, 40))
    #expect(try Self.successor(of: 3, healed, isEven: false) == 1)
  }

  @Test("A replica that has lacked one entry for seconds is not current: the entry may be huge")
  func lagging() throws {
    let links = Self.links((Self.whole, 40))
    #expect(try Self.successor(of: 3, links, isEven: false, dueIndex: 2) == 1)
    #expect(try Self.successor(of: 3, links, isEven: false, dueIndex: 3) == nil)
  }

  @Test("A server that dies or returns is no broken link, although the others notice it one by one")
  func deadServer() throws {
    let (half, dead): ([NodeID: [NodeID]], [NodeID: [NodeID]]) = (
      [1: [1, 3], 3: [1, 2, 3]], [1: [1, 3], 3: [1, 3]]
    )
    #expect(try Self.successor(of: 1, Self.links((half, 2), (dead, 60)), isEven: true) == nil)
    #expect(try Self.successor(of: 3, Self.links((half, 2), (dead, 60)), isEven: false) == 1)
    let back = Self.links((dead, 60), (half, 2), (Self.whole, 1))
    #expect(try Self.successor(of: 3, back, isEven: false) == 1)
  }

  @Test("A server of the previous release is balanced as before, unless another one misses it")
  func previousRelease() throws {
    struct Beat: Codable, Equatable {
      var cluster: ClusterID?
      var isWorking = true
      var takesLeaders = true
      var leaderCount = 0
      var number: UInt64 = 0
    }
    var beat = HostHeartbeats.Heartbeat(cluster: nil, isWorking: true, takesLeaders: true)
    #expect(try [UInt8](encoding: Beat()).decoded() == beat)
    beat.present = [1, 2]
    #expect(try [UInt8](encoding: beat).decoded() == Beat())
    #expect(try Self.successor(of: 3, Self.links(([3: [1, 2, 3]], 8)), isEven: false) == 1)
    let links = Self.links((Self.cut.filter { $0.key != 1 }, 8))
    #expect(try Self.successor(of: 3, links, isEven: false) == nil)
  }
}
