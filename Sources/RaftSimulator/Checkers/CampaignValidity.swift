import RaftEngine

/// Checks that a node campaigns only with reason: its term is above all terms that it rejected, and
/// with pre-vote, a quorum of the voters granted its last pre-vote request (§9.6).
///
/// No node grants a pre-vote while it has a live leader, and no node repeats its requests too fast.
struct CampaignValidity: Hashable {
  /// The pre-votes that a node was granted for one term.
  private struct Round: Hashable {
    let vote: Vote
    var granted: Set<NodeID>
  }

  private struct LeaderMessage: Hashable {
    let vote: Vote
    let receivedAt: Instant
  }

  private struct PreVotes: Hashable {
    var count: Int64 = 0
    let first: Instant
    var last: Instant
  }

  private struct Candidate: Hashable {
    var rounds: [Round] = []
    /// The vote for which the node asked last whether it could win.
    var preVote: Vote?
    /// The highest round in which the node rejected somebody in its current run.
    var rejected: Term = 0
    /// The leader whose message arrived last, and when; `nil` once its connection has ended.
    var leader: LeaderMessage?
    /// The pre-vote rounds since the last message of a leader, or since an operator asked for an
    /// election: their count, and the times of the first and the last.
    var preVotes: PreVotes?
  }

  private var candidates: [Candidate]
  /// The shortest election timeout, in nanoseconds.
  private let electionTimeout: Int64
  /// How long a node considers its leader alive after a message, in nanoseconds.
  private let timeout: Int64

  init(nodeCount: Int, electionTimeout: Int64, timeout: Int64) {
    self.candidates = Array(repeating: Candidate(), count: nodeCount)
    self.electionTimeout = electionTimeout
    self.timeout = timeout
  }

  /// A node took a message of its leader that asks for a promise.
  mutating func receivedLeader(_ leader: Vote, by node: NodeID, at now: Instant) {
    self.candidates[Int(node.rawValue) - 1].leader = LeaderMessage(vote: leader, receivedAt: now)
    self.candidates[Int(node.rawValue) - 1].preVotes = nil
  }

  /// An operator wants a node to stand.
  mutating func wanted(_ node: NodeID) {
    self.candidates[Int(node.rawValue) - 1].preVotes = nil
  }

  /// A node's connection with a peer ended.
  mutating func lost(_ peer: NodeID, by node: NodeID) {
    let index = Int(node.rawValue) - 1
    guard self.candidates[index].leader?.vote.leader.node == peer else { return }
    self.candidates[index].leader = nil
  }

  /// A node asks a voter whether it could win with this vote; it asks all at the same time.
  ///
  /// Three rounds may follow quickly, as when a leader's connection ends after an operator's
  /// request; later ones must be an election timeout apart.
  mutating func asked(_ vote: Vote, at now: Instant) throws(Finding) {
    let index = Int(vote.leader.node.rawValue) - 1
    self.candidates[index].preVote = vote
    var requests = self.candidates[index].preVotes ?? PreVotes(first: now, last: now)
    if requests.count == 0 || requests.last != now { requests.count += 1 }
    requests.last = now
    self.candidates[index].preVotes = requests
    let span = requests.first.nanoseconds(to: now)
    guard requests.count > 3 + span / self.electionTimeout else { return }
    throw Finding(
      .candidacies,
      "node \(vote.leader.node) asked \(requests.count) times within \(span / milliseconds) ms")
  }

  /// A voter that stands behind a vote says that it would vote for another.
  mutating func granted(
    _ vote: Vote, by voter: NodeID, behind own: Vote, at now: Instant
  ) throws(Finding) {
    if let leader = self.candidates[Int(voter.rawValue) - 1].leader, leader.vote == own,
      leader.vote.leader.node != vote.leader.node,
      leader.receivedAt.nanoseconds(to: now) < self.timeout
    {
      throw Finding(
        .candidacies,
        "node \(voter) would vote for \(vote), and heard \(own) at \(leader.receivedAt)")
    }
    let index = Int(vote.leader.node.rawValue) - 1
    if let known = self.candidates[index].rounds.firstIndex(where: { $0.vote == vote }) {
      self.candidates[index].rounds[known].granted.insert(voter)
    } else {
      self.candidates[index].rounds.append(Round(vote: vote, granted: [voter]))
    }
  }

  /// A node rejects a candidate of this round.
  mutating func rejected(_ term: Term, by node: NodeID) {
    let index = Int(node.rawValue) - 1
    self.candidates[index].rejected = max(self.candidates[index].rejected, term)
  }

  /// A node starts; what it asked and rejected it does not remember.
  mutating func started(_ node: NodeID) {
    let index = Int(node.rawValue) - 1
    self.candidates[index] = Candidate(rounds: self.candidates[index].rounds)
  }

  /// A leader goes on although a member rejected it behind this vote.
  ///
  /// A node that voted for another candidate of the leader's term cannot follow in that term. Only
  /// a new term frees it, so a leader that is a voter must campaign again.
  func goesOn(_ leadership: Vote, rejectedBehind vote: Vote) throws(Finding) {
    guard vote.term == leadership.term, vote.leader != leadership.leader, !vote.isCommitted
    else { return }
    throw Finding(.candidacies, "\(leadership) goes on, although \(vote) bars a member")
  }

  /// A node stands for election.
  ///
  /// - Parameter asked: The membership whose voters it had to ask first; `nil` if it had not to.
  mutating func campaigned(_ node: NodeID, for vote: Vote, asked: Membership?) throws(Finding) {
    let index = Int(node.rawValue) - 1
    guard vote.term > self.candidates[index].rejected else {
      throw Finding(
        .candidacies,
        "node \(node) campaigns for \(vote), and rejected term \(self.candidates[index].rejected)")
    }
    // It may have rejected others since it asked, and stand above them.
    let request = self.candidates[index].preVote
    self.candidates[index].preVote = nil
    let granted = self.candidates[index].rounds.first { $0.vote == request }?.granted.sorted() ?? []
    self.candidates[index].rounds.removeAll { $0.vote.term <= vote.term }
    guard let asked, !asked.isQuorum(where: { $0 == node || granted.contains($0) }) else { return }
    throw Finding(
      .candidacies, "node \(node) stands for \(vote) among \(asked), with consent of \(granted)")
  }
}
