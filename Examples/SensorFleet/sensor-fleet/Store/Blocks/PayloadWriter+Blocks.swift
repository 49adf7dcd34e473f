import Raft

extension PayloadWriter {
  /// Writes a number in as few bytes as it needs, seven bits in each, the lowest first.
  mutating func writeVariable(_ number: UInt64) {
    var rest = number
    while rest >= 0x80 {
      self.write(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    self.write(UInt8(rest))
  }

  /// Writes a count or length.
  mutating func writeVariable(_ count: Int) {
    self.writeVariable(UInt64(count))
  }

  /// Writes a number so that small ones are short, whatever their sign.
  mutating func writeVariable(signed number: Int64) {
    self.writeVariable(UInt64(bitPattern: (number << 1) ^ (number >> 63)))
  }

  /// Writes the lowest `width` bits of each number, without gaps.
  @inline(__always)
  mutating func writeBits(of count: Int, width: Int, _ number: (Int) -> UInt64) {
    guard width > 0, count > 0 else { return }
    var word: UInt64 = 0
    var used = 0
    for index in 0..<count {
      let bits = number(index)
      word |= bits << UInt64(used)
      used += width
      if used >= 64 {
        self.write(word)
        used -= 64
        // A shift by the whole width gives zero.
        word = bits >> UInt64(width - used)
      }
    }
    while used > 0 {
      self.write(UInt8(truncatingIfNeeded: word))
      word >>= 8
      used -= 8
    }
  }
}
