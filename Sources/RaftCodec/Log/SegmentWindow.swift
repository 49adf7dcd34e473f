/// The part of a segment that a scanner holds.
struct SegmentWindow: Sendable {
  /// The bytes of the part.
  private(set) var bytes: [UInt8] = []
  /// The offset of the part in the file.
  private(set) var offset = 0
  private var asked = 0..<0

  /// Where the part ends in the file.
  var end: Int { self.offset + self.bytes.count }

  /// The index in ``bytes`` of this offset in the file; `nil` unless all `count` bytes are present.
  func index(of index: Int, count: Int) -> Int? {
    index >= self.offset && index + count <= self.end ? index - self.offset : nil
  }

  /// Notes the requested bytes.
  mutating func ask(from index: Int, upTo end: Int) -> Range<Int> {
    self.asked = index..<end
    return self.asked
  }

  /// Stores the requested bytes; if there are fewer, returns the length of the file.
  mutating func fill(_ bytes: [UInt8]) -> Int? {
    precondition(bytes.count <= self.asked.count, "\(bytes.count) bytes for \(self.asked)")
    self.bytes = bytes
    self.offset = self.asked.lowerBound
    return bytes.count < self.asked.count ? self.end : nil
  }
}
