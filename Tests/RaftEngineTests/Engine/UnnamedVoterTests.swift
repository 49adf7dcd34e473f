import RaftEngine
import Testing

@Suite("Voters whose incarnations the membership does not name")
struct UnnamedVoterTests {
  private static let founding = Membership.voters(1, 2, 3).naming(1)
  private static let withoutSecond = Membership.voters(1, 2, 3).naming(1, 3)

  /// A node that has campaigned, and got the votes of these others.
  private func candidate(_ id: NodeID, of membership: Membership, votes: NodeID...) -> Fixture {
    var node = Fixture.living(id, of: membership)
    _ = node.step(.electionRequested)
    _ = node.flush()
    for voter in votes { _ = node.grant(voter, as: .usual(of: voter)) }
    if node.engine.isLeader { _ = node.flush() }
    return node
  }

  @Test("The vote of one counts for nothing, not even for itself")
  func votes() {
    #expect(!self.candidate(3, of: Self.withoutSecond, votes: 2).engine.isLeader)
    #expect(!self.candidate(1, of: Self.withoutSecond, votes: 2).engine.isLeader)
    #expect(!self.candidate(2, of: Self.withoutSecond, votes: 3).engine.isLeader)
    #expect(self.candidate(2, of: Self.withoutSecond, votes: 1, 3).engine.isLeader)
  }

  @Test("A peer that states no incarnation counts as it is")
  func anonymous() {
    var node = self.candidate(3, of: Self.withoutSecond)
    _ = node.grant(2, as: nil)
    _ = node.flush()
    _ = node.acknowledge(2, as: nil)
    #expect(node.engine.committed?.index == 1)
  }

  @Test("One commits nothing and confirms no read")
  func acknowledgements() {
    var leader = self.candidate(1, of: Self.withoutSecond, votes: 3)
    _ = leader.step(.readRequested(.readIndex, leader.nextRequestID()))
    _ = leader.beat()
    #expect(leader.acknowledge(2, as: .usual(of: 2)).responses.isEmpty)
    #expect(leader.engine.committed?.index == 0)
    #expect(leader.acknowledge(3, as: .usual(of: 3)).responses.count == 1)
    #expect(leader.engine.committed?.index == 1)
  }

  @Test("A late voter is named and then counts, although another has failed")
  func lateVoter() {
    var leader = Fixture.livingLeader(of: Self.withoutSecond, silent: [2])
    _ = leader.acknowledge(2, as: .usual(of: 2))
    _ = leader.flush()
    _ = leader.acknowledge(2, as: .usual(of: 2))
    #expect(leader.engine.membership.committed.membership == Self.withoutSecond.naming(2))
  }

  @Test("A new cluster serves only when the names of its running voters are committed")
  func firstWrite() {
    var leader = self.candidate(1, of: Self.founding, votes: 2)
    _ = leader.propose()
    _ = leader.flush()
    _ = leader.acknowledge(2, as: .usual(of: 2))
    #expect(leader.engine.committed?.index == 1 && leader.engine.applying?.index == 0)
    _ = leader.beat()
    _ = leader.flush()
    #expect(leader.engine.committed?.index == 1)
    _ = leader.acknowledge(2, as: .usual(of: 2))
    #expect(leader.engine.applying?.index == 3)
  }

  @Test("Another leader commits nothing without the founder, and sends it the names first")
  func successor() {
    var leader = self.candidate(2, of: Self.founding, votes: 1)
    _ = leader.acknowledge(3, as: .usual(of: 3))
    #expect(leader.engine.committed?.index == 0)
    #expect(leader.acknowledge(1, as: .usual(of: 1)).appends == ["1: after T1-N2.1 through 2"])
    #expect(leader.flush().appends.isEmpty)
    #expect(leader.acknowledge(1, as: .usual(of: 1)).appends == ["3: after T1-N2.1 through 2"])
  }

  @Test("A vote is granted again only to a named incarnation", arguments: [2, 3] as [NodeID])
  func repeatedVote(id: NodeID) {
    var voter = Fixture.living(of: Self.withoutSecond)
    let vote = Vote(leader: LeaderID(term: 1, node: id), isCommitted: false)
    let request = VoteRequest(vote: vote, lastLogID: voter.engine.log.last)
    func isGranted(to incarnation: Incarnation) -> Bool {
      let sender = Sender(node: id, cluster: .test, incarnation: incarnation)
      let commands = voter.step(.voteRequested(request, from: sender, voter.nextRequestID()))
      return (commands + voter.flush()).responses.contains {
        if case .vote(let response) = $0 { response.isGranted } else { false }
      }
    }
    #expect(isGranted(to: .usual(of: id)))
    #expect(!isGranted(to: Incarnation(99)))
    #expect(isGranted(to: .usual(of: id)) == (id == 3))
  }
}
