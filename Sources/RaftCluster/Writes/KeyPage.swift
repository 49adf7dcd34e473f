import Raft

/// Packed records of keys, in the order in which they expire.
///
/// Written bytes never change, so a snapshot reads a copy of the page while the original grows.
///
/// A record has the lengths of key and response, and the differences of its expiry from that of the
/// page's first record, as LEB128 numbers; then the fingerprint, the key and the response.
struct KeyPage: Sendable {
  /// A record, whose bytes are valid as long as the page is.
  struct Entry {
    let expiry: KeyTable.Expiry
    let fingerprint: UInt64
    let key: UnsafeRawBufferPointer
    /// Empty if it is not stored in the page.
    let response: UnsafeRawBufferPointer
  }

  /// Records begin at offsets of this many bits.
  static var offsetBits: Int { 17 }

  let block: MemoryBlock
  private let base: KeyTable.Expiry
  /// The bytes of the records that are not removed.
  var range = 0..<0
  /// When the last record expires.
  private(set) var lastTime: UInt64 = 0
  /// The number of records that are not removed.
  var count: Int = 0

  /// Creates an empty page with room for the entry, and for more up to this size.
  init(for entry: Entry, byteCount: Int) {
    self.block = MemoryBlock(
      byteCount: max(min(byteCount, 1 << Self.offsetBits), Self.byteCountMax(of: entry)))
    self.base = entry.expiry
  }

  private static func byteCountMax(of entry: Entry) -> Int {
    36 + entry.key.count + entry.response.count
  }

  func hasRoom(for entry: Entry) -> Bool {
    self.range.upperBound + Self.byteCountMax(of: entry)
      <= min(self.block.bytes.count, 1 << Self.offsetBits)
  }

  /// Appends an entry for which there is room, and returns its offset.
  mutating func append(_ entry: Entry) -> Int {
    let (bytes, offset) = (self.block.bytes, self.range.upperBound)
    var end = offset
    func write(_ number: UInt64) {
      var rest = number
      repeat {
        bytes[end] = UInt8(rest & 0x7F) | (rest > 0x7F ? 0x80 : 0)
        (end, rest) = (end + 1, rest >> 7)
      } while rest > 0
    }
    func write(_ part: UnsafeRawBufferPointer) {
      UnsafeMutableRawBufferPointer(rebasing: bytes[end...]).copyMemory(from: part)
      end += part.count
    }
    write(UInt64(entry.key.count))
    write(UInt64(entry.response.count))
    write(entry.expiry.time - self.base.time)
    write(entry.expiry.index &- self.base.index)
    withUnsafeBytes(of: entry.fingerprint) { write($0) }
    write(entry.key)
    write(entry.response)
    (self.range, self.lastTime) = (self.range.lowerBound..<end, entry.expiry.time)
    self.count += 1
    return offset
  }

  /// The entry at this offset, and the offset after it.
  func entry(at offset: Int) -> (entry: Entry, end: Int) {
    let bytes = UnsafeRawBufferPointer(self.block.bytes)
    var end = offset
    func number() -> UInt64 {
      var (number, shift): (UInt64, UInt64) = (0, 0)
      repeat {
        number |= UInt64(bytes[end] & 0x7F) &<< shift
        (end, shift) = (end + 1, shift + 7)
      } while bytes[end - 1] > 0x7F
      return number
    }
    func take(_ count: Int) -> UnsafeRawBufferPointer {
      end += count
      return UnsafeRawBufferPointer(rebasing: bytes[end - count..<end])
    }
    let (keyCount, responseCount) = (Int(number()), Int(number()))
    let entry = Entry(
      expiry: .init(time: self.base.time + number(), index: self.base.index &+ number()),
      fingerprint: take(8).loadUnaligned(as: UInt64.self), key: take(keyCount),
      response: take(responseCount))
    return (entry, end)
  }
}
