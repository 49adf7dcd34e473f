import Raft
import RaftCluster
import RaftConcurrency
import RaftPlatform

extension ClientRouter {
  /// Returns an idempotency key with 84 random bits, and the mark of a key that no caller knows.
  ///
  /// Its 15 bytes fit into a string's inline storage, so it needs no allocation. The bytes come
  /// from the system at each call: a counter or prefetched random bytes would give equal keys in
  /// clones of a process.
  static func makeKey() -> String {
    let length: Int = WriteEnvelope.Key.generatedLength
    return String(unsafeUninitializedCapacity: length) { text in
      guard raft_fill_random(text.baseAddress, length) == 0 else {
        fatalError("the system has no random bytes")
      }
      for index in 0..<length { text[index] = UInt8(ascii: "0") + text[index] & 63 }
      text[0] = WriteEnvelope.Key.generatedMark
      return length
    }
  }

  /// Reject requests at once while they arrive faster than the cluster serves them.
  ///
  /// A request that a busy server rejects is retried, so without these the excess would wait in the
  /// client until it timed out. Each kind has its own gate, since a failover stalls only some kinds.
  struct Gates: Sendable {
    /// A few requests that are stuck at a failed server, while others pass, would look like a slow queue.
    private static var lengthMin: Int { 32 }
    /// Linearizable queries may pile up further, since all servers share them during an overload.
    private static var confirmedLengthMin: Int { 64 }

    private let writes: CallGate
    private let confirmedQueries: CallGate
    private let localQueries: CallGate

    init(clock: any NodeClock) {
      self.writes = CallGate(for: "the client's writes", clock: clock, lengthMin: Self.lengthMin)
      self.confirmedQueries = CallGate(
        for: "the client's queries", clock: clock, lengthMin: Self.confirmedLengthMin)
      self.localQueries = CallGate(
        for: "the client's queries", clock: clock, lengthMin: Self.lengthMin)
    }

    subscript(job: Job) -> CallGate? {
      switch job {
      case .write: self.writes
      case .read(.query(_, let isLocal)): isLocal ? self.localQueries : self.confirmedQueries
      case .read: nil
      }
    }
  }

  /// The state of one request across all of its attempts.
  struct Request {
    let job: Job
    let payload: [UInt8]
    let deadline: Deadline
    /// Tracks whether a write may have taken effect, and for how long a retry is safe.
    var window = RetryWindow()
    /// The last rejection by a server, except that a witness does not replace an earlier one.
    var rejection: ClusterError?
    /// The last transient error.
    private var lastResponse: ClusterError?
    /// The error of the last server that did not respond, or else the first redirect or routing
    /// failure.
    private var lastSilence: ClusterError?
    /// The error of the last write attempt whose outcome is unknown.
    var lastDoubt: ClusterError?
    /// When the cluster first reported full disks to this request.
    private var fullSince: Instant?
    /// The time limit of the next attempt.
    private var attemptLimit = ClientRouter.firstLimit

    /// The idempotency key for all attempts of a write whose caller gave none.
    var generatedKey: String?
    /// Whether further attempts use individual calls instead of batches.
    var needsOwnCall = false
    /// The permits that a query holds while it makes individual calls.
    var permits: [Permits] = []
    /// The ID of the cluster to which the write was last sent.
    ///
    /// It must not change while the outcome of an attempt is unknown.
    var cluster: String?
    /// Fulfilled when the group client that made this request is closed.
    var closing: Promise<Void>?
    /// The gate at which the request counts as waiting.
    var gate: CallGate?

    init(_ job: Job, _ payload: [UInt8], until deadline: Deadline) {
      self.job = job
      self.payload = payload
      self.deadline = deadline
      if case .read(.events) = job { self.attemptLimit = ClientRouter.firstPollLimit }
      guard case let seconds = payload.count >> 17, seconds > 0 else { return }
      // Allow time to send a large payload at 1 Mbit/s, but leave time to try another server.
      let travel = min(.seconds(min(seconds + 1, 30)), deadline.remaining * 2 / 5)
      self.attemptLimit += travel
    }

    /// Releases what the request holds.
    mutating func end() {
      for permit in self.permits { permit.release() }
      self.gate.take()?.leave(isServed: false)
    }

    /// Returns the time limit for an attempt that starts at `now`, capped by the deadline.
    func limit(at now: Instant) -> Duration { min(self.attemptLimit, self.deadline.end - now) }

