/// The long collections of one item, which has a placeholder for each of them.
///
/// A collection is encoded in its place until it exceeds ``byteLimit``. Then its bytes are taken
/// back, and ``SnapshotStream`` encodes it later, in batches. A placeholder is the collection's
/// number in eight bytes, which is not the shortest form, and so never a value of the application.
/// Placeholders never leave the process.
final class DeferredParts {
  struct Part {
    let collection: any StreamedCollection
    let path: [any CodingKey]
    /// The fingerprint of the first batch, as it was encoded in its place.
    let fingerprint: UInt64
    /// Whether a decoder has asked for the collection, with its type.
    var isRead = false
  }

  /// A point during the encoding of an item.
  struct Mark {
    let position: Int
    fileprivate let size: Int
    fileprivate let partCount: Int
  }

  /// Deeper collections stay in their place, since each level encodes their beginning once more.
  static let depthMax = 32
  static let placeholder = ItemLayout.natural | 27

  let byteLimit: Int
  /// The keys on the way to the item, and the index of its first element.
  let path: [any CodingKey]
  let firstIndex: Int
  /// Whether the item is a batch of a collection, and so is not deferred itself.
  let isBatch: Bool
  @exclusivity(unchecked) var all: [Part] = []
  /// How many bytes were taken back.
  @exclusivity(unchecked) private var removedBytes = 0
  /// The first types that were cast, since a cast costs as much as encoding a few values.
  @exclusivity(unchecked) private var types: [(Any.Type, (any StreamedCollection.Type)?)] = []

  init(byteLimit: Int, path: [any CodingKey] = [], firstIndex: Int = 0, isBatch: Bool = false) {
    self.byteLimit = byteLimit
    self.path = path
    self.firstIndex = firstIndex
    self.isBatch = isBatch
  }

  func emptyCopy() -> DeferredParts {
    DeferredParts(
      byteLimit: self.byteLimit, path: self.path, firstIndex: self.firstIndex, isBatch: self.isBatch
    )
  }

  func removeAll() { (self.all, self.removedBytes) = ([], 0) }

  /// Returns the type of a value that is being encoded, if that is a collection.
  func collectionType(_ type: Any.Type) -> (any StreamedCollection.Type)? {
    for (known, collection) in self.types where known == type { return collection }
    let collection = type as? any StreamedCollection.Type
    if self.types.count < 32 { self.types.append((type, collection)) }
    return collection
  }

  func mark(in items: ItemWriter) -> Mark {
    let position = items.bytes.count
    return Mark(position: position, size: position + self.removedBytes, partCount: self.all.count)
  }

  /// Whether more than the limit was encoded since the mark, including what was taken back.
  func isFull(_ items: ItemWriter, since mark: Mark) -> Bool {
    items.bytes.count + self.removedBytes - mark.size > self.byteLimit
  }

  /// A hash of what was encoded since the mark, in which order does not count, because an
  /// `encode(to:)` may create sets.
  func fingerprint(of items: ItemWriter, since mark: Mark) -> UInt64 {
    func sum(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
      bytes.reduce(0) { sum, byte in
        let spread = (UInt64(byte) + 1) &* 0x9E37_79B9_7F4A_7C15
        return sum &+ spread &* (spread >> 32)
      }
    }
    var total = items.bytes[mark.position...].withUnsafeBytes(sum)
    for number in mark.partCount..<self.all.count {
      total &+= self.all[number].fingerprint &- withUnsafeBytes(of: UInt64(number), sum)
    }
    return total
  }

  /// Replaces the beginning of a collection, which was encoded since the mark, by a placeholder.
  func add(_ collection: any StreamedCollection, of encoder: ItemEncoder, since mark: Mark) throws {
    let fingerprint = self.fingerprint(of: encoder.items, since: mark)
    self.removedBytes += encoder.items.bytes.count - mark.position
    self.all.removeSubrange(mark.partCount...)
    self.all.append(
      Part(collection: collection, path: encoder.codingPath, fingerprint: fingerprint))
    encoder.items.removeContainer(at: encoder.reference, from: mark.position)
    try encoder.items.write(at: encoder.reference) {
      $0.append(Self.placeholder, bits: UInt64(mark.partCount))
    }
  }

  /// The number of the part whose placeholder is at this position; `nil` for another item.
  func number(at position: Int, in items: ItemSource) -> Int? {
    guard items.first(at: position) == Self.placeholder else { return nil }
    let number = items.bits(at: position)
    return number < self.all.count ? Int(number) : nil
  }
}
