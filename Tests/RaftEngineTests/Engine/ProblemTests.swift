import RaftEngine
import Testing

/// Requests that fail, and peers that lose data.
@Suite("Faults of peers")
struct ProblemTests {
  private static let own = LeaderID.led(1, by: 1)

  private func fault(_ leader: Fixture, _ peer: NodeID = 2) -> PeerTrouble? {
    guard let lead = leader.engine.lead else { return nil }
    return lead.progress(of: peer)?.fault
  }

  /// How long the leader waits, in milliseconds, after each of several such failures in a row.
  static func pauses(
    _ failure: PeerFailure, count: Int,
    _ configuration: EngineConfiguration = .withoutPreVote
  ) -> [Int64] {
    var leader = Fixture.leader(configuration: configuration)
    _ = leader.propose()
    var pauses: [Int64] = []
    for _ in 0..<count {
      _ = leader.step(.peerFailed(failure, leader.sentAppends[2]!))
      let failed = leader.time
      while leader.time < failed + 2000 {
        let commands = leader.advance(by: 50)
        _ = leader.acknowledge(3)
        if commands.appends.contains(where: { $0.hasPrefix("2:") }) { break }
      }
      pauses.append(leader.time - failed)
    }
    return pauses
  }

  @Test("Who cannot be reached or fails is given twice as long each time, up to a limit")
  func doubling() {
    let doubled: [Int64] = [50, 100, 200, 400, 800, 1000, 1000, 1000]
    #expect(Self.pauses(.unreachable, count: 8) == doubled)
    #expect(Self.pauses(.remote, count: 8) == doubled)
    #expect(Self.pauses(.unreadable, count: 8) == doubled)
  }