    /// Records a failed attempt that took `time`, and raises the limit if it may have been too
    /// short.
    mutating func note(_ failure: Failure, after time: Duration) {
      switch failure.cause {
      case .silence: self.lastSilence = failure.error
      case .rejection:
        if failure.error.cause != .witness || self.rejection == nil {
          self.rejection = failure.error
        }
      case .transient:
        // The last attempt has hardly any time, and must not hide why the others failed.
        let isLate = failure.error.cause == .tooLate
        if !isLate || self.lastResponse == nil { self.lastResponse = failure.error }
      case .redirection, .final, .noRoute: self.lastSilence = self.lastSilence ?? failure.error
      }
      // A request that waits for a failover, or for room in the cluster, must not make the others look too many.
      if failure.cause == .silence { self.gate.take()?.leave(isServed: false) }
      if [.overloaded, .storageFull].contains(failure.error.kind), !failure.error.isBusy {
        self.gate.take()?.leave(isServed: false)
      }
      // The query is slow, not the server, so more short attempts would only waste the deadline.
      if failure.error.cause == .slowQuery {
        self.attemptLimit = ClientRequest.limitMax
      }
      guard time >= self.attemptLimit / 2 else { return }
      // Cap the limit of polls, so that they still detect a hung server after a long outage.
      let most: Duration =
        if case .read(.events) = self.job { .seconds(16) } else { ClientRequest.limitMax }
      self.attemptLimit = min(self.attemptLimit * 2, most)
    }

    /// Records a `storageFull` error, and returns whether the request should give up because of it.
    ///
    /// The request retries for one second, in which a leader can purge its log or transfer its
    /// leadership. It does not give up if only the responding server's disk is full, or if an
    /// earlier attempt may have taken effect.
    mutating func staysFull(after error: ClusterError, at now: Instant) -> Bool {
      guard error.kind == .storageFull, error.cause != .ownDisk, !self.window.isInDoubt else {
        return false
      }
      self.fullSince = self.fullSince ?? now
      return self.fullSince.map { $0 + .seconds(1) <= now } == true
    }

    /// The error to throw at the deadline, built from the most informative failure so far.
    var timeout: ClusterError {
      let last = self.lastResponse ?? self.rejection ?? self.lastSilence
      var text = last?.message.trimmingPrefix("timeout: ") ?? "no time is left"
      // An error from a witness or from another cluster says nothing about the servers that did not
      // respond, or about other servers behind the same load balancer.
      let isBystander = last?.cause == .witness || last?.cause == .otherCluster
      if isBystander, let silence = self.lastSilence {
        text = "\(silence.message.trimmingPrefix("timeout: ")); \(text)"
      }
      let mayPass = isBystander || last?.kind == .misdirected
      let kind = mayPass ? .unavailable : last?.kind ?? .unavailable
      return ClusterError(kind, "timeout: \(text)")
    }

    /// Returns the error for the caller, which is `outcomeUnknown` if only an earlier attempt may
    /// have taken effect.
    func explained(_ error: ClusterError) -> ClusterError {
      guard self.window.isInDoubt, !error.mayHaveTakenEffect else { return error }
      return ClusterError(.outcomeUnknown, error.message)
    }
  }
}

extension ClientRouter.Failure {
  /// Classifies an error with which a server has responded.
  init(_ error: ClusterError, from address: String) {
    let cause: Cause =
      switch error.kind {
      case .unsupported: .rejection
      case .misdirected: .redirection
      default: error.isTransient ? .transient : .final
      }
    let isOfServer = cause == .rejection || cause == .transient
    self.init(
      cause: cause,
      error: isOfServer
        ? ClusterError(error.kind, "\(address): \(error.message)", cause: error.cause) : error,
      isHarmless: !error.mayHaveTakenEffect)
  }

  /// Classifies an error of the transport as silence or as a rejection.
  init(_ error: TransportError, at address: String) {
    let failure = ClusterError(error, "\(address): \(error)")
    var kind = failure.mayHaveTakenEffect ? .unavailable : failure.kind
    var text = failure.message
    switch error {
    case .unsupported(let what):
      text = "\(address) does not accept \(what.prefix { $0 != ";" })"
      if !what.contains("certificate of an application") {
        text +=
          " (an older release accepts no clients, and takes their certificates for those of another cluster)"
      }
    case .malformed: kind = .unsupported
    case .unreachable, .connectionLost: if failure.cause == .encryption { kind = .unsupported }
    default: break
    }
    self.init(
      cause: kind == .unavailable ? .silence : .rejection, error: ClusterError(kind, text),
      isHarmless: !failure.mayHaveTakenEffect)
  }
}

extension ClusterError {
  static let clientClosed = ClusterError(.unavailable, "the client is closed")

  /// The error for a request whose view of the server is stale, so that the client must greet it
  /// again.
  static let tooLate = ClusterError(
    .unavailable, "the request came too late, or the server has restarted", cause: .tooLate)

  static let otherCluster = ClusterError(
    .unsupported,
    "the server belongs to another cluster than the first that this client reached: correct the "
      + "peers, or create a new client if that cluster was replaced",
    cause: .otherCluster)
}
