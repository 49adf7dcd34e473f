import RaftEngine
import Testing

/// Node 1 of three follows node 2, whose last message came just now.
///
/// The promise is 300 ms, the election timeout 1.5 to 3 s, the heartbeat's interval 100 ms.
@Suite("Ended connections")
struct ConnectionTests {
  private static let leader = LeaderID.led(1, by: 2)

  private static let slow: EngineConfiguration = {
    var configuration = EngineConfiguration()
    configuration.heartbeatInterval = 100 * milliseconds
    configuration.promise = 300 * milliseconds
    configuration.leaderStickiness = 1500 * milliseconds
    configuration.electionTimeoutMin = 1500 * milliseconds
    configuration.electionTimeoutMax = 3000 * milliseconds
    return configuration
  }()

  private static func follower(
    of membership: Membership = .voters(1, 2, 3),
    configuration: EngineConfiguration = ConnectionTests.slow
  ) -> Fixture {
    var follower = Fixture.follower(of: membership, configuration: configuration)
    follower.time += 3000
    follower.receive()
    return follower
  }

  @Test("A follower asks for pre-votes when its promise ends, and a little later at most")
  func asksEarly() {
    var follower = Self.follower()
    #expect(follower.wait >= 1500)
    #expect(follower.step(.connectionEnded(with: 2)) == [])
    #expect((300..<400).contains(follower.wait))
    #expect(follower.advance(by: 299) == [])
    let commands = follower.advance(by: 101)
    #expect(commands.count == 2)
    #expect(commands.allSatisfy { if case .requestPreVote = $0 { true } else { false } })
  }

  @Test("A promise that is over, or one that was given for longer, counts as it is")
  func countsPromise() {
    var late = Self.follower()
    late.time += 1000
    _ = late.step(.connectionEnded(with: 2))
    #expect((0..<100).contains(late.wait))

    var bound = Self.follower()
    bound.receive(promise: 2000)
    bound.receive(promise: 300)
    _ = bound.step(.connectionEnded(with: 2))
    #expect((1500..<3000).contains(bound.wait))
    #expect(bound.advance(by: 1999) == [])
  }

  @Test("A message from the leader voids the hint; a probe does not")
  func voided() {
    var follower = Self.follower()
    _ = follower.step(.connectionEnded(with: 2))
    follower.receive(promise: 0)
    #expect((300..<400).contains(follower.wait))
    follower.receive()
    #expect((1500..<3000).contains(follower.wait))
  }

