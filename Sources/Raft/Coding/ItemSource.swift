import RaftPlatform

/// The bytes of one data item, which is checked as a whole before anything is read from it.
///
/// Nothing here recurses, so an item can have any depth.
final class ItemSource {
  /// The first byte of the item.
  let start: Int
  /// The position behind the item.
  let end: Int
  let bytes: [UInt8]
  /// The ends of long containers by their starts; without them, skipping is quadratic in the depth.
  private let ends: [Int: Int]
  /// The lengths of long arrays that were counted; a type may ask at each element.
  private var counts: [Int: Int] = [:]
  /// For each depth, the current element: the position of its key, or its inverted index.
  @exclusivity(unchecked) private var keys = InlineNumbers()
  /// A bit for each byte, set where an element starts that was read, if reads are tracked.
  @exclusivity(unchecked) private var reads = InlineNumbers()
  /// The number of elements of all containers that were not read.
  @exclusivity(unchecked) private(set) var unreadCount = 0
  /// Whether the stack was too small, or a streamed item is needed as a whole; a value that catches
  /// the error must not count as decoded.
  @exclusivity(unchecked) private(set) var isExhausted = false
  /// The collections for which the bytes have placeholders.
  @exclusivity(unchecked) var parts: DeferredParts?
  /// Set while the snapshot of a build that may lack fields is decoded.
  @exclusivity(unchecked) var newFields: NewFields?
  /// How many bytes of a collection are decoded before their memory is freed; `nil` keeps it.
  @exclusivity(unchecked) var discardStep: Int?
  /// The bytes that are gone, and where the last of them end.
  @exclusivity(unchecked) private var discarded: [Range<Int>] = []
  @exclusivity(unchecked) private(set) var discardedEnd = 0

  /// Finds the item at the beginning of this range.
  init(_ bytes: [UInt8], _ range: Range<Int>, tracksReads: Bool = false) throws(DecodingError) {
    self.bytes = bytes
    self.start = range.lowerBound
    guard let outline = try Self.outline(of: bytes, range) else {
      throw .unreadable("the \(range.count) bytes of a value are truncated or corrupt")
    }
    self.end = outline.end
    self.ends = outline.ends
    guard tracksReads, outline.elements > 0 else { return }
    self.unreadCount = outline.elements
    self.reads.extend(to: (self.end - self.start) / 64 + 1)
  }

  /// Checks an item; `nil` if it is not whole, or has a form that is never written.
  private static func outline(
    of bytes: [UInt8], _ range: Range<Int>
  ) throws(DecodingError) -> (end: Int, ends: [Int: Int], elements: Int)? {
    var (position, limit) = (range.lowerBound, range.upperBound)
    var containers = InlineNumbers()
    var (depth, isInMap) = (0, false)
    var ends: [Int: Int] = [:]
    var elements = 0
    repeat {
      guard position < limit else { return nil }
      if depth > 0 {
        if bytes[position] == ItemLayout.end {
          position += 1
          depth -= 1
          guard depth > 0 else { break }
          // The last container of a short item, such as an operation, is not worth a dictionary.
          if position - containers[depth] > 256,
            depth > 1 || !ends.isEmpty || position + 1 != limit || range.count > 4096
          {
            ends[containers[depth]] = position
          }
          isInMap = bytes[containers[depth - 1]] == ItemLayout.map
          continue
        }
        if depth > ItemLayout.depthMax, RequestLimits.current.get() != nil {
          throw .unreadable("it is nested more than \(ItemLayout.depthMax) levels deep")
        }
        elements += 1
        if isInMap {
          guard bytes[position] & 0xE0 == ItemLayout.text,
            let value = Self.end(ofScalarAt: position, in: bytes, upTo: limit), value < limit
          else { return nil }
          position = value
        }
      }
      if ItemLayout.isContainer(bytes[position]) {
        containers[depth] = position
        isInMap = bytes[position] == ItemLayout.map
        depth += 1
        position += 1
      } else {
        guard let end = Self.end(ofScalarAt: position, in: bytes, upTo: limit) else { return nil }
        position = end
      }
    } while depth > 0
    return (position, ends, elements)
  }

