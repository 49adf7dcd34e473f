import Raft
import RaftCluster

/// What is compared of a replica.
struct ReplicaState: Equatable, Sendable {
  private struct Field: Equatable {
    let path: String
    let value: String
  }

  /// Only machines of one type are comparable.
  let type: ObjectIdentifier
  /// The encoded state, with sets and dictionaries in order.
  private let bytes: [UInt8]?
  private let digest: UInt64?
  private let summary: String?
  /// Why the snapshot of a `ReplicatedState` would be abandoned.
  let snapshotFailure: String?

  init<Machine: StateMachine>(_ machine: Machine, summary: String?) {
    var writer = PayloadWriter()
    writer.isCanonical = true
    if let state = machine as? any Encodable { writer.encode(state) }
    self.bytes = writer.bytes.isEmpty || writer.rejection != nil ? nil : writer.bytes
    var snapshot = PayloadWriter()
    snapshot.checksFields = true
    if let state = machine as? any ReplicatedState { snapshot.encode(state) }
    self.snapshotFailure = snapshot.rejection
    (self.type, self.digest, self.summary) = (
      ObjectIdentifier(Machine.self), machine.digest, summary
    )
  }

  /// The first difference, as the end of a sentence about this replica and the other server.
  func difference(from other: ReplicaState) -> String? {
    if self.type == other.type {
      if let own = self.bytes, let others = other.bytes, own != others {
        return Self.difference(Self.fields(of: own), Self.fields(of: others))
      }
      if let own = self.digest, let others = other.digest, own != others {
        return "in the digest of its state: \(String(own, radix: 16)) instead of "
          + String(others, radix: 16)
      }
    }
    guard let own = self.summary, let others = other.summary, own != others else { return nil }
    return "in its timers, effects or events: \(own) instead of \(others)"
  }

  private static func difference(_ own: [Field], _ others: [Field]) -> String {
    let index = zip(own, others).prefix { $0 == $1 }.count { _ in true }
    let (field, other) = (own.dropFirst(index).first, others.dropFirst(index).first)
    if let field, let other, field.path == other.path {
      return "at \(field.path): \(field.value) instead of \(other.value)"
    }
    if let other, !own.contains(where: { $0.path == other.path }) {
      return "at \(other.path): it is missing"
    }
    return field.map { "at \($0.path): the other has none" } ?? "in the encoding of its state"
  }

  /// All values in their order, containers included.
  private static func fields(of bytes: [UInt8]) -> [Field] {
    var fields: [Field] = []
    // For each open container: its path, and the next index if it is an array.
    var containers: [(path: String, index: Int?)] = []
    var position = 1
    while position < bytes.count {
      guard bytes[position] != ItemLayout.end else {
        containers.removeLast()
        position += 1
        continue
      }
      var path = containers.last?.path ?? "state"
      if let index = containers.last?.index {
        path += "[\(index)]"
        containers[containers.count - 1].index = index + 1
      } else if !containers.isEmpty {
        path += "." + Self.scalar(in: bytes, at: &position).dropFirst().dropLast()
      }
      guard [ItemLayout.map, ItemLayout.array].contains(bytes[position]) else {
        fields.append(Field(path: path, value: Self.scalar(in: bytes, at: &position)))
        continue
      }
      let isArray = bytes[position] == ItemLayout.array
      fields.append(Field(path: path, value: isArray ? "a list" : "a structure"))
      containers.append((path, isArray ? 0 : nil))
      position += 1
    }
    return fields
  }

  /// Describes the value at the position, and moves behind it.
  private static func scalar(in bytes: [UInt8], at position: inout Int) -> String {
    guard let head = ItemHead(at: position, in: bytes, upTo: bytes.count) else {
      preconditionFailure("the encoder has written no item at \(position)")
    }
    let first = bytes[position]
    position = head.end
    switch (head.major, first) {
    case (ItemLayout.natural, _): return "\(head.number)"
    case (ItemLayout.negative, _): return "\(-1 - Int128(head.number))"
    case (ItemLayout.text, _), (ItemLayout.byteString, _):
      position += Int(head.number)
      let content = bytes[head.end..<position]
      guard head.major == ItemLayout.text else { return "\(Array(content))" }
      return "\"\(String(decoding: content, as: UTF8.self))\""
    case (ItemLayout.tag, _): return Self.scalar(in: bytes, at: &position)
    case (_, ItemLayout.double): return "\(Double(bitPattern: head.number))"
    case (_, ItemLayout.float): return "\(Float(bitPattern: UInt32(head.number)))"
    case (_, ItemLayout.no), (_, ItemLayout.yes): return "\(first == ItemLayout.yes)"
    default: return "nil"
    }
  }
}
