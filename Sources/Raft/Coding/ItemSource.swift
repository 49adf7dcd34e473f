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
  /// The keys on the way to the value that is being read, as far as they are known.
  @exclusivity(unchecked) private var keys: [ItemKey] = []
  /// A bit for each byte, set where an element starts that was read; empty unless reads are tracked.
  @exclusivity(unchecked) private var reads: [UInt64] = []
  /// The number of elements of all containers that were not read.
  @exclusivity(unchecked) private(set) var unreadCount = 0
  /// Whether the stack was too small; a value that catches the error must not count as decoded.
  @exclusivity(unchecked) private(set) var isExhausted = false

  /// Finds the item at the beginning of this range.
  init(_ bytes: [UInt8], _ range: Range<Int>, tracksReads: Bool = false) throws(DecodingError) {
    self.bytes = bytes
    self.start = range.lowerBound
    guard let outline = Self.outline(of: bytes, range) else {
      throw .unreadable("the \(range.count) bytes of a value are truncated or corrupt")
    }
    self.end = outline.end
    self.ends = outline.ends
    guard tracksReads, outline.elements > 0 else { return }
    self.unreadCount = outline.elements
    self.reads = Array(repeating: 0, count: (self.end - self.start) / 64 + 1)
  }

  /// Checks an item; `nil` if it is not whole, or has a form that is never written.
  private static func outline(
    of bytes: [UInt8], _ range: Range<Int>
  ) -> (end: Int, ends: [Int: Int], elements: Int)? {
    var (position, limit) = (range.lowerBound, range.upperBound)
    var container: Int?
    var outer: [Int] = []
    var ends: [Int: Int] = [:]
    var elements = 0
    repeat {
      guard position < limit else { return nil }
      if let start = container {
        if bytes[position] == ItemLayout.end {
          position += 1
          container = outer.popLast()
          if position - start > 256, container != nil { ends[start] = position }
          continue
        }
        elements += 1
        if bytes[start] == ItemLayout.map {
          guard bytes[position] & 0xE0 == ItemLayout.text,
            let value = Self.end(ofScalarAt: position, in: bytes, upTo: limit), value < limit
          else { return nil }
          position = value
        }
      }
      if ItemLayout.isContainer(bytes[position]) {
        if let container { outer.append(container) }
        container = position
        position += 1
      } else {
        guard let end = Self.end(ofScalarAt: position, in: bytes, upTo: limit) else { return nil }
        position = end
      }
    } while container != nil
    return (position, ends, elements)
  }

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
    if ItemLayout.isContainer(self.bytes[position]), let end = self.ends[position] { return end }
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

  /// The number of elements of an array, which is written without it.
  func count(ofArrayAt start: Int) -> Int {
    if let count = self.counts[start] { return count }
    var (position, count) = (start + 1, 0)
    while self.bytes[position] != ItemLayout.end {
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
  func first(at position: Int) -> UInt8 { self.bytes[position] }

  /// The head of the item at this position; `nil` for a container.
  func head(at position: Int) -> ItemHead? {
    ItemHead(at: position, in: self.bytes, upTo: self.end)
  }

  /// The content of the text or byte string at this position; `nil` if the item is something else.
  func content(of major: UInt8, at position: Int) -> ArraySlice<UInt8>? {
    guard let head = self.head(at: position), head.major == major else { return nil }
    return self.bytes[head.end..<(head.end + Int(head.number))]
  }

  /// The content of the `Data` at this position; `nil` if the item is something else.
  func data(at position: Int) -> ArraySlice<UInt8>? {
    guard self.bytes[position] == ItemLayout.data else { return nil }
    return self.content(of: ItemLayout.byteString, at: position + 2)
  }

  /// Reads an array of numbers up to 255; `nil` if the item is something else.
  func readByteArray(at position: Int) -> ArraySlice<UInt8>? {
    guard self.bytes[position] == ItemLayout.array else { return nil }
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
    self.reads[(position - self.start) >> 6] |= 1 &<< UInt64(position - self.start)
    self.unreadCount -= 1
  }

  func isRead(at position: Int) -> Bool {
    self.unreadCount == 0 || position == self.start
      || self.reads[(position - self.start) >> 6] & 1 &<< UInt64(position - self.start) != 0
  }

  /// Throws from the moment on when the stack is low.
  func checkStack() throws {
    if CodingStack.isLow { self.isExhausted = true }
    if self.isExhausted { throw CodingStack.Exhausted() }
  }

  // MARK: Path

  /// Notes which element is read of the container at this depth.
  func enter(_ key: ItemKey, ofContainerAt depth: Int) {
    self.keys.removeLast(max(0, self.keys.count - depth))
    self.keys.append(key)
  }

  /// The keys on the way to the value at this depth; only the first ones of a very deep value,
  /// since some types provoke an error at each level.
  func path(toValueAt depth: Int) -> [any CodingKey] {
    Array(self.keys.prefix(min(depth, ItemLayout.depthMax)))
  }
}
