import RaftEngine
import Testing

@testable import RaftSimulator

@Suite("Checkers report violations and nothing else")
struct CheckerTests {
  @Test("Sound progress: a member has what its leader counts as matched")
  func soundProgress() {
    let checker = ProgressSafety()
    let leader = vote(3, 1).leader
    expectFinding(.soundProgress) {
      try checker.responded(by: 2, to: leader, known: id(3, 1, 7), isHeld: false, vote: vote(3, 1))
    }
    expectFinding(nil) {
      try checker.responded(by: 2, to: leader, known: id(3, 1, 7), isHeld: true, vote: nil)
      try checker.responded(
        by: 2, to: leader, known: id(3, 1, 7), isHeld: false, vote: vote(4, 3))
    }
  }

  @Test("Sound progress: only a member that lost data is reported to have")
  func falseLoss() {
    let checker = ProgressSafety()
    let leader = vote(3, 1).leader
    expectFinding(.soundProgress) { try checker.missing(7, at: 2, by: leader, hasLost: false) }
    expectFinding(nil) { try checker.missing(7, at: 2, by: leader, hasLost: true) }
  }

  @Test("Election safety: a leader has a quorum's votes, as far as disks still tell")
  func chosenLeader() throws {
    let members = (1...3).map { Member(id: NodeID($0), address: "n\($0)") }
    let membership = try Membership(voters: members)
    let leader = vote(3, 1).leader
    func outcome(_ rule: LeadershipRule, _ second: Vote?) -> Property? {
      let votes: [NodeID: Vote?] = [1: vote(3, 1), 2: second, 3: vote(2, 3)]
      return finding {
        try ElectionSafety(rule: rule).chosen(leader, by: membership) { votes[$0] ?? nil }
      }
    }
    for chosen in [vote(3, 1), vote(4, 3), nil] {
      #expect(outcome(.onePerTerm, chosen) == nil && outcome(.manyPerTerm, chosen) == nil)
    }
    #expect(outcome(.onePerTerm, vote(3, 2)) == .electionSafety)
    #expect(outcome(.manyPerTerm, vote(3, 2)) == nil)
    #expect(outcome(.manyPerTerm, vote(2, 1)) == .electionSafety)
  }

  @Test("Election safety: unnamed voters replace neither the founder nor a named majority")
  func unnamedVoters() throws {
    var members = [1, 2, 3].map { NodeCluster.member($0) }
    func elect(by voters: NodeID...) throws {
      try ElectionSafety(rule: .manyPerTerm).vouched(
        for: vote(3, 2).leader, by: try Membership(voters: members)
      ) { voters.contains($0) ? vote(3, 2) : vote(2, 1) }
    }
    for named in [0, 1] {
      members[named].incarnation = Incarnation(7)
      try elect(by: 1, 2)
      #expect(throws: Finding.self) { try elect(by: 2, 3) }
    }
  }

  @Test("Sound progress: what was asked before a member was added again counts for nothing")
  func lateResponse() {
    let checker = ProgressSafety()
    let before = ProgressSafety.LateResponse(peer: 2, session: 5, matched: nil, message: 0)
    for (matched, message) in [(LogIndex(7), UInt64(0)), (nil, 3)] {
      expectFinding(.soundProgress) {
        try checker.respondedLate(
          before, to: 1, after: .init(peer: 2, session: 5, matched: matched, message: message))
      }
    }
    expectFinding(nil) {
      try checker.respondedLate(before, to: 1, after: before)
      try checker.respondedLate(before, to: 1, after: nil)
      try checker.respondedLate(
        before, to: 1, after: .init(peer: 2, session: 6, matched: 7, message: 9))
    }
  }

