internal import Raft
package import RaftJSON

/// One of several alternatives in JSON: `"Name"`, or `{"Name":content}`.
package struct JSONVariant {
  /// The name of the alternative.
  package let name: String
  /// The content; `nil` for `"Name"`.
  package let content: JSONNode?
  /// The whole value, for error messages.
  package let node: JSONNode

  package init(_ node: JSONNode) throws(JSONError) {
    self.node = node
    guard node.kind == .object else {
      self.name = try node.string()
      self.content = nil
      return
    }
    var members = try node.members()
    guard let only = members.next(), members.next() == nil else {
      throw node.mismatch(expected: "an object with exactly one member, named as the alternative")
    }
    self.name = only.name
    self.content = only.value
  }

  /// The content; throws if there is none.
  package func required() throws(JSONError) -> JSONNode {
    guard let content = self.content else {
      throw self.node.mismatch(expected: "an object {\"\(self.name)\":…}")
    }
    return content
  }

  /// The node ID of `{"Name":{"node_id":…}}`.
  func nodeID() throws(JSONError) -> NodeID {
    try self.required().member("node_id", as: NodeID.self)
  }

  /// The error for an unknown name.
  package func unknown(_ what: String) -> JSONError {
    self.node.mismatch(expected: what)
  }
}

extension JSONWriter {
  /// Writes `{"Name":content}`.
  mutating func variant(_ name: String, _ content: some JSONWritable) {
    self.object { $0.member(name, content) }
  }

  /// Writes `{"Name":{…}}`; the body writes the inner members.
  mutating func variant(_ name: String, _ members: (inout JSONWriter) -> Void) {
    self.object { writer in writer.member(name) { $0.object(members) } }
  }

  /// Writes `{"Name":{…}}` with these inner members.
  mutating func variant(_ name: String, members: KeyValuePairs<String, any JSONWritable>) {
    self.variant(name) { writer in
      for (name, value) in members { writer.member(name, value) }
    }
  }

  /// Writes `{"Name":{"node_id":…}}`.
  mutating func variant(_ name: String, node id: NodeID) {
    self.variant(name) { $0.member("node_id", id) }
  }

  /// Writes `{"Name":{"message":"…"}}`.
  mutating func variant(_ name: String, message: some CustomStringConvertible) {
    self.variant(name) { $0.member("message", String(describing: message)) }
  }
}

/// The names of an enumeration's cases in JSON.
struct JSONCaseNames<Value: Equatable & Sendable>: Sendable {
  /// Each value with its name.
  let words: KeyValuePairs<String, Value>

  func word(for value: Value) -> String {
    guard let pair = self.words.first(where: { $0.value == value }) else {
      preconditionFailure("no word for \(value)")
    }
    return pair.key
  }

  func value(of node: JSONNode) throws(JSONError) -> Value {
    let word = try node.string()
    guard let pair = self.words.first(where: { $0.key == word }) else {
      let known = self.words.map { "\"\($0.key)\"" }.joined(separator: ", ")
      throw node.mismatch(expected: "one of \(known)")
    }
    return pair.value
  }
}
