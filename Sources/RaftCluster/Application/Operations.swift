package import Raft

/// The operations of an application, by their names in the log.
///
/// A name must stay for as long as a log or a timer has it. A type with several names is written
/// under the first.
public struct Operations<Application: RaftApplication>: ExpressibleByDictionaryLiteral, Sendable {
  package let byName: [String: ListedOperation]
  package let byType: [ObjectIdentifier: ListedOperation]

  /// Creates the list.
  ///
  /// - Precondition: No name occurs twice.
  public init(dictionaryLiteral elements: (String, any RaftOperation<Application>.Type)...) {
    var entries: [ListedOperation] = []
    for (name, type) in elements { entries.append(ListedOperation(name, type)) }
    self.byName = Dictionary(entries.map { ($0.name, $0) }) { entry, _ in
      preconditionFailure("\(Application.self).operations has the name '\(entry.name)' twice")
    }
    self.byType = Dictionary(entries.map { (ObjectIdentifier($0.type), $0) }) { first, _ in first }
  }
}

/// One type among the operations of an application.
///
/// Like the key below, it is not generic, since each use would then look up its type's metadata.
package final class ListedOperation: Sendable {
  package let name: String
  package let type: any RaftOperation.Type
  /// An ``OperationApplier``; `nil` unless it is a ``ReplicatedOperation``.
  let applier: (any AnyObject & Sendable)?
  /// The part of the response's type that is not `Codable`.
  package let uncodable: Any.Type?
  package let encodeResult: OperationResult.Encode
  /// Reads the `Result` of the type.
  let decodeResult: @Sendable (inout PayloadReader) throws -> (any Sendable)?
  /// `nil` for a query; a cast to this protocol for each command would be slow.
  let writeType: (any WriteOperation.Type)?

  init(_ name: String, _ type: any RaftOperation.Type) {
    (self.name, self.type, self.uncodable) = (name, type, type.uncodableResponse)
    (self.encodeResult, self.decodeResult) = (type.encodeResult, type.decodeResult)
    self.writeType = type as? any WriteOperation.Type
    self.applier = (type as? any ReplicatedOperation.Type)?.applier
  }
}

private struct OperationName: CodingKey {
  let stringValue: String
  var intValue: Int? { nil }

  init(stringValue: String) { self.stringValue = stringValue }
  init?(intValue: Int) { nil }
}

/// One of the operations of an application: the command of its state machine.
///
/// It is encoded as the case of an enum is: as its name, followed by its properties.
public struct AnyOperation<Application: RaftApplication>: Codable, Sendable {
  /// The operation.
  public let operation: any WriteOperation
  /// `nil` if its type is not listed.
  package let entry: ListedOperation?

  /// Wraps an operation.
  public init<Operation: WriteOperation<Application>>(_ operation: Operation) {
    self.operation = operation
    self.entry = Application.operations.byType[ObjectIdentifier(Operation.self)]
  }

  /// Decodes an operation of the type that is listed under its name.
  public init(from decoder: any Decoder) throws {
    let (name, value) = try decoder.onlyElement ?? Self.element(of: decoder)
    guard let entry = Application.operations.byName[name] ?? Self.entry(ofUnlisted: name),
      let type = entry.writeType
    else {
      throw Self.unknown(name, in: decoder)
    }
    (self.operation, self.entry) = (try type.decode(from: value), entry)
  }

  /// The operation of a timer that a build without it in its list has set.
  private static func entry(ofUnlisted name: String) -> ListedOperation? {
    Application.operations.byType.values.first { UnlistedOperation.name(of: $0.type) == name }
  }

  private static func element(of decoder: any Decoder) throws
    -> (key: String, value: any SingleValueDecodingContainer)
  {
    let container = try decoder.container(keyedBy: OperationName.self)
    guard case let names = container.allKeys, names.count == 1 else {
      let names = container.allKeys.prefix(2).map(\.stringValue)
      throw Self.unknown(names.joined(separator: ", "), in: decoder)
    }
    let value = try container.superDecoder(forKey: names[0])
    return (names[0].stringValue, try value.singleValueContainer())
  }

  private static func unknown(_ name: String, in decoder: any Decoder) -> DecodingError {
    let text = "\(Application.self) has no operation '\(name.prefix(100))'"
    return .dataCorrupted(.init(codingPath: decoder.codingPath, debugDescription: text))
  }

  /// Encodes the operation under its name.
  public func encode(to encoder: any Encoder) throws {
    var container = encoder.container(keyedBy: OperationName.self)
    try container.encode(
      self.operation, forKey: OperationName(stringValue: self.listedEntry().name))
  }

  /// Throws unless the operation may enter the log.
  package func check() throws {
    if let type = try self.listedEntry().uncodable {
      throw ClusterError(
        .invalid,
        "the response of \(Swift.type(of: self.operation)) has \(type), which is not Codable")
    }
    try self.operation.validate()
  }

