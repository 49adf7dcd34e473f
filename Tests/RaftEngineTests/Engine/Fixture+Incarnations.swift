import RaftEngine

/// Fixtures in which nodes state their incarnations: node 1 has incarnation 10, node 2 has 20.
extension Fixture {
  /// A follower that states its incarnation.
  static func living(
    _ id: NodeID = 1, of membership: Membership, incarnation: Incarnation? = nil,
    committed: LogIndex? = 0
  ) -> Fixture {
    let first = LeaderID.led(0, by: 1).at(0)
    let logged = LoggedMembership(logID: first, membership: membership)
    var recovered = Engine.Recovered()
    recovered.cluster = .test
    recovered.incarnation = incarnation ?? .usual(of: id)
    recovered.vote = LeaderID.led(0, by: 1).chosen
    recovered.log = .init([.led(0, by: 1)])
    recovered.membership = MembershipState(
      committed: committed == nil ? .none : logged, effective: logged)
    recovered.committed = committed == nil ? nil : first
    recovered.applied = recovered.committed
    return Fixture(id, recovered)
  }

  /// A leader whose first entry all but the silent have, each with its usual incarnation.
  static func livingLeader(of membership: Membership, silent: [NodeID] = []) -> Fixture {
    var fixture = Fixture.living(of: membership)
    _ = fixture.step(.electionRequested)
    _ = fixture.flush()
    for voter in membership.voters where voter != 1 && !fixture.engine.isLeader {
      _ = fixture.grant(voter, as: .usual(of: voter))
    }
    _ = fixture.flush()
    for member in membership.members where member.id != 1 && !silent.contains(member.id) {
      _ = fixture.acknowledge(member.id, as: .usual(of: member.id))
    }
    if let last = fixture.engine.applying, last != fixture.engine.applied {
      _ = fixture.step(.applied(through: last))
    }
    return fixture
  }

  mutating func grant(_ voter: NodeID, as incarnation: Incarnation?) -> [Instruction] {
    self.step(
      .voteResponded(
        VoteResponse(
          vote: self.engine.vote, isGranted: true, lastLogID: nil, incarnation: incarnation),
        from: voter, under: self.engine.vote))
  }

  mutating func acknowledge(_ peer: NodeID, as incarnation: Incarnation?) -> [Instruction] {
    guard let sent = self.sent[peer] else { preconditionFailure("nothing sent to \(peer)") }
    return self.step(
      .appendResponded(.matched(through: self.engine.log.last), sent, by: incarnation))
  }

  /// The next round of heartbeats.
  mutating func beat() -> [Instruction] { self.advance(by: 50) }

  var replaced: [NodeID] {
    guard let lead = self.engine.lead else { return [] }
    return lead.progress.filter { $0.replacedBy != nil }.map(\.id)
  }
}

extension Incarnation {
  static func usual(of id: NodeID) -> Incarnation { Incarnation(10 * id.rawValue) }
}

extension Membership {
  /// The same with the usual incarnations of these members named.
  func naming(_ ids: NodeID...) -> Membership {
    ids.reduce(self) { $0.binding($1, to: .usual(of: $1)) }
  }
}
