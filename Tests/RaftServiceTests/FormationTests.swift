import RaftConcurrency
import RaftTCPTransport
import TestPace
import Testing

@testable import RaftService

@Suite("Servers with peers form and heal their cluster", .realTime, .timeLimit(.minutes(5)))
struct FormationTests {
  private static let limit = PeerGroup.limit

  @Test("One cluster forms when the last peer starts, and a further server joins and leaves it")
  func formsAndGrows() async throws {
    try await PeerGroup.with(starting: 0) { group in
      for index in [3, 2, 0] { try await group.start(index) }
      try await group.expect(0, isNotReady: "waiting for peers: \(group.addresses[1])")
      #expect(try group[0].liveness.passes)
      await group.expect(.unavailable) { try await group[0].write(1, within: .milliseconds(50)) }

      try await group.start(1)
      for index in 0...3 {
        try await group[index].waitUntilReady(within: Self.limit)
        #expect(try await group[index].write(index, within: Self.limit) == index + 1)
      }
      #expect(group.count(ofMessage: "cluster bootstrapped") == 1)
      let further = try group[3].node.id
      #expect(try group[3].node.voterIDs == [1, 2, 3, further])

      // It keeps its ID when it is listed, until it loses its disk.
      for isEmptied in [false, true] {
        try await group.stop(3, losingDisk: isEmptied)
        let server = try await group.start(3) { $0.peers.append(group.addresses[3]) }
        try await server.waitUntilReady(within: Self.limit)
        #expect(server.node.voterIDs == [1, 2, 3, isEmptied ? 4 : further])
      }

      try await group[1].transferLeadership(to: 3, within: Self.limit)
      try await group[1].removeMember(4, within: Self.limit)
      try await group.stop(3)
      try await group.start(3) { $0.peers.append(group.addresses[3]) }
      try await group.expect(3, isNotReady: "was removed")
      #expect(try group[1].node.member(4) == nil)
    }
  }

