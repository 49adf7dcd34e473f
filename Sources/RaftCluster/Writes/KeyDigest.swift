/// What is stored in place of a long key.
enum KeyDigest {
  /// Keys up to this length, that of a UUID, are stored as they are.
  static var textBytesMax: Int { 36 }

  private static let initial: [UInt64] = [
    0x6A09_E667_F3BC_C908, 0xBB67_AE85_84CA_A73B, 0x3C6E_F372_FE94_F82B, 0xA54F_F53A_5F1D_36F1,
    0x510E_527F_ADE6_82D1, 0x9B05_688C_2B3E_6C1F, 0x1F83_D9AB_FB41_BD6B, 0x5BE0_CD19_137E_2179,
  ]
  /// The order of a block's words in each round, one hexadecimal digit each.
  private static let orders: [UInt64] = [
    0x0123_4567_89AB_CDEF, 0xEA48_9FD6_1C02_B753, 0xB8C0_52FD_AE36_7194, 0x7931_DCBE_265A_40F8,
    0x9057_24AF_E1BC_683D, 0x2C6A_0B83_4D75_FE19, 0xC51F_ED4A_0763_928B, 0xDB7E_C139_50F4_862A,
    0x6FE9_B308_C2D7_14A5, 0xA284_7615_FB9E_3CD0,
  ]

  /// The byte `ff`, which no text has, and the key's BLAKE2b hash of 16 bytes (RFC 7693).
  ///
  /// The hash is cryptographic, so that a client cannot find a key that is taken for another's.
  static func of(_ key: UnsafeRawBufferPointer) -> [UInt8] {
    var state = Self.initial
    state[0] ^= 0x0101_0010
    for start in stride(from: 0, to: max(key.count, 1), by: 128) {
      let end = min(start + 128, key.count)
      var (words, work) = ([UInt64](repeating: 0, count: 16), state + Self.initial)
      words.withUnsafeMutableBytes { $0.copyMemory(from: .init(rebasing: key[start..<end])) }
      work[12] ^= UInt64(end)
      if end == key.count { work[14] = ~work[14] }
      work.withUnsafeMutableBufferPointer { Self.mix(words, into: $0) }
      for index in 0..<8 { state[index] ^= work[index] ^ work[index + 8] }
    }
    return [0xFF] + (0..<16).map { UInt8(truncatingIfNeeded: state[$0 / 8] >> ($0 % 8 * 8)) }
  }

  private static func mix(_ words: [UInt64], into work: UnsafeMutableBufferPointer<UInt64>) {
    func rotate(_ word: UInt64, _ bits: UInt64) -> UInt64 { word &>> bits | word &<< (64 &- bits) }
    for round in 0..<12 {
      var order = Self.orders[round % 10]
      // Four columns, then four diagonals.
      for step in 0..<8 {
        let (a, slope) = (step & 3, step >> 2)
        let (b, c, d) = (4 + (a + slope) & 3, 8 + (a + 2 * slope) & 3, 12 + (a + 3 * slope) & 3)
        for half in 0..<2 {
          work[a] &+= work[b] &+ words[Int(order >> 60)].littleEndian
          work[d] = rotate(work[d] ^ work[a], half == 0 ? 32 : 16)
          work[c] &+= work[d]
          work[b] = rotate(work[b] ^ work[c], half == 0 ? 24 : 63)
          order <<= 4
        }
      }
    }
  }
}
