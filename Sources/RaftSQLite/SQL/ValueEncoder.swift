#if SQLite
import Raft
import RaftCodec
import RaftJSON

/// Turns a `Codable` value into a parameter: a single value as itself, and any other as JSON.
final class ValueEncoder: Encoder, SingleValueEncodingContainer {
  /// As a text it would be greater than every number, and a numeric column would round it.
  private static let longDecimal: String =
    "SQLite's numbers hold only 15 digits of a Decimal: round it, or bind its description for a TEXT column"
  /// As a number it would be less than every text for a time.
  private static let bareTimestamp: String =
    #"a Timestamp has two forms: write \(date: time) for a text that compares with datetime(), or \(time.nanoseconds)"#

  let codingPath: [any CodingKey]
  var userInfo: [CodingUserInfoKey: Any] { [:] }
  private(set) var scalar: SQLValue?
  private(set) var members: [String: ValueEncoder] = [:]
  private(set) var elements: [ValueEncoder]?
  /// Why a statement would misread the value as its parameter, and what to write instead.
  private(set) var objection: String?
  /// The JSON of a truth value or a finite number.
  private var literal: String?
  /// How many elements each member of a set or dictionary takes; `nil` if their order counts.
  private var unorderedWidth: Int?

  init(at codingPath: [any CodingKey] = []) { self.codingPath = codingPath }

  func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
    KeyedEncodingContainer(Members(owner: self))
  }

  func unkeyedContainer() -> any UnkeyedEncodingContainer {
    if self.elements == nil { self.elements = [] }
    return Elements(owner: self)
  }

  func singleValueContainer() -> any SingleValueEncodingContainer { self }

  func encodeNil() { self.scalar = .null }

  func encode<Value: Encodable>(_ value: Value) throws {
    try self.checkDepth()
    let type = Value.self
    if self.codingPath.isEmpty, type is any SQLBindable.Type {
      self.scalar = (value as? any SQLBindable)?.sqlValue
    } else if type == String.self || type == Bool.self {
      self.scalar = (value as? any SQLBindable)?.sqlValue
      if type == Bool.self { self.literal = "\(value)" }
    } else if type is any BinaryInteger.Type, let number = value as? any BinaryInteger {
      self.scalar = Int64(exactly: number).map { .integer($0) } ?? .unstorable
      self.literal = number.description
    } else if type == Double.self || type == Float.self,
      let number = value as? any BinaryFloatingPoint
    {
      self.scalar = .real(Double(number))
      if number.isFinite { self.literal = "\(value)" }
    } else if type is any FoundationValue.Type, let known = value as? any FoundationValue {
      self.scalar = try known.stored()
      self.literal = known.jsonNumber
      if self.literal != nil, self.scalar?.kind == .text { self.objection = Self.longDecimal }
    } else if type == SQL.self {
      throw SQLiteError(.invalid, "SQL is not a value: unwrap it, and interpolate each part")
    } else {
      if type == Timestamp.self { self.objection = Self.bareTimestamp }
      self.unorderedWidth = (type as? any UnorderedMembers.Type)?.width
      try value.encode(to: self)
    }
  }

  /// The JSON, which is the same for equal values in every process.
  func json() throws -> String {
    try self.checkDepth()
    switch self.scalar {
    case .null: return "null"
    case .text(let text): return self.literal ?? JSON.string(text).text()
    case .blob(let bytes): return "\"\(Base64.text(bytes[...]))\""
    case .integer, .real:
      if let literal { return literal }
      throw SQLiteError(.invalid, "JSON has no infinity and no NaN")
    case nil: break
    }
    func sorted(_ texts: [String]) -> [String] {
      texts.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }
    guard var texts = try self.elements?.map({ try $0.json() }) else {
      let members = try self.members.map { try "\(JSON.string($0).text()):\($1.json())" }
      return "{\(sorted(members).joined(separator: ","))}"
    }
    if let width = self.unorderedWidth {
      let starts = stride(from: 0, to: texts.count, by: width)
      texts = sorted(starts.map { texts[$0...].prefix(width).joined(separator: ",") })
    }
    return "[\(texts.joined(separator: ","))]"
  }

  /// Rejects what could not be read again, which includes a cycle of objects.
  private func checkDepth() throws {
    guard self.codingPath.count >= JSON.maximumDepth else { return }
    throw SQLiteError(.invalid, "the value is nested \(JSON.maximumDepth) levels deep")
  }

  private struct Members<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let owner: ValueEncoder
    var codingPath: [any CodingKey] { self.owner.codingPath }

    private func member(_ key: some CodingKey) -> ValueEncoder {
      let member = self.owner.members[key.stringValue] ?? ValueEncoder(at: self.codingPath + [key])
      self.owner.members[key.stringValue] = member
      return member
    }

    func encodeNil(forKey key: Key) { self.member(key).encodeNil() }
    func encode(_ value: some Encodable, forKey key: Key) throws {
      try self.member(key).encode(value)
    }
    func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type, forKey key: Key)
      -> KeyedEncodingContainer<Nested>
    {
      self.member(key).container(keyedBy: type)
    }
    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
      self.member(key).unkeyedContainer()
    }
    func superEncoder() -> any Encoder { self.member(JSONKey(stringValue: "super")) }
    func superEncoder(forKey key: Key) -> any Encoder { self.member(key) }
  }

  private struct Elements: UnkeyedEncodingContainer {
    let owner: ValueEncoder
    var codingPath: [any CodingKey] { self.owner.codingPath }
    var count: Int { self.owner.elements?.count ?? 0 }

    private func next() -> ValueEncoder {
      let element = ValueEncoder(at: self.codingPath + [JSONKey(intValue: self.count)])
      self.owner.elements?.append(element)
      return element
    }

    func encodeNil() { self.next().encodeNil() }
    func encode(_ value: some Encodable) throws { try self.next().encode(value) }
    func nestedContainer<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
      self.next().container(keyedBy: type)
    }
    func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { self.next().unkeyedContainer() }
    func superEncoder() -> any Encoder { self.next() }
  }
}

/// A collection whose order differs between processes.
private protocol UnorderedMembers {
  /// How many elements of an array each member takes.
  static var width: Int { get }
}

extension Set: UnorderedMembers {
  fileprivate static var width: Int { 1 }
}

extension Dictionary: UnorderedMembers {
  fileprivate static var width: Int { 2 }
}
#endif
