/// The lease: the time in which the voters' promises exclude any other leader.
///
/// Each append and heartbeat requests a promise of length D: for that time after receipt, the
/// receiver neither votes for other nodes nor campaigns. If clock rates drift by up to ρ, the
/// promise lasts on the leader's clock until D·(1−ρ)/(1+ρ) after the message was *sent*. While the
/// promises of a quorum hold, no other node can be elected.
///
/// Promises are not stored, so a restarted voter waits for the longest promise that the memberships
/// in its log allow (``Membership/Terms/largestPromise``). A promise therefore counts only if the
/// peer's log has that membership, and only up to that length.
extension Engine {
  /// The promise that this leader asks for: 0 without quorum contact, since the voters must then be
  /// free to elect another leader (openraft#2080).
  @inline(__always)
  func promiseAsked(since contact: Instant) -> Int64 {
    guard self.hasContact(since: contact) else { return 0 }
    let agreed = self.membership.committed.membership?.terms.largestPromise
    return min(self.configuration.promise, agreed ?? self.configuration.promise)
  }

  /// When the promise requested by this acknowledged message expires, on this node's clock; `nil`
  /// if it does not count toward the lease.
  @inline(__always)
  func promiseEnd(_ sent: SentRequest, matched: LogIndex?) -> Instant? {
    let agreed = self.membership.committed
    guard sent.promise > 0, let largest = agreed.membership?.terms.largestPromise,
      matched.nextIndex >= agreed.logID.nextIndex
    else { return nil }
    let drift = Int64(self.configuration.clockDriftPerMillion)
    let lasting = min(sent.promise, largest)
    // The product stays far below 2^63: a promise is at most a minute, 6e10 ns.
    let shortened = lasting / (1_000_000 + drift) * (1_000_000 - drift)
    return sent.at.advanced(byNanoseconds: shortened)
  }

  /// The end of the lease; `nil` if it does not hold now.
  ///
  /// A single voter needs no promises. Once the leader has sent a transfer request, it has no lease
  /// for the rest of its leadership.
  func leaseEnd(_ lead: Leadership) -> Instant? {
    guard !lead.isLeaseEnded else { return nil }
    let end = self.decidedValue(lead, own: .distantFuture) { lead, id -> Instant? in
      lead.progress(of: id)?.promisedUntil
    }
    guard let end, self.now < end else { return nil }
    return end
  }

  /// The end of the lease, if it holds now and its quorum contact is recent enough for the reader.
  func leaseEnd(_ lead: Leadership, for options: ReadOptions) -> Instant? {
    guard let ageMax = options.ageMax, let end = self.leaseEnd(lead) else { return nil }
    if end == .distantFuture { return end }
    let freshUntil = lead.contact.advanced(byNanoseconds: ageMax)
    return self.now < freshUntil ? min(end, freshUntil) : nil
  }

  /// The membership with this leader's configured promise, if that is longer than the agreed one.
  ///
  /// Until that membership is committed, the leader asks for the shorter promise.
  mutating func withConfiguredPromise(_ membership: Membership) -> Membership {
    guard let agreed = membership.terms.largestPromise, agreed < self.configuration.promise else {
      return membership
    }
    var terms = membership.terms
    terms.largestPromise = self.configuration.promise
    return membership.with(terms)
  }

  /// Whether the lease allows this node to serve a read at this time.
  package func holdsLease(at time: Instant) -> Bool {
    guard let lead = self.lead, let end = self.leaseEnd(lead) else { return false }
    return time < end
  }
}
