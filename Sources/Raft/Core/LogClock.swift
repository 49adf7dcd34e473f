/// The time for new entries: that of the majority's clocks, unless the log is ahead of them.
///
/// The log's time cannot follow clocks that are set back. It then continues from the newest entry by the
/// monotonic clock, so that lifetimes keep their length. It runs a hundredth slower, so that the wall
/// clocks catch up with it, and drift cannot add to its lead.
struct LogClock: Sendable {
  /// The offset of the majority's time; see ``ClusterClock``.
  var offset: Int64 = 0
  /// When the readings behind that offset are too old to overrule this node's own clock.
  var expiry = Instant.distantFuture
  /// A timestamp of the log, and an instant by which the log had reached it.
  private var origin = (time: Timestamp.epoch, at: Instant.distantFuture)
  /// The last entry that was noted.
  private(set) var end: LogID?

  /// Notes a new last entry of the log.
  ///
  /// A follower begins again at each entry, since its leader's time may be behind its own estimate, and
  /// it would otherwise cut that leader's leases short when it takes over.
  mutating func note(_ end: LogID?, stamped time: Timestamp, at now: Instant, isLeader: Bool) {
    self.end = end
    if !isLeader || time > self.continued(at: now) { self.origin = (time, now) }
  }

  /// The log's time if it is ahead of the majority's by more than so many nanoseconds.
  func time(aheadBy lead: Int64, at now: Instant) -> Timestamp? {
    let time = self.continued(at: now)
    return ClusterClock.offset(of: time, at: now) - self.offset > lead ? time : nil
  }

  /// The time for an entry, given this node's wall clock.
  func time(own: Timestamp, at now: Instant) -> Timestamp {
    self.time(aheadBy: ClusterClock.tolerance, at: now)
      ?? ClusterClock.time(offset: self.offset, own: own, at: now)
  }

  /// Whether the members' clocks must be read first, as all may have been set while a group was quiescent.
  func isInDoubt(own: Timestamp, at now: Instant) -> Bool {
    self.expiry < now && abs(ClusterClock.offset(of: own, at: now) - self.offset) > 1_000_000_000
  }

  private func continued(at now: Instant) -> Timestamp {
    let (start, elapsed) = (
      self.origin.time.nanoseconds, UInt64(clamping: self.origin.at.nanoseconds(to: now))
    )
    guard start > 0 else { return .epoch }
    return Timestamp(nanoseconds: start + min(elapsed - elapsed / 100, .max - start))
  }
}
