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
  func requireAllFields(in value: some Encodable, except retired: Set<String>) throws {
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
    guard !unread.isEmpty else { return }
    self.forEachField { unread[$0[$0.count - 1].path]?.count += 1 }
    var bytes: [UInt8] = []
    _ = try ItemWriter.append(value, to: &bytes)
    try ItemSource(bytes, bytes.indices).forEachField { unread[$0[$0.count - 1].path]?.count -= 1 }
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
  private func position(of path: [String]) -> Int? {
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
