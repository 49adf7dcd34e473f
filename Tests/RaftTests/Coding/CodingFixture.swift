import Raft
import RaftMemoryStore

/// Encodes and decodes values, commands and states.
enum CodingFixture {
  /// Keeps the last command.
  struct Register<Value: Codable & Sendable>: StateMachine, Codable {
    var value: Value?

    mutating func apply(_ command: Value, in context: ApplyContext) { self.value = command }
  }

  /// A key with any name.
  struct Key: CodingKey, ExpressibleByStringLiteral {
    let stringValue: String
    var intValue: Int? { nil }

    init(stringValue: String) { self.stringValue = stringValue }
    init(stringLiteral: String) { self.stringValue = stringLiteral }
    init?(intValue: Int) { nil }
  }

  /// A value that a closure encodes.
  struct Custom: Encodable {
    let body: (any Encoder) throws -> Void

    func encode(to encoder: any Encoder) throws { try self.body(encoder) }
  }

  static func bytes(
    _ value: some Encodable, released: Bool = false, canonical: Bool = false
  ) throws -> [UInt8] {
    var writer = PayloadWriter()
    writer.reproducesReleasedForm = released
    writer.isCanonical = canonical
    writer.encode(value)
    return try writer.checked()
  }

  /// Decodes a value, which must lose no field.
  static func value<Value: Decodable>(_ type: Value.Type, _ bytes: [UInt8]) throws -> Value {
    var reader = PayloadReader(bytes)
    reader.rejectsUnknownFields = true
    return try reader.decode(type)
  }

  static func copy<Value: Codable>(_ value: Value) throws -> Value {
    try self.value(Value.self, self.bytes(value))
  }

  /// Why a command is rejected; empty if it is accepted.
  static func rejection<Value: Codable & Sendable>(of command: Value) -> String {
    var writer = PayloadWriter()
    Register<Value>.encode(command, into: &writer)
    return writer.rejection ?? ""
  }

  static func snapshot(
    of machine: some StateMachine, checksFields: Bool = true
  ) async throws -> any StoredSnapshot {
    var machine = machine
    var terms = Membership.Terms()
    terms.libraryLevel = checksFields ? 2 : 1
    let membership = try Membership(voters: [Member(id: 1, address: "a")], terms: terms)
    let logID = LogID(term: 1, node: 1, index: 1)
    let writer = try await MemorySnapshotStore().begin(
      SnapshotMeta(lastLogID: logID, membership: .init(logID: logID, membership: membership)))
    try await machine.freeze().write(to: SnapshotSink(writer))
    return try await writer.commit()
  }
}