  @inline(__always)
  private static func end(ofScalarAt position: Int, in bytes: [UInt8], upTo limit: Int) -> Int? {
    guard var head = ItemHead(at: position, in: bytes, upTo: limit) else { return nil }
    let first = bytes[position]
    switch head.major {
    case ItemLayout.natural, ItemLayout.negative: return head.end
    case ItemLayout.text, ItemLayout.byteString: break
    case ItemLayout.tag:
      guard let content = ItemHead(at: head.end, in: bytes, upTo: limit),
        content.major == ItemLayout.byteString,
        first == ItemLayout.data
          ? head.number == ItemLayout.dataTag : ItemLayout.isWide(first) && content.number == 16
      else { return nil }
      head = content
    default:
      switch first {
      case ItemLayout.no, ItemLayout.yes, ItemLayout.float, ItemLayout.double: return head.end
      default: return ItemLayout.nilLevel(first) == nil ? nil : head.end
      }
    }
    return head.number <= UInt64(limit - head.end) ? head.end + Int(head.number) : nil
  }

  /// The position behind the item at this one.
  func end(ofItemAt position: Int) -> Int {
    if position < self.discardedEnd || ItemLayout.isContainer(self.bytes[position]) {
      if !self.ends.isEmpty, let end = self.ends[position] { return end }
      if self.isDiscarded(position) { return self.end - 1 }
    }
    var (position, depth) = (position, 0)
    repeat {
      let first = self.bytes[position]
      if ItemLayout.isContainer(first) || first == ItemLayout.end {
        depth += first == ItemLayout.end ? -1 : 1
        position += 1
      } else {
        position = Self.end(ofScalarAt: position, in: self.bytes, upTo: self.end) ?? self.end
      }
    } while depth > 0
    return position
  }

  /// Whether the item at this position is the whole one, or a container of more than 256 bytes.
  func isLong(at position: Int) -> Bool { position == self.start || self.ends[position] != nil }

  /// The number of elements of an array, which is written without it.
  func count(ofArrayAt start: Int) -> Int {
    if let count = self.counts[start] { return count }
    var (position, count) = (start + 1, 0)
    while self.first(at: position) != ItemLayout.end {
      position = self.end(ofItemAt: position)
      count += 1
    }
    if count > 64 { self.counts[start] = count }
    return count
  }

  /// A step of ``walk(_:)``.
  enum Step {
    /// A scalar or the start of a container, behind the bytes of its key, which only maps have.
    case value(at: Int, key: Range<Int>)
    /// The end of a container.
    case end
  }

  /// Visits all values in the order of their bytes, while the body returns `true`.
  func walk(_ body: (Step) throws -> Bool) rethrows {
    var position = self.start
    var containers: [UInt8] = []
    while position < self.end {
      var step = Step.end
      if self.bytes[position] == ItemLayout.end {
        containers.removeLast()
        position += 1
      } else {
        let value = containers.last == ItemLayout.map ? self.end(ofItemAt: position) : position
        step = .value(at: value, key: position..<value)
        let isContainer = ItemLayout.isContainer(self.bytes[value])
        if isContainer { containers.append(self.bytes[value]) }
        position = isContainer ? value + 1 : self.end(ofItemAt: value)
      }
      guard try body(step) else { return }
    }
  }

  // MARK: Values

  /// The first byte of the item at this position.
  @inline(__always)
  func first(at position: Int) -> UInt8 {
    self.isDiscarded(position) ? ItemLayout.end : self.bytes[position]
  }

  /// The head of the item at this position; `nil` for a container.
  @inline(__always)
  func head(at position: Int) -> ItemHead? {
    self.isDiscarded(position) ? nil : ItemHead(at: position, in: self.bytes, upTo: self.end)
  }

  /// Where the content of the text at this position is; `nil` if the item is something else.
  @inline(__always)
  func textRange(at position: Int) -> Range<Int>? {
    guard let head = self.head(at: position), head.major == ItemLayout.text else { return nil }
    return head.end..<(head.end + Int(head.number))
  }

  func text(in range: Range<Int>) -> String? { self.bytes.text(in: range) }

  /// Finds the key of a map among those from `start` up to `limit` or the map's end.
  func find(_ name: UnsafeBufferPointer<UInt8>, from start: Int, upTo limit: Int)
    -> (key: Int, value: Int)?
  {
    var position = start
    while position < limit, let key = self.textRange(at: position) {
      if key.count == name.count {
        var offset = 0
        while offset < name.count, self.bytes[key.lowerBound + offset] == name[offset] {
          offset += 1
        }
        if offset == name.count { return (position, key.upperBound) }
      }
      position = self.end(ofItemAt: key.upperBound)
    }
    return nil
  }