  @Test("The bootstrapping server rejoins without its disk; without a majority's the cluster stops")
  func lostDisks() async throws {
    try await PeerGroup.with { group in
      try await group[0].write(7, within: Self.limit)
      try await group.stop(0, losingDisk: true)
      try await group.start(0).waitUntilReady(within: Self.limit)
      #expect(try await group[0].read(within: Self.limit) { $0.numbers } == [7])
      try await group[1].node.wait(for: .voters([1, 2, 3]), within: Self.limit)

      for index in 0...1 { try await group.stop(index, losingDisk: true) }
      for index in 0...1 { try await group.start(index) }
      for index in 0...2 { try await group.expect(index, isNotReady: "node 1 and node 2 is gone") }
      let error = await #expect(throws: ClusterError.self) {
        try await group[2].write(8, within: .zero)
      }
      #expect(error?.message.hasPrefix("majority lost") == true)
      #expect(group.count(ofMessage: "cluster bootstrapped") == 1)
    }
  }

  @Test("Initial peers that all lose their disks rejoin a cluster that has outgrown them")
  func outgrown() async throws {
    try await PeerGroup.with { group in
      try await group[0].write(7, within: Self.limit)
      for index in 3...6 { try await group.start(index) { $0.peers = group.addresses } }
      try await group[3].node.wait(for: .voters((1...7).map { NodeID($0) }), within: Self.limit)
      try await group[3].transferLeadership(to: 4, within: Self.limit)
      for index in 0...2 { try await group.stop(index, losingDisk: true) }
      for index in 0...2 { try await group.start(index) }
      #expect(try await group[0].read(within: Self.limit) { $0.numbers } == [7])
      #expect(group.count(ofMessage: "cluster bootstrapped") == 1)
    }
  }

  @Test("Requests to bootstrap on all servers make one cluster, and later another one")
  func requested() async throws {
    try await PeerGroup.with(starting: 0) { group in
      let members = (0...2).map { Member(id: NodeID(UInt64($0 + 1)), address: group.addresses[$0]) }
      func bootstrap(_ indices: [Int]) async throws -> ClusterID? {
        for index in indices {
          let server = try await group.start(index, id: members[index].id)
          // A server that hears of the cluster first rejects the request.
          _ = Task { try await server.bootstrap(with: members) }
        }
        for index in indices { try await group[index].waitUntilReady(within: Self.limit) }
        return try group[0].node.metrics.cluster
      }
      let first = try await bootstrap([2, 1, 0])
      #expect(try await group[2].write(1, within: Self.limit) == 1)
      try await group.stop(0, losingDisk: true)
      await #expect(throws: BootstrapError.self) {
        try await group.start(0, id: 1).bootstrap(with: members)
      }
      // With the same ID, the third server would mix the logs of both clusters.
      for index in 0...2 { try await group.stop(index, losingDisk: index < 2) }
      #expect(try await bootstrap([0, 1]) != first)
    }
  }

  @Test("A request to bootstrap that has no majority blocks no other, and can be corrected")
  func wrongRequest() async throws {
    try await PeerGroup.with(starting: 0) { group in
      let all = (0...6).map { Member(id: NodeID(UInt64($0 + 1)), address: group.addresses[$0]) }
      for index in 0...2 { try await group.start(index, id: all[index].id) }
      for index in [0, 1] { #expect(try await !group[index].bootstrap(with: all)) }
      _ = try await group[1].bootstrap(with: Array(all.prefix(3)))
      try await group[0].waitUntilReady(within: Self.limit)
      #expect(try group[0].node.voterIDs == [1, 2, 3])
    }
  }

  @Test("Servers that find corruption together give up their votes before their data")
  func corruption() async throws {
    try await PeerGroup.with {
      $0.stopsOnCorruption = true
    } body: { group in
      try await group[0].transferLeadership(to: 1, within: Self.limit)
      for index in 1...2 { try group[index].corruption.fulfill(StorageError(.corrupted, "a flip")) }
      func stopped() throws -> [NodeID] {
        try (1...2).map { try group[$0].node.metrics }.filter { $0.failure != nil }.map(\.id)
      }
      try await PeerGroup.until { try !stopped().isEmpty }
      #expect(try await group[0].write(1, within: Self.limit) == 1)
      #expect(try stopped().allSatisfy { try !group[0].node.voterIDs.contains($0) })
      for index in 1...2 { try? await group.stop(index) }
    }
  }

  @Test("A server that is being rebuilt starts no cluster with empty peers")
  func rebuilding() async throws {
    try await PeerGroup.with(starting: 0) { group in
      for index in 0...2 { try await group.start(index) { $0.isRebuilding = index == 2 } }
      try await group.expect(0, isNotReady: "no peer has a copy")
    }
  }

  @Test("A removal that would leave no working majority is rejected")
  func harmfulRemoval() async throws {
    try await PeerGroup.with { group in
      try await group[0].transferLeadership(to: 1, within: Self.limit)
      try await group.stop(2)
      try await PeerGroup.until {
        try group[0].node.metrics.replication.contains { $0.id == 3 && $0.trouble != nil }
          || group[1].node.metrics.replication.contains { $0.id == 3 && $0.trouble != nil }
      }
      await #expect(throws: ClusterError.self) { try await group[1].removeMember(2, within: .zero) }
      try await group[1].removeMember(3, within: Self.limit)
      #expect(try await group[1].write(1, within: Self.limit) == 1)
      #expect(try group[1].node.voterIDs == [1, 2])
    }
  }

  @Test("Peers that disagree form nothing, and say why")
  func disagreement() async throws {
    try await PeerGroup.with(starting: 0) { group in
      for index in 0...1 { try await group.start(index) }
      try await group.start(2) { $0.peers.reverse() }
      try await group.expect(1, isNotReady: "both have the node ID 1")
      try await group.stop(2, losingDisk: true)
      try await group.start(2) { $0.peers.append(group.addresses[3]) }
      try await group.expect(0, isNotReady: "give all servers the same peers")
      #expect(group.count(ofMessage: "cluster bootstrapped") == 0)
    }
  }

  @Test("Peers are read in any spelling, and wrong ones are named")
  func spelling() throws {
    var options = ServerOptions(address: "Beta.example:7000")
    options.peers = [" alpha.example:7000, BETA.example:7000", "alpha.example:7000\n", ""]
    #expect(try options.nodeID() == 2)
    options.address = "gamma.example:7000"
    #expect(try options.nodeID() > 1000)
    for peer in ["alpha.example", "0.0.0.0:7000", "alpha.example:0"] {
      options.peers = [peer]
      let error = #expect(throws: TCPTransportError.self) { try options.nodeID() }
      #expect(error?.description.contains(peer) == true)
    }
  }
}
