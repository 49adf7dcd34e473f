import RaftEngine

/// An engine in a known state, reached by inputs that a real node could have had.
struct Fixture {
  var engine: Engine
  /// Milliseconds since the node started; far behind the promise that a starting node keeps.
  var time: Int64 = 1000
  /// The newest append or heartbeat to each peer.
  var sent: [NodeID: SentRequest] = [:]
  /// The newest append to each peer.
  var sentAppends: [NodeID: SentRequest] = [:]
  private(set) var requestIDs: UInt64 = 0
  /// Whether the engine is notified at once of how much its appends carry.
  var sizesAppends = true

  /// A node with this log; its first entry is the membership, and everything is durable.
  static func follower(
    _ id: NodeID = 1, of membership: Membership = .voters(1, 2, 3), vote: Vote? = nil,
    log: [LeaderID] = [.led(0, by: 1)], committed: LogIndex? = 0, purged: LogIndex? = nil,
    configuration: EngineConfiguration = .withoutPreVote
  ) -> Fixture {
    var recovered = Engine.Recovered()
    recovered.cluster = .test
    recovered.vote = vote ?? log.last.map { Vote(leader: $0, isCommitted: $0.node != id) }
    recovered.log = .init(log)
    if let first = log.first {
      let logged = LoggedMembership(
        logID: LogID(leader: first, index: 0), membership: membership)
      recovered.membership = MembershipState(
        committed: committed == nil ? .none : logged, effective: logged)
    }
    recovered.committed = committed.map { LogID(leader: log[Int($0.rawValue)], index: $0) }
    recovered.applied = recovered.committed
    if let purged {
      recovered.snapshot = LogID(leader: log[Int(purged.rawValue)], index: purged)
      recovered.log.purge(through: recovered.snapshot!)
    }
    return Fixture(id, recovered, configuration)
  }

  /// A node that knows nothing.
  static func fresh(_ id: NodeID = 1, configuration: EngineConfiguration = .withoutPreVote)
    -> Fixture
  {
    Fixture(id, .init(), configuration)
  }

  /// A candidate of the round after its log's last, whose own vote is durable.
  static func candidate(
    _ id: NodeID = 1, of membership: Membership = .voters(1, 2, 3), vote: Vote? = nil,
    log: [LeaderID] = [.led(0, by: 1)], committed: LogIndex? = 0, purged: LogIndex? = nil,
    configuration: EngineConfiguration = .withoutPreVote
  ) -> Fixture {
    var fixture = Fixture.follower(
      id, of: membership, vote: vote, log: log, committed: committed, purged: purged,
      configuration: configuration)
    _ = fixture.step(.electionRequested)
    _ = fixture.flush()
    return fixture
  }

  /// A leader of the round after its log's last, elected by all; nothing of its own is durable or
  /// acknowledged yet.
  static func elected(
    _ id: NodeID = 1, of membership: Membership = .voters(1, 2, 3),
    log: [LeaderID] = [.led(0, by: 1)], committed: LogIndex? = 0, purged: LogIndex? = nil,
    configuration: EngineConfiguration = .withoutPreVote
  ) -> Fixture {
    var fixture = Fixture.candidate(
      id, of: membership, log: log, committed: committed, purged: purged,
      configuration: configuration)
    for voter in membership.voters where voter != id && !fixture.engine.isLeader {
      _ = fixture.grant(voter)
    }
    return fixture
  }

  /// A leader whose first entry is durable, acknowledged by all, committed and applied.
  static func leader(
    _ id: NodeID = 1, of membership: Membership = .voters(1, 2, 3),
    log: [LeaderID] = [.led(0, by: 1)], configuration: EngineConfiguration = .withoutPreVote
  ) -> Fixture {
    var fixture = Fixture.elected(id, of: membership, log: log, configuration: configuration)
    _ = fixture.flush()
    for member in membership.members where member.id != id {
      _ = fixture.acknowledge(member.id)
    }
    _ = fixture.step(.applied(through: fixture.engine.committed!))
    return fixture
  }

  init(
    _ id: NodeID, _ recovered: Engine.Recovered,
    _ configuration: EngineConfiguration = .withoutPreVote
  ) {
    self.engine = Engine(
      id: id, configuration: configuration, recovered: recovered, seed: 1,
      at: Instant(nanoseconds: 0))
    _ = self.drain()
  }

  // MARK: Subcommands

  var now: Instant { Instant(nanoseconds: self.time * milliseconds) }

