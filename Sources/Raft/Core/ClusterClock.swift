/// The members' wall clocks, from which a leader derives the cluster's time.
///
/// That time is neither ahead of nor behind a majority of the voters' clocks. So it lies between
/// correct clocks as long as the wrong ones are a minority.
///
/// Each clock is stored as an *offset*: its time minus this node's monotonic clock, in nanoseconds.
/// Apart from drift, an offset changes only when the clock is set.
struct ClusterClock: Sendable {
  private struct Reading {
    let node: NodeID
    let at: Instant
    /// The range of possible offsets, given the round trip; `nil` if the member reports no time.
    let offset: ClosedRange<Int64>?
  }

  /// A leader's own clock is used as it is while it is this close to the cluster's time.
  static let tolerance: Int64 = 100_000_000
  private static let second: Int64 = 1_000_000_000
  /// How far a correct clock may appear to lag behind the log's newest timestamp.
  static let lagMax: Int64 = 5_000_000_000
  /// How long a reading stays valid after its member stops responding.
  private static let lifetime: Int64 = 10_000_000_000

  private let id: NodeID
  /// How long readings can overrule this node's own clock; a leader that is awake gets new ones sooner.
  private let freshness: Int64
  private var readings: [Reading] = []
  /// The offset suggested by the log or the last comparison; it decides if the clocks disagree.
  private var expected = Int64.min / 4
  /// The newest timestamp in the log.
  private var logged = Timestamp.epoch
  /// Whether a majority's clocks, and at least two, agree with the cluster's time.
  private(set) var isConfirmed = false
  /// Whether the log's time was far ahead of the cluster's at the last review.
  private(set) var isLogAhead = false
  /// This node's current leadership, and when it began.
  private(set) var leadership: LeaderID?
  private(set) var since = Instant.distantFuture
  /// The offset of the cluster's time; `nil` until enough voters have responded to this leader.
  private(set) var offset: Int64?
  /// The members whose clocks are wrong, sorted by ID.
  private(set) var skews: [ClockSkew] = []
  /// The time for entries, which is valid while there is an ``offset``.
  var log = LogClock()
  /// When the clocks are compared again.
  var reviewDue = Instant.distantFuture

  init(of id: NodeID, heartbeatInterval: Duration = .zero) {
    self.id = id
    self.freshness = max(Self.second, (heartbeatInterval * 3).nanoseconds)
  }

  /// The offset of a clock; limited, so that differences of offsets cannot overflow.
  static func offset(of time: Timestamp, at now: Instant) -> Int64 {
    let offset = now.nanoseconds(to: Instant(nanoseconds: Int64(clamping: time.nanoseconds)))
    return min(max(offset, .min / 4), .max / 3 * 2)
  }

  /// The cluster's time: that of this node's own clock if it is close enough.
  static func time(offset: Int64, own: Timestamp, at now: Instant) -> Timestamp {
    guard abs(Self.offset(of: own, at: now) - offset) > Self.tolerance else { return own }
    return Timestamp(nanoseconds: UInt64(clamping: now.advanced(byNanoseconds: offset).nanoseconds))
  }

  /// Resets the state when this node becomes the leader or steps down.
  mutating func begin(_ leadership: LeaderID?, at now: Instant) {
    if leadership == nil { self.readings = [] }
    self.leadership = leadership
    self.since = now
    self.offset = nil
    self.skews = []
    (self.isConfirmed, self.isLogAhead) = (false, false)
  }

  /// Notes that the cluster's time has reached the timestamp of an entry.
  mutating func note(logged time: Timestamp, at now: Instant) {
    guard time > self.logged else { return }
    self.logged = time
    self.expected = max(self.expected, Self.offset(of: time, at: now))
  }

