/// The payloads of consecutive entries in one buffer, which becomes that of their chunk in the log.
package struct EncodedEntries: Hashable, Sendable {
  package private(set) var bytes: [UInt8] = []
  /// Where each payload ends.
  package private(set) var ends: [UInt32] = []

  package init(_ payloads: [[UInt8]] = []) {
    for payload in payloads { self.append(payload) }
  }

  init(bytes: [UInt8], ends: [UInt32]) { (self.bytes, self.ends) = (bytes, ends) }

  package var count: Int { self.ends.count }

  package subscript(index: Int) -> PayloadReader {
    PayloadReader(self.bytes, self.start(of: index)..<Int(self.ends[index]))
  }

  /// The length of these payloads together.
  package func byteCount(of range: Range<Int>) -> Int {
    self.start(of: range.upperBound) - self.start(of: range.lowerBound)
  }

  @inline(__always)
  package mutating func append(_ payload: some Collection<UInt8>) {
    self.bytes += payload
    self.ends.append(UInt32(self.bytes.count))
  }

  package mutating func append(_ range: Range<Int>, of other: EncodedEntries) {
    let (start, base) = (other.start(of: range.lowerBound), self.bytes.count)
    other.bytes.withUnsafeBufferPointer {
      self.bytes += UnsafeBufferPointer(rebasing: $0[start..<other.start(of: range.upperBound)])
    }
    for index in range { self.ends.append(UInt32(base + Int(other.ends[index]) - start)) }
  }

  /// Writes consecutive numbers into the payloads, each in eight bytes at this offset.
  package mutating func number(from first: UInt64, at offset: Int) {
    self.bytes.withUnsafeMutableBytes { [ends = self.ends] bytes in
      var (start, number) = (0, first)
      for end in ends {
        precondition(start + offset + 8 <= end, "a payload has no room for its number")
        bytes.storeBytes(of: number.littleEndian, toByteOffset: start + offset, as: UInt64.self)
        (start, number) = (Int(end), number &+ 1)
      }
    }
  }

  private func start(of index: Int) -> Int { index == 0 ? 0 : Int(self.ends[index - 1]) }
}