  /// One input and everything that comes out.
  mutating func step(_ input: Input) -> [Instruction] {
    self.engine.step(input, at: self.now)
    return self.drain()
  }

  /// Lets this many milliseconds pass, and fires the timers that are due.
  @discardableResult
  mutating func advance(by duration: Int64) -> [Instruction] {
    self.time += duration
    return self.step(.elapsed)
  }

  /// What left carries all that it might; if its size was not known, no bytes to speak of.
  private mutating func size(_ commands: [Instruction]) -> [Instruction] {
    guard self.sizesAppends else { return [] }
    for command in commands {
      guard case .sendAppend(let peer, let through, _, _, isSized: false) = command,
        let sent = self.sent[peer]
      else { continue }
      self.engine.step(.appendSent(through: through, byteCount: 0, sent), at: self.now)
    }
    return self.engine.instructions.isEmpty ? [] : self.drain()
  }

  private mutating func drain() -> [Instruction] {
    var commands: [Instruction] = []
    self.engine.instructions.drain(into: &commands)
    for command in commands {
      switch command {
      case .sendAppend(let peer, _, let message, let header, _),
        .sendHeartbeat(let peer, let message, let header),
        .sendCommitNotice(let peer, let message, let header):
        self.sent[peer] = SentRequest(
          peer: peer, session: header.session, message: message, at: self.now,
          promise: header.promise)
        if case .sendAppend = command { self.sentAppends[peer] = self.sent[peer] }
      case .sendSnapshot(let peer, _, let session, let message):
        self.sent[peer] = SentRequest(peer: peer, session: session, message: message, at: self.now)
      default: break
      }
    }
    return commands + self.size(commands)
  }

  /// Everything written so far is durable.
  mutating func flush() -> [Instruction] { self.flush(through: self.engine.io.submitted) }

  mutating func flush(through sequence: UInt64, logID: LogID? = nil) -> [Instruction] {
    self.step(
      .flushed(
        IOID(
          sequence: sequence, vote: self.engine.vote,
          logID: logID ?? self.engine.log.last)))
  }

  /// The peer has everything, durably, and says so in response to the newest message to it.
  mutating func acknowledge(_ peer: NodeID) -> [Instruction] {
    self.acknowledge(peer, through: self.engine.log.last)
  }

  mutating func acknowledge(_ peer: NodeID, through logID: LogID?) -> [Instruction] {
    guard let sent = self.sent[peer] else { preconditionFailure("nothing sent to \(peer)") }
    return self.step(.appendResponded(.matched(through: logID), sent))
  }

  /// Makes the leader's log durable on itself, and then on each of these peers.
  mutating func replicate(to peers: NodeID...) {
    _ = self.flush()
    for peer in peers { _ = self.acknowledge(peer) }
  }

  mutating func grant(_ voter: NodeID) -> [Instruction] {
    self.step(
      .voteResponded(
        VoteResponse(vote: self.engine.vote, isGranted: true, lastLogID: nil), from: voter,
        under: self.engine.vote))
  }

  mutating func propose(_ count: Int = 1) -> [Instruction] {
    self.step(.proposed(count: count, byteCount: count, timestamp: .epoch))
  }

  mutating func nextRequestID() -> RequestID {
    self.requestIDs += 1
    return RequestID(self.requestIDs)
  }

  /// The number of a write, counted from the next one.
  func io(_ offset: UInt64, _ vote: Vote, _ logID: LogID?) -> IOID {
    IOID(sequence: self.engine.io.submitted + offset, vote: vote, logID: logID)
  }

  /// An append from a leader.
  mutating func append(
    _ runs: [EntryRun], after previous: LogID?, under leader: LeaderID,
    committed: LogID? = nil, promise: Int64 = 0
  ) -> [Instruction] {
    let header = AppendHeader(
      vote: Vote(leader: leader, isCommitted: true), previous: previous, committed: committed,
      promise: promise, session: 1)
    return self.step(
      .appendReceived(
        header, runs, from: Sender(node: leader.node, cluster: .test), self.nextRequestID()))
  }

  mutating func offer(_ meta: SnapshotMeta, under leader: LeaderID) -> [Instruction] {
    let sender = Sender(node: leader.node, cluster: .test)
    return self.step(.snapshotOffered(leader.chosen, meta, from: sender, self.nextRequestID()))
  }

