/// A part of a `Codable` state that supplies the values of its new properties for older snapshots.
///
/// A snapshot of a lower ``StateMachine/version`` lacks the properties that were added since. The
/// library takes them from the machine's initial state, but that has no elements of an empty
/// collection, and nothing inside an optional that is `nil`. Swift does not reveal the default in a
/// property's declaration, so a type in such a position provides a value that has it:
///
/// ```swift
/// struct Flag: Codable, DefaultsProviding {
///   var isOn: Bool
///   var percent = 100  // since version 2
///
///   static var defaults: Flag { Flag(isOn: false) }
/// }
/// ```
public protocol DefaultsProviding: Codable {
  /// A value whose new properties are as `apply` leaves them under the earlier versions.
  ///
  /// Only those of its own properties are used that a snapshot lacks and that are not optional.
  static var defaults: Self { get }
}

/// Supplies the fields that the snapshot of a lower version lacks, while that is decoded.
final class NewFields {
  /// Whether a field was supplied.
  private(set) var hasAdded = false
  /// The type of the last missing field, if a conformance to ``DefaultsProviding`` would supply it.
  private(set) var incompleteType: Any.Type?
  /// The innermost value that is being decoded.
  private var current: (type: Any.Type, position: Int)?
  private var defaults: [ObjectIdentifier: ItemSource] = [:]

  /// Decodes a value, and remembers its type meanwhile.
  @inline(never)
  func decode<Value: Decodable>(_ type: Value.Type, from decoder: ItemDecoder) throws -> Value {
    let outer = exchange(&self.current, with: (type, decoder.position))
    defer { self.current = outer }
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
    _ = try ItemWriter.append(provider.defaults, to: &bytes)
    let items = try ItemSource(bytes, bytes.indices)
    self.defaults[ObjectIdentifier(type)] = items
    return items
  }
}
