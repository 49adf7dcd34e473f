/// A part of a `Codable` state that supplies the values of its new properties for older snapshots.
///
/// A snapshot of an earlier build lacks the properties that were added since. The library takes
/// them from the machine's initial state, but that has no elements of an empty collection, and
/// nothing inside an optional that is `nil`. Swift does not reveal the default in a property's
/// declaration, so a type in such a position provides a value that has it:
///
/// ```swift
/// struct Flag: Codable, DefaultsProviding {
///   var isOn: Bool
///   var percent = 100  // added later
///
///   static var defaults: Flag { Flag(isOn: false) }
/// }
/// ```
public protocol DefaultsProviding: Codable {
  /// A value whose new properties are as `apply` leaves them in a replay of earlier commands.
  ///
  /// Only those of its own properties are used that a snapshot lacks and that are not optional.
  static var defaults: Self { get }
}

/// Supplies the fields that the snapshot of an earlier build lacks, while that is decoded.
final class NewFields {
  /// Whether a field was supplied.
  private(set) var hasAdded = false
  /// The type of the last missing field, if a conformance to ``DefaultsProviding`` would supply it.
  private(set) var incompleteType: Any.Type?
  /// The innermost value that is being decoded.
  private var current: (type: Any.Type, position: Int)?
  private var defaults: [ObjectIdentifier: ItemSource] = [:]
  /// What decoding has shown so far; `nil` if that is of no interest.
  private var survey: Survey?

  /// What only the decoding of an item shows about its keys.
  private struct Survey {
    /// The positions of dictionaries and enums, whose keys are data instead of properties.
    var keyedByData: Set<Int> = []
    /// The paths of the keys that were asked for in vain, outside of arrays.
    var absent: Set<[String]> = []
    var isComplete = false
  }

  /// The properties of this build's initial state that another build's initial state lacks.
  ///
  /// A further element of a dictionary is no property, and neither is another case of an enum: a
  /// state in use must not get them.
  static func paths(of type: (some Decodable).Type, in own: ItemSource, missingIn other: ItemSource)
    -> [[String]]
  {
    guard own.bytes != other.bytes, case let paths = own.paths(missingIn: other), !paths.isEmpty
    else { return [] }
    let keyedByData = Self.survey(type, in: own).keyedByData
    return paths.filter { own.position(of: $0.dropLast()).map(keyedByData.contains) != true }
  }

  /// The properties that an item has no key for because they are `nil`; `nil` if it cannot be
  /// decoded.
  ///
  /// They are found by decoding, since an `encode(to:)` may skip a `nil` without naming its key.
  static func nilPaths(of type: (some Decodable).Type, in item: [UInt8]) -> [[String]]? {
    guard let items = try? ItemSource(item, item.indices) else { return nil }
    let survey = Self.survey(type, in: items)
    return survey.isComplete ? survey.absent.sorted { $0.lexicographicallyPrecedes($1) } : nil
  }

  private static func survey(_ type: (some Decodable).Type, in items: ItemSource) -> Survey {
    let fields = NewFields()
    fields.survey = Survey()
    items.newFields = fields
    defer { items.newFields = nil }
    let value = try? ItemDecoder(items: items, position: items.start, depth: 0).decode(type)
    fields.survey?.isComplete = value != nil
    return fields.survey ?? Survey()
  }

  /// Notes that the map at this path lacks a key that was asked for.
  @inline(never)
  func noteAbsent(_ key: some CodingKey, in path: @autoclosure () -> [any CodingKey]) {
    guard self.survey != nil, case let path = path(), path.allSatisfy({ $0.intValue == nil })
    else { return }
    self.survey?.absent.insert(path.map(\.stringValue) + [key.stringValue])
  }

  /// Decodes a value, and remembers its type meanwhile.
  @inline(never)
  func decode<Value: Decodable>(_ type: Value.Type, from decoder: ItemDecoder) throws -> Value {
    let outer = exchange(&self.current, with: (type, decoder.position))
    defer { self.current = outer }
    if self.survey != nil, type is any KeyedCollection.Type || TypeLayout(type).isEnum {
      self.survey?.keyedByData.insert(decoder.position)
    }
    return try Value(from: decoder)
  }

  /// The default of a field that is missing in a map; `nil` if it is unknown.
  @inline(never)
  func value(for key: some CodingKey, inMapAt position: Int) throws -> ItemDecoder? {
    self.incompleteType = nil
    // A nested container, such as the values of an enum's case, has no type of its own.
    guard let (type, start) = self.current, start == position else { return nil }
    guard let items = try self.defaults(of: type) else {
      self.incompleteType = type
      return nil
    }
    guard let value = items.position(of: [key.stringValue]) else { return nil }
    self.hasAdded = true
    return ItemDecoder(items: items, position: value, depth: 0)
  }

  private func defaults(of type: Any.Type) throws -> ItemSource? {
    // A source that has run out of stack fails from then on.
    if let items = self.defaults[ObjectIdentifier(type)], !items.isExhausted { return items }
    guard let provider = type as? any DefaultsProviding.Type else { return nil }
    var bytes: [UInt8] = []
    try ItemWriter.append(provider.defaults, to: &bytes)
    let items = try ItemSource(bytes, bytes.indices)
    self.defaults[ObjectIdentifier(type)] = items
    return items
  }
}
