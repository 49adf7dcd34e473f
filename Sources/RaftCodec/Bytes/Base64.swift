/// Base64 with padding and without line breaks (RFC 4648).
package enum Base64 {
  /// The 64 letters of an encoding.
  package struct Alphabet: Sendable {
    /// The alphabet of §4.
    package static let standard = Alphabet(endingWith: "+/")
    /// The alphabet of §5.
    package static let forURLs = Alphabet(endingWith: "-_")

    fileprivate let letters: [UInt8]
    /// The six bits of each letter; 255 for all other bytes.
    fileprivate let bits: [UInt8]

    private init(endingWith signs: String) {
      self.letters = Array(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789\(signs)".utf8)
      var bits = [UInt8](repeating: 255, count: 256)
      for (number, letter) in self.letters.enumerated() { bits[Int(letter)] = UInt8(number) }
      self.bits = bits
    }
  }

  private static let padding = UInt8(ascii: "=")

  /// The text of these bytes.
  package static func text(_ bytes: ArraySlice<UInt8>, in alphabet: Alphabet = .standard) -> String
  {
    let length = (bytes.count + 2) / 3 * 4
    return String(unsafeUninitializedCapacity: length) { output in
      var position = 0
      var (next, end) = (bytes.startIndex, bytes.endIndex)
      while next < end {
        let (hasSecond, hasThird) = (next + 1 < end, next + 2 < end)
        var word = Int(bytes[next]) << 16
        if hasSecond { word |= Int(bytes[next + 1]) << 8 }
        if hasThird { word |= Int(bytes[next + 2]) }
        output[position] = alphabet.letters[word >> 18]
        output[position + 1] = alphabet.letters[word >> 12 & 63]
        output[position + 2] = hasSecond ? alphabet.letters[word >> 6 & 63] : Self.padding
        output[position + 3] = hasThird ? alphabet.letters[word & 63] : Self.padding
        next += 3
        position += 4
      }
      return length
    }
  }

  /// The bytes of this text; `nil` if it is no valid Base64.
  package static func bytes(_ text: String, in alphabet: Alphabet = .standard) -> [UInt8]? {
    var letters = Array(text.utf8)[...]
    guard letters.count % 4 == 0 else { return nil }
    let padded = letters.suffix(2).count { $0 == Self.padding }
    letters = letters.dropLast(padded)
    var bytes: [UInt8] = []
    bytes.reserveCapacity(letters.count * 3 / 4)
    var word: UInt32 = 0
    var count = 0
    for letter in letters {
      let value = alphabet.bits[Int(letter)]
      guard value < 64 else { return nil }
      word = word << 6 | UInt32(value)
      count += 6
      guard count >= 8 else { continue }
      count -= 8
      bytes.append(UInt8(truncatingIfNeeded: word >> UInt32(count)))
    }
    // Unused bits must be zero, so that each byte string has exactly one text.
    return word & (1 << UInt32(count) - 1) == 0 ? bytes : nil
  }
}
