/// A fingerprint of the whole map: equal maps have equal fingerprints on every server, in whatever
/// order they were filled.
///
/// It is the sum of one hash for each entry, so a write changes it by two hashes. Four hashes are
/// computed at a time: each step of a hash waits for the step before, and the processor can work on
/// the others meanwhile.
struct MapFingerprint: Sendable {
  /// An entry whose hash is not in the sum yet.
  private struct Change {
    let key: Key
    let value: VersionedValue
    let isRemoval: Bool
  }

  /// A larger entry is hashed at once, so that it does not stay in memory after its removal.
  private static let waitingBytesMax = 2 << 20

  private var sum: UInt64 = 0
  /// At most three entries.
  private var changes: [Change] = []

  /// The fingerprint of an empty map.
  init() {}

  /// A fingerprint that was stored.
  init(value: UInt64) {
    self.sum = value
  }

  /// The fingerprint as a number.
  var value: UInt64 {
    self.changes.reduce(self.sum) { sum, change in
      var hash = Self.start(change)
      change.value.value.withBytes { for byte in $0 { Self.add(UInt64(byte), to: &hash) } }
      return Self.sum(sum, with: hash, of: change)
    }
  }

  /// Records that a key has another value than before, or none.
  mutating func replace(
    _ replaced: VersionedValue?, by written: VersionedValue?, under key: Key
  ) {
    if let replaced { self.take(Change(key: key, value: replaced, isRemoval: true)) }
    if let written { self.take(Change(key: key, value: written, isRemoval: false)) }
  }

  private mutating func take(_ change: Change) {
    self.changes.append(change)
    if self.changes.count == 4 {
      self.sum = Self.sum(self.sum, with: self.changes)
    } else if change.key.text.utf8.count + change.value.value.utf8.count > Self.waitingBytesMax {
      self.sum = self.value
    } else {
      return
    }
    self.changes.removeAll(keepingCapacity: true)
  }

  private static func sum(_ sum: UInt64, with changes: [Change]) -> UInt64 {
    let hashes = changes[0].value.value.withBytes { first in
      changes[1].value.value.withBytes { second in
        changes[2].value.value.withBytes { third in
          changes[3].value.value.withBytes { fourth in
            var (a, b) = (Self.start(changes[0]), Self.start(changes[1]))
            var (c, d) = (Self.start(changes[2]), Self.start(changes[3]))
            let common = min(min(first.count, second.count), min(third.count, fourth.count))
            for index in 0..<common {
              Self.add(UInt64(first[index]), to: &a)
              Self.add(UInt64(second[index]), to: &b)
              Self.add(UInt64(third[index]), to: &c)
              Self.add(UInt64(fourth[index]), to: &d)
            }
            for byte in first[common...] { Self.add(UInt64(byte), to: &a) }
            for byte in second[common...] { Self.add(UInt64(byte), to: &b) }
            for byte in third[common...] { Self.add(UInt64(byte), to: &c) }
            for byte in fourth[common...] { Self.add(UInt64(byte), to: &d) }
            return (a, b, c, d)
          }
        }
      }
    }
    var sum = Self.sum(sum, with: hashes.0, of: changes[0])
    sum = Self.sum(sum, with: hashes.1, of: changes[1])
    sum = Self.sum(sum, with: hashes.2, of: changes[2])
    return Self.sum(sum, with: hashes.3, of: changes[3])
  }

  // FNV-1a over key, version and value, with a final step that spreads the last bytes.

  @inline(__always)
  private static func add(_ number: UInt64, to hash: inout UInt64) {
    hash = (hash ^ number) &* 0x100_0000_01B3
  }

  /// The hash of all that precedes the bytes of the value.
  private static func start(_ change: Change) -> UInt64 {
    var hash: UInt64 = 0xCBF2_9CE4_8422_2325
    change.key.text.withBytes { for byte in $0 { Self.add(UInt64(byte), to: &hash) } }
    // No byte has this value, so it marks the end of the key.
    Self.add(0xFFFF, to: &hash)
    Self.add(change.value.version, to: &hash)
    if let expiry = change.value.expiry { Self.add(expiry, to: &hash) }
    return hash
  }

  private static func sum(_ sum: UInt64, with hash: UInt64, of change: Change) -> UInt64 {
    var number = (hash ^ hash >> 32) &* 0xD6E8_FEB8_6659_FD93
    number ^= number >> 32
    return change.isRemoval ? sum &- number : sum &+ number
  }
}

extension MapFingerprint: Equatable {
  static func == (left: MapFingerprint, right: MapFingerprint) -> Bool {
    left.value == right.value
  }
}