  @Test("Candidacies: a leader campaigns again if a member voted for a rival of its term")
  func barredLeader() {
    let checker = CampaignValidity(nodeCount: 3, electionTimeout: 150, timeout: 150)
    let leadership = Vote(leader: vote(3, 1).leader, isCommitted: true)
    let barring = Vote(leader: vote(3, 2).leader, isCommitted: false)
    expectFinding(.candidacies) { try checker.goesOn(leadership, rejectedBehind: barring) }
    expectFinding(nil) {
      try checker.goesOn(
        leadership, rejectedBehind: Vote(leader: vote(4, 2).leader, isCommitted: false))
      try checker.goesOn(
        leadership, rejectedBehind: Vote(leader: vote(3, 2).leader, isCommitted: true))
      try checker.goesOn(
        leadership, rejectedBehind: Vote(leader: vote(3, 1).leader, isCommitted: false))
    }
  }

  @Test("State machine safety: a follower applies only durable entries")
  func handsOver() {
    let checker = StateMachineSafety()
    expectFinding(.stateMachineSafety) {
      try checker.handsOver(id(1, 1, 4), isHeld: false, node: 2)
    }
    expectFinding(nil) { try checker.handsOver(id(1, 1, 4), isHeld: true, node: 2) }
  }

  @Test("Election safety: one leader for a leadership, in one run")
  func electionSafety() {
    var checker = ElectionSafety(rule: .manyPerTerm)
    expectFinding(nil) {
      try checker.elected(vote(1, 1).leader, node: 1, run: 1)
      try checker.elected(vote(1, 2).leader, node: 2, run: 1)
      try checker.elected(vote(2, 1).leader, node: 1, run: 2)
    }
    expectFinding(.electionSafety) { try checker.elected(vote(1, 1).leader, node: 1, run: 3) }
    expectFinding(.electionSafety) { try checker.elected(vote(9, 1).leader, node: 2, run: 1) }
    var strict = ElectionSafety(rule: .onePerTerm)
    expectFinding(.electionSafety) {
      try strict.elected(vote(3, 1).leader, node: 1, run: 1)
      try strict.elected(vote(3, 2).leader, node: 2, run: 1)
    }
  }

  @Test("Log matching: a position has one content and one history")
  func logMatching() {
    var checker = LogMatching()
    let entries = log([id(1, 1, 0), id(1, 1, 1), id(2, 2, 2)])
    expectFinding(nil) {
      try checker.proposed(entries[0...1], after: 0, node: 1)
      try checker.received(entries[0...1], after: 0, node: 2)
      try checker.proposed(entries[2...2], after: entries[1].chain, node: 2)
      try checker.received(entries[2...2], after: entries[1].chain, node: 1)
    }
    expectFinding(.logMatching) {
      try checker.received(entries[2...2], after: entries[0].chain, node: 3)
    }
    let other = log([id(1, 1, 0), id(1, 1, 1)], payloads: [1, 99])
    expectFinding(.logMatching) {
      try checker.proposed(other[1...1], after: other[0].chain, node: 1)
    }
    let unknown = log([id(5, 3, 0)])
    expectFinding(.logMatching) { try checker.received(unknown[...], after: 0, node: 1) }
  }

  @Test("Leader completeness: a leader holds what was committed before")
  func leaderCompleteness() {
    let checker = LeaderCompleteness()
    let past = history([id(1, 1, 0), id(1, 1, 1)])
    let whole = simulatedLog([id(1, 1, 0), id(1, 1, 1)])
    let short = simulatedLog([id(1, 1, 0)])
    let later = vote(2, 2).leader
    expectFinding(nil) { try checker.elected(later, log: whole, past) }
    expectFinding(.leaderCompleteness) { try checker.elected(later, log: short, past) }
    let overtaken = vote(0, 3).leader
    expectFinding(nil) { try checker.elected(overtaken, log: short, past) }
    expectFinding(.leaderCompleteness) {
      try checker.committed(id(1, 1, 1), by: vote(1, 1).leader, while: later, log: short)
    }
  }

