/// How long a server may act as the owner of its shards, by its own monotonic clock.
///
/// The server asks the log's leader for a position, waits until it has applied the log through
/// there, and then owns its shards for a fixed time, counted from the time when it *asked*. A new
/// primary waits as long before it acts. So no two servers own a shard at the same time.
package struct Ownership: Equatable, Sendable {
  /// How long the ownership lasts after it was requested.
  package let length: Duration
  private var end: Duration?

  /// Creates an ownership that has not begun.
  package init(length: Duration) {
    self.length = length
  }

  /// Extends the ownership: the server knows the configuration of this time, or a later one.
  package mutating func renew(askedAt: Duration) {
    self.end = max(self.end ?? .zero, askedAt + self.length)
  }

  /// Whether the server owns its shards now.
  package func holds(at now: Duration) -> Bool {
    self.end.map { now < $0 } ?? false
  }

  /// How long a new primary waits after it has learnt of its tenure; clocks may differ by one
  /// percent.
  package static func waiting(for length: Duration) -> Duration {
    length + length / 50
  }
}