  /// Notes the time that a member read from its clock.
  mutating func note(
    _ time: Timestamp?, of node: NodeID, readBetween start: Instant, and end: Instant
  ) {
    let offset = time.map {
      Self.offset(of: $0, at: max(start, end))...Self.offset(of: $0, at: start)
    }
    let reading = Reading(node: node, at: end, offset: offset)
    for index in self.readings.indices where self.readings[index].node == node {
      self.readings[index] = reading
      return
    }
    self.readings.append(reading)
  }

  /// Derives the cluster's time from the readings, which must include this node's own.
  ///
  /// - Parameters:
  ///   - membership: The effective membership.
  ///   - now: The current time.
  ///   - canWait: Whether voters that have not responded yet may do so soon.
  mutating func review(in membership: Membership, at now: Instant, canWait: Bool) {
    self.readings.removeAll {
      $0.at.nanoseconds(to: now) > Self.lifetime
        || !membership.isMember($0.node) && $0.node != self.id
    }
    guard membership.isQuorum(where: { id in self.readings.contains { $0.node == id } }),
      let own = self.readings.first(where: { $0.node == self.id })?.offset
    else { return }
    let received = self.readings.filter { membership.isVoter($0.node) }
    let clocks = received.compactMap(\.offset)
    let unreceived = membership.voters.count - received.count
    // Voters that report no time abstain.
    let majority = min((clocks.count + unreceived) / 2 + 1, clocks.count)
    func count(near offset: Int64, within limit: Int64) -> Int {
      clocks.count { abs(Self.distance(from: offset, to: $0)) <= limit }
    }
    let floor = Self.offset(of: self.logged, at: now) - Self.lagMax
    var offset = own.lowerBound
    if count(near: offset, within: Self.tolerance) < majority {
      let earliest = clocks.map(\.lowerBound).sorted(by: >)[majority - 1]
      let latest = clocks.map(\.upperBound).sorted()[majority - 1]
      if self.offset == nil, canWait, unreceived > 0, latest - earliest > Self.second { return }
      // After a restart the log's time may be old, but clocks behind it are still known to be
      // wrong. The slowest of the others is then the best guess.
      let slowest = clocks.filter { $0.upperBound >= floor }.map(\.lowerBound).min() ?? earliest
      let guess = self.offset == nil ? max(self.expected, slowest) : self.expected
      offset = min(max(guess, earliest), latest)
    }
    (self.offset, self.log.offset) = (offset, offset)
    let readAt = membership.quorumValue { id in received.first { $0.node == id }?.at } ?? now
    self.log.expiry = readAt.advanced(byNanoseconds: self.freshness)
    self.isConfirmed = count(near: offset, within: Self.second) >= max(majority, 2)
    self.isLogAhead = self.log.time(aheadBy: Self.lagMax, at: now) != nil
    // A single clock may be wrong, so it must not outweigh those of members that join later.
    if clocks.count > 1 { self.expected = offset }
    self.skews = self.readings.compactMap { self.skew(of: $0, from: offset) }.sorted {
      $0.node < $1.node
    }
  }

  /// The skew of a clock; small changes keep the known one, so that reports do not flap.
  private func skew(of reading: Reading, from offset: Int64) -> ClockSkew? {
    guard let clock = reading.offset else { return nil }
    let distance = Self.distance(from: offset, to: clock)
    if let known = self.skews.first(where: { $0.node == reading.node }),
      known.isCertain == self.isConfirmed, abs(distance) > Self.second / 2,
      abs(known.offset.components.seconds - distance / Self.second) <= 1
    {
      return known
    }
    guard abs(distance) > Self.second else { return nil }
    let seconds = (distance + distance.signum() * Self.second / 2) / Self.second
    var skew = ClockSkew(node: reading.node, offset: .seconds(seconds))
    skew.isCertain = self.isConfirmed
    return skew
  }

  /// The smallest possible distance by which a clock is ahead of an offset; negative if it is
  /// behind.
  private static func distance(from offset: Int64, to clock: ClosedRange<Int64>) -> Int64 {
    min(max(offset, clock.lowerBound), clock.upperBound) - offset
  }
}
