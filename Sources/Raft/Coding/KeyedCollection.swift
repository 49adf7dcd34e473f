import RaftCollections

/// A dictionary or a sorted map.
protocol KeyedCollection<Key, Value>: Collection {
  associatedtype Key: Equatable
  associatedtype Value

  /// Passes elements from this index on until the body returns `false`; `true` if it has done so.
  ///
  /// An iterator makes tuples, for each of which generic code looks up metadata several times.
  func visit(from index: inout Index, while body: (Key, Value) throws -> Bool) rethrows -> Bool
  subscript(key: Key) -> Value? { get }
  mutating func updateValue(_ value: Value, forKey key: Key) -> Value?
}

extension SortedMap: KeyedCollection {}

extension Dictionary: KeyedCollection {
  func visit(from index: inout Index, while body: (Key, Value) throws -> Bool) rethrows -> Bool {
    let (keys, values, end) = (self.keys, self.values, self.endIndex)
    while index != end {
      let goesOn = try body(keys[index], values[index])
      self.formIndex(after: &index)
      if !goesOn { return true }
    }
    return false
  }
}
