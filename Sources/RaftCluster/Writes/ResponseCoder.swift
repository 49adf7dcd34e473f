package import Raft

/// Stores the responses of one type for retries; FORMATS.md has the layout.
///
/// Beside `Codable` values and `Void`, it takes results, optionals and arrays of what it takes.
package struct ResponseCoder<Value>: @unchecked Sendable {
  /// Returns `false` for a value that has no encoding.
  var encode: (Value, inout PayloadWriter) -> Bool = { _, _ in false }
  var decode: (inout PayloadReader) throws -> Value? = { _ in nil }
  /// The part of the type that has no encoding.
  var uncodable: Any.Type?
  /// Whether only errors have none; they are small enough to stay in memory as they are.
  var keepsErrors = false
  /// Returns `false` for a value that only stands in for a response which this replica lacks.
  var isKnown: (Value) -> Bool = { _ in true }

  static func make() -> Self {
    if let coder = ResponseCoder<OperationResult>.direct as? Self { return coder }
    if let type = Value.self as? any Codable.Type, let coder = Self.coder(of: type) { return coder }
    if let coder = (Value.self as? any ComposedResponse.Type)?.coder as? Self { return coder }
    let void = ResponseCoder<Void>(
      encode: { $1.write(tag: 2) }, decode: { try $0.readTag() == 2 ? () : nil })
    return void as? Self ?? Self(uncodable: Value.self)
  }

  private static func coder<Same: Codable>(of _: Same.Type) -> Self? {
    ResponseCoder<Same>(
      encode: { value, writer in
        writer.encode(value)
        return writer.rejection == nil
      }, decode: { try $0.decode(Same.self) }) as? Self
  }
}

/// A machine that may store its responses in another form than that of their type.
package protocol ResponseCoding {
  /// A ``ResponseCoder`` of the responses; `nil` for the usual one.
  static var responseCoder: Any? { get }
}

extension ResponseCoder {
  package init(
    encoding: @escaping (Value, inout PayloadWriter) -> Bool,
    decoding: @escaping (inout PayloadReader) throws -> Value?, isKnown: @escaping (Value) -> Bool
  ) {
    self.init(encode: encoding, decode: decoding, isKnown: isKnown)
  }

  /// Begins the bytes of a `Result` that is a success.
  static var successTag: UInt8 { 3 }
  /// Begins the bytes of a `Result` that is a failure.
  package static var failureTag: UInt8 { 4 }

  static func make(for machine: Any.Type) -> Self {
    (machine as? any ResponseCoding.Type)?.responseCoder as? Self ?? Self.make()
  }
}

extension PayloadWriter {
  fileprivate mutating func write(tag: UInt8) -> Bool {
    self.write(tag)
    return true
  }
}

extension PayloadReader {
  fileprivate mutating func readTag() throws -> UInt8 { try self.read() }
}

/// A type that is stored by its parts if it is not `Codable`.
private protocol ComposedResponse {
  /// The ``ResponseCoder`` of the type.
  static var coder: Any { get }
}

extension Result: ComposedResponse {
  fileprivate static var coder: Any {
    let (success, failure) = (ResponseCoder<Success>.make(), ResponseCoder<Failure>.make())
    return ResponseCoder<Self>(
      encode: { result, writer in
        switch result {
        case .success(let value): writer.write(tag: 3) && success.encode(value, &writer)
        case .failure(let error): writer.write(tag: 4) && failure.encode(error, &writer)
        }
      },
      decode: { reader in
        switch try reader.readTag() {
        case 3: try success.decode(&reader).map(Self.success)
        case 4: try failure.decode(&reader).map(Self.failure)
        default: nil
        }
      }, uncodable: success.uncodable ?? failure.uncodable,
      keepsErrors: success.uncodable == nil || success.keepsErrors)
  }
}

extension Optional: ComposedResponse {
  fileprivate static var coder: Any {
    let wrapped = ResponseCoder<Wrapped>.make()
    return ResponseCoder<Self>(
      encode: { value, writer in
        guard let value else { return writer.write(tag: 5) }
        return writer.write(tag: 6) && wrapped.encode(value, &writer)
      },
      decode: { reader -> Self? in
        let tag = try reader.readTag()
        guard tag != 5 else { return .some(.none) }
        guard tag == 6, let value = try wrapped.decode(&reader) else { return .none }
        return .some(.some(value))
      }, uncodable: wrapped.uncodable, keepsErrors: wrapped.keepsErrors)
  }
}

extension Array: ComposedResponse {
  fileprivate static var coder: Any {
    let element = ResponseCoder<Element>.make()
    return ResponseCoder<Self>(
      encode: { values, writer in
        values.allSatisfy { writer.write(tag: 7) && element.encode($0, &writer) }
          && writer.write(tag: 8)
      },
      decode: { reader in
        var values: [Element] = []
        while case let tag = try reader.readTag(), tag != 8 {
          guard tag == 7, let value = try element.decode(&reader) else { return nil }
          values.append(value)
        }
        return values
      }, uncodable: element.uncodable)
  }
}
