/// A block that ends too early or has an invalid value.
struct MalformedBlock: Error {
  let offset: Int
}

/// Reads the bytes of a block in order, and never outside of them.
struct BlockReader {
  private let bytes: UnsafeRawBufferPointer
  private(set) var offset: Int

  init(_ bytes: UnsafeRawBufferPointer, at offset: Int = 0) {
    self.bytes = bytes
    self.offset = offset
  }

  /// The error for a value that cannot be.
  var malformed: MalformedBlock { MalformedBlock(offset: self.offset) }

  mutating func byte() throws(MalformedBlock) -> UInt8 {
    guard self.offset < self.bytes.count else { throw self.malformed }
    defer { self.offset += 1 }
    return self.bytes[self.offset]
  }

  /// Reads a number of variable length.
  mutating func variable() throws(MalformedBlock) -> UInt64 {
    var number: UInt64 = 0
    var shift: UInt64 = 0
    while true {
      let byte = try self.byte()
      guard shift < 63 || byte < 2 else { throw self.malformed }
      number |= UInt64(byte & 0x7F) << shift
      guard byte >= 0x80 else { return number }
      shift += 7
    }
  }

  /// Reads a count or length of at most `limit`.
  mutating func count(upTo limit: Int) throws(MalformedBlock) -> Int {
    let number = try self.variable()
    guard number <= UInt64(limit) else { throw self.malformed }
    return Int(number)
  }

  mutating func variableSigned() throws(MalformedBlock) -> Int64 {
    let number = try self.variable()
    return Int64(bitPattern: number >> 1) ^ -Int64(bitPattern: number & 1)
  }

  /// Reads bytes after their length, of at most `limit`.
  mutating func counted(upTo limit: Int) throws(MalformedBlock) -> UnsafeRawBufferPointer {
    try self.take(try self.count(upTo: limit))
  }

  /// Reads `count` bytes.
  mutating func take(_ count: Int) throws(MalformedBlock) -> UnsafeRawBufferPointer {
    guard count <= self.bytes.count - self.offset else { throw self.malformed }
    defer { self.offset += count }
    return UnsafeRawBufferPointer(rebasing: self.bytes[self.offset..<self.offset + count])
  }

  /// Reads numbers of `width` bits each, without gaps.
  @inline(__always)
  mutating func bits(
    of count: Int, width: Int, _ body: (UInt64) -> Void
  ) throws(MalformedBlock) {
    guard width <= 64 else { throw self.malformed }
    guard width > 0 else {
      for _ in 0..<count { body(0) }
      return
    }
    let bytes = try self.take((count * width + 7) / 8)
    let mask = UInt64.max >> UInt64(64 - width)
    for index in 0..<count {
      let start = index * width
      let (offset, shift) = (start >> 3, start & 7)
      var number = Self.word(of: bytes, at: offset) >> UInt64(shift)
      if shift + width > 64 { number |= UInt64(bytes[offset + 8]) << UInt64(64 - shift) }
      body(number & mask)
    }
  }

  /// Eight bytes, or as many as there are.
  @inline(__always)
  private static func word(of bytes: UnsafeRawBufferPointer, at offset: Int) -> UInt64 {
    if offset + 8 <= bytes.count {
      return UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
    }
    var word: UInt64 = 0
    for index in offset..<bytes.count {
      word |= UInt64(bytes[index]) << UInt64(8 * (index - offset))
    }
    return word
  }
}

extension [UInt8] {
  /// Lends the bytes to a body that may find them malformed.
  func lend<Value>(
    _ body: (UnsafeRawBufferPointer) throws(MalformedBlock) -> Value
  ) throws(MalformedBlock) -> Value {
    try self.withUnsafeBytes { bytes in
      Result { () throws(MalformedBlock) in try body(bytes) }
    }.get()
  }
}
