/// Early elections: when a process ends, the system ends its connections, so followers notice the
/// end of their leader before the election timeout.
///
/// A follower waits for its leader because it *promised* to, which leases rely on, and because it
/// *expects* to hear from it until the shortest election timeout has passed. The end of a
/// connection ends only the expectation:
/// - A promise lasts to its end.
/// - Followers that still expect the leader refuse votes and pre-votes. So if a connection between
///   a living leader and one follower breaks, the leader stays, however short promises are; the
///   cost is a few refused pre-votes.
/// - When the follower hears the leader again, it expects it again. Until then further ended
///   connections change nothing, and the pauses between pre-votes double up to the election
///   timeout.
extension Engine {
  /// Handles the end of a connection over which this peer sent messages, if this node did not close
  /// it.
  ///
  /// If the peer is the leader, this node campaigns when its promise ends, after a random part of a
  /// heartbeat interval, so that two followers rarely campaign together.
  mutating func connectionEnded(with peer: NodeID) {
    guard !self.isLeader, peer == self.leader, self.leaderExpectedUntil != nil else { return }
    self.leaderExpectedUntil = nil
    guard self.mayHurry else { return }
    let pause = self.configuration.heartbeatInterval
    self.hurriedPause = pause
    let free = max(self.now, self.promise?.until ?? self.now)
    let wait = Int64.random(in: 0..<pause, using: &self.random)
    self.electionDue = min(self.electionDue, free.advanced(byNanoseconds: wait))
  }

  /// Whether this node campaigns before its election timeout when its leader's connection ends.
  ///
  /// It does not if it would let others campaign first, or would skip the pre-vote.
  private var mayHurry: Bool {
    self.switches.areElectionsOn && self.switches.contains(.preVote) && !self.isShort
      && !self.isPaused
      && self.configuration.electionPriority == .usual
  }

  /// Sets the time at which this node asks for votes again if it does not win.
  ///
  /// After an early campaign this comes soon: another voter's promise may end slightly later than
  /// this node's.
  mutating func awaitVotes() {
    let pause = self.hurriedPause
    self.resetElectionTimer()
    guard let pause, pause < self.configuration.electionTimeoutMin else { return }
    self.hurriedPause = 2 * pause
    let wait = Int64.random(in: pause..<2 * pause, using: &self.random)
    self.electionDue = min(self.electionDue, self.now.advanced(byNanoseconds: wait))
  }

  /// Whether this node expects to hear from a leader other than the candidate; `nil` stands for
  /// this node as the candidate.
  @inline(__always)
  func expectsLeader(besides candidate: NodeID?) -> Bool {
    guard let until = self.leaderExpectedUntil, self.now < until, !self.isLeader,
      let leader = self.leader
    else { return false }
    return leader != candidate
  }
}
