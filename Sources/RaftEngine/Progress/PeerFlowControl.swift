/// Flow control for one peer: the measured round trip and bandwidth, and the limits derived from
/// them.
///
/// A peer with low latency gets one message at a time, so that waiting writes form large batches.
/// One with high latency gets enough messages to fill the link, and as many bytes as it has been
/// seen to receive well within a timeout. Safety does not depend on these numbers.
package struct PeerFlowControl: Hashable, Sendable {
  /// The largest ``window``.
  package static let windowMax = 512
  /// Below this round trip, in nanoseconds, messages are not pipelined.
  private static let nearRoundTrip: Int64 = 500_000
  /// The window has one message for each such interval of the round trip, in nanoseconds.
  private static let messageInterval: Int64 = 100_000
  /// The round trip is the minimum over the current and the previous period of this length.
  private static let period: Int64 = 5_000_000_000
  private static let bytesMin = 64 << 10
  private static let bytesFirst = 512 << 10

  /// The shortest recent round trip, in nanoseconds; 0 before the first.
  package private(set) var roundTrip: Int64 = 0
  /// How many messages may be in flight.
  package private(set) var window = 1
  /// The limit on bytes in flight, and on the size of one message.
  package private(set) var byteLimit = Self.bytesFirst
  private var shortestOfPeriod = Int64.max
  private var periodEnd = Instant(nanoseconds: .min)

  package init() {}

  /// Whether the latency is high enough to pipeline messages.
  @inline(__always)
  package var isHighLatency: Bool { self.window > 1 }

  /// Notes the response to a message that was sent at `start`.
  ///
  /// - Parameter overlaps: Whether the connection sends a message before the last has a response.
  package mutating func responded(to start: Instant, at now: Instant, overlaps: Bool = true) {
    let elapsed = max(0, now.nanoseconds - start.nanoseconds)
    if now >= self.periodEnd {
      self.roundTrip = self.shortestOfPeriod
      self.shortestOfPeriod = .max
      self.periodEnd = now.advanced(byNanoseconds: Self.period)
    }
    self.shortestOfPeriod = min(self.shortestOfPeriod, elapsed)
    self.roundTrip = min(self.roundTrip, elapsed)
    self.window =
      overlaps && self.roundTrip >= Self.nearRoundTrip
      ? Int(min(self.roundTrip / Self.messageInterval, Int64(Self.windowMax))) : 1
  }

  /// Adjusts the byte limit: the peer has now acknowledged the `byteCount` bytes that were in
  /// flight at `start`.
  ///
  /// - Parameter slack: The tolerated delay beyond two round trips, for the disk and for queues.
  package mutating func delivered(
    _ byteCount: Int, since start: Instant, at now: Instant, slack: Int64
  ) {
    let elapsed = Double(max(1, now.nanoseconds - start.nanoseconds))
    let tolerated = 2 * Double(self.roundTrip) + Double(slack)
    let possible = Int(min(Double(byteCount) * tolerated / elapsed, 0x1p40))
    if elapsed <= tolerated {
      self.byteLimit = max(self.byteLimit, possible)
    } else if byteCount >= self.byteLimit / 4 {
      // Only a large transfer lowers the limit: a small, late one says nothing about the bandwidth.
      self.byteLimit = max(Self.bytesMin, min(self.byteLimit, possible))
    }
  }

  /// Notes that messages were lost, perhaps because too many bytes were in flight.
  package mutating func lost() {
    self.byteLimit = max(Self.bytesMin, min(self.byteLimit / 2, Self.bytesFirst))
  }

  /// When the next batched request may be sent while earlier ones are still in flight.
  ///
  /// The wait adds at most a sixteenth to a long round trip. On a short one, the response arrives
  /// before the wait ends.
  package static func nextRequest(after newest: Instant, oldest: Instant) -> Instant {
    newest.advanced(byNanoseconds: max(2_000_000, (newest.nanoseconds - oldest.nanoseconds) / 16))
  }
}
