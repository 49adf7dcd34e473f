import Raft

/// Decides for how long a write may be sent again after an attempt whose outcome is unknown.
///
/// Whichever attempt enters the log first stores the key, for the lifetime of its server. All attempts
/// therefore end within half of the shortest of these lifetimes, counted from the first one in doubt.
/// The other half is for differences between the clocks and the time of the log.
///
/// The client's clock may stand still, so the time is also taken from the servers' greetings. A server
/// rejects a write that does not arrive at the time which the client has derived from its greeting.
struct RetryWindow {
  /// A clock by which attempts are timed.
  enum Source: Hashable {
    case client
    /// The monotonic clock of a server, named by its run, or for 0.4.0 by its address.
    case server(String)
    case cluster
  }

  /// One instant on each clock that is known.
  typealias Readings = [Source: Duration]

  /// The attempts that may have had an effect: the first readings, and how much later they all end.
  private var doubt: (start: Readings, end: Duration, lifetime: Duration)?

  var isInDoubt: Bool { self.doubt != nil }

  /// The longest time for an attempt at a server with this lifetime of keys; `nil` if none is safe.
  func allowance(at now: @autoclosure () -> Readings, keyLifetime: Duration) -> Duration? {
    guard let doubt else { return keyLifetime > .zero ? keyLifetime / 2 : ClientRequest.limitMax }
    let (elapsed, end) = (self.elapsed(until: now()), min(doubt.lifetime, keyLifetime) / 2)
    return elapsed < end && doubt.end <= end ? end - elapsed : nil
  }

  /// Notes an attempt that may take effect until its limit is over.
  mutating func noteDoubt(from start: Readings, limit: Duration, keyLifetime: Duration) {
    let (first, end) = (
      self.doubt ?? (start, .zero, keyLifetime), self.elapsed(until: start) + limit
    )
    self.doubt = (
      first.start.merging(start, uniquingKeysWith: min), max(first.end, end),
      min(first.lifetime, keyLifetime)
    )
  }

  /// The time since the first attempt in doubt, by the clock that has advanced most.
  private func elapsed(until now: Readings) -> Duration {
    now.reduce(.zero) { max($0, $1.value - (self.doubt?.start[$1.key] ?? $1.value)) }
  }
}