  private func listedEntry() throws(ClusterError) -> ListedOperation {
    if let entry { return entry }
    throw ClusterError(
      .invalid, "\(type(of: self.operation)) is not listed in \(Application.self).operations")
  }
}

extension AnyOperation: NamedCommand {
  package var commandName: String { self.entry?.name ?? "\(type(of: self.operation))" }
}

/// Encodes an operation that is not listed under the name of its type.
struct UnlistedOperation: Encodable {
  let operation: any WriteOperation

  fileprivate static func name(of type: Any.Type) -> String { "?\(type)" }

  func encode(to encoder: any Encoder) throws {
    var container = encoder.container(keyedBy: OperationName.self)
    let name = Self.name(of: type(of: self.operation))
    try container.encode(self.operation, forKey: OperationName(stringValue: name))
  }
}

/// The response or the error of an operation: the response of its state machine.
public struct OperationResult: Codable, Sendable {
  /// Writes the `Result` of one type of operation.
  package typealias Encode = @Sendable (any Sendable, inout PayloadWriter) -> Void

  private enum Content {
    case value(any Sendable, Encode)
    case encoded([UInt8])
    /// The operation took effect, but not completely.
    case fault(String)
  }

  /// Begins the encoding of a fault; ``ResponseCoder`` has the lower tags.
  private static let faultTag: UInt8 = 9

  private let content: Content

  package init(_ result: Result<some Sendable, some Error>, _ encode: @escaping Encode) {
    self.content = .value(result, encode)
  }

  package init(encoded bytes: [UInt8]) { self.content = .encoded(bytes) }

  init(fault: String) { self.content = .fault(fault) }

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
    var writer = PayloadWriter()
    switch self.content {
    case .encoded(let bytes): return bytes
    case .value(let value, let encode): encode(value, &writer)
    case .fault(let text): writer.write([Self.faultTag] + text.utf8)
    }
    return try writer.checked()
  }

  /// Returns the response of an operation of this type, or throws its error.
  ///
  /// - Throws: Also a ``ClusterError``: `unsupported` for an error that this build cannot decode, and
  ///   `responseDiscarded` for such a response.
  public func get<Operation: RaftOperation>(as _: Operation.Type) throws -> Operation.Response {
    if case .value(let value, _) = self.content,
      let result = ResponseCoder<Result<Operation.Response, Operation.Failure>>.cast(value)
    {
      return try result.get()
    }
    let bytes = (try? self.bytes()) ?? []
    var reader = PayloadReader(bytes)
    let listed = Operation.State.operations.byType[ObjectIdentifier(Operation.self)]
    if let value = try? (listed?.decodeResult ?? Operation.decodeResult)(&reader),
      let result = ResponseCoder<Result<Operation.Response, Operation.Failure>>.cast(value)
    {
      return try result.get()
    }
    guard bytes.first != ResponseCoder<Self>.failureTag else { throw ClusterError.unknownFailure }
    let reason =
      bytes.first == Self.faultTag
      ? String(decoding: bytes.dropFirst(), as: UTF8.self) : "its response has another type"
    throw ClusterError(.responseDiscarded, "the operation took effect, but \(reason)")
  }
}

extension ClusterError {
  package static let unknownFailure = ClusterError(
    .unsupported, "the operation has failed with an error that this build cannot decode")
}

extension ResponseCoder<OperationResult> {
  /// Writes and reads the bytes of the `Codable` form, without an encoder.
  static var direct: Self {
    Self(
      encode: { result, writer in
        // The encoder also states why a response cannot be encoded.
        if let bytes = try? result.bytes() { writer.encode(bytes) } else { writer.encode(result) }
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
  package static func get<Operation: RaftOperation>(
    _ type: Operation.Type, from response: some Sendable
  ) throws -> Operation.Response {
    guard
      let result = try ResponseCoder<Self>.cast(response)
        ?? (response as? any OperationResponse)?.operationResult()
    else { throw ClusterError(.responseDiscarded, "the machine's response is no OperationResult") }
    return try result.get(as: type)
  }
}

extension RaftOperation {
  package static var resultCoder: ResponseCoder<Result<Response, Failure>> { .make() }

  fileprivate static var uncodableResponse: Any.Type? { self.resultCoder.uncodable }

  fileprivate static var decodeResult: @Sendable (inout PayloadReader) throws -> (any Sendable)? {
    let coder = self.resultCoder
    return { try coder.decode(&$0) }
  }

  static var encodeResult: OperationResult.Encode {
    let coder = self.resultCoder
    return { result, writer in
      guard type(of: coder).cast(result).map({ coder.encode($0, &writer) }) != true
      else { return }
      writer.rejection = writer.rejection ?? "the response of \(Self.self) cannot be encoded"
    }
  }
}

extension WriteOperation {
  fileprivate static func decode(from container: any SingleValueDecodingContainer) throws
    -> any WriteOperation
  {
    try container.decode(Self.self)
  }
}
