package import Raft
package import Synchronization

/// The operations of an application, by their names in the log.
///
/// A name must stay for as long as a log or a timer has it. A type with several names is written
/// under the first.
public struct Operations<Application: RaftApplication>: ExpressibleByDictionaryLiteral, Sendable {
  package let byName: [String: ListedOperation]
  package let byType: [ObjectIdentifier: ListedOperation]
  package let callNames: CallNames

  /// Creates the list.
  ///
  /// - Precondition: No name occurs twice.
  public init(dictionaryLiteral elements: (String, any RaftOperation<Application>.Type)...) {
    var (entries, internals) = ([ListedOperation](), [any RaftOperation.Type]())
    for (_, type) in elements {
      if let listing = type as? any InternalListing.Type { internals.append(listing.operation) }
    }
    var callNames = CallNames()
    for (name, listed) in elements {
      let type: any RaftOperation.Type = (listed as? any InternalListing.Type)?.operation ?? listed
      let callName: CallName =
        entries.first { $0.type == type }?.callName ?? callNames.add(type, listedAs: name)
      entries.append(
        ListedOperation(name, type, callName, among: internals))
    }
    self.callNames = callNames
    self.byName = Dictionary(entries.map { ($0.name, $0) }) { entry, _ in
      preconditionFailure("\(Application.self).operations has the name '\(entry.name)' twice")
    }
    self.byType = Dictionary(entries.map { (ObjectIdentifier($0.type), $0) }) { first, _ in first }
  }
}

/// Lists an operation that only servers and timers apply, and that no `RaftClient` can send.
///
/// ```swift
/// static let operations: Operations<Shop> = ["order": PlaceOrder.self, "expire": InternalOperation<Expire>.self]
/// ```
///
/// Write and schedule the operation itself, as any other. It is stored alike, so a build can change this.
/// In memory, a list with such an entry also has each operation undone whose timer cannot be encoded.
public struct InternalOperation<Operation: RaftOperation>: RaftOperation {
  /// The application of the operation.
  public typealias State = Operation.State
  /// The type only stands in a list, and has no response.
  public typealias Response = Void
}

private protocol InternalListing {
  static var operation: any RaftOperation.Type { get }
}

extension InternalOperation: InternalListing {
  fileprivate static var operation: any RaftOperation.Type { Operation.self }
}

/// One type among the operations of an application.
///
/// Like the key below, it is not generic, since each use would then look up its type's metadata.
package final class ListedOperation: Sendable {
  package let name: String
  package let type: any RaftOperation.Type
  /// The name under which its calls are measured.
  package let callName: CallName
  /// An ``OperationApplier``; `nil` unless it is a ``ReplicatedOperation``.
  let applier: (any AnyObject & Sendable)?
  /// The same for a `SQLiteOperation`, which its module sets at the first use.
  package nonisolated(unsafe) let runner = AtomicLazyReference<AnyObject>()
  package let results: ResultCoder
  /// `nil` for a query; a cast to this protocol for each command would be slow.
  let writeType: (any WriteOperation.Type)?
  private let isInternal: Bool

  /// Creates the entry for a type, in a list with these internal operations.
  init(
    _ name: String, _ type: any RaftOperation.Type, _ callName: CallName,
    among internals: [any RaftOperation.Type]
  ) {
    self.callName = callName
    self.isInternal = internals.contains { $0 == type }
    (self.name, self.type, self.results) = (name, type, ResultCoder(of: type))
    self.writeType = type as? any WriteOperation.Type
    self.applier = (type as? any ReplicatedOperation.Type)?.applier(
      self.results, hasInternalOperations: !internals.isEmpty)
  }

  /// Throws if the operation is internal, and a client's request is being decoded, which may nest it.
  package func checkSender() throws(ClusterError) {
    guard self.isInternal, RequestLimits.current.get() != nil else { return }
    throw ClusterError(
      .invalid, "the operation '\(self.name)' is internal, so no client can send it")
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

  /// Wraps an operation of the library, which no application lists, and which this type does not decode.
  package init<Operation: WriteOperation<Application> & LibraryCall>(
    _ operation: Operation, named name: String
  ) {
    self.operation = operation
    self.entry = ListedOperation(name, Operation.self, Operation.callName, among: [Operation.self])
  }

  /// Decodes an operation of the type that is listed under its name.
  public init(from decoder: any Decoder) throws {
    let (name, value) = try decoder.onlyElement ?? Self.element(of: decoder)
    guard let entry = Application.operations.byName[name] ?? Self.entry(ofUnlisted: name),
      let type = entry.writeType
    else {
      throw Self.unknown(name, in: decoder)
    }
    try entry.checkSender()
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
    let name = try self.listedEntry().name
    guard try !encoder.encode(onlyElement: self.operation, named: name) else { return }
    var container = encoder.container(keyedBy: OperationName.self)
    try container.encode(self.operation, forKey: OperationName(stringValue: name))
  }

  /// Throws unless the operation may enter the log.
  package func check() throws {
    if let type = try self.listedEntry().results.uncodable {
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

extension WriteOperation {
  fileprivate static func decode(from container: any SingleValueDecodingContainer) throws
    -> any WriteOperation
  {
    try container.decode(Self.self)
  }
}