  mutating func askVote(
    _ candidate: LeaderID, last: LogID?, transferredFrom: Vote? = nil
  ) -> [Instruction] {
    let request = VoteRequest(
      vote: Vote(leader: candidate, isCommitted: false), lastLogID: last,
      transferredFrom: transferredFrom)
    return self.step(
      .voteRequested(
        request, from: Sender(node: candidate.node, cluster: .test), self.nextRequestID()))
  }

  mutating func change(_ change: MembershipChange, retaining: Bool = false) -> [Instruction] {
    self.step(
      .membershipChangeRequested(
        change, retainingRemoved: retaining, timestamp: .epoch, self.nextRequestID()))
  }
}

extension LeaderID {
  static func led(_ term: UInt64, by node: UInt64) -> LeaderID {
    LeaderID(term: Term(term), node: NodeID(node))
  }

  func at(_ index: LogIndex) -> LogID { LogID(leader: self, index: index) }

  var chosen: Vote { Vote(leader: self, isCommitted: true) }

  var standing: Vote { Vote(leader: self, isCommitted: false) }

  /// Entries of this leadership.
  func run(
    _ indices: ClosedRange<LogIndex>, kind: EntryKind = .command, membership: Membership? = nil
  ) -> EntryRun {
    EntryRun(
      leader: self, first: indices.lowerBound,
      count: indices.lowerBound.distance(to: indices.upperBound) + 1,
      byteCount: kind == .command
        ? indices.lowerBound.distance(to: indices.upperBound) + 1 : 0,
      kind: kind, timestamp: .epoch, membership: membership)
  }
}

extension LogIDList {
  /// The log in which each entry was written by the leadership at its index.
  init(_ leaders: [LeaderID]) {
    self.init()
    for (index, leader) in leaders.enumerated() {
      let index = LogIndex(UInt64(index))
      self.append(leader, from: index, through: index)
    }
  }

  var leaders: [LeaderID] {
    guard let last = self.last, last.index >= self.first else { return [] }
    return (self.first...last.index).map { self.leader(at: $0)! }
  }
}

extension Membership {
  static func voters(_ ids: NodeID..., learners: [NodeID] = []) -> Membership {
    .joint([ids], learners: learners)
  }

  static func joint(
    _ configurations: [[NodeID]], learners: [NodeID] = [], leaving: LeavingRule = .retain
  ) -> Membership {
    let ids = Set(configurations.joined()).union(learners).sorted()
    let members = ids.map { Member(id: $0, address: "node-\($0)") }
    do {
      return try Membership(
        configurations: configurations, members: members, leavingRule: leaving,
        terms: .init(cluster: .test))
    } catch {
      preconditionFailure("\(error)")
    }
  }
}

extension ClusterID {
  static let test = ClusterID(high: 1, low: 2)
}

extension [Instruction] {
  /// The appends among the commands: to whom, what precedes, through where.
  var appends: [String] {
    self.compactMap { command in
      guard case .sendAppend(let peer, let through, _, let header, _) = command else { return nil }
      let previous = header.previous.map(String.init(describing:)) ?? "start"
      return "\(peer): after \(previous) through \(through)"
    }
  }

  /// The receivers of the heartbeats among the commands.
  var heartbeats: [NodeID] {
    self.compactMap { if case .sendHeartbeat(let peer, _, _) = $0 { peer } else { nil } }
  }

  var responses: [Response] {
    self.compactMap { command in
      guard case .respond(_, let response) = command else { return nil }
      return response
    }
  }
}

extension [Response] {
  /// The first response, if it is one to a vote request.
  var firstVote: VoteResponse? {
    if case .vote(let response)? = self.first { response } else { nil }
  }
}

extension EngineConfiguration {
  /// The defaults, but that a node stands at once; pre-votes have tests of their own.
  static let withoutPreVote = EngineConfiguration.with { _ in }

  /// ``withoutPreVote`` with some settings changed.
  static func with(_ change: (inout EngineConfiguration) -> Void) -> EngineConfiguration {
    var configuration = EngineConfiguration()
    configuration.isPreVoteEnabled = false
    change(&configuration)
    return configuration
  }
}

extension ReadOptions {
  static let readIndex = ReadOptions(ageMax: nil, requestsQuorum: true, timeout: 300 * milliseconds)
  static let lease = ReadOptions(ageMax: .max, requestsQuorum: true, timeout: 300 * milliseconds)
}

/// Nanoseconds in a millisecond.
let milliseconds: Int64 = 1_000_000
