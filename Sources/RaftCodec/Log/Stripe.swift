internal import CRaftChecksum

/// The parity of consecutive blocks of a file, from which any one of them can be computed.
package struct Stripe: Hashable, Sendable {
  package static let blockSize = 4096
  /// The fields before the checksums of the blocks.
  package static let headerSize = 32
  /// The byte 0xF5, then `PAR`.
  fileprivate static let magic: UInt32 = 0x5241_50F5

  /// The bytes of the file; they begin with a block, and the last block may be partial.
  package let range: Range<Int>
  /// All bytes of the file before this offset were synced when the stripe was written.
  package let syncedEnd: Int
  private let checksums: [UInt32]
  /// The exclusive or of the blocks.
  private let sum: [UInt8]

  /// The length of the encoded stripe that begins at this index; `nil` if none does.
  package static func length(at index: Int, of bytes: [UInt8]) -> Int? {
    guard index + Self.headerSize <= bytes.count, bytes[index] == 0xF5 else { return nil }
    var reader = ByteReader(bytes, in: index..<bytes.count)
    guard let (_, range, _) = try? Self.readHeader(&reader) else { return nil }
    return Self.headerSize + 4 * Self.blockCount(range) + min(Self.blockSize, range.count)
  }

  /// Decodes the stripe that begins at this index.
  package init(at index: Int, of bytes: [UInt8], salt: UInt64) throws(CodecError) {
    var reader = ByteReader(bytes, in: index..<bytes.count)
    let (stated, range, syncedEnd) = try Self.readHeader(&reader)
    var list = ByteReader(bytes, in: try reader.skip(4 * Self.blockCount(range), "a stripe"))
    self.sum = try reader.readBytes(min(Self.blockSize, range.count), "a stripe")
    let computed = CRC32C.checksum(
      of: bytes, in: index + 8..<reader.position, after: CRC32C.checksum(of: salt))
    guard stated == computed else {
      throw CodecError(.wrongChecksum(stated: stated, computed: computed), in: "a stripe", at: 0)
    }
    var checksums: [UInt32] = []
    while list.remaining > 0 { checksums.append(try list.readUInt32("a stripe")) }
    (self.range, self.syncedEnd, self.checksums) = (range, syncedEnd, checksums)
  }

  private static func readHeader(_ reader: inout ByteReader) throws(CodecError)
    -> (checksum: UInt32, range: Range<Int>, syncedEnd: Int)
  {
    let what = "a stripe"
    try reader.readMagic(Self.magic, what)
    let (checksum, start, end, synced) = try (
      reader.readUInt32(what), reader.readUInt64(what), reader.readUInt64(what),
      reader.readUInt64(what)
    )
    guard start % UInt64(Self.blockSize) == 0, start <= end, synced <= end, end < 1 << 50 else {
      throw reader.error(.invalid("its offsets do not fit"), what)
    }
    return (checksum, Int(start)..<Int(end), Int(synced))
  }

  private static func blockCount(_ range: Range<Int>) -> Int {
    (range.count + Self.blockSize - 1) / Self.blockSize
  }

  /// The only block that differs from its checksum, with its original bytes; otherwise `nil`.
  ///
  /// - Parameter read: Returns the bytes that the file has in a range.
  package func lostBlock<Failure>(reading read: (Range<Int>) throws(Failure) -> [UInt8])
    throws(Failure) -> (offset: Int, bytes: [UInt8])?
  {
    var (sum, lost): ([UInt8], (range: Range<Int>, checksum: UInt32)?) = (self.sum, nil)
    for (index, checksum) in self.checksums.enumerated() {
      let start = self.range.lowerBound + index * Self.blockSize
      let block = start..<min(start + Self.blockSize, self.range.upperBound)
      let bytes = try read(block)
      if bytes.count == block.count, CRC32C.checksum(of: bytes) == checksum {
        raft_xor(&sum, bytes, bytes.count)
      } else {
        guard lost == nil else { return nil }
        lost = (block, checksum)
      }
    }
    guard let lost, case let bytes = Array(sum[..<lost.range.count]),
      CRC32C.checksum(of: bytes) == lost.checksum
    else { return nil }
    return (lost.range.lowerBound, bytes)
  }
}

/// Computes the stripes of a file while it is written.
package struct StripeEncoder: Sendable {
  /// Where the open stripe begins.
  package private(set) var start: Int
  /// Those of its whole blocks.
  private var checksums: [UInt32] = []
  private var sum = [UInt8](repeating: 0, count: Stripe.blockSize)
  /// The bytes after them.
  private var rest: [UInt8] = []

  /// Begins at the start of a block.
  package init(start: Int = 0) { self.start = start }

  /// The end of the bytes so far.
  package var end: Int { self.start + self.checksums.count * Stripe.blockSize + self.rest.count }

  /// Adds the next bytes of the file.
  package mutating func append(_ bytes: [UInt8]) {
    bytes.withUnsafeBytes { bytes in
      var next = 0
      while next < bytes.count {
        let end = min(bytes.count, next + Stripe.blockSize - self.rest.count)
        let part = UnsafeRawBufferPointer(rebasing: bytes[next..<end])
        next = end
        guard part.count < Stripe.blockSize else {
          self.add(part)
          continue
        }
        self.rest.append(contentsOf: part)
        guard self.rest.count == Stripe.blockSize else { return }
        self.rest.withUnsafeBytes { self.add($0) }
        self.rest.removeAll(keepingCapacity: true)
      }
    }
  }

  private mutating func add(_ block: UnsafeRawBufferPointer) {
    self.checksums.append(CRC32C.checksum(of: block))
    raft_xor(&self.sum, block.baseAddress, block.count)
  }

  /// Replaces the content of the writer by the open stripe.
  package func encode(syncedEnd: Int, salt: UInt64, into writer: inout ByteWriter) {
    writer.removeAll()
    writer.write(Stripe.magic)
    writer.write(UInt32(0))
    writer.write(UInt64(self.start))
    writer.write(UInt64(self.end))
    writer.write(UInt64(syncedEnd))
    for checksum in self.checksums { writer.write(checksum) }
    if !self.rest.isEmpty { writer.write(CRC32C.checksum(of: self.rest)) }
    let offset = writer.count
    writer.write(bytes: self.sum[..<min(Stripe.blockSize, self.end - self.start)])
    writer.fill(from: offset) { raft_xor($0.baseAddress, self.rest, self.rest.count) }
    let checksum = CRC32C.checksum(
      of: writer.bytes, in: 8..<writer.count, after: CRC32C.checksum(of: salt))
    writer.overwrite(at: 4, with: checksum)
  }

  /// Begins the next stripe, with the partial block of this one.
  package mutating func cut() {
    self.start += self.checksums.count * Stripe.blockSize
    self.checksums.removeAll(keepingCapacity: true)
    self.sum.withUnsafeMutableBytes { _ = $0.initializeMemory(as: UInt8.self, repeating: 0) }
  }
}
