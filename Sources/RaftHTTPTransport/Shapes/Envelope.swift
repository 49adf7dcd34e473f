public import RaftJSON

/// The outcome of a request in a response: `{"Ok":…}` or `{"Err":…}`.
public enum Envelope<Value: JSONShape, Failure: JSONShape>: JSONShape {
  /// The request succeeded.
  case success(Value)
  /// The request failed, or its outcome is unknown.
  case failure(Failure)

  /// Writes the envelope with its content.
  public func write(to writer: inout JSONWriter) {
    switch self {
    case .success(let value): writer.variant("Ok", value)
    case .failure(let failure): writer.variant("Err", failure)
    }
  }

  /// Reads the envelope with its content.
  public init(json: JSONNode) throws(JSONError) {
    let variant = try JSONVariant(json)
    switch variant.name {
    case "Ok": self = .success(try Value(json: try variant.required()))
    case "Err": self = .failure(try Failure(json: try variant.required()))
    default: throw variant.unknown("{\"Ok\":…} or {\"Err\":…}")
    }
  }
}

extension Envelope: Equatable where Value: Equatable, Failure: Equatable {}
extension Envelope: Sendable where Value: Sendable, Failure: Sendable {}

extension JSONWritable {
  /// The value's compact text in UTF-8.
  public func jsonBytes() -> [UInt8] {
    // Enough for most messages, so the buffer need not grow.
    var writer = JSONWriter(capacity: 512)
    writer.write(self)
    return writer.finish()
  }
}
