internal import Raft

/// Decides when a shared log is rewritten to get rid of the bytes of removed replicas, and of the
/// purged entries of databases with `secure_delete`.
///
/// No file has such bytes but the segments through the one with the record of the removal: spares
/// are deleted with that record, and those segments never become spares. So the record is the last
/// to go, and a start that finds it knows what is left to do. Purges leave no such record, so a host
/// asks for their erasure again after each start.
///
/// A *pass* empties these segments, for all removals before it. A pause follows that grows with the
/// bytes that it copied, which bounds the cost however many replicas are removed.
struct Erasure: Sendable {
  /// The bytes a second that passes write on average, unless that needs a longer pause than the
  /// longest.
  private static let rate = 256 << 10
  private static let pauseMax = Duration.seconds(300)

  /// The newest segment that may have bytes to erase; 0 for none.
  var newest: UInt64
  /// The last segment of the pass that is under way.
  private var passEnd: UInt64?
  private var copied = 0
  private var pauseEnd = Instant(nanoseconds: .min)

  init(through newest: UInt64) { self.newest = newest }

  /// Whether a pass needs the oldest segment to be emptied now; begins one if it is due.
  mutating func requires(_ oldest: UInt64, at now: Instant) -> Bool {
    if self.passEnd == nil, oldest <= self.newest, now >= self.pauseEnd {
      // A new segment begins with zeros.
      (self.passEnd, self.copied) = (self.newest, SegmentDirectory.preparedSize)
    }
    return self.passEnd != nil
  }

  /// Begins or extends a pass without waiting for the end of the pause.
  mutating func beginPass(through segment: UInt64) {
    if self.passEnd == nil { self.copied = 0 }
    (self.newest, self.passEnd) = (max(self.newest, segment), max(self.passEnd ?? 0, segment))
  }

  mutating func noteCopied(_ byteCount: Int) {
    if self.passEnd != nil { self.copied += byteCount }
  }

  mutating func noteRemoved(_ segment: UInt64, at now: Instant) {
    guard segment == self.passEnd else { return }
    self.passEnd = nil
    self.pauseEnd = now + min(Self.pauseMax, .seconds(self.copied) / Self.rate)
  }
}
