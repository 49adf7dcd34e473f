import RaftPlatform

/// The first bytes of an item that is no container.
package struct ItemHead {
  package let major: UInt8
  /// The number itself, the bits of a floating-point number, or the length of a string.
  package let number: UInt64
  /// The position behind these bytes.
  package let end: Int

  @inline(__always)
  package init?(at position: Int, in bytes: [UInt8], upTo limit: Int) {
    guard position < limit else { return nil }
    self.major = bytes[position] & 0xE0
    let form = Int(bytes[position] & 0x1F)
    guard form >= 24 else {
      self.number = UInt64(form)
      self.end = position + 1
      return
    }
    guard form < 28 else { return nil }
    self.end = position + 1 + 1 << (form - 24)
    guard self.end <= limit else { return nil }
    var number: UInt64 = 0
    for slot in (position + 1)..<self.end { number = number << 8 | UInt64(bytes[slot]) }
    self.number = number
  }
}

extension [UInt8] {
  /// Appends a major type and a number in the shortest form.
  @inline(__always)
  package mutating func appendHead(_ major: UInt8, _ number: UInt64) {
    guard number < 24 else { return self.appendLongHead(major, number) }
    self.append(major | UInt8(truncatingIfNeeded: number))
  }

  private mutating func appendLongHead(_ major: UInt8, _ number: UInt64) {
    switch number {
    case ...0xFF:
      self.append(major | 24)
      self.append(UInt8(truncatingIfNeeded: number))
    case ...0xFFFF: self.append(major | 25, bits: UInt16(truncatingIfNeeded: number))
    case ...0xFFFF_FFFF: self.append(major | 26, bits: UInt32(truncatingIfNeeded: number))
    default: self.append(major | 27, bits: number)
    }
  }

  mutating func append(_ first: UInt8, bits: some FixedWidthInteger) {
    self.append(first)
    Swift.withUnsafeBytes(of: bits.bigEndian) { self.append(contentsOf: $0) }
  }

  package mutating func appendItem(_ text: String) {
    var text = text
    text.withUTF8 {
      self.appendHead(ItemLayout.text, UInt64($0.count))
      self.append(contentsOf: $0)
    }
  }

  mutating func appendItem(_ number: some FixedWidthInteger) {
    let (major, bits) = number < 0 ? (ItemLayout.negative, ~number) : (ItemLayout.natural, number)
    self.appendHead(major, UInt64(bits))
  }

  /// Appends a value of one of the most common types without its `encode(to:)`; `false` for others.
  @inline(__always)
  mutating func appendPlain<Value>(_ value: Value) -> Bool {
    if Value.self == String.self {
      self.appendItem(unsafeBitCast(value, to: String.self))
    } else if Value.self == Int.self {
      self.appendItem(unsafeBitCast(value, to: Int.self))
    } else if Value.self == Bool.self {
      self.append(unsafeBitCast(value, to: Bool.self) ? ItemLayout.yes : ItemLayout.no)
    } else if Value.self == Int64.self {
      self.appendItem(unsafeBitCast(value, to: Int64.self))
    } else if Value.self == UInt64.self {
      self.appendItem(unsafeBitCast(value, to: UInt64.self))
    } else if Value.self == Double.self {
      self.append(ItemLayout.double, bits: unsafeBitCast(value, to: Double.self).bitPattern)
    } else if Value.self == [UInt8].self {
      let bytes = unsafeBitCast(value, to: [UInt8].self)
      self.appendHead(ItemLayout.byteString, UInt64(bytes.count))
      self += bytes
    } else {
      return false
    }
    return true
  }

  /// Appends bytes as an array of numbers, which is how `Data` encodes itself.
  mutating func appendArray(of bytes: ArraySlice<UInt8>) {
    self.append(ItemLayout.array)
    for byte in bytes {
      if byte >= 24 { self.append(ItemLayout.natural | 24) }
      self.append(byte)
    }
    self.append(ItemLayout.end)
  }

  /// The text with these bytes; `nil` unless they are UTF-8.
  func text(in range: Range<Int>) -> String? {
    self.withUnsafeBytes { String(exactUTF8: UnsafeRawBufferPointer(rebasing: $0[range])) }
  }

  /// Continues a hash with these bytes, in the same way on every server.
  func hash(of range: Range<Int>, after seed: UInt64) -> UInt64 {
    var hash = (seed ^ seed >> 29 &+ 1) &* 0x9E37_79B9_7F4A_7C15
    var slot = range.lowerBound
    while slot < range.upperBound {
      hash = (hash ^ hash >> 32 ^ UInt64(self[slot])) &* 0xD6E8_FEB8_6659_FD93
      slot += 1
    }
    return hash
  }
}

extension String {
  /// The text with these bytes; `nil` unless they are UTF-8.
  package init?(exactUTF8 bytes: UnsafeRawBufferPointer) {
    // `String(validating:)` costs three times as much. A repair changes only invalid bytes.
    self.init(decoding: bytes, as: UTF8.self)
    let isValid: Bool = self.withUTF8 {
      guard let own = $0.baseAddress, let given = bytes.baseAddress else { return true }
      return $0.count == bytes.count && memcmp(own, given, bytes.count) == 0
    }
    guard isValid else { return nil }
  }
}
