import RaftConcurrency
import RaftPlatform

/// The source of time of a node.
///
/// All times of the library come from it, so tests and simulators can control them. Its functions
/// are called from any thread, the first two also while the node holds locks: they must not call
/// the node or wait for long. With any other clock than ``SystemClock``, the library's tasks run in
/// the global pool, where a simulator can control them.
public protocol NodeClock: Sendable {
  /// The current time.
  ///
  /// It never goes back, and continues while the computer is suspended.
  func now() -> Instant

  /// The wall-clock time, for the timestamps of entries.
  func timestamp() -> Timestamp

  /// Waits until this time, or until the task is cancelled.
  func sleep(until deadline: Instant) async
}

extension NodeClock {
  /// Waits for this time, or until the task is cancelled.
  package func sleep(for pause: Duration) async {
    await self.sleep(until: self.now() + pause)
  }
}

extension Instant {
  package static func + (start: Instant, pause: Duration) -> Instant {
    start.advanced(byNanoseconds: pause.nanoseconds)
  }

  package static func - (end: Instant, start: Instant) -> Duration {
    .nanoseconds(start.nanoseconds(to: end))
  }
}

/// Converts instants of a node's monotonic clock into wall-clock times.
///
/// The difference is measured once, so the node's times stay comparable when the wall clock is
/// changed.
struct WallClock: Sendable {
  private let offset: Int64

  init(of clock: any NodeClock) {
    self.offset = Int64(clamping: clock.timestamp().nanoseconds) - clock.now().nanoseconds
  }

  func timestamp(of instant: Instant) -> Timestamp {
    Timestamp(nanoseconds: UInt64(clamping: instant.nanoseconds + self.offset))
  }
}

/// The system's clocks: the monotonic clock for instants, the wall clock for timestamps.
public struct SystemClock: NodeClock {
  /// Creates the clock.
  public init() {}

  /// Nanoseconds since the computer started, including suspended time.
  public func now() -> Instant {
    Instant(nanoseconds: Int64(bitPattern: raft_boot_time()))
  }

  /// Nanoseconds since 1970.
  public func timestamp() -> Timestamp {
    Timestamp(nanoseconds: raft_wall_time())
  }

  /// Waits on a timer of the library, which needs no thread of the global pool.
  public func sleep(until deadline: Instant) async {
    await SystemTimers.sleep(for: deadline - self.now())
  }
}

extension Duration {
  /// The duration in nanoseconds, clamped to 64 bits.
  package var nanoseconds: Int64 {
    let (seconds, attoseconds) = self.components
    let (product, overflow) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
    let (sum, overflowOfSum) = product.addingReportingOverflow(attoseconds / 1_000_000_000)
    return overflow || overflowOfSum ? (seconds < 0 ? .min : .max) : sum
  }
}