  @Test("Connections with others than the leader mean nothing")
  func others() {
    var follower = Self.follower()
    let before = follower.engine
    #expect(follower.step(.connectionEnded(with: 3)) == [])
    #expect(follower.engine == before)

    var leader = Fixture.leader(configuration: Self.slow.withoutPreVote)
    let leading = leader.engine
    for peer in [1, 2] as [NodeID] { #expect(leader.step(.connectionEnded(with: peer)) == []) }
    #expect(leader.engine == leading)

    var candidate = Fixture.candidate(configuration: Self.slow.withoutPreVote)
    let campaigning = candidate.engine
    for peer in [1, 2] as [NodeID] { #expect(candidate.step(.connectionEnded(with: peer)) == []) }
    #expect(candidate.engine == campaigning)
  }

  @Test("Rejected, it asks again soon, then ever later; more hints change nothing")
  func asksAgain() {
    var follower = Self.follower()
    _ = follower.step(.connectionEnded(with: 2))
    follower.time += 400
    for pause in [100, 200, 400, 800] as [Int64] {
      let asked = follower.step(.elapsed).count
      #expect(asked == 2)
      for _ in 1...3 { #expect(follower.step(.connectionEnded(with: 2)) == []) }
      #expect((pause..<2 * pause).contains(follower.wait))
      follower.time += 2 * pause
    }
    #expect(follower.step(.elapsed).count == 2)
    _ = follower.step(.connectionEnded(with: 2))
    #expect((1500..<3000).contains(follower.wait))
  }

  @Test("Votes that split are tried again soon; a vote for another gives it the whole timeout")
  func splitVotes() {
    var follower = Self.follower()
    _ = follower.step(.connectionEnded(with: 2))
    follower.advance(by: 400)
    let asked = LeaderID.led(2, by: 1).standing
    let granted = VoteResponse(vote: Self.leader.chosen, isGranted: true, lastLogID: nil)
    _ = follower.step(.preVoteResponded(granted, from: 3, under: asked))
    #expect(follower.engine.serverState == .candidate)
    #expect((200..<400).contains(follower.wait))
    _ = follower.askVote(.led(3, by: 3), last: follower.engine.log.last)
    #expect(follower.engine.vote == LeaderID.led(3, by: 3).standing)
    #expect((1500..<3000).contains(follower.wait))
  }

  @Test("A node that lets others stand first, or would not ask first, does not hurry")
  func unhurried() {
    var reluctant = Self.slow
    reluctant.electionPriority = .reluctant
    var never = Self.slow
    never.electionPriority = .never
    var unelected = Self.slow
    unelected.isElectionEnabled = false
    var timeless = Self.slow
    timeless.isTickEnabled = false
    let configurations = [reluctant, never, unelected, timeless, Self.slow.withoutPreVote]
    for configuration in configurations {
      var follower = Self.follower(configuration: configuration)
      let due = follower.engine.deadline
      #expect(follower.step(.connectionEnded(with: 2)) == [])
      #expect(follower.engine.deadline == due)
    }
    var short = Self.follower()
    _ = short.step(.shortageChanged(isShort: true))
    _ = short.step(.connectionEnded(with: 2))
    #expect(short.wait >= 4500)
  }

  @Test("It does not hurry any more once it would not ask first, or is short of space")
  func slowsDown() {
    var follower = Self.follower()
    _ = follower.step(.connectionEnded(with: 2))
    _ = follower.step(.switched([.tick, .heartbeat, .election]))
    #expect(follower.wait >= 1500)

    var short = Self.follower()
    _ = short.step(.connectionEnded(with: 2))
    _ = short.step(.shortageChanged(isShort: true))
    #expect(short.wait >= 4500)
  }

  @Test("A learner and a witness do not campaign")
  func withoutCandidacy() {
    var witnessing = Self.slow
    witnessing.role = .witness
    for (membership, configuration) in [
      (.voters(2, 3, learners: [1]), Self.slow),
      (.withWitness(1, voters: [1, 2, 3]), witnessing),
    ] as [(Membership, EngineConfiguration)] {
      var member = Self.follower(of: membership, configuration: configuration)
      #expect(member.step(.connectionEnded(with: 2)) == [])
      #expect(member.advance(by: 10_000) == [])
    }
  }

  // MARK: Who is asked

  @Test("While it follows a leader that it does not miss, a voter consents to no other candidate")
  func rejects() {
    var follower = Self.follower()
    for (wait, isGranted) in [(299, false), (1, false), (1199, false), (1, true)]
      as [(Int64, Bool)]
    {
      follower.time += wait
      #expect(follower.consents(to: 3) == isGranted)
    }
  }

  @Test("It consents when its own connection to the leader ended, and its promise is over")
  func consents() {
    var follower = Self.follower()
    _ = follower.step(.connectionEnded(with: 2))
    follower.time += 299
    #expect(follower.consents(to: 3) == false)
    follower.time += 1
    #expect(follower.consents(to: 3) == true)
    follower.receive()
    follower.time += 300
    #expect(follower.consents(to: 3) == false)
  }

  @Test("It consents to the leader itself, which may have started anew")
  func consentsToLeader() {
    var follower = Self.follower()
    #expect(follower.consents(to: 2) == true)
  }
}

extension EngineConfiguration {
  fileprivate var withoutPreVote: EngineConfiguration {
    var configuration = self
    configuration.isPreVoteEnabled = false
    return configuration
  }
}

extension Fixture {
  /// How many milliseconds pass before time alone changes something.
  fileprivate var wait: Int64 {
    self.now.nanoseconds(to: self.engine.deadline) / milliseconds
  }

  /// Receives a heartbeat from node 2, the leader.
  fileprivate mutating func receive(promise: Int64 = 300) {
    _ = self.append([], after: nil, under: .led(1, by: 2), promise: promise * milliseconds)
  }

  /// Whether the node would vote for this candidate of a later round.
  fileprivate mutating func consents(to candidate: UInt64) -> Bool {
    let request = VoteRequest(
      vote: LeaderID.led(9, by: candidate).standing, lastLogID: self.engine.log.last)
    let sender = Sender(node: NodeID(candidate), cluster: .test)
    let responses = self.step(.preVoteRequested(request, from: sender, self.nextRequestID()))
      .responses
    return responses.firstVote?.isGranted ?? false
  }
}
