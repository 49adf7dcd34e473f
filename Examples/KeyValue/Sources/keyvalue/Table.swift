import Raft

/// A request of a client; the library encodes it for the log, because it is `Codable`.
enum Change: Codable, Sendable {
  case put(key: String, value: String)
  case delete(key: String)
}

/// The replicated state; the library writes and restores its snapshots, because it is `Codable`.
struct Table: StateMachine, Codable {
  var values: [String: String] = [:]

  /// Applies a committed change on every node, and responds with the key's former value.
  mutating func apply(_ change: Change, in context: ApplyContext) -> String? {
    switch change {
    case .put(let key, let value): self.values.updateValue(value, forKey: key)
    case .delete(let key): self.values.removeValue(forKey: key)
    }
  }
}
