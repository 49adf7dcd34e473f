public import RaftJSON

/// A value with a fixed format in JSON, which can be written and read.
///
/// Reading ignores unknown members, so later versions can add some.
public protocol JSONShape: JSONWritable {
  /// Reads the value.
  /// - Throws: `JSONError` with the location of the error. No input can cause more than an error.
  init(json: JSONNode) throws(JSONError)
}

extension JSONNode {
  /// The required member with this name, read as this type.
  public func member<Value: JSONShape>(
    _ name: String, as type: Value.Type
  ) throws(JSONError) -> Value {
    try Value(json: try self[name])
  }

  /// The member with this name, read as this type; `nil` if it is `null` or missing.
  public func optional<Value: JSONShape>(
    _ name: String, as type: Value.Type
  ) throws(JSONError) -> Value? {
    guard let node = try self.optional(name) else { return nil }
    return try Value(json: node)
  }
}

extension Optional: JSONShape where Wrapped: JSONShape {
  /// Reads the value; `nil` for `null`.
  public init(json: JSONNode) throws(JSONError) {
    self = json.isNull ? nil : try Wrapped(json: json)
  }
}

extension Array: JSONShape where Element: JSONShape {
  /// Reads an array.
  public init(json: JSONNode) throws(JSONError) {
    self = try json.elements().map { node throws(JSONError) in try Element(json: node) }
  }
}

extension JSON: JSONShape {
  /// Reads any value.
  public init(json: JSONNode) throws(JSONError) {
    self = try json.json()
  }
}

extension JSONFragment: JSONShape {
  /// Takes the exact bytes of any value.
  public init(json: JSONNode) {
    self = json.fragment
  }
}

extension String: JSONShape {
  /// Reads a string.
  public init(json: JSONNode) throws(JSONError) {
    self = try json.string()
  }
}

extension UInt64: JSONShape {
  /// Reads an unsigned integer.
  public init(json: JSONNode) throws(JSONError) {
    self = try json.uint64()
  }
}
