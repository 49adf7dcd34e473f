import Raft

/// The time during which a server may act as the owner of its shards.
///
/// A server that was paused or cut off cannot know that another one owns its shards now. So it acts only for
/// a limited time after it last learned from the leader how far the log is committed.
struct Ownership: Sendable {
  static let length: Duration = .seconds(1)
  /// How long a new owner waits before it acts, by its own clock: until the ownership of the former one
  /// has ended, also if the clocks of the two differ by a hundredth.
  static let waiting: Duration = length + length / 50

  private var end: ContinuousClock.Instant?

  func holds(at now: ContinuousClock.Instant) -> Bool {
    self.end.map { now < $0 } ?? false
  }

  /// Applies everything that is committed now, and extends the ownership from when the read began.
  ///
  /// Between machines the leader responds to a request of yours with the index of its barrier, and
  /// the server waits for `.applied(atLeast:)`.
  mutating func renew(
    for node: RaftNode<Owners>, asking leader: RaftNode<Owners>
  ) async throws(ReadError) {
    let askedAt = ContinuousClock.now
    let barrier = try await leader.readBarrier()
    try await node.waitUntilApplied(through: barrier)
    self.end = askedAt + Self.length
  }
}
