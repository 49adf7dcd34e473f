extension ItemSource {
  /// A value on the way from the whole item to an element.
  private struct Field {
    let position: Int
    let key: Range<Int>
    /// A hash of the keys on the way, without positions in arrays, which sets do not keep.
    let path: UInt64
  }

  /// Visits each value, as the last one of the way to it.
  private func forEachField(_ body: ([Field]) throws -> Void) rethrows {
    var way: [Field] = []
    try self.walk { step in
      if case .value(let position, let key) = step {
        let path = self.bytes.hash(of: key, after: way.last?.path ?? 0)
        way.append(Field(position: position, key: key, path: path))
        try body(way)
        if ItemLayout.isContainer(self.first(at: position)) { return true }
      }
      way.removeLast()
      return true
    }
  }

  /// Throws if the item has a field that `value`, which was decoded from it, has lost.
  ///
  /// A field is lost if it was not read, and the value does not write it either. Types do write
  /// constants and computed properties that they never read.
  func requireAllFields(
    in value: some Encodable, except retired: Set<String>, orEqualIn droppable: ItemSource?,
    comparingValues: Bool
  ) throws {
    // For each path with an unread field: the first one, and how many the value has to write.
    var unread: [UInt64: (position: Int, count: Int)] = [:]
    let retired = retired.map { $0.split(separator: ".").map(String.init) }
    self.forEachField { way in
      guard let field = way.last, !self.isRead(at: field.position),
        self.isRead(at: way[way.count - 2].position), unread[field.path] == nil,
        !retired.contains(where: { !$0.isEmpty && self.names(of: way, last: $0.count) == $0 })
      else { return }
      unread[field.path] = (field.position, 0)
    }
    for path in droppable?.paths(of: Set(unread.keys), equalIn: self) ?? [] { unread[path] = nil }
    guard !unread.isEmpty else { return }
    self.forEachField { unread[$0[$0.count - 1].path]?.count += 1 }
    var bytes: [UInt8] = []
    try ItemWriter.append(value, to: &bytes, parts: self.parts?.emptyCopy())
    let again = try ItemSource(bytes, bytes.indices)
    again.forEachField { unread[$0[$0.count - 1].path]?.count -= 1 }
    if comparingValues {
      var changed = Set(unread.keys)
      changed.subtract(again.paths(of: changed, equalIn: self))
      if !changed.isEmpty, let old = try? again.releasedForm() {
        changed.subtract(try ItemSource(old, old.indices).paths(of: changed, equalIn: self))
      }
      for path in changed { unread[path]?.count = 1 }
    }
    guard let lost = unread.values.filter({ $0.count > 0 }).map(\.position).min() else { return }
    try self.forEachField { way in
      guard let field = way.last, field.position == lost else { return }
      let names = self.names(of: way, last: 16)
      throw DecodingError.unreadable(
        """
        this build would lose \(field.key.isEmpty ? "an element of" : "the field") \
        "\(names.joined(separator: "."))": use a build that reads it, or list it in the state \
        machine's retiredFields if it is dropped on purpose
        """, path: names.map(ItemKey.name))
    }
  }

  /// Those of the paths under which both items have the same values, in any order.
  private func paths(of paths: Set<UInt64>, equalIn other: ItemSource) -> Set<UInt64> {
    let (own, others) = (self.contents(under: paths), other.contents(under: paths))
    return paths.filter { own[$0] == others[$0] }
  }

  /// For each of the paths, the sum of the hashes of all values under it.
  private func contents(under paths: Set<UInt64>) -> [UInt64: UInt64] {
    var sums: [UInt64: UInt64] = [:]
    var roots: [(path: UInt64, depth: Int)] = []
    self.forEachField { way in
      let field = way[way.count - 1]
      roots.removeAll { $0.depth >= way.count }
      if paths.contains(field.path), roots.last?.path != field.path {
        roots.append((field.path, way.count))
      }
      let isContainer = ItemLayout.isContainer(self.first(at: field.position))
      // Empty `Data` has this meaning in both of its forms.
      let isEmpty = isContainer || self.data(at: field.position)?.isEmpty == true
      for root in roots {
        let end = isEmpty ? field.position : self.end(ofItemAt: field.position)
        sums[root.path, default: 0] &+= self.bytes.hash(of: field.position..<end, after: field.path)
      }
    }
    return sums
  }

  /// The outermost keys of nested maps that the other item lacks.
  func paths(missingIn other: ItemSource) -> [[String]] {
    var known: Set<UInt64> = []
    other.forEachField { known.insert($0[$0.count - 1].path) }
    var paths: [[String]] = []
    self.forEachField { way in
      guard way.count > 1, !known.contains(way[way.count - 1].path),
        known.contains(way[way.count - 2].path),
        way.dropFirst().allSatisfy({ !$0.key.isEmpty })
      else { return }
      paths.append(self.names(of: way, last: .max))
    }
    return paths
  }

  private func names(of way: [Field], last count: Int) -> [String] {
    var names: [String] = []
    for field in way.reversed() where !field.key.isEmpty {
      guard names.count < count else { break }
      let name = self.content(of: ItemLayout.text, at: field.key.lowerBound) ?? []
      names.append(String(decoding: name, as: UTF8.self))
    }
    return names.reversed()
  }

  /// All bytes, with a missing field copied from another item; `nil` if that does not have it.
  func adding(_ path: [String], from other: ItemSource) -> [UInt8]? {
    guard let name = path.last, self.position(of: path) == nil,
      let map = self.position(of: path.dropLast()), self.first(at: map) == ItemLayout.map,
      let value = other.position(of: path)
    else { return nil }
    var bytes = Array(self.bytes[...map])
    bytes.appendItem(name)
    bytes += other.bytes[value..<other.end(ofItemAt: value)]
    bytes += self.bytes[(map + 1)...]
    return bytes
  }

  /// The value that these keys of nested maps lead to.
  func position(of path: [String]) -> Int? {
    var position = self.start
    for name in path {
      guard self.first(at: position) == ItemLayout.map else { return nil }
      position += 1
      while true {
        guard let key = self.content(of: ItemLayout.text, at: position) else { return nil }
        position = key.endIndex
        if key.elementsEqual(name.utf8) { break }
        position = self.end(ofItemAt: position)
      }
    }
    return position
  }
}
