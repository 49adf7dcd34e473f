/// Early elections: when a process exits, the operating system closes its connections, so followers
/// notice the loss of their leader before the election timeout.
///
/// Two things keep a follower from voting: its *promise*, on which the leader's lease relies, and
/// *leader stickiness*: it expects its leader for the minimum election timeout after each message.
/// A closed connection ends only the stickiness:
/// - A promise always lasts until it expires.
/// - Followers that still expect the leader reject votes and pre-votes. So if the connection
///   between a live leader and one follower breaks, the leader stays, however short promises are;
///   the cost is a few rejected pre-votes.
/// - The next message from the leader restores the stickiness. Until then further closed
///   connections change nothing, and the backoff between pre-votes doubles up to the election
///   timeout.
extension Engine {
  /// Handles a connection from this peer that closed, unless this node closed it.
  ///
  /// If the peer is the leader, this node campaigns when its promise expires, plus a random part of
  /// a heartbeat interval, so that two followers rarely campaign together.
  mutating func connectionEnded(with peer: NodeID) {
    guard !self.isLeader, peer == self.leader, self.leaderExpectedUntil != nil else { return }
    self.leaderExpectedUntil = nil
    guard self.mayCampaignEarly else { return }
    let pause = self.configuration.heartbeatInterval
    self.earlyElectionBackoff = pause
    let free = max(self.now, self.promise?.until ?? self.now)
    let wait = Int64.random(in: 0..<pause, using: &self.random)
    self.electionDue = min(self.electionDue, free.advanced(byNanoseconds: wait))
  }

  /// Whether this node campaigns before its election timeout when its leader's connection ends.
  ///
  /// It does not if it should let others campaign first, or if pre-votes are off, since it could
  /// then depose a live leader.
  private var mayCampaignEarly: Bool {
    self.switches.areElectionsOn && self.switches.contains(.preVote) && !self.isLowOnDiskSpace
      && !self.isPaused
      && self.configuration.electionPriority == .usual
  }

  /// Schedules the next election attempt, in case this one fails.
  ///
  /// An early election is retried with a short backoff, because another voter's promise may expire
  /// slightly later than this node's.
  mutating func scheduleElectionRetry() {
    let pause = self.earlyElectionBackoff
    self.resetElectionTimer()
    guard let pause, pause < self.configuration.electionTimeoutMin else { return }
    self.earlyElectionBackoff = 2 * pause
    let wait = Int64.random(in: pause..<2 * pause, using: &self.random)
    self.electionDue = min(self.electionDue, self.now.advanced(byNanoseconds: wait))
  }

  /// Whether leader stickiness blocks this candidate: this node still expects messages from a
  /// different leader; `nil` stands for this node as the candidate.
  @inline(__always)
  func expectsLeader(besides candidate: NodeID?) -> Bool {
    guard let until = self.leaderExpectedUntil, self.now < until, !self.isLeader,
      let leader = self.leader
    else { return false }
    return leader != candidate
  }
}
