import Raft
import RaftConcurrency
import RaftMemoryStore
import Testing

@Suite("A cluster whose members all have new addresses")
struct RelocationTests {
  /// A network in which a member is reached only at the address where it is now.
  private final class Town: Sendable {
    private struct State {
      /// What stands before the id of each member's address.
      var street = "node"
      var relocation: Relocation?
    }

    private let state = Guarded(State())

    func move(to street: String, _ relocation: Relocation?) {
      self.state.withLock { $0 = State(street: street, relocation: relocation) }
    }

    func transport(over transport: any Transport) -> any Transport {
      let state = self.state.withLock { $0 }
      let found = AddressedTransport(transport: transport, street: state.street)
      return state.relocation?.transport(over: found) ?? found
    }
  }

  private struct AddressedTransport: Transport {
    let transport: any Transport
    let street: String

    func connection(to member: Member) -> any PeerConnection {
      // Nobody has this number.
      let stranger = Member(id: 999, address: "")
      let isFound = member.address == "\(self.street)-\(member.id)"
      return self.transport.connection(to: isFound ? member : stranger)
    }
  }

  private static func moved(_ id: NodeID, to street: String) -> Member {
    Member(id: id, address: "\(street)-\(id)", metadata: ["api": "new"])
  }

  private static func plan(
    _ id: NodeID, _ members: [Member], in cluster: TestCluster
  ) async throws(RelocationError) -> Relocation {
    try await Relocation.plan(
      for: id, to: members, logStore: cluster.log(of: id), snapshotStore: cluster.snapshots(of: id))
  }

  @Test("It forms again with all it had, and its membership has the new addresses")
  func allMove() async throws {
    let town = Town()
    try await withCluster(through: town.transport) { cluster in
      let ids: [NodeID] = [1, 2, 3]
      let before = try await cluster.form(ids)
      for number in 0..<5 as Range<UInt8> { _ = try await before.write([number]) }
      let old = try #require(before.metrics.effectiveMembership.membership)
      await cluster.stopAll()

      let members = ids.map { Self.moved($0, to: "new") }
      let relocation = try await Self.plan(1, members, in: cluster)
      #expect(relocation.moves.map(\.from) == ["node-1", "node-2", "node-3"])
      town.move(to: "new", relocation)
      for id in ids { try cluster.start(id) }
      let leader = try await cluster.leader(among: ids)
      // Whichever node leads does it, and all see it.
      try await withThrowingTaskGroup { group in
        for node in ids.map(cluster.node) {
          group.addTask { try await relocation.settle(in: node) }
        }
        try await group.waitForAll()
      }
      let membership = try #require(leader.metrics.committedMembership.membership)
      #expect(membership.members.map(\.address) == ["new-1", "new-2", "new-3"])
      #expect(membership.members.map(\.incarnation) == old.members.map(\.incarnation))
      for member in membership.members {
        #expect(member.metadata["api"] == "new")
        #expect(member.metadata[Relocation.recordKey]?.hasSuffix(" node-\(member.id)") == true)
      }
      #expect(try await leader.lines().map(\.command) == (0..<5).map { [$0] })

      // From now on nobody needs it.
      await cluster.stopAll()
      town.move(to: "new", nil)
      for id in ids { try cluster.start(id) }
      let next = try await cluster.leader(among: ids)
      _ = try await next.write([5])
      #expect(try await Self.plan(1, members, in: cluster).moves.isEmpty)
    }
  }

  @Test("A relocation does nothing once the membership has other addresses")
  func isOver() async throws {
    try await withLeader(of: [1]) { _, leader in
      let relocation = Relocation([.init(from: "elsewhere", to: Self.moved(1, to: "new"))])
      try await relocation.settle(in: leader)
      #expect(leader.metrics.effectiveMembership.membership?.member(1)?.address == "node-1")
    }
  }

  /// Notes the address of each connection.
  private final class AddressBook: Transport {
    let transport: any Transport
    let addresses = Guarded<[String]>([])

    init(_ transport: any Transport) {
      self.transport = transport
    }

    func connection(to member: Member) -> any PeerConnection {
      self.addresses.withLock { $0.append(member.address) }
      return self.transport.connection(to: member)
    }
  }

  @Test("A member may return to its old address after a relocation")
  func back() async throws {
    try await withLeader(of: [1]) { cluster, leader in
      let relocation = Relocation([.init(from: "node-1", to: Self.moved(1, to: "new"))])
      let book = AddressBook(cluster.network.transport(for: 1))
      let transport = relocation.transport(over: book)
      _ = transport.connection(to: TestCluster.member(1))
      try await relocation.settle(in: leader)
      #expect(leader.metrics.committedMembership.membership?.member(1)?.address == "new-1")
      _ = transport.connection(to: TestCluster.member(1))
      #expect(book.addresses.withLock { $0 } == ["new-1", "node-1"])
    }
  }

  @Test("A witness gets the new addresses, too")
  func witness() async throws {
    try await withLeader(of: [1]) { cluster, leader in
      try cluster.start(2, as: .witness)
      try await leader.addLearner(TestCluster.witness(2))
      let last = try await leader.write([1])
      try await cluster.node(2).until(.applied(atLeast: last))
      await cluster.stop(2)
      let relocation = try await Self.plan(2, [Self.moved(1, to: "new")], in: cluster)
      #expect(relocation.moves.map(\.from) == ["node-1"])
    }
  }

  @Test("A non-member and a node without a cluster get different errors")
  func rejected() async throws {
    try await withLeader(of: [1]) { cluster, leader in
      let membership = try #require(leader.metrics.effectiveMembership.membership)
      await cluster.stop(1)
      await #expect(throws: RelocationError.notMember(7, membership)) {
        _ = try await Self.plan(1, [Self.moved(7, to: "new")], in: cluster)
      }
      try cluster.start(2)
      await cluster.stop(2)
      await #expect(throws: RelocationError.noMembership(2)) {
        _ = try await Self.plan(2, [Self.moved(2, to: "new")], in: cluster)
      }
    }
  }
}
