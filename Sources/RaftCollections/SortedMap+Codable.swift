extension SortedMap: Encodable where Key: Encodable, Value: Encodable {
  /// Encodes the elements in order, in the form of a `Dictionary`.
  ///
  /// That is a map if keys are `String`, `Int` or otherwise `CodingKeyRepresentable`, and else an
  /// array of alternating keys and values.
  public func encode(to encoder: any Encoder) throws {
    guard Key.self is any CodingKeyRepresentable.Type else {
      var container = encoder.unkeyedContainer()
      for (key, value) in self {
        try container.encode(key)
        try container.encode(value)
      }
      return
    }
    var container = encoder.container(keyedBy: MapKey.self)
    for (key, value) in self {
      guard let name = (key as? any CodingKeyRepresentable)?.codingKey else { continue }
      try container.encode(value, forKey: MapKey(name))
    }
  }
}

extension SortedMap: Decodable where Key: Decodable, Value: Decodable {
  /// Decodes what a sorted map or a `Dictionary` has encoded, in any order.
  public init(from decoder: any Decoder) throws {
    self.init()
    guard let type = Key.self as? any CodingKeyRepresentable.Type else {
      var container = try decoder.unkeyedContainer()
      while !container.isAtEnd {
        let key = try container.decode(Key.self)
        self.updateValue(try container.decode(Value.self), forKey: key)
      }
      return
    }
    let container = try decoder.container(keyedBy: MapKey.self)
    for name in container.allKeys {
      guard let key = type.init(codingKey: name) as? Key else {
        throw DecodingError.dataCorruptedError(
          forKey: name, in: container, debugDescription: "the key is not of type \(Key.self)")
      }
      self.updateValue(try container.decode(Value.self, forKey: name), forKey: key)
    }
  }
}

extension SortedMap {
  /// Passes elements from this index on until the body returns `false`; `true` if it has done so.
  ///
  /// Without specialization this is several times faster than an iterator.
  package func visit(from index: inout Index, while body: (Key, Value) throws -> Bool) rethrows
    -> Bool
  {
    while index.branch < self.branches.count {
      let (leaf, start) = (self[leafAt: index], index.offset)
      var (end, goesOn) = (start, true)
      try leaf.withUnsafeBufferPointer { leaf in
        while goesOn, end < leaf.count {
          goesOn = try body(leaf[end].key, leaf[end].value)
          end += 1
        }
      }
      index = self.normalized(Index(index.branch, index.leaf, end))
      if !goesOn { return true }
    }
    return false
  }
}

private struct MapKey: CodingKey {
  let stringValue: String
  let intValue: Int?

  init(_ key: any CodingKey) { (self.stringValue, self.intValue) = (key.stringValue, key.intValue) }
  init(stringValue: String) { (self.stringValue, self.intValue) = (stringValue, Int(stringValue)) }
  init(intValue: Int) { (self.stringValue, self.intValue) = (String(intValue), intValue) }
}
