#if SQLite
import CRaftSQLite
import Raft
import RaftConcurrency

/// Ends statements whose time is over, from a thread that exists only while there are statements.
///
/// The progress handler comes only after a thousand instructions, each of which can take seconds, and
/// never in a statement without a loop.
enum Watchdog {
  private struct Watch: @unchecked Sendable {
    let number: Int
    let handle: OpaquePointer
    let limits: any LocalLimits
    let lowersLimits: Bool
  }

  private static let state = Monitor((watches: [Watch](), count: 0, hasThread: false))

  /// Interrupts the body's statements when they are overdue.
  ///
  /// - Parameter lowersLimits: Whether they then also fail at their next long value or pattern. Their
  ///   results are arbitrary then, so they must not commit.
  static func watch<Value>(
    _ handle: OpaquePointer, _ limits: any LocalLimits, lowersLimits: Bool,
    _ body: () throws -> Value
  ) rethrows -> Value {
    let (number, hasThread) = Self.state.withLock { state in
      state.count += 1
      state.watches.append(
        Watch(number: state.count, handle: handle, limits: limits, lowersLimits: lowersLimits))
      return (state.count, exchange(&state.hasThread, with: true))
    }
    if !hasThread, (try? SystemThread.start(named: "raft-watchdog") { Self.run() }.detach()) == nil
    {
      // The next statement tries again.
      Self.state.withLock { $0.hasThread = false }
    }
    defer {
      Self.state.withLock { $0.watches.removeAll { $0.number == number } }
      sqlite3_limit(handle, SQLITE_LIMIT_LENGTH, Connection.lengthMax)
      sqlite3_limit(handle, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, .max)
    }
    return try body()
  }

  private static func run() {
    var (isNeeded, count) = (true, 0)
    while isNeeded {
      _ = Self.state.wait(atMost: 200_000_000) { _ in Bool?.none }
      Self.state.withLock { state in
        for watch in state.watches where watch.limits.isOverdue {
          sqlite3_interrupt(watch.handle)
          guard watch.lowersLimits else { continue }
          // Each call only stores an integer, which SQLite reads anew for each value.
          sqlite3_limit(watch.handle, SQLITE_LIMIT_LENGTH, 1 << 10)
          sqlite3_limit(watch.handle, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, 0)
        }
        isNeeded = exchange(&count, with: state.count) != state.count || !state.watches.isEmpty
        state.hasThread = isNeeded
      }
    }
  }
}
#endif
