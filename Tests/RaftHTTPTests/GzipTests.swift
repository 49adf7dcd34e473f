import RaftEngine
import RaftHTTP
import Testing

@Suite("Bodies in gzip")
struct GzipTests {
  private static let text = Array((0..<60).map { "m,n=\($0 % 7) v=\($0 * $0)i\n" }.joined().utf8)
  /// The text as zlib compresses it, with a file name and dynamic codes.
  private static let golden: [UInt8] = {
    let digits = Array(Self.hex.compactMap(\.hexDigitValue))
    return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] * 16 + digits[$0 + 1]) }
  }()
  private static let hex = """
    1f8b08080000000002ff612e7478740055923b7644310843fbac220b48c1cfd82e6641292665d61f83c3a0e974de
    f3b91282e7d7cf833e7f1ff4fdf13c928fe42be548bb528fdc575a3cf0abc7d132aef6a3f5ff7bf06c37d0ad898b
    1bc94400156e2a9b35967d3797b73758ca5d3289375a16e455b146ab73a3ad126464e346db82d04376a3c7f4467b
    2508b4d79f404f81d4b368815e060def4a901d57b62c843036534d9495f080aef9d543ae4faaa2e0b33a643fbd1a
    388cb7cebda2dcd26b53e9301d06e055db4d87ad583c559670107ebb1521984194ac1dc408da97515972b34e7035
    3209669055cc74d80c2bd05796705056389d73133083aac3a9abc5ec7fb193c8181a030000
    """

  @Test("What zlib wrote is read; no truncation is, and no flipped bit changes the content")
  func corrupt() throws {
    #expect(try Gzip.decompress(Self.golden, limit: 1000) == Self.text)
    #expect(Gzip.statedLength(of: Self.golden) == Self.text.count)
    for index in Self.golden.indices {
      #expect(throws: Gzip.Fault.corrupt) {
        try Gzip.decompress(Array(Self.golden[..<index]), limit: 1000)
      }
      var bytes = Self.golden
      bytes[index] ^= 1 << (index % 8)
      #expect((try? Gzip.decompress(bytes, limit: 1000)) ?? Self.text == Self.text)
    }
    #expect(throws: Gzip.Fault.corrupt) { try Gzip.decompress(Self.golden + [1], limit: 1000) }
  }

  @Test(
    "Members with any blocks give their content, but not beyond the limit",
    arguments: UInt64(1)...40)
  func roundTrip(seed: UInt64) throws {
    var writer = RandomGzip(random: SeededGenerator(seed: seed))
    let content = (0...writer.pick(2)).flatMap { _ in writer.member() }
    #expect(try Gzip.decompress(writer.bytes, limit: content.count) == content)
    #expect(throws: Gzip.Fault.tooLong) {
      try Gzip.decompress(writer.bytes, limit: writer.pick(content.count))
    }
  }
}

/// Writes random content in random blocks.
private struct RandomGzip {
  var random: SeededGenerator
  var bytes: [UInt8] = []
  var count = 0

  mutating func pick(_ limit: Int) -> Int { Int(self.random.next() % UInt64(limit)) }

  mutating func put(_ value: Int, _ bits: Int) {
    for index in 0..<bits {
      if self.count % 8 == 0 { self.bytes.append(0) }
      self.bytes[self.count / 8] |= UInt8(value >> index & 1) << (self.count % 8)
      self.count += 1
    }
  }

  /// Writes the canonical code of a symbol, with its highest bit first.
  mutating func put(_ symbol: Int, of lengths: [Int]) {
    let own = lengths[symbol]
    var code = 0
    for other in lengths.indices where (lengths[other], other) < (own, symbol) {
      code += 1 << (own - lengths[other])
    }
    for index in (0..<own).reversed() { self.put(code >> index, 1) }
  }

  mutating func member() -> [UInt8] {
    let flags = self.pick(32)
    self.put(0x08_8B1F | flags << 24, 32)
    self.put(0, 48)
    for (flag, field, bits) in [(4, 1, 24), (8, 65, 16), (16, 66, 16), (2, 0, 16)]
    where flags & flag != 0 { self.put(field, bits) }
    var content: [UInt8] = []
    for rest in (0...self.pick(3)).reversed() {
      self.put(rest == 0 ? 1 : 0, 1)
      let kind = self.pick(3)
      self.put(kind, 2)
      if kind > 0 {
        self.coded(isDynamic: kind == 2, &content)
        continue
      }
      let stored = (0...self.pick(900)).map { _ in UInt8(self.pick(256)) }
      self.put(0, -self.count & 7)
      self.put(stored.count | ~stored.count << 16, 32)
      for byte in stored { self.put(Int(byte), 8) }
      content += stored
    }
    self.put(0, -self.count & 7)
    self.put(Gzip.checksum(of: content[...]), 32)
    self.put(content.count, 32)
    return content
  }

  mutating func coded(isDynamic: Bool, _ content: inout [UInt8]) {
    var literals = [(8, 144), (9, 112), (7, 24), (8, 8)].flatMap { repeatElement($0, count: $1) }
    let distances = [Int](repeating: 5, count: 30)
    if isDynamic {
      literals.removeLast(2)
      for index in literals.indices { literals.swapAt(index, self.pick(index + 1)) }
      self.put(29 | 29 << 5 | 15 << 10, 14)
      for index in 0..<19 { self.put(index < 3 ? 0 : 4, 3) }
      for length in literals + distances { self.put(length, of: Array(repeating: 4, count: 16)) }
    }
    for _ in 0...self.pick(40) {
      // The first value of each code follows from the extra bits of the codes before it.
      let (long, far) = (self.pick(29), self.pick(30))
      let longBits = (0...long).map { $0 == 28 ? 0 : max(0, $0 / 4 - 1) }
      let farBits = (0...far).map { max(0, $0 / 2 - 1) }
      let (more, further) = (self.pick(1 << longBits[long]), self.pick(1 << farBits[far]))
      let length = long == 28 ? 258 : longBits.dropLast().reduce(3 + more) { $0 + 1 << $1 }
      let distance = farBits.dropLast().reduce(1 + further) { $0 + 1 << $1 }
      guard distance <= content.count else {
        content.append(UInt8(self.pick(256)))
        self.put(Int(content[content.count - 1]), of: literals)
        continue
      }
      self.put(257 + long, of: literals)
      self.put(more, longBits[long])
      self.put(far, of: distances)
      self.put(further, farBits[far])
      for _ in 0..<length { content.append(content[content.count - distance]) }
    }
    self.put(256, of: literals)
  }
}
