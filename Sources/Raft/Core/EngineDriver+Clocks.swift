import RaftConcurrency

// Compares the members' wall clocks. The engine gets the result as the timestamp of a proposal.
extension EngineDriver {
  /// The timestamp for a new entry; `nil` unless this node leads and has read enough clocks.
  mutating func clusterTime(of core: RaftCore) -> Timestamp? {
    self.followClocks()
    guard let offset = self.clocks.offset else { return nil }
    let own = core.clock.timestamp()
    if ClusterClock.time(offset: offset, own: own, at: self.now) == own { return own }
    // This node's clock is wrong or was just set, or this turn has taken long, so compare again.
    self.compareClocks()
    return ClusterClock.time(offset: self.clocks.offset ?? offset, own: own, at: core.clock.now())
  }

  /// The timestamp for an entry without a command; the epoch unless a majority confirms the time.
  ///
  /// The entry then repeats the log's last timestamp, so a cluster does not inherit a wrong clock
  /// from its first server.
  mutating func confirmedTime() -> Timestamp {
    guard let time = self.clusterTime(of: self.core), self.clocks.isConfirmed else { return .epoch }
    return time
  }

  /// Whether this leadership is so new that running members may not have responded yet.
  mutating func expectsFirstResponses() -> Bool {
    self.now < self.clocks.since + self.core.configuration.electionTimeoutMin
  }

  /// Updates the cluster's time: from the log on a follower, from the members' clocks on a leader.
  mutating func followClocks() {
    let leadership = self.engine.leadershipNow()
    if self.clocks.leadership != leadership {
      self.clocks.begin(leadership, at: self.now)
      self.core.clusterOffset.withLock { $0 = nil }
    }
    if self.clocks.offset == nil {
      self.clocks.note(logged: self.engine.lastTimestamp, at: self.now)
    }
    if leadership != nil, self.clocks.offset == nil || self.clocks.reviewDue <= self.now {
      self.compareClocks()
    }
  }

  @inline(never)
  private mutating func compareClocks() {
    guard let membership = self.engine.effective else { return }
    let core = self.core
    let (before, wasLogAhead) = (self.clocks.skews, self.clocks.isLogAhead)
    self.clocks.note(logged: self.engine.lastTimestamp, at: self.now)
    let (start, time, end) = (core.clock.now(), core.clock.timestamp(), core.clock.now())
    self.clocks.note(time, of: core.id, readBetween: start, and: end)
    self.clocks.review(in: membership, at: self.now, canWait: self.expectsFirstResponses())
    self.clocks.reviewDue = self.now.advanced(byNanoseconds: core.tickInterval)
    let (offset, skews) = (self.clocks.offset, self.clocks.skews)
    core.clusterOffset.withLock { $0 = offset }
    if self.clocks.isLogAhead, !wasLogAhead {
      core.log(
        .warning, "log time is in the future, which delays expiry",
        ["until": self.engine.lastTimestamp])
    }
    guard skews != before else { return }
    for skew in skews
    where !before.contains(where: { $0.node == skew.node && $0.isCertain == skew.isCertain }) {
      core.log(.warning, "clock skew detected", ["peer": skew.node, "reason": skew])
    }
    if core.events.isWatched { self.notify([.clockSkews(skews)]) }
  }
}
