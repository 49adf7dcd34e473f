package import Raft

/// Encodes and decodes the responses of a state machine, for retries and for remote callers.
///
/// A retry with an idempotency key must get the first response, even at another server or after a
/// restart, so responses are stored as bytes. But a state machine's response type need not be
/// `Codable`.
///
/// ``make()`` therefore inspects the type at run time, and composes a coder for it. It supports
/// `Codable` types and `Void`, and any `Result`, `Optional` or `Array` of supported types. For any
/// other type it still returns a coder, which encodes nothing and names the type in ``uncodable``.
/// So the write itself succeeds, and only a caller that needs the stored response gets an error.
///
/// The bytes are stored in snapshots, so their layout must not change; FORMATS.md describes it.
package struct ResponseCoder<Value>: @unchecked Sendable {
  /// Appends a value to the writer, and returns `false` if the value has no encoding.
  var encode: (Value, inout PayloadWriter) -> Bool = { _, _ in false }
  /// Reads a value, and returns `nil` or throws if the bytes do not encode one.
  var decode: (inout PayloadReader) throws -> Value? = { _ in nil }
  /// The component of the response type that has no encoding; `nil` if every value can be encoded.
  var uncodable: Any.Type?
  /// True if only the error type of a `Result` can lack an encoding.
  ///
  /// Such errors are small, so they are kept in memory unencoded.
  var keepsErrors = false
  /// Returns `false` for a placeholder that stands for a response which this replica does not have.
  var isKnown: (Value) -> Bool = { _ in true }

  /// Returns the coder for `Value`, chosen by inspecting the type at run time.
  static func make() -> Self {
    if let coder = ResponseCoder<OperationResult>.direct as? Self { return coder }
    if let type = Value.self as? any Codable.Type, let coder = Self.coder(of: type) { return coder }
    if let coder = (Value.self as? any ComposedResponse.Type)?.coder as? Self { return coder }
    let void = ResponseCoder<Void>(
      encode: { $1.write(tag: 2) }, decode: { try $0.readTag() == 2 ? () : nil })
    return void as? Self ?? Self(uncodable: Value.self)
  }

  /// Returns the coder for a `Codable` type, or `nil` unless that type is `Value`.
  private static func coder<Same: Codable>(of _: Same.Type) -> Self? {
    ResponseCoder<Same>(
      encode: { value, writer in
        writer.encode(response: value)
        return writer.rejection == nil
      }, decode: { try $0.decode(Same.self) }) as? Self
  }
}

/// A state machine that can provide its own encoding for its responses.
package protocol ResponseCoding {
  /// The ``ResponseCoder`` for the responses; `nil` to derive one from their type.
  static var responseCoder: Any? { get }
}

extension ResponseCoder {
  /// Creates a coder from a state machine's own functions; see ``ResponseCoding``.
  package init(
    encoding: @escaping (Value, inout PayloadWriter) -> Bool,
    decoding: @escaping (inout PayloadReader) throws -> Value?, isKnown: @escaping (Value) -> Bool
  ) {
    self.init(encode: encoding, decode: decoding, isKnown: isKnown)
  }

  /// The first byte of an encoded `Result` that is a success.
  static var successTag: UInt8 { 3 }
  /// The first byte of an encoded `Result` that is a failure.
  package static var failureTag: UInt8 { 4 }

  /// Returns the state machine's own coder if it has one, and otherwise the coder for `Value`.
  static func make(for machine: Any.Type) -> Self {
    (machine as? any ResponseCoding.Type)?.responseCoder as? Self ?? Self.make()
  }
}

extension PayloadWriter {
  /// Writes a tag and returns `true`, so that calls can be chained with `&&`.
  fileprivate mutating func write(tag: UInt8) -> Bool {
    self.write(tag)
    return true
  }
}

extension PayloadReader {
  fileprivate mutating func readTag() throws -> UInt8 { try self.read() }
}

/// A container type that is encoded element by element if it is not `Codable` as a whole.
private protocol ComposedResponse {
  /// The ``ResponseCoder`` of the type.
  static var coder: Any { get }
}

extension Result: ComposedResponse {
  fileprivate static var coder: Any {
    let success = ResponseCoder<Success>.make()
    let failure = ResponseCoder<Failure>.make()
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
