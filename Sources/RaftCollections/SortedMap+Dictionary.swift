// The operations that a `Dictionary` has, and ranges of keys.
extension SortedMap {
  /// The keys, in ascending order.
  public typealias Keys = LazyMapCollection<SortedMap, Key>
  /// The values, in the order of their keys.
  public typealias Values = LazyMapCollection<SortedMap, Value>

  /// Creates a map with the elements of a dictionary.
  @inlinable
  public init(_ dictionary: [Key: Value]) where Key: Hashable {
    self.init()
    for (key, value) in dictionary { self.updateValue(value, forKey: key) }
  }

  /// Creates a map from pairs.
  ///
  /// - Precondition: No key occurs twice.
  @inlinable
  public init(uniqueKeysWithValues pairs: some Sequence<(Key, Value)>) {
    self.init(pairs) { _, _ in preconditionFailure("a key occurs twice") }
  }

  /// Creates a map from pairs; `combine` takes the earlier and the later value of a repeated key.
  @inlinable
  public init(
    _ pairs: some Sequence<(Key, Value)>, uniquingKeysWith combine: (Value, Value) throws -> Value
  ) rethrows {
    self.init()
    try self.merge(pairs, uniquingKeysWith: combine)
  }

  /// The keys, in ascending order; nothing is copied.
  @inlinable public var keys: Keys { self.lazy.map { $0.key } }
  /// The values, in the order of their keys; nothing is copied.
  @inlinable public var values: Values { self.lazy.map { $0.value } }

  /// The value of the key, or the default; a change is made in place, and adds a missing key.
  @inlinable
  public subscript(key: Key, default defaultValue: @autoclosure () -> Value) -> Value {
    get { self[key] ?? defaultValue() }
    set { self.updateValue(newValue, forKey: key) }
    _modify {
      var (index, isFound) = self.search(key)
      if !isFound {
        self.updateValue(defaultValue(), forKey: key)
        (index, isFound) = self.search(key)
      }
      yield &self[leafAt: index][index.offset].value
    }
  }

  /// The position of the key; `nil` if it is absent.
  @inlinable
  public func index(forKey key: Key) -> Index? {
    let (index, isFound) = self.search(key)
    return isFound ? index : nil
  }

  /// The elements whose keys lie in a range, such as `a..<b`, in order.
  @inlinable
  public func elements(in range: Range<Key>) -> SubSequence {
    self[self.index(from: range.lowerBound)..<self.index(from: range.upperBound)]
  }

  /// The elements whose keys lie in a range, such as `a...b`, in order.
  @inlinable
  public func elements(in range: ClosedRange<Key>) -> SubSequence {
    self[self.index(from: range.lowerBound)..<self.index(beyond: range.upperBound)]
  }

  /// The elements whose keys are less than this one, in order.
  @inlinable
  public func elements(upTo key: Key) -> SubSequence { self[..<self.index(from: key)] }

  /// The elements whose keys are not greater than this one, in order.
  @inlinable
  public func elements(through key: Key) -> SubSequence { self[..<self.index(beyond: key)] }

  /// The elements whose keys are greater than this one, in order.
  @inlinable
  public func elements(after key: Key) -> SubSequence { self[self.index(beyond: key)...] }

  @inlinable
  func index(from key: Key) -> Index { self.elements(from: key).startIndex }

  @inlinable
  func index(beyond key: Key) -> Index {
    self.index(forKey: key).map(self.index(after:)) ?? self.index(from: key)
  }

  /// Adds pairs; `combine` takes the present and the new value of a key that exists.
  @inlinable
  public mutating func merge(
    _ pairs: some Sequence<(Key, Value)>, uniquingKeysWith combine: (Value, Value) throws -> Value
  ) rethrows {
    for (key, value) in pairs {
      self.updateValue(try self[key].map { try combine($0, value) } ?? value, forKey: key)
    }
  }

  /// Adds the elements of a map; `combine` takes the present and the new value of a key that exists.
  @inlinable
  public mutating func merge(
    _ other: SortedMap, uniquingKeysWith combine: (Value, Value) throws -> Value
  ) rethrows {
    try self.merge(other.lazy.map { ($0.key, $0.value) }, uniquingKeysWith: combine)
  }

  /// Removes and returns the element at a position.
  @inlinable @discardableResult
  public mutating func remove(at index: Index) -> Element {
    let removed = self[leafAt: index].remove(at: index.offset)
    self.noteRemoval(at: index)
    return removed
  }

  /// Removes and returns the element with the smallest key; `nil` if the map is empty.
  @inlinable
  public mutating func popFirst() -> Element? {
    self.isEmpty ? nil : self.remove(at: self.startIndex)
  }

  /// Removes and returns the element with the greatest key; `nil` if the map is empty.
  @inlinable
  public mutating func popLast() -> Element? {
    self.isEmpty ? nil : self.remove(at: self.index(before: self.endIndex))
  }

  /// Removes all elements.
  @inlinable
  public mutating func removeAll() { self = SortedMap() }

  /// A map of the elements that satisfy the predicate.
  @inlinable
  public func filter(_ isIncluded: (Element) throws -> Bool) rethrows -> SortedMap {
    var map = SortedMap()
    for element in self where try isIncluded(element) {
      map.updateValue(element.value, forKey: element.key)
    }
    return map
  }

  /// A map with the same keys and transformed values.
  @inlinable
  public func mapValues<New>(_ transform: (Value) throws -> New) rethrows -> SortedMap<Key, New> {
    try self.compactMapValues { .some(try transform($0)) }
  }

  /// A map with transformed values, without the keys for which the result is `nil`.
  @inlinable
  public func compactMapValues<New>(_ transform: (Value) throws -> New?) rethrows
    -> SortedMap<Key, New>
  {
    var map = SortedMap<Key, New>()
    for (key, value) in self {
      if let new = try transform(value) { map.updateValue(new, forKey: key) }
    }
    return map
  }
}

extension SortedMap: ExpressibleByDictionaryLiteral {
  /// Creates a map from a literal, in which no key may occur twice.
  @inlinable
  public init(dictionaryLiteral elements: (Key, Value)...) {
    self.init(uniqueKeysWithValues: elements)
  }
}

extension SortedMap: Hashable where Key: Hashable, Value: Hashable {
  /// Hashes all keys and values.
  @inlinable
  public func hash(into hasher: inout Hasher) {
    hasher.combine(self.count)
    for (key, value) in self {
      hasher.combine(key)
      hasher.combine(value)
    }
  }
}

extension SortedMap: CustomStringConvertible {
  /// The map as a literal.
  public var description: String {
    let pairs = self.map { "\(String(reflecting: $0.key)): \(String(reflecting: $0.value))" }
    return self.isEmpty ? "[:]" : "[\(pairs.joined(separator: ", "))]"
  }
}
