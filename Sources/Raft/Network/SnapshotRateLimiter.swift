import RaftConcurrency

/// Limits the rate at which this server sends snapshots, to all members together.
package final class SnapshotRateLimiter: Sendable {
  private let bytesPerSecondMax: Int?
  /// When the next bytes may be sent.
  private let next = Guarded<ContinuousClock.Instant?>(nil)

  /// Creates a limit; `nil` for none.
  package init(bytesPerSecondMax: Int?) {
    self.bytesPerSecondMax = bytesPerSecondMax
  }

  /// Waits until `byteCount` more bytes may be sent; throws if that is after the deadline.
  func wait(
    for byteCount: Int, until deadline: ContinuousClock.Instant
  ) async throws(TransportError) {
    guard let bytesPerSecondMax = self.bytesPerSecondMax else { return }
    let now = ContinuousClock.now
    let start = self.next.withLock { next in
      let start = max(now, next ?? now)
      guard start < deadline else { return start }
      next = start.advanced(by: .seconds(Double(byteCount) / Double(bytesPerSecondMax)))
      return start
    }
    guard start < deadline else { throw .timedOut }
    await SystemTimers.sleep(for: start - now)
  }
}
