package import Raft

/// The response or the error of an operation: the response of its state machine.
public struct OperationResult: Codable, Sendable {
  private enum Content {
    case response(any Sendable, ResultCoder)
    case failure(any Error, ResultCoder)
    case encoded([UInt8])
    /// The operation took effect, but not completely.
    case fault(String)
    /// The operation was undone, since one of its actions could not be stored.
    case rejection(String)
  }

  /// Begins the encoding of a fault; ``ResponseCoder`` has the lower tags.
  private static let faultTag: UInt8 = 9

  /// Begins that of a rejection, which release 0.7.0 takes for an error that it cannot decode.
  private static let rejectionTags: [UInt8] = [ResponseCoder<Self>.failureTag, Self.faultTag]

  private let content: Content

  /// The response must have the type of the coder's operation, as must the error below.
  package init(response: any Sendable, _ coder: ResultCoder) {
    self.content = .response(response, coder)
  }

  package init(failure: any Error, _ coder: ResultCoder) { self.content = .failure(failure, coder) }

  package init(encoded bytes: [UInt8]) { self.content = .encoded(bytes) }

  init(fault: String) { self.content = .fault(fault) }

  init(rejection: String) { self.content = .rejection(rejection) }

  /// Reads a result whose type is not known yet.
  public init(from decoder: any Decoder) throws {
    self.content = .encoded(try decoder.singleValueContainer().decode([UInt8].self))
  }

  /// Writes the result as bytes.
  public func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(self.bytes())
  }

  package func bytes() throws -> [UInt8] {
    switch self.content {
    case .encoded(let bytes): bytes
    case .response(let response, let coder): try coder.bytes(of: response)
    case .failure(let error, let coder): try coder.bytes(ofFailure: error)
    case .fault(let text): [Self.faultTag] + text.utf8
    case .rejection(let text): Self.rejectionTags + text.utf8
    }
  }

  /// Returns the bytes to embed in a writer; `nil` if there are none.
  ///
  /// If the writer checks responses, it is told the reason.
  package func bytes(for writer: inout PayloadWriter) -> [UInt8]? {
    guard writer.checksResponses, case .response(let response, let coder) = self.content else {
      return try? self.bytes()
    }
    var own = PayloadWriter(capacity: 24)
    own.checksResponses = true
    if coder.write(response, to: &own) { return own.bytes }
    writer.rejection = writer.rejection ?? own.rejection
    return nil
  }

  /// Returns the response of an operation of this type, or throws its error.
  ///
  /// - Throws: Also a ``ClusterError``: `unsupported` for an error that this build cannot decode,
  ///   `responseDiscarded` for such a response, and `invalid` if the operation was undone because of a
  ///   timer, an effect or an event.
  public func get<Operation: RaftOperation>(as _: Operation.Type) throws -> Operation.Response {
    switch self.content {
    case .response(let response, let coder) where coder.type == Operation.self:
      return unwrap(response, as: Operation.Response.self)
    case .failure(let error, let coder) where coder.type == Operation.self: throw error
    default: return unwrap(try self.decoded(as: Operation.self), as: Operation.Response.self)
    }
  }

  private func decoded<Operation: RaftOperation>(as type: Operation.Type) throws -> any Sendable {
    let bytes = (try? self.bytes()) ?? []
    let listed = Operation.State.operations.byType[ObjectIdentifier(type)]
    if let result = (listed?.results ?? ResultCoder(of: type)).result(in: bytes) {
      return try result.get()
    }
    if bytes.starts(with: Self.rejectionTags) {
      let reason = String(decoding: bytes.dropFirst(Self.rejectionTags.count), as: UTF8.self)
      throw ClusterError(.invalid, "the operation was undone, since \(reason)")
    }
    guard bytes.first != ResponseCoder<Self>.failureTag else { throw ClusterError.unknownFailure }
    let reason =
      bytes.first == Self.faultTag
      ? String(decoding: bytes.dropFirst(), as: UTF8.self) : "its response has another type"
    throw ClusterError(.responseDiscarded, "the operation took effect, but \(reason)")
  }
}

