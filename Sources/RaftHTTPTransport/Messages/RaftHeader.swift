internal import Raft
internal import RaftHTTP
internal import RaftJSON

/// The header fields of Raft messages, for values that openraft's JSON does not contain.
enum RaftHeader {
  /// The version of the message protocol.
  static let version = "Raft-Protocol"
  /// The sender's cluster, or `none`.
  static let cluster = "Raft-Cluster"
  /// The group, if a process has several; omitted for 0.
  static let group = "Raft-Group"
  /// The sender's number.
  static let sender = "Raft-From"
  /// The sender's incarnation.
  static let senderIncarnation = "Raft-From-Incarnation"
  /// The receiver's number.
  static let receiver = "Raft-To"
  /// The receiver's incarnation.
  static let receiverIncarnation = "Raft-To-Incarnation"
  /// The leadership rule of the sender's cluster; omitted while it is unknown.
  static let leadershipRule = "Raft-Leadership-Rule"

  /// In the response to an append: the receiver's incarnation.
  static let incarnation = "Raft-Incarnation"
  /// In a conflict: the position that the receiver's log does not contain.
  static let rejected = "Raft-Rejected"
  /// In a conflict: the last position where the logs may agree, or `null`.
  static let hint = "Raft-Hint"
  /// In the response to an append: an index, a colon, and the digest of the state after that entry.
  static let digest = "Raft-Digest"
  /// In the response to an append: the age of the oldest unsynced write, in microseconds.
  static let flushAge = "Raft-Flush-Age"
  /// In the response to an append: the receiver's time, version and pause, separated by colons.
  static let status = "Raft-Status"
  /// The room on the disk of an append's receiver.
  static let room = "Raft-Room"
}

extension HTTPHeaders {
  /// The only value of this field; `nil` if there is none.
  func single(_ name: String) throws(MessageFault) -> String? {
    let values = self.values(named: name)
    guard values.count <= 1 else { throw MessageFault("the header \(name) occurs twice") }
    return values.first
  }

  /// The only value of this field, converted by `read`; `nil` if there is none.
  func single<Value>(
    _ name: String, as what: String, _ read: (String) -> Value?
  ) throws(MessageFault) -> Value? {
    guard let text = try self.single(name) else { return nil }
    guard let value = read(text) else {
      throw MessageFault("the header \(name) must be \(what), not \"\(text.prefix(64))\"")
    }
    return value
  }

  /// The only value of this field as a number in decimal digits.
  func number<Number: FixedWidthInteger>(
    _ name: String, as type: Number.Type
  ) throws(MessageFault) -> Number? {
    try self.single(name, as: "a number from \(Number.min) to \(Number.max)") { text in
      Number(text).flatMap { String($0) == text ? $0 : nil }
    }
  }

  /// The only value of this field as an incarnation.
  func incarnation(_ name: String) throws(MessageFault) -> Incarnation? {
    try self.single(name, as: "sixteen lower-case hexadecimal digits", Incarnation.init(text:))
  }

  /// The only value of this field as a position in JSON, or null; throws if the field is missing.
  func position(_ name: String) throws(MessageFault) -> LogID? {
    guard let text = try self.single(name) else {
      throw MessageFault("the header \(name) is missing")
    }
    return try MessageFault.reading(Array(text.utf8)) { node throws(JSONError) in
      try LogID?(json: node)
    }
  }
}