  @Test("The first pauses may be given one by one; the last of them is doubled then")
  func steps() {
    let configuration = EngineConfiguration.with {
      $0.backoffSteps = [100, 150, 150, 300].map { $0 * milliseconds }
    }
    #expect(
      Self.pauses(.unreachable, count: 7, configuration)
        == [100, 150, 150, 300, 600, 1000, 1000])
    #expect(Self.pauses(.lost, count: 2, configuration) == [100, 100])
  }

  @Test("A lost response causes a short backoff each time, and a rejection a long one")
  func others() {
    #expect(Self.pauses(.lost, count: 4) == [50, 50, 50, 50])
    #expect(Self.pauses(.refused, count: 3) == [1000, 1000, 1000])
  }

  @Test("Any response ends the pause, however long the peer was away (openraft#1723)")
  func responsesEndPauses() {
    var leader = Fixture.leader()
    _ = leader.propose()
    for _ in 0..<8 {
      _ = leader.step(.peerFailed(.unreachable, leader.sentAppends[2]!))
      leader.advance(by: 1000)
      _ = leader.acknowledge(3)
      _ = leader.step(.elapsed)
    }
    _ = leader.step(.peerFailed(.unreachable, leader.sentAppends[2]!))
    #expect(self.fault(leader) == .failing(.unreachable))
    leader.advance(by: 50)
    // The heartbeat gets through.
    #expect(leader.acknowledge(2, through: Self.own.at(1)).appends.count == 1)
    #expect(self.fault(leader) == nil)
    // And the next failure is the first one again.
    _ = leader.step(.peerFailed(.unreachable, leader.sentAppends[2]!))
    #expect(leader.advance(by: 50).appends.contains { $0.hasPrefix("2:") })
  }

  @Test("A failed heartbeat is shown and changes nothing else; an old failure says nothing")
  func heartbeats() {
    var leader = Fixture.leader()
    leader.advance(by: 50)
    let heartbeat = leader.sent[2]!
    #expect(leader.step(.peerFailed(.refused, heartbeat)) == [])
    #expect(self.fault(leader) == .failing(.refused))
    #expect(leader.propose().appends.first == "2: after T1-N1.1 through 2")
    _ = leader.acknowledge(2)
    #expect(leader.step(.peerFailed(.lost, heartbeat)) == [])
    #expect(self.fault(leader) == nil)
  }

  private func rejectSize(_ leader: inout Fixture) -> [String] {
    leader.step(.peerFailed(.tooLarge, leader.sentAppends[2]!)).appends
  }

  @Test("An append that is too large is sent by halves until one entry alone is; that one waits")
  func tooLarge() {
    var leader = Fixture.leader()
    #expect(leader.propose(5).appends.first == "2: after T1-N1.1 through 6")
    let half = self.rejectSize(&leader)
    #expect(half == ["2: after T1-N1.1 through 3"])
    let one = self.rejectSize(&leader)
    #expect(one == ["2: after T1-N1.1 through 2"])
    #expect(self.fault(leader) == .failing(.tooLarge))
    let none = self.rejectSize(&leader)
    #expect(none == [])
    #expect(self.fault(leader) == .entryTooLarge(2))
    // Heartbeats get through all the time, and do not hurry it.
    leader.time += 10
    _ = leader.step(.readRequested(.readIndex, leader.nextRequestID()))
    #expect(leader.acknowledge(2, through: Self.own.at(1)).appends == [])
    #expect(self.fault(leader) == .entryTooLarge(2))
    #expect(leader.advance(by: 50).appends.first == "2: after T1-N1.1 through 2")
    // Somebody raised the limit.
    let sent = leader.sentAppends[2]!
    let commands = leader.step(.appendResponded(.matched(through: Self.own.at(2)), sent))
    #expect(commands.appends == ["2: after T1-N1.2 through 4"])
    #expect(self.fault(leader) == nil)
  }

  // MARK: Lost data

  /// A heartbeat reaches peer 2, which has nothing any more.
  private func forget(_ leader: inout Fixture) -> [Instruction] {
    leader.advance(by: 50)
    let rejection = AppendOutcome.conflict(rejected: Self.own.at(1), hint: nil)
    return leader.step(.appendResponded(rejection, leader.sent[2]!))
  }

  @Test("A peer that lost what it had confirmed gets nothing and counts for nothing")
  func lostData() {
    var leader = Fixture.leader()
    let forgotten = self.forget(&leader)
    #expect(forgotten.appends == [])
    #expect(self.fault(leader) == .lostData(confirmed: 1))
    #expect(leader.propose().appends == ["3: after T1-N1.1 through 2"])
    leader.replicate(to: 2)
    #expect(leader.engine.committed == Self.own.at(1))
    // Nor does it keep the leader in office.
    leader.advance(by: 400)
    _ = leader.acknowledge(2)
    #expect(!leader.engine.hasQuorumContact)
    _ = leader.acknowledge(3)
    #expect(leader.engine.hasQuorumContact && leader.engine.committed == Self.own.at(2))
    #expect(self.fault(leader)?.description.contains("lost entries through 1") == true)
  }

  @Test("If that is allowed the peer starts over; its earlier responses mean nothing any more")
  func startsOver() {
    var leader = Fixture.leader(configuration: .with { $0.logReversion = .allowed })
    let before = leader.sent[2]!
    let forgotten = self.forget(&leader)
    #expect(forgotten.appends == ["2: after T0-N1.0 through 1"])
    #expect(leader.engine.committed == Self.own.at(1))
    #expect(leader.step(.appendResponded(.matched(through: Self.own.at(1)), before)) == [])
    let rejection = AppendOutcome.conflict(rejected: LeaderID.led(0, by: 1).at(0), hint: nil)
    #expect(
      leader.step(.appendResponded(rejection, leader.sent[2]!)).appends == [
        "2: after start through 1"
      ])
    #expect(leader.acknowledge(2).appends == [])
    #expect(self.fault(leader) == nil)
  }

  @Test("Somebody may let one peer start over, once; only the leader, only if it lost something")
  func startsOverOnce() {
    var leader = Fixture.leader()
    let early = leader.nextRequestID()
    #expect(
      leader.step(.reversionAllowed(2, early)) == [
        .respond(early, .reversionRejected(.nothingLost(2)))
      ])
    _ = self.forget(&leader)
    let requestID = leader.nextRequestID()
    let commands = leader.step(.reversionAllowed(2, requestID))
    #expect(commands.appends == ["2: after T0-N1.0 through 1"])
    #expect(commands.responses == [.reversionAllowed])
    #expect(self.fault(leader) == nil)
    var follower = Fixture.follower()
    let asked = follower.nextRequestID()
    #expect(
      follower.step(.reversionAllowed(2, asked)) == [
        .respond(asked, .reversionRejected(.notLeader))
      ])
  }

  @Test("A rejection that is older than the confirmation is no loss (openraft#1500)")
  func delayedConflict() {
    var leader = Fixture.elected()
    leader.replicate(to: 3)
    let append = leader.sentAppends[2]!
    leader.advance(by: 50)
    // A heartbeat that was sent before peer 2 confirmed anything is rejected late.
    let heartbeat = leader.sent[2]!
    _ = leader.step(.appendResponded(.matched(through: Self.own.at(1)), append))
    let rejection = AppendOutcome.conflict(rejected: Self.own.at(1), hint: nil)
    _ = leader.step(.appendResponded(rejection, heartbeat))
    #expect(self.fault(leader) == nil)
    #expect(leader.propose().appends.contains("2: after T1-N1.1 through 2"))
  }
}
