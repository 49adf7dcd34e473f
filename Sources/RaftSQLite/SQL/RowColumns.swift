#if SQLite
/// The names of a result's columns, and what decoding its first row has found out about them.
///
/// Each row is asked for the same properties in the same order. So a column is searched once, and afterwards is the
/// next one in a list. One thread uses the object.
final class RowColumns {
  private struct Property {
    let name: String
    /// `nil` if no column matches.
    let index: Int?
  }

  let names: [String]
  /// Empty for a whole row; the key of the property for one of its columns.
  let codingPath: [any CodingKey]
  /// Whether the rows are known to be of a type that takes its properties from the columns.
  @exclusivity(unchecked) var areProperties: Bool = false
  @exclusivity(unchecked) private var properties: [Property] = []
  /// The position in that list of the property that was found last.
  @exclusivity(unchecked) private var last: Int = 0

  init(_ names: [String], codingPath: [any CodingKey] = []) {
    self.names = names
    self.codingPath = codingPath
  }

  /// Finds the column of a property; if none has exactly the name, `userID` also matches `user_id`.
  func index(of name: String) -> Int? {
    for _ in self.properties.indices {
      self.last = self.last + 1 == self.properties.count ? 0 : self.last + 1
      if self.properties[self.last].name == name { return self.properties[self.last].index }
    }
    var index: Int? = self.names.firstIndex(of: name)
    if index == nil {
      let wanted: String = Self.plain(name)
      index = self.names.firstIndex { Self.plain($0) == wanted }
    }
    // A type can compute its keys from a row's values, and must not make the list grow with the rows.
    guard self.properties.count < self.names.count + 64 else { return index }
    if self.properties.isEmpty { self.properties.reserveCapacity(self.names.count) }
    self.properties.append(Property(name: name, index: index))
    self.last = self.properties.count - 1
    return index
  }

  private static func plain(_ name: String) -> String {
    guard name.utf8.allSatisfy({ $0 < 0x80 }) else { return name.lowercased().filter { $0 != "_" } }
    // The same without the tables of Unicode, which cost more than the query of a row.
    return String(unsafeUninitializedCapacity: name.utf8.count) { text in
      var count: Int = 0
      for byte in name.utf8 where byte != UInt8(ascii: "_") {
        let isCapital: Bool = (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte)
        text[count] = isCapital ? byte | 0x20 : byte
        count += 1
      }
      return count
    }
  }
}
#endif
