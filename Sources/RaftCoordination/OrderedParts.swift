import RaftSessions

/// What has a place in an order.
protocol Ordered {
  associatedtype Place: Comparable
  var place: Place { get }
}

/// A text in the order of its UTF-8 bytes, which is the same in every version of Swift.
struct Text: Comparable, Sendable {
  let string: String

  init(_ string: String) {
    self.string = string
  }

  static func == (left: Text, right: Text) -> Bool {
    left.string.utf8.elementsEqual(right.string.utf8)
  }

  static func < (left: Text, right: Text) -> Bool {
    left.string.utf8.lexicographicallyPrecedes(right.string.utf8)
  }
}

extension String {
  /// Whether the text begins with exactly these bytes.
  func begins(with prefix: String) -> Bool { self.utf8.starts(with: prefix.utf8) }
}

/// Elements in the order of their places, in parts: a change copies one part while a snapshot has all.
struct OrderedParts<Element: Ordered & Sendable>: Sendable {
  private static var partMax: Int { 256 }

  /// None is empty.
  private var parts: [[Element]] = []
  private(set) var count = 0

  var first: Element? { self.parts.first?.first }

  subscript(_ place: Element.Place) -> Element? {
    let found = self.find(place)
    return found.isThere ? self.parts[found.part][found.offset] : nil
  }

  /// All elements from this place on.
  func elements(from place: Element.Place) -> some Sequence<Element> {
    let found = self.find(place)
    return self.parts[min(found.part, self.parts.count)...].lazy.joined().dropFirst(found.offset)
  }

  /// All elements.
  var elements: some Sequence<Element> { self.parts.lazy.joined() }

  /// Adds an element; returns the one that it replaces.
  @discardableResult
  mutating func insert(_ element: Element) -> Element? {
    let (part, offset, isThere) = self.find(element.place)
    if isThere {
      let former = self.parts[part][offset]
      self.parts[part][offset] = element
      return former
    }
    self.count += 1
    if part == self.parts.count {
      self.parts.append([element])
    } else if self.parts[part].count < Self.partMax {
      self.parts[part].insert(element, at: offset)
    } else if offset == Self.partMax {
      // Elements that come in order fill their parts.
      self.parts.insert([element], at: part + 1)
    } else {
      var upper = Array(self.parts[part][(Self.partMax / 2)...])
      self.parts[part].removeLast(upper.count)
      if offset > Self.partMax / 2 {
        upper.insert(element, at: offset - Self.partMax / 2)
      } else {
        self.parts[part].insert(element, at: offset)
      }
      self.parts.insert(upper, at: part + 1)
    }
    return nil
  }

  /// Takes an element out.
  @discardableResult
  mutating func remove(_ place: Element.Place) -> Element? {
    let (part, offset, isThere) = self.find(place)
    guard isThere else { return nil }
    self.count -= 1
    guard self.parts[part].count > 1 else { return self.parts.remove(at: part)[0] }
    self.parts[part].releaseSpareCapacity()
    return self.parts[part].remove(at: offset)
  }

  /// Where an element is, or belongs.
  private func find(
    _ place: Element.Place
  ) -> (part: Int, offset: Int, isThere: Bool) {
    // The last part that begins at the place or before it.
    let part = max(0, Self.partition(self.parts) { $0[0].place <= place } - 1)
    guard part < self.parts.count else { return (0, 0, false) }
    let offset = Self.partition(self.parts[part]) { $0.place < place }
    let isThere = offset < self.parts[part].count && self.parts[part][offset].place == place
    return (part, offset, isThere)
  }

  /// How many items at the beginning meet the condition, which no later one meets.
  private static func partition<Item>(_ items: [Item], _ isBefore: (Item) -> Bool) -> Int {
    var range = 0..<items.count
    while !range.isEmpty {
      let middle = range.lowerBound + range.count / 2
      range =
        isBefore(items[middle]) ? (middle + 1)..<range.upperBound : range.lowerBound..<middle
    }
    return range.lowerBound
  }
}

extension OrderedParts: Codable where Element: Codable {
  init(from decoder: any Decoder) throws {
    self.init()
    var list = try decoder.unkeyedContainer()
    while !list.isAtEnd { self.insert(try list.decode(Element.self)) }
  }

  func encode(to encoder: any Encoder) throws {
    var list = encoder.unkeyedContainer()
    for element in self.elements { try list.encode(element) }
  }
}
