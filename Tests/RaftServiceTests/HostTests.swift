import RaftCluster
import RaftConcurrency
import RaftFileStore
import RaftServing
import RaftTCPTransport
import TestPace
import Testing

@testable import RaftService

@Suite("Hosts run many groups", .realTime, .timeLimit(.minutes(5)))
struct HostTests {
  private static let limit = LoopbackSite.limit

  private static func errorOfVote(
    in group: UInt64, from host: RaftHost<Entries>, to other: RaftHost<Entries>
  ) async -> TransportError? {
    let contact = Contact(
      group: group, cluster: nil, sender: 1, receiver: 2, leadershipRule: .manyPerTerm)
    return await #expect(throws: TransportError.self) {
      try await host.network.view(of: group).connection(to: other.member).vote(
        VoteRequest(vote: .initial, lastLogID: nil), contact: contact, within: Self.limit)
    }
  }

  @Test("Groups take writes at any member, once, and return after a restart with a new address")
  func run() async throws {
    try await LoopbackCluster<RaftHost<Entries>>.run(addresses: 3) { site in
      var hosts = try await site.startHosts { _ in Entries() }
      #expect(try await hosts[0].createGroup("a", within: Self.limit))
      #expect(try await hosts[1].createGroup("a", within: Self.limit) == false)
      try await hosts[2].createGroup("Ä/../b", within: Self.limit)
      for id in 1...3 {
        #expect(try await hosts[id - 1].write(id, to: "a") == id)
        #expect(try await hosts[id - 1].write(9, to: "Ä/../b", key: "k") == 1)
      }
      await expectError(.notFound) { _ = try await hosts[0].group("A", within: .generous) }
      let error = await Self.errorOfVote(in: 77, from: hosts[0], to: hosts[1])
      #expect(error == .remote("there is no group 77 here"))
      await expectError(.invalid) { try await hosts[0].createGroup("a\n") }
      await expectError(.invalid) {
        try await hosts[0].group("a", within: .generous).removeMember(2, within: .generous)
      }
      let backup = "\(site.directory)/backup"
      _ = try await hosts[1].group("a", within: .generous).backUp(to: backup)
      try await hosts[2].createGroup("copy", restoring: backup)
      let address = "\(try ServerLocation(data: "").raft)"
      let singleBackup = "\(site.directory)/single.backup"
      let single = try await RaftServer(
        Entries(), at: address, in: "\(site.directory)/single", peers: [address])
      try await single.run {
        try await single.write(7, within: Self.limit)
        _ = try await single.backUp(to: singleBackup)
      }
      try await hosts[0].createGroup("single", restoring: singleBackup)
      #expect(try await hosts[1].write(8, to: "single") == 2)
      try await hosts[0].group("a", within: .generous).withLock("job") {
        _ = try await $0.write(4, within: .generous)
      }
      await site.stopAll()
      let moved = Member(id: 3, address: "\(try ServerLocation(data: "").raft)")
      hosts = try await site.startHosts { _ in
        Entries()
      } configure: {
        if $0.server.address == site.addresses[2] { $0.server.address = moved.address }
        $0.server.peers[2] = moved.address
        $0.server.relocation = Relocation([.init(from: site.addresses[2], to: moved)])
      }
      #expect(try await hosts[2].read("a") == [1, 2, 3, 4])
      #expect(try await hosts[0].read("copy") == [1, 2, 3])
      #expect(try await hosts[1].write(9, to: "Ä/../b", key: "k") == 1)
    }
  }

  @Test("A removed group stays removed, whatever messages arrive and whichever server was down")
  func removal() async throws {
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("a")
      for id in 1...3 { try await hosts.write(id, to: "a", at: id) }
      let former = try await hosts[1].group("a")
      let number = try #require(former.node.hosting?.group)
      // cockroachdb/cockroach#2798
      try await hosts.stop(3)
      let start = hosts.now
      #expect(try await hosts[1].removeGroup("a"))
      // The leases of a leader that has not heard of it have ended.
      #expect(hosts.now - start >= former.node.configuration.effectivePromise)
      await expectError(.unavailable) { try await former.write(4) }
      for group in [number, 77] {
        let error = try await Self.errorOfVote(in: group, from: hosts[1], to: hosts[2])
        #expect(error == .remote("\(RequestError.busy)"))
      }
      #expect(try hosts[2].store.groups.isEmpty)
      try await hosts[2].createGroup("a")
      try await hosts.write(5, to: "a", at: 2)
      try await hosts.start(3)
      try await hosts.wait {
        (try? await hosts[3].group("a").read(within: .seconds(1)) { $0.numbers }) == [5]
      }
      #expect(try hosts[3].store.groups.count == 1)
    }
  }

  @Test("Idle groups are silent, and leaders spread evenly, also after a server was away")
  func balance() async throws {
    try await Hosts.with { hosts in
      for number in 0..<12 { try await hosts[1].createGroup("g\(number)") }
      try await hosts.until { $0.allSatisfy { $0.awakeCount == 0 && abs($0.leaderCount - 4) <= 1 } }
      try await hosts.stop(2)
      try await hosts.until { $0.allSatisfy { $0.awakeCount == 0 && abs($0.leaderCount - 6) <= 1 } }
      try await hosts.until {
        $0.allSatisfy { $0.groups.first?.problem == "server 2 does not respond" }
      }
      try await hosts.start(2)
      try await hosts.until { $0.allSatisfy { $0.awakeCount == 0 && abs($0.leaderCount - 4) <= 1 } }
      #expect(try await hosts[2].prometheusText.contains("\nraft_groups_hosted 12\n"))
    }
  }

  @Test("Groups move under writes, a server is drained and removed, and a lost disk is refilled")
  func placement() async throws {
    try await Hosts.with(4) {
      $0.configuration.snapshotAfter = 8
    } body: { hosts in
      try await hosts[4].createGroup("a", on: [1, 2, 3])
      try await hosts[4].createGroup("b", on: [1, 2, 4])
      await expectError(.misdirected) { _ = try await hosts[4].group("a") }
      await expectError(.invalid) { try await hosts[1].moveGroup("a", to: [1, 9]) }
      for number in 0..<40 { try await hosts.write(number, to: "a", at: 3) }
      async let move: Void = hosts[1].moveGroup("a", to: [2, 3, 4])
      for number in 40..<60 { try await hosts.write(number, to: "a", at: 3) }
      try await move
      #expect(try await hosts.read("a", at: 4) == Array(0..<60))
      #expect(try await hosts[1].servers(of: "a").map(\.id) == [2, 3, 4])
      await expectError(.invalid) { try await hosts[1].removeServer(2) }
      try await hosts[1].drainServer(2)
      try await hosts.until { $0.map(\.replicaCount) == [2, 0, 2, 2] }
      try await hosts.stop(2)
      try await hosts[1].removeServer(2)
      try await hosts.stop(4, losingDisk: true)
      try await hosts.start(4)
      try await hosts.untilWellAndQuiescent()
      try await hosts.stop(3)
      #expect(try await hosts.write(60, to: "a", at: 4) == 61)
    }
  }

  @Test("A creation and a move wait for a member that is not in the directory yet")
  func joiningTarget() async throws {
    try await Hosts.with(2) { hosts in
      let (host, store) = (try hosts[1], try hosts[2].store.incarnation)
      try await host.createGroup("a", on: [1])
      try await host.registry.write(.forget(2))
      let end = host.registry.node.metrics.lastLogID.nextIndex + 6
      async let creation = host.createGroup("b", on: [1, 2])
      async let move: Void = host.moveGroup("a", to: [2])
      // Each attempt is an entry.
      try await hosts.wait { host.registry.node.metrics.applied.nextIndex >= end }
      try await host.registry.write(.register(2, store: store.rawValue))
      #expect(try await (creation, move).0)
      for name in ["a", "b"] { #expect(try await hosts.write(7, to: name, at: 2) == 1) }
    }
  }

  @Test("A group is not moved to a replica that has stopped, nor drained to an absent server")
  func deadTargets() async throws {
    try await Hosts.with(5) { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 3])
      try await hosts.write(1, to: "a", at: 1)
      try await hosts.stop(4)
      try await hosts[1].group("a").transferLeadership(to: 1)
      try await hosts.until { $0.allSatisfy { $0.awakeCount == 0 && !$0.present.contains(4) } }
      try await hosts[3].group("a").shutdown()
      await expectError(.outcomeUnknown) {
        try await hosts[1].moveGroup("a", to: [3], within: .seconds(1))
      }
      #expect(try await hosts.write(2, to: "a", at: 2) == 2)
      try await hosts[1].moveGroup("a", to: [1, 2])
      try await hosts[1].drainServer(3)
      try await hosts[1].drainServer(2)
      #expect(try await hosts[1].servers(of: "a").map(\.id) == [1, 5])
      try await hosts.stop(5, losingDisk: true)
      try await hosts.start(5)
      try await hosts.until {
        $0.allSatisfy { $0.groups.first?.problem?.contains("lost its majority") == true }
      }
      try await hosts.abandon()
    }
  }

  @Test("While a move waits for a server that is down, the group serves and is rebuilt")
  func waitingMove() async throws {
    try await Hosts.with(5) { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 3])
      try await hosts.write(1, to: "a", at: 1)
      try await hosts.stop(5)
      try await hosts.until { $0.allSatisfy { !$0.present.contains(5) } }
      await expectError(.outcomeUnknown) {
        try await hosts[1].moveGroup("a", to: [2, 4, 5], within: .seconds(1))
      }
      try await hosts.wait { (try? await hosts.read("a", at: 4)) == [1] }
      #expect(try await hosts[4].servers(of: "a").map(\.id) == [1, 2, 3])
      let former = try await hosts[2].group("a").node.identity?.incarnation
      try await hosts.stop(2, losingDisk: true)
      try await hosts.start(2)
      let node = try await hosts[1].group("a").node
      try await hosts.wait {
        let membership = node.metrics.committedMembership.membership
        return membership?.voters == [1, 2, 3] && membership?.incarnation(of: 2) != former
      }
      // Otherwise the next lost disk would be reported as a lost majority.
      try await hosts.wait { try await hosts[1].lookUp("a", within: .seconds(30)).lost.isEmpty }
      try await hosts.start(5)
      try await hosts[1].moveGroup("a", to: [2, 4, 5])
      #expect(try await hosts.write(2, to: "a", at: 5) == 2)
    }
  }

  @Test("A replica that a move has not added yet redirects its clients")
  func emptyReplica() async throws {
    try await Hosts.with(2) { hosts in
      try await hosts[1].createGroup("a", on: [1])
      try await hosts.write(1, to: "a", at: 1)
      try await hosts[1].group("a").shutdown()
      await expectError(.outcomeUnknown) {
        try await hosts[1].moveGroup("a", to: [2], within: .seconds(1))
      }
      try await hosts.wait {
        try hosts[2].replicas["a"]?.node?.hosting?.isOutsider == true
      }
      await expectError(.misdirected) { _ = try await hosts[2].group("a") }
      try await hosts.abandon()
    }
  }

  @Test("A name passes to a new group, which a failed restore of the former one leaves alone")
  func reusedName() async throws {
    try await Hosts.with { hosts in
      for number in 0..<5 {
        try await hosts[1].removeGroup("a")
        try await hosts[3].createGroup("a")
        #expect(try await hosts.write(number, to: "a", at: 3) == 1)
      }
      let number = try await hosts[1].lookUp("a", within: .seconds(30)).number
      #expect(
        try await hosts[1].registry.write(.remove("a", number: number - 1))
          == .unchanged)
      await #expect(throws: StorageError.self) {
        try await hosts[1].createGroup("b", restoring: hosts.directory + "/none")
      }
      #expect(try await hosts[1].status.groups.map(\.name) == ["a"])
    }
  }

  @Test("Without repairs, a corrupt replica stops alone, and is rebuilt")
  func corruption() async throws {
    try await Hosts.with(3) {
      $0.server.repairsCorruption = false
    } body: { hosts in
      for name in ["a", "b"] { try await hosts[1].createGroup(name) }
      try await hosts.write(1, to: "a", at: 3, key: "to be corrupted")
      try await hosts.write(2, to: "b", at: 3)
      try await hosts.stop(3)
      try hosts.corrupt("to be corrupted", at: 3)
      try await hosts.start(3)
      #expect(try await hosts.read("b", at: 3) == [2])
      try await hosts.wait { (try? await hosts.read("a", at: 3)) == [1] }
      #expect(hosts.count(ofMessage: "rebuilding after corruption") == 1)
    }
  }

  @Test("Founders that have voted for one whose disk is lost elect another")
  func lostFounder() async throws {
    try await Hosts.with { hosts in
      try await hosts.stop(1, losingDisk: true)
      let order = GroupRegistry.Command.create(
        "a", on: [1, 2, 3], count: 3, avoiding: [2, 3], isRestored: false)
      try await hosts[2].registry.write(order)
      // The others let server 1 bootstrap first; meanwhile they vote.
      for (voter, candidate) in [(2, 3), (3, 2)] {
        let node = try await hosts[voter].group("a").node
        let leader = LeaderID(term: 1, node: try hosts[candidate].member.id)
        _ = try await node.isInitialized
        _ = try await node.respond(
          to: VoteRequest(vote: Vote(leader: leader, isCommitted: false), lastLogID: nil),
          contact: Contact(cluster: nil, sender: leader.node, receiver: node.id))
        #expect(node.metrics.vote.term > 0)
      }
      try await hosts.start(1)
      #expect(try await hosts.write(1, to: "a", at: 2) == 1)
      try await hosts.untilWellAndQuiescent()
    }
  }
}
