import RaftService

/// The time during which a server may act as the owner of its shards.
///
/// A server that was paused or cut off cannot know that another one owns its shards now. So it acts only for
/// a limited time after it last read the current owners.
struct Ownership: Sendable {
  static let length: Duration = .seconds(1)
  /// How long a new owner waits before it acts, by its own clock: until the ownership of the former one
  /// has ended, also if the clocks of the two differ by a hundredth.
  static let waiting: Duration = length + length / 50

  private var end: ContinuousClock.Instant?

  func holds(at now: ContinuousClock.Instant) -> Bool {
    self.end.map { now < $0 } ?? false
  }

  /// Reads the current owners, and extends the ownership from when the read began.
  mutating func renew(at server: RaftServer<Owners>) async throws(ClusterError) -> [Owners.Shard] {
    let askedAt = ContinuousClock.now
    let shards = try await server.read { $0.shards }
    self.end = askedAt + Self.length
    return shards
  }
}
