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
  /// A property of a `ReplicatedState` that a snapshot would lose.
  let unsavedField: String?

  init<Machine: StateMachine>(_ machine: Machine, summary: String?) {
    var writer = PayloadWriter()
    writer.isCanonical = true
    if let state = machine as? any Encodable { writer.encode(state) }
    self.bytes = writer.bytes.isEmpty || writer.rejection != nil ? nil : writer.bytes
    let state = machine as? any ReplicatedState
    self.unsavedField = state.flatMap { state in
      state.copy(from: writer.bytes).flatMap { Self.lostProperty(of: state, in: $0, at: "state") }
    }
    (self.type, self.digest, self.summary) = (
      ObjectIdentifier(Machine.self), machine.digest, summary
    )
  }

  /// Objects are left out, since they may be caches.
  private static func lostProperty(of value: Any, in copy: Any, at path: String) -> String? {
    let (own, other) = (Mirror(reflecting: value), Mirror(reflecting: copy))
    switch own.displayStyle {
    case .class: return nil
    case .struct where value is any Collection, .set, .dictionary:
      // The order of these may differ.
      let counts = [value, copy].map { ($0 as? any Collection)?.count }
      return counts[0] == counts[1] ? nil : path
    case _ where own.children.count != other.children.count: return path
    case _ where own.children.isEmpty: return "\(value)" == "\(copy)" ? nil : path
    default:
      // A type with its own description, such as a date, may have several forms of one value.
      if own.displayStyle == .struct, value is any CustomStringConvertible, "\(value)" == "\(copy)"
      {
        return nil
      }
      for (index, (own, other)) in zip(own.children, other.children).enumerated()
      where own.label?.hasPrefix("$__lazy") != true {
        let path = path + (own.label.map { ".\($0)" } ?? "[\(index)]")
        if let lost = Self.lostProperty(of: own.value, in: other.value, at: path) { return lost }
      }
      return nil
    }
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

extension ReplicatedState {
  fileprivate func copy(from bytes: [UInt8]) -> Self? { try? bytes.decoded() }
}
