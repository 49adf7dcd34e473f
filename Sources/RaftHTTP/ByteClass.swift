import RaftPlatform

/// The character classes of HTTP's grammar (RFC 9110 §5.6).
enum ByteClass {
  static let carriageReturn = UInt8(ascii: "\r")
  static let lineFeed = UInt8(ascii: "\n")
  static let space = UInt8(ascii: " ")
  static let tab = UInt8(ascii: "\t")
  static let colon = UInt8(ascii: ":")

  /// One bit for each ASCII character of a token: letters, digits, and ``!#$%&'*+-.^_`|~``.
  ///
  /// Written as numbers, so that the check of each byte needs no lazy initialization.
  private static let tokenBits: (UInt64, UInt64) = (0x03ff_6cfa_0000_0000, 0x57ff_ffff_c7ff_fffe)

  static func isToken(_ byte: UInt8) -> Bool {
    guard byte < 128 else { return false }
    let word = byte < 64 ? ByteClass.tokenBits.0 : ByteClass.tokenBits.1
    return word >> UInt64(byte & 63) & 1 == 1
  }

  static func isToken(_ bytes: UnsafeRawBufferPointer) -> Bool {
    !bytes.isEmpty && bytes.allSatisfy(ByteClass.isToken)
  }

  /// One bit for each ASCII character of a host name (RFC 3986 §3.2.2).
  private static let hostBits: (UInt64, UInt64) = (0x2bff_7ff2_0000_0000, 0x47ff_fffe_87ff_fffe)

  private static func isHostCharacter(_ byte: UInt8) -> Bool {
    guard byte < 128 else { return false }
    let word = byte < 64 ? ByteClass.hostBits.0 : ByteClass.hostBits.1
    return word >> UInt64(byte & 63) & 1 == 1
  }

  /// Whether this is a host with an optional port, as in the Host field; it may be empty.
  ///
  /// An IPv6 address may have a zone: some clients send one though they should not.
  static func isHost(_ bytes: UnsafeRawBufferPointer) -> Bool {
    var end = 0
    if bytes.first == UInt8(ascii: "[") {
      guard let bracket = ByteClass.index(of: UInt8(ascii: "]"), in: bytes), bracket > 1,
        bytes[1..<bracket].allSatisfy({ $0 == ByteClass.colon || ByteClass.isHostCharacter($0) })
      else { return false }
      end = bracket + 1
    } else {
      while end < bytes.count, ByteClass.isHostCharacter(bytes[end]) { end += 1 }
    }
    guard end < bytes.count else { return true }
    return bytes[end] == ByteClass.colon
      && bytes[(end + 1)...].allSatisfy { $0 >= 0x30 && $0 <= 0x39 }
  }

  /// Whether this is valid text for a field's value: no control character except the tab.
  static func isFieldText(_ bytes: UnsafeRawBufferPointer) -> Bool {
    bytes.allSatisfy { ($0 >= 0x20 && $0 != 0x7f) || $0 == ByteClass.tab }
  }

  /// Whether this is a valid request target: visible ASCII.
  static func isTarget(_ bytes: UnsafeRawBufferPointer) -> Bool {
    !bytes.isEmpty && bytes.allSatisfy { $0 > 0x20 && $0 < 0x7f }
  }

  static func lowercased(_ byte: UInt8) -> UInt8 {
    (0x41...0x5a).contains(byte) ? byte | 0x20 : byte
  }

  /// Compares with a lower-case text, ignoring the case of ASCII letters.
  static func equals(_ bytes: UnsafeRawBufferPointer, _ lowercase: StaticString) -> Bool {
    guard bytes.count == lowercase.utf8CodeUnitCount else { return false }
    for index in 0..<bytes.count
    where ByteClass.lowercased(bytes[index]) != lowercase.utf8Start[index] {
      return false
    }
    return true
  }

  /// The bytes without the spaces and tabs around them.
  static func trimmed(_ bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
    var (start, end) = (0, bytes.count)
    while start < end, bytes[start] == ByteClass.space || bytes[start] == ByteClass.tab {
      start += 1
    }
    while end > start, bytes[end - 1] == ByteClass.space || bytes[end - 1] == ByteClass.tab {
      end -= 1
    }
    return UnsafeRawBufferPointer(rebasing: bytes[start..<end])
  }

  /// A number of decimal digits only; `nil` for other text, and from 2^63 on.
  static func decimal(_ bytes: UnsafeRawBufferPointer) -> Int? {
    guard !bytes.isEmpty, bytes.count <= 19 else { return nil }
    var value = 0
    for byte in bytes {
      guard byte >= 0x30, byte <= 0x39 else { return nil }
      let (tens, isOver) = value.multipliedReportingOverflow(by: 10)
      let (sum, isStillOver) = tens.addingReportingOverflow(Int(byte - 0x30))
      guard !isOver, !isStillOver else { return nil }
      value = sum
    }
    return value
  }

  /// Whether bytes can become a string without a loss, by which different names would become the same.
  static func isUTF8(_ bytes: some Collection<UInt8>) -> Bool {
    bytes.allSatisfy { $0 < 0x80 } || String(validating: bytes, as: UTF8.self) != nil
  }

  /// Decodes percent-encoded bytes, and `+` as a space, as in forms.
  static func percentDecoded(_ text: some Sequence<UInt8>) -> [UInt8] {
    var bytes: [UInt8] = []
    var rest = Array(text)[...]
    while let byte = rest.popFirst() {
      if byte == UInt8(ascii: "%"), rest.count >= 2, rest.first != UInt8(ascii: "+"),
        let value = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16)
      {
        bytes.append(value)
        rest = rest.dropFirst(2)
      } else {
        bytes.append(byte == UInt8(ascii: "+") ? ByteClass.space : byte)
      }
    }
    return bytes
  }

  static func text(_ bytes: UnsafeRawBufferPointer) -> String {
    // Nearly every request has this value, and it is too long for a string without an allocation.
    if bytes.count == self.json.utf8CodeUnitCount, let start = bytes.baseAddress,
      memcmp(start, self.json.utf8Start, bytes.count) == 0
    {
      return "application/json"
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  private static let json: StaticString = "application/json"

  /// The first position of a byte from `start` on.
  static func index(
    of byte: UInt8, in bytes: UnsafeRawBufferPointer, from start: Int = 0
  ) -> Int? {
    guard let base = bytes.baseAddress, start < bytes.count,
      let found = memchr(base + start, Int32(byte), bytes.count - start)
    else { return nil }
    return UnsafeRawPointer(found) - base
  }
}