  @Test("State machine safety: the same commands, in order, to the same effect")
  func stateMachineSafety() {
    var checker = StateMachineSafety()
    let past = history([id(1, 1, 0), id(1, 1, 1)])
    let other = log([id(1, 1, 0), id(3, 3, 1)])
    expectFinding(nil) {
      try checker.applies(past.entries[0], after: nil, node: 1, past)
      try checker.applied(through: 0, digest: 7, node: 1)
      try checker.applied(through: 0, digest: 7, node: 2)
    }
    expectFinding(.stateMachineSafety) { try checker.applied(through: 0, digest: 8, node: 3) }
    expectFinding(.stateMachineSafety) {
      try checker.applies(past.entries[1], after: nil, node: 1, past)
    }
    expectFinding(.stateMachineSafety) {
      try checker.applies(other[1], after: id(1, 1, 0), node: 1, past)
    }
    expectFinding(.stateMachineSafety) { try checker.committed(other[1], node: 1, past) }
  }

  @Test("Leader append-only: a leader adds at the end, under its own vote")
  func leaderAppendOnly() {
    let checker = LeaderAppendOnly()
    expectFinding(nil) {
      try checker.proposed(id(2, 1, 4), after: id(1, 1, 3), vote: vote(2, 1).committed)
    }
    expectFinding(.leaderAppendOnly) {
      try checker.proposed(id(2, 1, 3), after: id(1, 1, 3), vote: vote(2, 1).committed)
    }
    expectFinding(.leaderAppendOnly) {
      try checker.proposed(id(2, 1, 4), after: id(1, 1, 3), vote: vote(2, 1))
    }
    #expect(
      checker.truncated(after: nil, leadingSince: vote(2, 1).committed).property
        == .leaderAppendOnly)
  }

  @Test("Committed never lost: durable on a quorum, and not cut by who must know")
  func committedNeverLost() throws {
    let checker = CommittedNeverLost()
    let three = try membership([[1, 2, 3]])
    expectFinding(nil) {
      try checker.committed(id(1, 1, 0), memberships: [three]) { id, _ in id <= 2 }
    }
    expectFinding(.committedNeverLost) {
      try checker.committed(id(1, 1, 0), memberships: [three]) { id, _ in id == 2 }
    }
    let joint = try membership([[1, 2, 3], [3, 4, 5]])
    expectFinding(.committedNeverLost) {
      try checker.committed(id(1, 1, 0), memberships: [joint]) { id, _ in id <= 3 }
    }
    let named = three.binding(1, to: Incarnation(1)).binding(2, to: Incarnation(2))
    expectFinding(.committedNeverLost) {
      // Node 2 has the entry in a later incarnation than the one that is named.
      try checker.committed(id(1, 1, 0), memberships: [named]) { id, run in
        id == 1 || id == 2 && run == Incarnation(3)
      }
    }
    let held = simulatedLog([id(1, 1, 0), id(1, 1, 1)])
    let past = history([id(1, 1, 0), id(1, 1, 1)], by: [id(1, 1, 0), id(3, 1, 1)])
    func cut(_ leader: Vote, snapshot: LogID? = nil) -> Property? {
      finding {
        try checker.truncated(
          held, after: id(1, 1, 0), following: leader.leader, snapshot: snapshot, node: 2, past)
      }
    }
    #expect(cut(vote(3, 2)) == .committedNeverLost)
    #expect(cut(vote(2, 2)) == nil)
    #expect(cut(vote(3, 2), snapshot: id(1, 1, 1)) == nil)
  }

  @Test("Monotony: nothing goes back in one run")
  func monotony() {
    var checker = Monotonicity(rule: .onePerTerm, nodeCount: 2)
    func step(_ vote: Vote, _ committed: LogID?, _ applied: LogID?) -> Property? {
      finding { try checker.stepped(2, vote: vote, committed: committed, applied: applied) }
    }
    #expect(step(vote(2, 1), id(1, 1, 4), id(1, 1, 3)) == nil)
    #expect(step(vote(2, 2), id(1, 1, 4), id(1, 1, 3)) == .monotony)
    #expect(step(vote(2, 1), id(1, 1, 3), id(1, 1, 3)) == .monotony)
    #expect(step(vote(2, 1), id(1, 1, 4), nil) == .monotony)
    checker.started(2, vote: .initial, committed: nil, applied: nil)
    #expect(step(vote(1, 1), nil, nil) == nil)
  }

  @Test("Configuration overlap: quorums meet, and changes wait for each other")
  func configurationOverlap() throws {
    let checker = ConfigurationOverlap()
    let past = history([id(1, 1, 0), id(2, 2, 1)])
    let old = LoggedMembership(logID: id(1, 1, 0), membership: try membership([[1, 2, 3]]))
    func propose(_ next: [[NodeID]], _ position: LogID, _ past: CommittedHistory) throws
      -> Property?
    {
      let wanted = LoggedMembership(logID: position, membership: try membership(next))
      return finding { try checker.proposed(wanted, after: old, past) }
    }
    #expect(try propose([[1, 2, 3], [3, 4]], id(2, 2, 2), past) == nil)
    #expect(try propose([[3, 4]], id(2, 2, 2), past) == .configurationOverlap)
    #expect(try propose([[1, 2, 3], [3]], id(3, 3, 2), past) == .configurationOverlap)
    #expect(try propose([[1, 2, 3], [3]], id(2, 2, 2), history([])) == .configurationOverlap)
  }

  @Test("Client oracle: no phantom, nothing twice, nothing that was rejected, no lost write")
  func clientOracle() throws {
    var checker = ClientOracle()
    var call = ClientCall(
      number: 1, kind: .write, register: 0, value: 1, node: 1, asked: 1, askedAt: 0)
    let entry = log([id(1, 1, 0)])[0]
    expectFinding(.clientOracle) { try checker.committed(nil, at: id(1, 1, 0)) }
    expectFinding(nil) { try checker.committed(call, at: id(1, 1, 0)) }
    expectFinding(.clientOracle) { try checker.acknowledged(call, as: entry, node: 1) }
    call.commitCount = 1
    expectFinding(.clientOracle) { try checker.committed(call, at: id(1, 1, 1)) }
    expectFinding(.clientOracle) { try checker.rejected(call) }
    expectFinding(nil) { try checker.acknowledged(call, as: entry, node: 1) }
    expectFinding(.clientOracle) { try checker.admitted(from: id(1, 1, 4), floor: 5, node: 1) }
    call.commitCount = 0
    call.outcome = .rejected
    expectFinding(.clientOracle) { try checker.committed(call, at: id(1, 1, 0)) }
    let changed = try membership([[1]])
    expectFinding(.clientOracle) { try checker.changed(changed, at: id(1, 1, 0), nil, node: 1) }
    expectFinding(.clientOracle) {
      try checker.changed(id(1, 1, 4), expected: id(1, 1, 0), node: 1)
    }
    expectFinding(nil) { try checker.changed(id(1, 1, 0), expected: id(1, 1, 0), node: 1) }
  }

  @Test("A change of the membership is rejected for a reason that holds")
  func rejectedChanges() {
    let checker = ClientOracle()
    let (old, new) = (id(1, 1, 0), id(1, 1, 4))
    let unfounded: [MembershipRejection] = [
      .preconditionFailed(expected: old, actual: old),
      .inProgress(committed: new, effective: new),
    ]
    for rejection in unfounded {
      expectFinding(.clientOracle) { try checker.rejected(rejection, isJoint: false, node: 1) }
    }
    let founded: [(MembershipRejection, isJoint: Bool)] = [
      (.preconditionFailed(expected: old, actual: new), false),
      (.inProgress(committed: old, effective: new), false),
      (.inProgress(committed: new, effective: new), true), (.notLeader, false),
    ]
    for (rejection, isJoint) in founded {
      expectFinding(nil) { try checker.rejected(rejection, isJoint: isJoint, node: 1) }
    }
  }
}
