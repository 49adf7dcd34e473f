import Raft

/// Decides for how long a write may be sent again after an attempt whose outcome is unknown.
///
/// Whichever attempt enters the log first stores the key, for the lifetime of its server. All attempts
/// therefore end within half of the shortest of these lifetimes, counted from the first one in doubt.
/// The other half is for differences between the clocks and the time of the log.
struct RetryWindow {
  /// The attempts that may have had an effect.
  private var doubt: (start: Instant, end: Instant, lifetime: Duration)?

  var isInDoubt: Bool { self.doubt != nil }

  /// The longest time for an attempt at a server with this lifetime of keys; `nil` if none is safe.
  func allowance(at now: Instant, keyLifetime: Duration) -> Duration? {
    guard let doubt else { return keyLifetime > .zero ? keyLifetime / 2 : ClientRequest.limitMax }
    let end = doubt.start + min(doubt.lifetime, keyLifetime) / 2
    return now < end && doubt.end <= end ? end - now : nil
  }

  /// Notes an attempt that may take effect until its limit is over.
  mutating func noteDoubt(from start: Instant, limit: Duration, keyLifetime: Duration) {
    let first = self.doubt ?? (start, start, keyLifetime)
    self.doubt = (first.start, max(first.end, start + limit), min(first.lifetime, keyLifetime))
  }
}
