import RaftCollections

/// The keys that expire, in the order of their expiry times.
struct ExpiryIndex: Sendable {
  private struct Expiry: Comparable {
    let time: UInt64
    let key: Key

    static func < (left: Expiry, right: Expiry) -> Bool {
      (left.time, left.key) < (right.time, right.key)
    }
  }

  private var expiries = SortedMap<Expiry, Void>()

  /// When the next key expires, in milliseconds since 1970.
  var next: UInt64? { self.expiries.first?.key.time }

  /// The keys that expire at this time or before, the earliest first.
  func due(at now: UInt64, atMost count: Int) -> [Key] {
    self.expiries.prefix(count).prefix { $0.key.time <= now }.map { $0.key.key }
  }

  mutating func add(_ key: Key, at time: UInt64) {
    self.expiries[Expiry(time: time, key: key)] = ()
  }

  mutating func remove(_ key: Key, at time: UInt64) {
    self.expiries[Expiry(time: time, key: key)] = nil
  }
}
