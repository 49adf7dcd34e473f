import RaftEngine

/// All checkers of a run, and what each of them is shown when something happens.
struct Checkers {
  var electionSafety: ElectionSafety
  var logMatching = LogMatching()
  let leaderCompleteness = LeaderCompleteness()
  var stateMachineSafety = StateMachineSafety()
  let leaderAppendOnly = LeaderAppendOnly()
  let committedNeverLost = CommittedNeverLost()
  var monotonicity: Monotonicity
  let noAppendsDuringTransfer = NoAppendsDuringTransfer()
  let configurationOverlap = ConfigurationOverlap()
  var voteSafety: VoteSafety
  var campaignValidity: CampaignValidity
  let quorumContact = QuorumContact()
  let exclusiveLease = ExclusiveLease()
  var leaseSafety: LeaseSafety
  var clientOracle = ClientOracle()
  let memoryBounds: MemoryBounds
  let progressSafety = ProgressSafety()
  let witnessSafety: WitnessSafety

  init(_ plan: Plan) {
    self.electionSafety = ElectionSafety(rule: plan.rule)
    self.monotonicity = Monotonicity(rule: plan.rule, nodeCount: plan.nodeCount)
    self.voteSafety = VoteSafety(rule: plan.rule, nodeCount: plan.nodeCount)
    self.campaignValidity = CampaignValidity(
      nodeCount: plan.nodeCount, electionTimeout: plan.configuration.electionTimeoutMin,
      timeout: plan.configuration.leaderStickiness)
    self.leaseSafety = LeaseSafety(nodeCount: plan.nodeCount)
    self.witnessSafety = WitnessSafety(witnesses: plan.witnesses)
    self.memoryBounds = MemoryBounds(
      configuration: plan.configuration, nodeCount: plan.nodeCount,
      appendBytesMax: SimulatedEntry.byteCount
        * min(plan.configuration.appendEntriesMax, plan.entriesPerMessage))
  }

  /// An engine has made a step; its commands are not carried out yet.
  mutating func stepped(
    _ node: SimulatedNode, _ input: Input, voteBefore: Vote, at instant: Instant
  ) throws(Finding) {
    let vote = node.engine.vote
    try self.monotonicity.stepped(
      node.id, vote: vote, committed: node.engine.committed, applied: node.engine.applied)
    switch input {
    case .appendReceived(let header, _, _, _):
      if vote == header.vote {
        self.voteSafety.promised(node.id, under: vote, for: header.promise, at: instant)
        self.leaseSafety.promised(node.id, for: header.promise, at: instant)
        if header.promise > 0 {
          self.campaignValidity.receivedLeader(vote, by: node.id, at: instant)
        }
      }
    case .connectionEnded(let peer):
      self.campaignValidity.lost(peer, by: node.id)
    case .voteRequested(let request, _, _):
      if vote != voteBefore, request.transferredFrom != voteBefore || !voteBefore.isCommitted {
        try self.voteSafety.supportedCandidate(node.id, behind: vote, at: instant)
      }
    case .appendResponded(.higherVote(let barring), let sent, _):
      guard vote == voteBefore, let lead = node.engine.lead,
        node.engine.effective?.isVoter(node.id) ?? false,
        lead.progress(of: sent.peer)?.session == sent.session
      else { break }
      try self.campaignValidity.goesOn(vote, rejectedBehind: barring)
    case .preVoteRequested:
      guard vote == voteBefore else {
        throw Finding(
          .promisesKept, "a pre-vote request made node \(node.id) adopt \(vote)")
      }
    case .transferRequested(let request, _):
      try self.voteSafety.tookOver(
        node.id, asked: request, from: voteBefore, to: vote,
        isHeld: vote == voteBefore
          || (request.lastLogID.map { node.disk.holdsDurably($0) } ?? true))
    default:
      if case .electionRequested = input { self.campaignValidity.wanted(node.id) }
      if vote != voteBefore, !vote.isCommitted, vote.leader.node == node.id {
        try self.voteSafety.supportedCandidate(node.id, behind: vote, at: instant)
      }
    }
    if vote != voteBefore, vote.leader.node == node.id, case .campaigning = node.engine.role {
      try self.campaigned(node, because: input)
    }
    let entryCount = node.engine.log.purged.nextIndex.distance(to: node.engine.log.last.nextIndex)
    let io = node.engine.io
    if case .readRequested(let options, _) = input { node.noteRead(options, at: instant) }
    try self.memoryBounds.check(
      node.cachedStatus.load,
      .init(
        entryCount: entryCount, requestCount: node.requestCount,
        writeCount: Int(io.submitted - io.flushed), readCount: node.readDeadlines.count),
      node: node.id)
  }

  /// A node stands for election.
  private mutating func campaigned(_ node: SimulatedNode, because input: Input) throws(Finding) {
    let requestsQuorum =
      switch input {
      case .elapsed, .electionRequested, .preVoteResponded: true
      default: false
      }
    try self.campaignValidity.campaigned(
      node.id, for: node.engine.vote,
      asked: requestsQuorum && node.engine.switches.contains(.preVote) ? node.engine.effective : nil
    )
  }

