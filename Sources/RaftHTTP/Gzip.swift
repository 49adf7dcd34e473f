/// Decompresses bodies in the gzip format (RFC 1952, RFC 1951), in bounded memory and time.
package struct Gzip {
  /// Why bytes cannot be decompressed.
  package enum Fault: Error, Equatable {
    /// They are truncated, corrupt, or not gzip.
    case corrupt
    /// Their content is longer than the limit.
    case tooLong
  }

  private let input: [UInt8]
  private let limit: Int
  /// The position in the input, in bits.
  private var position = 0
  private var output: [UInt8] = []

  /// The content of all members, each checked against its CRC-32 and length.
  ///
  /// - Throws: ``Fault/tooLong`` before more than `limit` bytes are produced.
  package static func decompress(_ bytes: [UInt8], limit: Int) throws(Fault) -> [UInt8] {
    var gzip = Gzip(input: bytes, limit: limit)
    repeat { try gzip.member() } while gzip.position < 8 * bytes.count
    return gzip.output
  }

  /// The length that the last member claims for its content.
  package static func statedLength(of bytes: [UInt8]) -> Int {
    bytes.suffix(4).reversed().reduce(0) { $0 << 8 | Int($1) }
  }

  private mutating func member() throws(Fault) {
    guard try self.bits(24) == 0x08_8B1F, case let flags = try self.bits(8), flags < 0x20 else {
      throw .corrupt
    }
    // The time and system; then the optional extra field, name, comment and header checksum.
    _ = try self.bits(48)
    if flags & 4 != 0 { self.position += 8 * (try self.bits(16)) }
    for flag in [8, 16] where flags & flag != 0 { while try self.bits(8) != 0 {} }
    if flags & 2 != 0 { _ = try self.bits(16) }
    let start = self.output.count
    var isLast = false
    while !isLast {
      isLast = try self.bits(1) == 1
      switch try self.bits(2) {
      case 0: try self.storedBlock()
      case 1: try self.codedBlock(Self.fixedCodes, after: start)
      case 2: try self.codedBlock(self.dynamicCodes(), after: start)
      default: throw .corrupt
      }
    }
    _ = try self.bits(-self.position & 7)
    guard try self.bits(32) == Self.checksum(of: self.output[start...]),
      try self.bits(32) == (self.output.count - start) & 0xFFFF_FFFF
    else { throw .corrupt }
  }

  private mutating func storedBlock() throws(Fault) {
    _ = try self.bits(-self.position & 7)
    let count = try self.bits(16)
    guard try self.bits(16) == count ^ 0xFFFF, self.position / 8 + count <= self.input.count else {
      throw .corrupt
    }
    guard self.output.count + count <= self.limit else { throw .tooLong }
    self.output += self.input[(self.position / 8)...].prefix(count)
    self.position += 8 * count
  }

  private mutating func codedBlock(_ codes: Codes, after start: Int) throws(Fault) {
    while case let symbol = try self.symbol(codes.literals), symbol != 256 {
      guard symbol > 256 else {
        guard self.output.count < self.limit else { throw .tooLong }
        self.output.append(UInt8(symbol))
        continue
      }
      let length = symbol == 285 ? 258 : 3 + (try self.number(symbol - 257, group: 4))
      let code = try self.symbol(codes.distances)
      let distance = 1 + (try self.number(code, group: 2))
      guard symbol <= 285, code < 30, distance <= self.output.count - start else { throw .corrupt }
      guard self.output.count + length <= self.limit else { throw .tooLong }
      for _ in 0..<length { self.output.append(self.output[self.output.count - distance]) }
    }
  }

  /// A length or distance: after the first two groups of codes, each group has one more extra bit.
  private mutating func number(_ code: Int, group: Int) throws(Fault) -> Int {
    guard code >= 2 * group else { return code }
    let extra = code / group - 1
    return (group + code % group) << extra + (try self.bits(extra))
  }

  private mutating func dynamicCodes() throws(Fault) -> Codes {
    let literals = try self.bits(5) + 257
    let count = try self.bits(5) + 1 + literals
    var lengths = [Int](repeating: 0, count: 19)
    let order = [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15]
    for symbol in order.prefix(try self.bits(4) + 4) { lengths[symbol] = try self.bits(3) }
    let code = Code(lengths[...])
    lengths = []
    while lengths.count < count {
      switch try self.symbol(code) {
      case 16:
        guard let last = lengths.last else { throw .corrupt }
        lengths += repeatElement(last, count: try self.bits(2) + 3)
      case 17: lengths += repeatElement(0, count: try self.bits(3) + 3)
      case 18: lengths += repeatElement(0, count: try self.bits(7) + 11)
      case let length: lengths.append(length)
      }
    }
    guard lengths.count == count else { throw .corrupt }
    return (Code(lengths[..<literals]), Code(lengths[literals...]))
  }

  private mutating func symbol(_ code: Code) throws(Fault) -> Int {
    // The rank of the bits so far among the codes of their length, and the shorter codes.
    var (rank, shorter) = (0, 0)
    for count in code.counts {
      rank = try rank << 1 | self.bit()
      if rank < count { return code.symbols[shorter + rank] }
      rank -= count
      shorter += count
    }
    throw .corrupt
  }

  private mutating func bit() throws(Fault) -> Int {
    guard self.position >> 3 < self.input.count else { throw .corrupt }
    defer { self.position += 1 }
    return Int(self.input[self.position >> 3]) >> (self.position & 7) & 1
  }

  private mutating func bits(_ count: Int) throws(Fault) -> Int {
    var value = 0
    for index in 0..<count { value |= try self.bit() << index }
    return value
  }

  private typealias Codes = (literals: Code, distances: Code)

  /// A canonical Huffman code.
  private struct Code {
    /// How many codes have each length, from 1 on.
    private(set) var counts = [Int](repeating: 0, count: 15)
    /// The symbols in the order of their codes.
    private(set) var symbols: [Int] = []

    init(_ lengths: ArraySlice<Int>) {
      for (symbol, length) in lengths.enumerated() where length > 0 {
        self.symbols.insert(symbol, at: self.counts[..<length].reduce(0, +))
        self.counts[length - 1] += 1
      }
    }
  }

  private static let fixedCodes: Codes = (
    Code([(8, 144), (9, 112), (7, 24), (8, 8)].flatMap { repeatElement($0, count: $1) }[...]),
    Code(ArraySlice(repeating: 5, count: 30))
  )

  private static let remainders: [Int] = (0..<256).map { byte in
    (0..<8).reduce(byte) { (rest: Int, _: Int) in rest >> 1 ^ (rest & 1) * 0xEDB8_8320 }
  }

  /// The CRC-32 of the bytes.
  package static func checksum(of bytes: ArraySlice<UInt8>) -> Int {
    let remainders = Self.remainders
    var sum = 0xFFFF_FFFF
    for byte in bytes { sum = remainders[(sum ^ Int(byte)) & 0xFF] ^ (sum >> 8) }
    return sum ^ 0xFFFF_FFFF
  }
}
