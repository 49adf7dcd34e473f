#if SQLite
/// The rows that ``RowDecoder``s read, with a cache of which column matches each property.
///
/// Swift copies a decoder's container for each property, so the container holds little more than a
/// reference to this object. Every row is asked for the same properties in the same order. A column
/// is therefore searched for only once, and afterwards is usually the next item in the cache. Only
/// one thread uses the object.
final class RowTable {
  private struct Property {
    let name: String
    /// `nil` if no column matches.
    let index: Int?
  }

  let names: [String]
  /// Empty if the table has whole rows; the property's key if it has a single column of a row.
  let codingPath: [any CodingKey]
  /// The values of all rows, one row after the other.
  @exclusivity(unchecked) var values: [SQLValue]
  /// Whether the rows are known to be of a type that takes its properties from the columns.
  @exclusivity(unchecked) var hasProperties: Bool = false
  /// Set during the attempt to decode the only column as a property of the value, and not as its
  /// JSON.
  @exclusivity(unchecked) var isOnTrial: Bool = false
  /// The error for an optional property without a column, which counts only if the trial reads the column.
  var postponedError: DecodingError?
  /// Whether a decoder has asked for a value.
  @exclusivity(unchecked) var isRead: Bool = false
  /// The cache of properties, in the order in which they were first asked for.
  @exclusivity(unchecked) private var properties: [Property] = []
  /// The index in `properties` of the last match, after which the next search begins.
  @exclusivity(unchecked) private var last: Int = 0

  init(columns names: [String], values: [SQLValue], codingPath: [any CodingKey] = []) {
    self.names = names
    self.values = values
    self.codingPath = codingPath
  }

  /// Decodes all rows, each of which has this many values.
  func decodeRows<Row: Decodable>(ofWidth width: Int, as type: Row.Type) throws -> [Row] {
    guard width > 0 else { return [] }
    var rows: [Row] = []
    rows.reserveCapacity(self.values.count / width)
    for start in stride(from: 0, to: self.values.count, by: width) {
      rows.append(try RowDecoder(self, range: start..<start + width).decodeRow(type))
    }
    return rows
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
    // A type can compute its keys from a row's values, so the size of the cache is limited.
    guard self.properties.count < self.names.count + 64 else { return index }
    if self.properties.isEmpty { self.properties.reserveCapacity(self.names.count) }
    self.properties.append(Property(name: name, index: index))
    self.last = self.properties.count - 1
    return index
  }

  /// The name in lower case and without underscores.
  private static func plain(_ name: String) -> String {
    guard name.utf8.allSatisfy({ $0 < 0x80 }) else { return name.lowercased().filter { $0 != "_" } }
    // A fast path for ASCII, since the Unicode tables cost more than querying a row.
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
