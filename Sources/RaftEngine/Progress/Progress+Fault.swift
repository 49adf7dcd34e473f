/// Failed requests, and peers that lost entries.
extension Progress {
  /// The backoff after failed requests.
  struct Backoff {
    private let steps: [Int64]
    let longest: Int64

    init(_ configuration: EngineConfiguration) {
      self.steps =
        configuration.backoffSteps.isEmpty ? [configuration.backoffMin] : configuration.backoffSteps
      self.longest = configuration.backoffMax
    }

    /// The pause after the first failure.
    var shortest: Int64 { self.steps[0] }

    /// The pause after a failure that follows so many others in a row: the configured steps, then
    /// twice as long each time.
    func pause(after failures: Int) -> Int64 {
      let last = self.steps.count - 1
      guard failures > last else { return self.steps[failures] }
      return min(self.steps[last] << Int64(min(failures - last, 16)), self.longest)
    }
  }

  /// Whether the peer's log lacks entries that it had acknowledged.
  package var hasLostData: Bool {
    if case .lostData? = self.fault { return true }
    return false
  }

  /// Records a failed request as the peer's fault, unless a later request got a response.
  mutating func recordFailure(_ failure: PeerFailure, message: UInt64) {
    guard message > self.acknowledgedMessage else { return }
    switch self.fault {
    case .failing?, nil: self.fault = .failing(failure)
    case .entryTooLarge?, .lostData?: break
    }
  }

  /// Handles a failed append or snapshot.
  ///
  /// The backoff grows while a peer is unreachable or fails. After a lost response it is the
  /// shortest, because the timeout has already taken time. After a rejection it is the longest,
  /// since the cause persists. An append that is too large is halved and retried at once.
  mutating func failed(
    _ failure: PeerFailure, message: UInt64, at now: Instant, _ backoff: Backoff
  ) {
    let append = self.inflight.first { $0.message == message }
    self.becomeProbe()
    self.recordFailure(failure, message: message)
    switch failure {
    case .unreachable, .remote, .unreadable:
      self.pauseLonger(failure, at: now, backoff)
    case .lost:
      self.pause = Pause(until: now.advanced(byNanoseconds: backoff.shortest), cause: failure)
    case .refused:
      self.pause = Pause(until: now.advanced(byNanoseconds: backoff.longest), cause: failure)
    case .tooLarge:
      guard let append, append.first < append.through else {
        if let append { self.fault = .entryTooLarge(append.first) }
        self.pauseLonger(failure, at: now, backoff)
        return
      }
      self.entriesMax = (append.first.distance(to: append.through) + 1) / 2
    }
  }

  private mutating func pauseLonger(
    _ failure: PeerFailure, at now: Instant, _ backoff: Backoff
  ) {
    let pause = backoff.pause(after: self.failures)
    self.failures += 1
    self.pause = Pause(until: now.advanced(byNanoseconds: pause), cause: failure)
  }

  /// Records that an append or a snapshot arrived, which clears the backoff and the fault.
  mutating func delivered() {
    // Raises the entry limit slowly, because each attempt that is too large wastes a whole message.
    self.entriesMax = self.entriesMax.flatMap { $0 < 1 << 20 ? $0 + max(1, $0 / 8) : nil }
    guard !self.hasLostData else { return }
    self.fault = nil
    self.failures = 0
    self.pause = nil
  }

  /// Whether rejecting this index proves that the peer lost entries: the message was sent after the
  /// peer had acknowledged them.
  ///
  /// An earlier message may have been rejected before the entries arrived (openraft#1500).
  func isReversion(of rejected: LogIndex, message: UInt64) -> Bool {
    rejected < self.matched.nextIndex && message > self.lastMessageAtMatch
  }

  /// Stops replicating to a peer that lost acknowledged entries, and excludes it from quorums.
  mutating func lostData() {
    guard let confirmed = self.matched else { return }
    self.becomeProbe()
    self.fault = .lostData(confirmed: confirmed)
    self.matched = nil
    self.acknowledgedAt = nil
    self.acknowledgedMessage = 0
    self.promisedUntil = nil
  }

  /// Whether the peer has appends in flight, or still counts toward a commit, a read or the lease.
  var countsTowardQuorum: Bool {
    self.matched != nil || !self.inflight.isEmpty || self.acknowledgedAt != nil
      || self.acknowledgedMessage > 0 || self.promisedUntil != nil
  }

  /// The progress of the same peer in a new session, without anything known about its log.
  func resetting(session: UInt64, next: LogIndex) -> Progress {
    var fresh = Progress(
      id: self.id, at: self.address, named: self.memberIncarnation, session: session, next: next,
      role: self.role)
    fresh.reportedIncarnation = self.reportedIncarnation
    fresh.pendingRemoval = self.pendingRemoval
    return fresh
  }
}
