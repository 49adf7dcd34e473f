import Raft
import RaftCluster
import RaftConcurrency
import RaftPlatform

extension ClientRouter {
  /// A printable key of 90 random bits, short enough to need no memory of its own.
  ///
  /// A counter, or random bytes that were fetched ahead, would give equal keys in the clones of a process.
  static func makeKey() -> String {
    let length = 15
    return String(unsafeUninitializedCapacity: length) { text in
      guard raft_fill_random(text.baseAddress, length) == 0 else {
        fatalError("the system has no random bytes")
      }
      for index in 0..<length { text[index] = UInt8(ascii: "0") + text[index] & 63 }
      return length
    }
  }

  /// A job, and what its attempts have shown.
  struct Request {
    let job: Job
    let payload: [UInt8]
    let deadline: Deadline
    var window = RetryWindow()
    var rejection: ClusterError?
    private var lastResponse: ClusterError?
    private var lastSilence: ClusterError?
    var lastDoubt: ClusterError?
    private var fullSince: Instant?
    private var attemptLimit = ClientRouter.firstLimit

    var generatedKey: String?
    /// Whether its further attempts join no batch.
    var needsOwnCall = false
    /// What a query holds while it makes calls of its own.
    var permits: [Permits] = []
    /// The cluster of the write's attempts that are in doubt.
    var cluster: String?
    /// Kept when the group's client that has made the request is closed.
    var closing: Promise<Void>?

    init(_ job: Job, _ payload: [UInt8], until deadline: Deadline) {
      (self.job, self.payload, self.deadline) = (job, payload, deadline)
      if case .read(.events) = job { self.attemptLimit = ClientRouter.firstPollLimit }
      guard case let seconds = payload.count >> 17, seconds > 0 else { return }
      // It has time to travel at 1 Mbit/s, but must leave some for another server.
      let travel = min(.seconds(min(seconds + 1, 30)), deadline.remaining * 2 / 5)
      self.attemptLimit += travel
    }

    func limit(at now: Instant) -> Duration { min(self.attemptLimit, self.deadline.end - now) }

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
      // The query is slow and not the server, so short attempts would only use up its time.
      if failure.error.cause == .slowQuery {
        self.attemptLimit = ClientRequest.limitMax
      }
      guard time >= self.attemptLimit / 2 else { return }
      // A subscription can outlast a long failure, and must still notice a server that hangs.
      let most: Duration =
        if case .read(.events) = self.job { .seconds(16) } else { ClientRequest.limitMax }
      self.attemptLimit = min(self.attemptLimit * 2, most)
    }

    /// Whether the disks have been full for longer than a leader needs to purge its log, or to hand over.
    mutating func staysFull(after error: ClusterError, at now: Instant) -> Bool {
      guard error.kind == .storageFull, error.cause != .ownDisk, !self.window.isInDoubt else {
        return false
      }
      self.fullSince = self.fullSince ?? now
      return self.fullSince.map { $0 + .seconds(1) <= now } == true
    }

    /// The error at the deadline.
    var timeout: ClusterError {
      let last = self.lastResponse ?? self.rejection ?? self.lastSilence
      var text = last?.message.trimmingPrefix("timeout: ") ?? "no time is left"
      // These servers speak neither for the silent ones, nor for others behind the same balancer.
      let isBystander = last?.cause == .witness || last?.cause == .otherCluster
      if isBystander, let silence = self.lastSilence {
        text = "\(silence.message.trimmingPrefix("timeout: ")); \(text)"
      }
      let mayPass = isBystander || last?.kind == .misdirected
      let kind = mayPass ? .unavailable : last?.kind ?? .unavailable
      return ClusterError(kind, "timeout: \(text)")
    }

    /// The error for the caller, which accounts for the earlier attempts.
    func explained(_ error: ClusterError) -> ClusterError {
      guard self.window.isInDoubt, !error.mayHaveTakenEffect else { return error }
      return ClusterError(.outcomeUnknown, error.message)
    }
  }
}

extension ClientRouter.Failure {
  /// The error that a server has responded with.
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

  init(_ error: TransportError, at address: String) {
    let failure = ClusterError(error, "\(address): \(error)")
    var (kind, text) = (failure.mayHaveTakenEffect ? .unavailable : failure.kind, failure.message)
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

  static let tooLate = ClusterError(
    .unavailable, "the request came too late, or the server has restarted", cause: .tooLate)

  static let otherCluster = ClusterError(
    .unsupported,
    "the server belongs to another cluster than the first that this client reached: correct the "
      + "peers, or create a new client if that cluster was replaced",
    cause: .otherCluster)
}
