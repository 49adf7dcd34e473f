package import Raft

/// A command of the library that drops the oldest of the idempotency keys that callers have chosen.
///
/// Such keys last for a day, which at a high rate is more than fits into memory. A record has only
/// its expiry, so the command names a range of those. Keys that expire soon are spared: they may be
/// young ones with a short lifetime, and all of them go by themselves.
package struct KeyEviction: Hashable, Sendable {
  /// Keys that expire within so many nanoseconds after the command's entry stay.
  package let sparedTime: UInt64
  /// Keys that expire after this time stay.
  package let lastExpiry: Timestamp

  package init(sparedTime: UInt64, lastExpiry: Timestamp) {
    self.sparedTime = sparedTime
    self.lastExpiry = lastExpiry
  }
}
