import Testing

@testable import RaftEngine

@Suite("Nodes on an old copy of their data")
struct RollbackTests {
  private static let (first, leader) = (LeaderID.led(0, by: 1), LeaderID.led(1, by: 2))

  private static var refilling: EngineConfiguration {
    var configuration = EngineConfiguration.withoutPreVote
    configuration.refillsRolledBackPeers = true
    return configuration
  }

  private static func isGranted(_ instructions: [Instruction]) -> Bool {
    instructions.responses.contains {
      if case .vote(let vote) = $0 { vote.isGranted } else { false }
    }
  }

  /// Node 2 rejects a heartbeat that names the entry which it has confirmed.
  private static func rollBack(_ leader: inout Fixture) throws {
    _ = leader.step(.heartbeatRequested)
    let conflict = AppendOutcome.conflict(rejected: leader.engine.log.last, hint: Self.first.at(0))
    _ = leader.step(.appendResponded(conflict, try #require(leader.sent[2])))
  }

  private static func nextRound(_ leader: inout Fixture) -> [Instruction] {
    leader.advance(by: 50)
  }

  @Test("A node that lacks the position of a heartbeat has no part in elections until it has it")
  func abstains() {
    var node = Fixture.follower()
    _ = node.append([], after: Self.leader.at(2), under: Self.leader, committed: Self.leader.at(3))
    _ = node.flush()
    #expect(node.engine.isRolledBack)
    #expect(node.step(.campaignRequested) == [])
    #expect(!Self.isGranted(node.askVote(.led(2, by: 3), last: Self.leader.at(9)) + node.flush()))

    _ = node.append([Self.leader.run(1...2)], after: Self.first.at(0), under: Self.leader)
    #expect(node.engine.isRolledBack)
    _ = node.append([Self.leader.run(3...3)], after: Self.leader.at(2), under: Self.leader)
    #expect(Self.isGranted(node.askVote(.led(3, by: 3), last: Self.leader.at(9)) + node.flush()))
  }

  @Test("It does not re-elect its leader, even if its stored membership has no other voter")
  func noReelection() {
    for voters in [Membership.voters(1, 2), .voters(1, 2, 3)] {
      var node = Fixture.follower(of: voters)
      _ = node.append([], after: Self.leader.at(2), under: Self.leader)
      _ = node.flush()
      #expect(node.engine.isRolledBack)
      #expect(!Self.isGranted(node.askVote(.led(2, by: 2), last: Self.leader.at(2)) + node.flush()))
    }
  }

  @Test("A later leader that the old copy does not list prevents the re-election")
  func laterLeader() {
    let later = LeaderID.led(2, by: 3)
    var node = Fixture.follower(of: .voters(1, 2))
    _ = node.append([], after: Self.leader.at(2), under: Self.leader)
    _ = node.append([], after: later.at(3), under: later)
    _ = node.flush()
    for candidate: UInt64 in [2, 3] {
      let responses = node.askVote(.led(3, by: candidate), last: later.at(3)) + node.flush()
      #expect(!Self.isGranted(responses))
    }
    _ = node.append(
      [Self.leader.run(1...2), later.run(3...3)], after: Self.first.at(0), under: later)
    #expect(Self.isGranted(node.askVote(.led(3, by: 2), last: later.at(3)) + node.flush()))
  }

  @Test("A node that only lags still votes")
  func lags() {
    var node = Fixture.follower()
    _ = node.append([Self.leader.run(3...3)], after: Self.leader.at(2), under: Self.leader)
    #expect(Self.isGranted(node.askVote(.led(2, by: 3), last: Self.leader.at(9)) + node.flush()))
  }

  @Test("Each heartbeat notifies a rolled-back peer again, since it may have restarted")
  func heartbeats() throws {
    var leader = Fixture.leader()
    try Self.rollBack(&leader)
    let named = leader.step(.heartbeatRequested).compactMap { instruction -> LogID? in
      if case .sendHeartbeat(2, _, let header) = instruction { header.previous } else { nil }
    }
    #expect(named == [leader.engine.log.last])
  }

  @Test("A peer is refilled only when every quorum has another member with a newer entry")
  func refills() throws {
    var leader = Fixture.leader(configuration: Self.refilling)
    try Self.rollBack(&leader)
    #expect(Self.nextRound(&leader).appends == ["3: after T1-N1.1 through 2"])
    _ = leader.flush()
    #expect(Self.nextRound(&leader).appends == [])
    _ = leader.acknowledge(3)
    #expect(Self.nextRound(&leader).appends == ["2: after T1-N1.1 through 2"])
  }

  @Test("Of two voters, the leader's own copy suffices")
  func twoVoters() throws {
    var leader = Fixture.leader(of: .voters(1, 2), configuration: Self.refilling)
    try Self.rollBack(&leader)
    #expect(Self.nextRound(&leader).appends == [])
    _ = leader.flush()
    #expect(Self.nextRound(&leader).appends == ["2: after T1-N1.1 through 2"])
  }

  @Test("An unconfirmed node abstains, and then elects only logs with its leader's commit position")
  func unconfirmed() {
    var node = Fixture.follower()
    node.engine.isUnconfirmed = true
    #expect(node.step(.campaignRequested) == [])
    #expect(!Self.isGranted(node.askVote(.led(1, by: 2), last: Self.leader.at(9)) + node.flush()))
    _ = node.append([], after: Self.first.at(0), under: Self.leader, committed: Self.leader.at(5))
    _ = node.flush()
    #expect(node.step(.campaignRequested) == [])
    #expect(!Self.isGranted(node.askVote(.led(2, by: 2), last: Self.leader.at(4)) + node.flush()))
    #expect(Self.isGranted(node.askVote(.led(3, by: 2), last: Self.leader.at(5)) + node.flush()))
  }

  @Test("A node that is held campaigns only after a request has reached it")
  func held() {
    var node = Fixture.follower()
    node.engine.isHeld = true
    #expect(node.step(.campaignRequested) == [])
    _ = node.askVote(.led(1, by: 3), last: nil)
    _ = node.step(.campaignRequested)
    #expect(node.engine.serverState == .candidate)
  }
}