  /// The content of the text or byte string at this position; `nil` if the item is something else.
  func content(of major: UInt8, at position: Int) -> ArraySlice<UInt8>? {
    guard let head = self.head(at: position), head.major == major else { return nil }
    return self.bytes[head.end..<(head.end + Int(head.number))]
  }

  /// The content of the `Data` at this position; `nil` if the item is something else.
  func data(at position: Int) -> ArraySlice<UInt8>? {
    guard self.first(at: position) == ItemLayout.data else { return nil }
    return self.content(of: ItemLayout.byteString, at: position + 2)
  }

  /// Reads an array of numbers up to 255; `nil` if the item is something else.
  func readByteArray(at position: Int) -> ArraySlice<UInt8>? {
    guard self.first(at: position) == ItemLayout.array else { return nil }
    var content: [UInt8] = []
    var next = position + 1
    while self.bytes[next] <= 24 {
      self.noteRead(at: next)
      if self.bytes[next] == 24 { next += 1 }
      content.append(self.bytes[next])
      next += 1
    }
    return self.bytes[next] == ItemLayout.end ? content[...] : nil
  }

  /// The bits of a floating-point number.
  func bits(at position: Int) -> UInt64 { self.head(at: position)?.number ?? 0 }

  /// The bits of a number of 128 bits, which are inverted if it is negative.
  func wideBits(at position: Int) -> UInt128 {
    self.bytes[(position + 2)...].prefix(16).reduce(0) { $0 << 8 | UInt128($1) }
  }

  // MARK: Reads

  /// Notes that the element at this position is read.
  func noteRead(at position: Int) {
    guard !self.isRead(at: position) else { return }
    self.reads[(position - self.start) >> 6] |= 1 &<< (position - self.start)
    self.unreadCount -= 1
  }

  func isRead(at position: Int) -> Bool {
    self.unreadCount == 0 || position == self.start
      || self.reads[(position - self.start) >> 6] & 1 &<< (position - self.start) != 0
  }

  /// Makes the decoding fail, also if a value catches the returned error.
  func exhaust() -> any Error {
    self.isExhausted = true
    return CodingStack.Exhausted()
  }

  /// Throws as soon as the stack is low.
  func checkStack() throws {
    if CodingStack.isLow { self.isExhausted = true }
    if self.isExhausted { throw CodingStack.Exhausted() }
  }

  // MARK: Discarding

  /// Frees the memory of these bytes, of which those before `last` were discarded earlier.
  func discard(_ range: Range<Int>, after last: Int) {
    self.discarded.removeAll { range.contains($0.lowerBound) }
    self.discarded.append(range)
    self.discardedEnd = max(self.discardedEnd, range.upperBound)
    // The first byte stays, because it ends a search for numbers in the enclosing array.
    let start = max(range.lowerBound + 1, last - DiscardedMemory.alignment)
    self.bytes.withUnsafeBytes {
      DiscardedMemory.discard(UnsafeRawBufferPointer(rebasing: $0[start..<range.upperBound]))
    }
  }

  /// Whether this byte is gone; asking for such a byte makes the whole decoding fail.
  @inline(__always)
  private func isDiscarded(_ position: Int) -> Bool {
    position < self.discardedEnd && self.exhaust(ifDiscarded: position)
  }

  @inline(never)
  private func exhaust(ifDiscarded position: Int) -> Bool {
    guard self.discarded.contains(where: { $0.contains(position) }) else { return false }
    self.isExhausted = true
    return true
  }

  // MARK: Path

  /// Notes that the element with the key at this position is read of the map at this depth.
  func enter(keyAt position: Int, ofMapAt depth: Int) { self.keys[depth] = position }

  /// Notes which element is read of the array at this depth.
  func enter(index: Int, ofArrayAt depth: Int) { self.keys[depth] = ~index }

  /// The keys on the way to the value at this depth; only the first ones of a very deep value,
  /// since some types provoke an error at each level.
  func path(toValueAt depth: Int) -> [any CodingKey] {
    (self.parts?.path ?? [])
      + (0..<min(depth, ItemLayout.depthMax)).map { depth -> ItemKey in
        let key = self.keys[depth]
        guard key >= 0 else { return .index(~key + (depth == 0 ? self.parts?.firstIndex ?? 0 : 0)) }
        return .name(self.textRange(at: key).flatMap(self.text(in:)) ?? "")
      }
  }
}
