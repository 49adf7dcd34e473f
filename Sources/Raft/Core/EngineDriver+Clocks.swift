import RaftConcurrency

// Derives the timestamps of new entries from the members' wall clocks, so that one wrong clock does
// not set the cluster's time. The engine only sees the resulting timestamp of each proposal.
extension EngineDriver {
  /// The timestamp for a new entry; `nil` unless this node leads and has read enough clocks.
  mutating func clusterTime(of core: RaftCore) -> Timestamp? {
    self.updateClocks()
    guard let offset = self.clocks.offset else { return nil }
    let own = core.clock.timestamp()
    if ClusterClock.time(offset: offset, own: own, at: self.now) == own {
      return self.clocks.log.time(aheadBy: ClusterClock.tolerance, at: self.now) ?? own
    }
    // This node's clock is wrong or was just set, or this turn has taken long, so compare again.
    self.compareClocks()
    let now = core.clock.now()
    guard self.clocks.log.isInDoubt(own: own, at: now) else {
      return self.clocks.log.time(own: own, at: now)
    }
    if self.engine.isQuiescent { core.hosting?.wake() }
    return nil
  }

  /// The timestamp for an entry without a command; the epoch unless a majority confirms the time.
  ///
  /// The entry then repeats the log's last timestamp, so a cluster does not inherit a wrong clock
  /// from its first server.
  mutating func confirmedTime() -> Timestamp {
    guard let time = self.clusterTime(of: self.core), self.clocks.isConfirmed else { return .epoch }
    return time
  }

  /// Whether this leadership is so new that healthy members may not have responded yet.
  mutating func expectsFirstResponses() -> Bool {
    self.now < self.clocks.since + self.core.configuration.electionTimeoutMin
  }

  /// Updates the cluster's time at the end of a turn.
  ///
  /// While the log's time is ahead of the wall clocks, a restarted server can learn only from the
  /// entries how much time has passed. An idle leader therefore appends blank entries, but so
  /// seldom that a group can still become quiescent.
  mutating func followClocks() {
    self.updateClocks()
    guard self.clocks.isLogAhead, self.failure == nil, self.space.shortage == nil,
      !self.engine.isQuiescent, !self.engine.isPaused, self.acceptsWrites(),
      let time = self.clocks.log.time(aheadBy: 0, at: self.now),
      time - self.engine.lastTimestamp
        > max(.seconds(2), self.core.configuration.heartbeatInterval * 8)
    else { return }
    self.step(.barrierProposed(timestamp: time))
    self.execute()
  }

  /// Updates the cluster's time: from the log on a follower, from the members' clocks on a leader.
  private mutating func updateClocks() {
    let leadership = self.engine.leadershipNow()
    if case let end = self.engine.log.last, end != self.clocks.log.end {
      // On a leader, the turn began before the entry was stamped. Pairing the timestamp with the
      // start of the turn would make the log's clock run fast.
      let now = leadership == nil ? self.now : self.core.clock.now()
      self.clocks.log.note(
        end, stamped: self.engine.lastTimestamp, at: now, isLeader: leadership != nil)
    }
    if self.clocks.leadership != leadership {
      self.clocks.begin(leadership, at: self.now)
      self.core.logClock.withLock { $0 = nil }
    }
    if self.clocks.offset == nil {
      self.clocks.note(logged: self.engine.lastTimestamp, at: self.now)
    }
    if leadership != nil, self.clocks.offset == nil || self.clocks.reviewDue <= self.now {
      self.compareClocks()
    }
  }

  /// Recomputes the cluster's time from the members' clocks, and reports newly found clock skew.
  @inline(never)
  private mutating func compareClocks() {
    guard let membership = self.engine.effective else { return }
    let core = self.core
    let before = self.clocks.skews
    let wasLogAhead = self.clocks.isLogAhead
    self.clocks.note(logged: self.engine.lastTimestamp, at: self.now)
    let start = core.clock.now()
    let time = core.clock.timestamp()
    let end = core.clock.now()
    self.clocks.note(time, of: core.id, readBetween: start, and: end)
    self.clocks.review(in: membership, at: self.now, canWait: self.expectsFirstResponses())
    self.clocks.reviewDue = self.now.advanced(byNanoseconds: core.tickInterval)
    let clock = self.clocks.offset == nil ? nil : self.clocks.log
    let skews = self.clocks.skews
    core.logClock.withLock { $0 = clock }
    if self.clocks.isLogAhead, !wasLogAhead {
      core.log(
        .warning, "log time is in the future, and runs 1% slower until the clocks reach it",
        ["log_time": self.engine.lastTimestamp])
    }
    guard skews != before else { return }
    for skew in skews
    where !before.contains(where: { $0.node == skew.node && $0.isCertain == skew.isCertain }) {
      core.log(.warning, "clock skew detected", ["peer": skew.node, "reason": skew])
    }
    if core.events.isWatched { self.notify([.clockSkews(skews)]) }
  }
}
