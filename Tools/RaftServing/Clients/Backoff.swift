/// Exponential backoff with jitter, for the retries of one request.
package struct Backoff: Sendable {
  private var delay: Duration = .milliseconds(20)
  private let limit: Duration

  /// Creates a backoff whose delay doubles up to the limit.
  package init(upTo limit: Duration) { self.limit = limit }

  /// The next delay; half of it is random, so that many clients do not retry at the same time.
  package mutating func next() -> Duration {
    defer { self.delay = min(self.delay * 2, self.limit) }
    return self.delay * Double.random(in: 0.5...1)
  }
}