/// Writes and reads the results of one type of operation, in the layout of a `Result`.
///
/// It is not generic, and forms no `Result` of a response, since each use would look up the metadata of its type.
package final class ResultCoder: Sendable {
  /// The operation.
  let type: Any.Type
  /// The part of the response's type that is not `Codable`.
  let uncodable: Any.Type?
  private let writeResponse: @Sendable (any Sendable, inout PayloadWriter) -> Bool
  private let writeFailure: @Sendable (any Error, inout PayloadWriter) -> Bool
  private let read: @Sendable (inout PayloadReader) throws -> Result<any Sendable, any Error>?

  init<Operation: RaftOperation>(of type: Operation.Type) {
    typealias Response = Operation.Response
    let whole = Operation.resultCoder
    (self.type, self.uncodable) = (type, whole.uncodable)
    self.writeFailure = { error, writer in
      (error as? Operation.Failure).map { whole.encode(.failure($0), &writer) } ?? false
    }
    @Sendable func readWhole(_ reader: inout PayloadReader) throws -> Result<
      any Sendable, any Error
    >? {
      switch try whole.decode(&reader) {
      case .success(let response)?: .success(response)
      case .failure(let error)?: .failure(error)
      case nil: nil
      }
    }
    // An application that makes `Result` conform to `Codable` has chosen its layout.
    guard !(Result<Response, Operation.Failure>.self is any Codable.Type) else {
      self.writeResponse = { whole.encode(.success(unwrap($0, as: Response.self)), &$1) }
      self.read = readWhole
      return
    }
    let (response, tag) = (ResponseCoder<Response>.make(), ResponseCoder<Response>.successTag)
    nonisolated(unsafe) let (write, read) = (response.encode, response.decode)
    self.writeResponse = { value, writer in
      writer.write(tag)
      return write(unwrap(value, as: Response.self), &writer)
    }
    self.read = { reader in
      var rest = reader
      guard try rest.read(UInt8.self) == tag else { return try readWhole(&reader) }
      guard let value = try read(&rest) else { return nil }
      return .success(value)
    }
  }

  /// Adds a response to a writer; `false` if it has no encoding, or the writer rejects it.
  package func write(_ response: any Sendable, to writer: inout PayloadWriter) -> Bool {
    self.writeResponse(response, &writer) && writer.rejection == nil
  }

  package func bytes(of response: any Sendable) throws -> [UInt8] {
    try self.bytes { self.writeResponse(response, &$0) }
  }

  package func bytes(ofFailure error: any Error) throws -> [UInt8] {
    try self.bytes { self.writeFailure(error, &$0) }
  }

  private func bytes(by write: (inout PayloadWriter) -> Bool) throws -> [UInt8] {
    var writer = PayloadWriter(capacity: 24)
    if !write(&writer) {
      writer.rejection = writer.rejection ?? "the response of \(self.type) cannot be encoded"
    }
    return try writer.checked()
  }

  /// `nil` if the bytes are those of no result.
  package func result(in bytes: [UInt8]) -> Result<any Sendable, any Error>? {
    var reader = PayloadReader(bytes)
    return try? self.read(&reader)
  }
}

/// Returns a value that is known to have this type, without the cost of a cast.
package func unwrap<Given, Value>(_ value: Given, as type: Value.Type) -> Value {
  precondition(Given.self == type, "the value has another type")
  return unsafeBitCast(value, to: type)
}

extension ClusterError {
  package static let unknownFailure = ClusterError(
    .unsupported, "the operation has failed with an error that this build cannot decode")
}

extension ResponseCoder<OperationResult> {
  /// The coder for operation results, which produces their `Codable` form without a general
  /// encoder.
  static var direct: Self {
    Self(
      encode: { result, writer in
        // If the result has no bytes, the general encoder fails too, and records the reason.
        if let bytes = result.bytes(for: &writer) {
          writer.encode(bytes)
        } else {
          writer.encode(result)
        }
        return writer.rejection == nil
      }, decode: { try OperationResult(encoded: $0.decode([UInt8].self)) })
  }
}

/// The response of a machine whose commands are operations.
package protocol OperationResponse {
  /// Returns the result, or throws an error that is not the operation's own.
  func operationResult() throws -> OperationResult
}

extension OperationResult: OperationResponse {
  package func operationResult() -> OperationResult { self }

  /// Returns what a machine's response has for an operation of this type, or throws its error.
  package static func get<Operation: RaftOperation, Response: Sendable>(
    _ type: Operation.Type, from response: Response
  ) throws -> Operation.Response {
    if Response.self == Self.self { return try unwrap(response, as: Self.self).get(as: type) }
    guard let result = try (response as? any OperationResponse)?.operationResult() else {
      throw ClusterError(.responseDiscarded, "the machine's response is not an OperationResult")
    }
    return try result.get(as: type)
  }
}

extension RaftOperation {
  package static var resultCoder: ResponseCoder<Result<Response, Failure>> { .make() }
}