  /// A node says whether it would vote for a candidate.
  mutating func preVoted(
    _ node: SimulatedNode, _ request: VoteRequest, _ isGranted: Bool, at instant: Instant
  ) throws(Finding) {
    guard isGranted else { return }
    guard !node.engine.hasQuorumContact, request.lastLogID.isAtLeast(node.engine.log.last) else {
      throw Finding(
        .promisesKept, "node \(node.id) would vote as it must not, for \(request): \(node.summary)")
    }
    try self.voteSafety.supportedCandidate(node.id, behind: request.vote, at: instant)
    try self.campaignValidity.granted(
      request.vote, by: node.id, behind: node.engine.vote, at: instant)
  }

  /// A leader, if the node still is one, has taken note of a peer's response.
  func responded(
    _ node: SimulatedNode, by peer: SimulatedNode, among nodes: [SimulatedNode], at now: Int64
  ) throws(Finding) {
    try self.leaseSafety.responded(node, among: nodes, at: now)
    guard let lead = node.engine.lead,
      let progress = lead.progress(of: peer.id)
    else { return }
    if case .lostData(let confirmed)? = progress.fault {
      try self.progressSafety.missing(
        confirmed, at: peer.id, by: node.engine.vote.leader, hasLost: peer.hasBeenEmptied)
    }
    guard node.engine.effective?.member(peer.id) != nil,
      let known = progress.matched.flatMap({ node.engine.log.logID(at: $0) })
    else { return }
    try self.holds(peer, known, for: node.engine.vote.leader, in: progress.incarnation)
  }

  /// A leader asks a peer that has all of its log to take over.
  func asksToTakeOver(
    _ request: TransferRequest, _ target: SimulatedNode, by node: SimulatedNode
  ) throws(Finding) {
    guard let lead = node.engine.lead, let last = request.lastLogID else { return }
    try self.holds(
      target, last, for: request.from.leader, in: lead.progress(of: target.id)?.incarnation)
  }

  /// The disk may be lost since the peer responded; what it held then counts.
  private func holds(
    _ peer: SimulatedNode, _ known: LogID, for leader: LeaderID, in run: Incarnation?
  ) throws(Finding) {
    let disk = peer.disk(of: run)
    try self.progressSafety.responded(
      by: peer.id, to: leader, known: known, isHeld: disk?.holdsDurably(known) ?? false,
      vote: disk?.durable.vote)
  }

  /// A node begins to lead.
  mutating func elected(
    _ node: SimulatedNode, among nodes: [SimulatedNode], _ history: CommittedHistory,
    at now: Int64
  ) throws(Finding) {
    let leader = node.engine.vote.leader
    try self.witnessSafety.elected(leader)
    try self.exclusiveLease.elected(node, among: nodes, at: now)
    try self.electionSafety.elected(leader, node: node.id, run: node.run)
    if let membership = node.engine.effective {
      func vote(of id: NodeID) -> Vote? {
        let voter = nodes[Int(id.rawValue) - 1]
        return voter.hasBeenEmptied ? nil : voter.disk.durable.vote ?? .initial
      }
      try self.electionSafety.chosen(leader, by: membership, vote: vote)
      try self.electionSafety.vouched(for: leader, by: membership, vote: vote)
    }
    try self.leaderCompleteness.elected(leader, log: node.disk.readable.log, history)
    self.voteSafety.elected(node.id)
  }

  /// A node commits everything through this position, for the first time in the cluster.
  func committed(
    _ logID: LogID, by node: SimulatedNode, among nodes: [SimulatedNode]
  ) throws(Finding) {
    let state = node.engine.membership
    try self.committedNeverLost.committed(
      logID,
      memberships: [state.effective.membership, state.committed.membership].compactMap(\.self)
    ) { id, run in nodes[Int(id.rawValue) - 1].disk(of: run)?.holdsDurably(logID) ?? false
    }
    try self.witnessSafety.committed(
      logID, holders: nodes.filter { $0.disk.holdsDurably(logID) }.map(\.id))
    for other in nodes where other.leads && other.id != node.id {
      try self.leaderCompleteness.committed(
        logID, by: node.engine.vote.leader, while: other.engine.vote.leader,
        log: other.disk.readable.log)
    }
  }

  /// A node lost its disk.
  mutating func lostDisk(_ node: NodeID) {
    self.voteSafety.lostDisk(node)
    self.leaseSafety.emptied(node)
  }

  /// A node starts with what its disk holds; its clock may have jumped.
  mutating func started(_ node: SimulatedNode, clockBefore: Instant, at now: Int64) throws(Finding)
  {
    self.monotonicity.started(
      node.id, vote: node.engine.vote, committed: node.engine.committed,
      applied: node.engine.applied)
    self.campaignValidity.started(node.id)
    let clock = node.clock.instant(at: now)
    let longest = LeaseSafety.longest(of: node)
    self.leaseSafety.started(node.id, clock: clock, clockBefore: clockBefore, longest: longest)
    try self.voteSafety.started(
      node.id, vote: node.engine.vote, clock: clock, clockBefore: clockBefore, longest: longest)
  }
}
