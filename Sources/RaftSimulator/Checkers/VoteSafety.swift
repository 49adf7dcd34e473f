import RaftEngine

/// Checks that a node keeps its word: votes and acknowledged entries are durable before it sends
/// them, it never contradicts an earlier vote, and while it has promised a leader to wait, it
/// neither votes for another node nor campaigns.
struct VoteSafety: Hashable {
  private struct Promise: Hashable {
    let vote: Vote
    var until: Instant
  }

  /// What one node has promised.
  private struct NodeState: Hashable {
    /// The last vote under which the node spoke.
    var spoken = Vote.initial
    /// To whom it promised to wait, under that leader's vote, and until when by its own clock; the
    /// newest one at the end.
    var promises: [Promise] = []

    var holder: NodeID? { self.promises.last?.vote.leader.node }
    var until: Instant { self.promises.map(\.until).max() ?? Instant(nanoseconds: .min) }
  }

  let rule: LeadershipRule
  private var given: [NodeState]

  init(rule: LeadershipRule, nodeCount: Int) {
    self.rule = rule
    self.given = Array(repeating: NodeState(), count: nodeCount)
  }

  /// Something that rests on this vote leaves a node whose disk holds that one.
  mutating func sentMessage(_ node: NodeID, under vote: Vote, durable: Vote?) throws(Finding) {
    guard self.rule.allows(durable ?? .initial, after: vote) else {
      throw Finding(
        .promisesKept,
        "node \(node) speaks under \(vote) and has \(durable ?? .initial) on its disk")
    }
    let index = Int(node.rawValue) - 1
    if self.rule.allows(vote, after: self.given[index].spoken) { self.given[index].spoken = vote }
  }

  /// A node confirms to a leader that it has everything through this position.
  func confirms(
    _ node: NodeID, through logID: LogID?, vote: Vote, durable: Vote?, isHeld: Bool
  ) throws(Finding) {
    guard durable == vote else {
      throw Finding(
        .promisesKept,
        "node \(node) confirms under \(vote) and has \(durable ?? .initial) on its disk")
    }
    guard isHeld else {
      throw Finding(
        .promisesKept,
        "node \(node) confirms \(logID.map(String.init(describing:)) ?? "-") and may lose it")
    }
  }

  /// A node starts: it remembers every vote under which it spoke, and its clock may show anything.
  ///
  /// - Parameter longest: How long it waits after any start. Of a longer promise than its
  ///   memberships allow it can know nothing; no leader counts on one.
  mutating func started(
    _ node: NodeID, vote: Vote, clock: Instant, clockBefore: Instant, longest: Int64
  ) throws(Finding) {
    let index = Int(node.rawValue) - 1
    guard self.rule.allows(vote, after: self.given[index].spoken) else {
      throw Finding(
        .promisesKept,
        "node \(node) starts with \(vote), after it spoke under \(self.given[index].spoken)")
    }
    // A promise to a leader whose vote is not on the disk was never sent.
    self.given[index].promises.removeAll { !self.rule.allows(vote, after: $0.vote) }
    for number in self.given[index].promises.indices {
      let rest = clockBefore.nanoseconds(to: self.given[index].promises[number].until)
      self.given[index].promises[number].until =
        clock.advanced(byNanoseconds: max(0, min(rest, longest)))
    }
  }

  /// A node lost its disk, and with it the memory of what it said; no vote of its next incarnation
  /// counts where those of the former one did.
  mutating func lostDisk(_ node: NodeID) {
    self.given[Int(node.rawValue) - 1] = NodeState()
  }

  /// A node accepted an append under this leader's vote that asks for this promise.
  mutating func promised(_ node: NodeID, under vote: Vote, for duration: Int64, at now: Instant) {
    guard duration > 0 else { return }
    let index = Int(node.rawValue) - 1
    var until = now.advanced(byNanoseconds: duration)
    self.given[index].promises.removeAll { promise in
      if promise.vote == vote { until = max(until, promise.until) }
      return promise.vote == vote || promise.until <= now
    }
    self.given[index].promises.append(Promise(vote: vote, until: until))
  }

  /// A quorum chose the node: it is bound to nobody.
  mutating func elected(_ node: NodeID) {
    self.given[Int(node.rawValue) - 1].promises = []
  }

  /// A node was asked to take over: only the leader behind which it stands may ask it, and only it,
  /// and only if its disk holds all of the leader's log.
  ///
  /// The request releases the node from its promise, even if it then loses power before it sends
  /// anything.
  mutating func tookOver(
    _ node: NodeID, asked request: TransferRequest, from before: Vote, to vote: Vote,
    isHeld: Bool
  ) throws(Finding) {
    guard vote != before else { return }
    guard request.to == node, request.from == before, before.isCommitted, isHeld else {
      throw Finding(
        .promisesKept, "node \(node) holds \(vote), not \(before), because of \(request)")
    }
    self.given[Int(node.rawValue) - 1].promises = []
  }

  /// A node takes the side of a candidate, itself perhaps, in no transfer that its leader asked
  /// for.
  func supportedCandidate(_ node: NodeID, behind vote: Vote, at now: Instant) throws(Finding) {
    let given = self.given[Int(node.rawValue) - 1]
    guard now < given.until, given.holder != vote.leader.node else { return }
    throw Finding(
      .promisesKept,
      """
      node \(node) holds \(vote) at \(now) of its clock and promised \
      \(given.holder.map { "node \($0)" } ?? "a leader") to wait until \(given.until)
      """)
  }
}
