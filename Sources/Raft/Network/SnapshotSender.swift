import RaftConcurrency

/// The timeouts for the pieces of a snapshot.
package struct PieceTimeouts: Sendable {
  package static let standard = PieceTimeouts()

  /// How long a piece without a response is retried.
  ///
  /// By default, a receiver keeps the beginning of a snapshot for the same time.
  var resumption = Duration.seconds(10)
  /// The timeout of each piece except the last, whose response waits until the snapshot is
  /// installed.
  var piece = Duration.seconds(5)
  /// The pause before a piece is sent again.
  var pause = Duration.milliseconds(200)
}

/// The size of the next piece of a snapshot.
///
/// Each piece waits for its response, so pieces grow while the round trip dominates their time, and
/// shrink if the bandwidth is too low for their timeout.
package struct PieceSize {
  /// Small enough not to burden a peer's memory and thread, large enough to make the overhead
  /// small.
  private static let usual = 1 << 20
  private static let bounds = (64 << 10)...(8 << 20)

  package private(set) var byteCount: Int
  private let limit: Int
  private var fastest = Duration.seconds(Int32.max)

  package init(atMost limit: Int) {
    self.limit = min(limit, Self.bounds.upperBound)
    // The first piece must arrive in time over a slow link, too.
    self.byteCount = min(limit, 2 * Self.bounds.lowerBound)
  }

  /// Notes how long a piece of the present size took.
  package mutating func took(_ time: Duration) {
    self.fastest = min(self.fastest, time)
    if time > .seconds(2) {
      self.byteCount = min(self.limit, max(Self.bounds.lowerBound, self.byteCount / 2))
    } else if time < .seconds(1),
      self.byteCount < Self.usual || self.fastest > .milliseconds(10) && time < self.fastest * 3
    {
      self.byteCount = min(self.limit, self.byteCount * 2)
    }
  }
}

/// Sends snapshots in pieces over any kind of connection.
package struct SnapshotSender: Sendable {
  /// Sends one piece and waits for its response.
  package typealias Exchange =
    (PieceBody, _ limit: Duration) async throws(TransportError) -> PieceResponse

  private let pace: SnapshotRateLimiter
  private let timeout: PieceTimeouts
  /// Whether this node has closed the connection.
  private let isClosed: @Sendable () -> Bool

  package init(
    at pace: SnapshotRateLimiter, _ timeout: PieceTimeouts = .standard,
    isClosed: @escaping @Sendable () -> Bool
  ) {
    self.pace = pace
    self.timeout = timeout
    self.isClosed = isClosed
  }

  /// Sends the snapshot in pieces of up to `bytesMax` bytes; returns when the peer has installed
  /// it, or does not need it.
  package func send(
    _ request: SnapshotRequest, inPiecesOf bytesMax: Int, until deadline: ContinuousClock.Instant,
    _ exchange: Exchange
  ) async throws(TransportError) -> SnapshotResponse {
    var content = SnapshotContent(request.content)
    var size = PieceSize(atMost: bytesMax)
    let timeout: Duration = ContinuousClock.now.duration(to: deadline)
    while true {
      let offset = content.offset
      let piece = PieceBody(
        vote: request.vote, snapshot: request.snapshot, offset: offset,
        content: try await content.next(byteCount: size.byteCount))
      guard !piece.content.isEmpty || request.snapshot.byteCount == 0,
        piece.end <= request.snapshot.byteCount
      else {
        throw .remote(
          "the snapshot does not have the stated \(request.snapshot.byteCount) bytes")
      }
      // A database may take any time as long as its pieces arrive, so each of them renews the timeout.
      let end: ContinuousClock.Instant = request.isOfDatabase ? .now + timeout : deadline
      try await self.pace.wait(for: piece.content.count, until: end)
      let start = ContinuousClock.now
      defer { size.took(.now - start) }
      switch try await self.deliver(piece, end, exchange) {
      case .done(let response):
        return response
      case .awaiting(let awaited) where awaited >= piece.end:
        // The peer may have more content from an earlier attempt.
        try await content.skip(to: awaited)
      case .awaiting(let awaited):
        throw .remote(
          "the peer has lost what it had received of the snapshot: it waits for byte \(awaited), "
            + "not for \(offset)")
      }
    }
  }

  /// Sends one piece, repeatedly if there is no response.
  private func deliver(
    _ piece: PieceBody, _ deadline: ContinuousClock.Instant, _ exchange: Exchange
  ) async throws(TransportError) -> PieceResponse {
    let end = min(deadline, ContinuousClock.now + self.timeout.resumption)
    while true {
      let limit = ContinuousClock.now.duration(to: deadline)
      do throws(TransportError) {
        return try await exchange(piece, piece.isLast ? limit : min(limit, self.timeout.piece))
      } catch {
        guard error.isTransient, !self.isClosed(), !Task.isCancelled,
          ContinuousClock.now + self.timeout.pause < end
        else { throw error }
        await SystemTimers.sleep(for: self.timeout.pause)
      }
    }
  }
}

extension TransportError {
  /// Whether the failure is transient, so that a retry may succeed.
  fileprivate var isTransient: Bool {
    switch self {
    case .unreachable, .connectionLost, .timedOut: true
    case .refused, .remote, .tooLarge, .unsupported, .malformed: false
    }
  }
}
