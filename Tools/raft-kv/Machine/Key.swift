import RaftPlatform

/// A key of the map; two keys are equal if their UTF-8 bytes are equal.
///
/// A Swift `String` also equals another encoding of the same characters; other servers and clients
/// of the same data make a difference.
struct Key: Hashable, Sendable {
  /// The text.
  let text: String
  /// The first 16 bytes as two numbers, which decide most comparisons without reading the text.
  private let rank: (UInt64, UInt64)

  /// A key.
  init(_ text: String) {
    self.text = text
    self.rank = text.withBytes { bytes in
      var halves: (UInt64, UInt64) = (0, 0)
      let prefix = UnsafeRawBufferPointer(start: bytes.baseAddress, count: min(bytes.count, 16))
      withUnsafeMutableBytes(of: &halves) { $0.copyMemory(from: prefix) }
      return (UInt64(bigEndian: halves.0), UInt64(bigEndian: halves.1))
    }
  }

  static func == (left: Key, right: Key) -> Bool {
    left.rank == right.rank && left.order(to: right) == 0
  }

  func hash(into hasher: inout Hasher) {
    var text = self.text
    text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
  }
}

extension Key: Comparable {
  /// Orders keys by their UTF-8 bytes.
  @inline(__always)
  static func < (left: Key, right: Key) -> Bool {
    left.rank == right.rank ? left.order(to: right) < 0 : left.rank < right.rank
  }

  /// Compares the texts; the attributes save a search from retaining each key that it passes.
  @inline(never) @_effects(releasenone)
  private func order(to other: Key) -> Int {
    other.text.withBytes { self.order(to: $0) }
  }

  /// Whether the key begins with exactly the bytes of the other one.
  func begins(with prefix: Key) -> Bool { self.text.utf8.starts(with: prefix.text.utf8) }

  /// Less than, equal to or greater than 0 if this key is before, equal to or after these bytes.
  @inline(__always)
  func order(to other: UnsafeBufferPointer<UInt8>) -> Int {
    self.text.withBytes { bytes in
      // Empty buffers may have no address.
      let count = min(bytes.count, other.count)
      if count > 0, let own = bytes.baseAddress, let others = other.baseAddress {
        let order = memcmp(own, others, count)
        if order != 0 { return Int(order) }
      }
      return bytes.count - other.count
    }
  }
}

extension Key: CustomStringConvertible {
  /// The text.
  var description: String { self.text }
}

extension String {
  /// Calls `body` with the UTF-8 bytes of the string.
  @inline(__always)
  func withBytes<Result>(_ body: (UnsafeBufferPointer<UInt8>) -> Result) -> Result {
    // The strings of this program have contiguous storage.
    if let result = self.utf8.withContiguousStorageIfAvailable(body) { return result }
    var text = self
    return text.withUTF8(body)
  }
}
