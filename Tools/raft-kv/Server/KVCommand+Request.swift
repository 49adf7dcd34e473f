import RaftCommandLine
import RaftJSON

extension KVCommand {
  /// Reads a client's command: all that it says is honoured or rejected.
  init(request json: JSONNode) throws(JSONError) {
    try self.init(json: json)
    try Self.check(json)
    // As a transaction, it means the same on all servers that know lifetimes.
    guard case .compareAndSet(let key, let version, let value) = self,
      let lifetime = try json["CompareAndSet"].optional("ttl_ms")?.uint64()
    else { return }
    self = .transaction(
      KVTransaction(
        conditions: [.init(key: key, version: version)],
        operations: [.set(key: key, value: value, lifetime: lifetime)]))
  }

  /// Checks the names in a command or an operation that was read without error.
  private static func check(_ json: JSONNode) throws(JSONError) {
    let names = RequestNames.write
    for (name, content) in try json.members() where content.kind == .object {
      switch name {
      case "Set": try names.check(content, takes: ["key", "value", "ttl_ms"])
      case "CompareAndSet":
        try names.check(content, takes: ["key", "expected_version", "value", "ttl_ms"])
      case "Delete", "Get": try names.check(content, takes: ["key"])
      case "Transaction":
        let lists = ["if", "then", "else"]
        try names.check(content, takes: lists)
        for list in lists {
          guard let parts = try content.optional(list)?.elements() else { continue }
          for part in parts {
            if list == "if" { try Self.check(condition: part) } else { try Self.check(part) }
          }
        }
      default: try names.check(content, takes: [])
      }
    }
  }

  private static func check(condition: JSONNode) throws(JSONError) {
    try RequestNames.write.check(condition, takes: ["key", "version"])
    // With a mistyped name, the condition would be that the key is absent.
    guard try condition.member("version") == nil else { return }
    for (name, value) in try condition.members()
    where value.kind == .number && name.utf8.count <= RequestNames.nameBytesMax {
      guard likelyMeant(name, among: ["version"]) == nil else {
        throw value.mismatch(expected: "the name \"version\"")
      }
    }
  }
}
