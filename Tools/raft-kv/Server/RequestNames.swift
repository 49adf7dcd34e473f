import RaftJSON

/// The member names that mean something in a family of requests.
///
/// Ignoring such a name in the wrong place or spelling would drop a condition or a lifetime, so the
/// request is rejected. Any other extra member is accepted. Log entries are not checked.
struct RequestNames {
  static let write = RequestNames(
    """
    Set CompareAndSet Delete Get Transaction Expire Once OpenSession CloseSession key value version \
    expected_version ttl_ms expires_ms if then else session serial settled command lifetime_ms \
    keys prefix revision expected expected_value if_version condition conditions compare success \
    failure ttl ttl_s ttl_seconds expires expiry lifetime lease iff mod_revision create_revision \
    idempotency_key
    """, guardsWrites: true)
  static let range = RequestNames(
    "prefix after limit local since wait_ms key keys revision version from wait timeout_ms")
  static let member = RequestNames(
    "node_id api_addr raft_addr role witness incarnation promote_when_caught_up")
  static let founder = RequestNames(
    "raft_addr api_addr data name metadata role witness incarnation promote_when_caught_up")
  static let steering = RequestNames(
    "to target node node_id at_once through tick heartbeat elect election pre_vote")

  /// No longer name is a spelling of a known one.
  static let nameBytesMax = 32

  private let names: Set<[UInt8]>
  private let guardsWrites: Bool

  private init(_ names: String, guardsWrites: Bool = false) {
    self.guardsWrites = guardsWrites
    self.names = Set(names.split(separator: " ").map(Self.folded))
  }

  /// The name in lower case, without separators.
  private static func folded(_ name: Substring) -> [UInt8] {
    name.lowercased().utf8.filter { !"_- ".utf8.contains($0) }
  }

  private func contains(_ name: Substring) -> Bool {
    guard name.utf8.count <= Self.nameBytesMax else { return false }
    return self.names.contains(Self.folded(name)) || self.guardsWrites && Self.isCondition(name)
  }

  /// Whether the name reads like a condition or a lifetime, or like a typing error in one.
  private static func isCondition(_ name: Substring) -> Bool {
    let lower = name.lowercased()
    if ["ttl", "expect", "if_", "if-"].contains(where: lower.hasPrefix) { return true }
    let folded = Self.folded(name)
    return ["version", "expectedversion", "ttlms"].contains { known in
      folded.count == known.utf8.count
        && (zip(folded, known.utf8).count { $0 != $1 } == 1
          || folded.sorted() == known.utf8.sorted())
    }
  }

  /// Throws if the object has a member of this family other than those that it takes.
  func check(_ object: JSONNode, takes taken: [String]) throws(JSONError) {
    for (name, value) in try object.members()
    where !taken.contains(name) && self.contains(name[...]) {
      // `null` says nothing, except as a version or value, where it says that the key must be absent.
      if value.isNull, !name.lowercased().hasSuffix("version"),
        !name.lowercased().hasPrefix("expect")
      {
        continue
      }
      let list = taken.isEmpty ? "none" : taken.map { "\"\($0)\"" }.joined(separator: ", ")
      throw value.mismatch(expected: "no member \"\(name)\" here (this object takes \(list))")
    }
  }

  /// The first parameter in the query of a URL that has the name of a member; no route reads it.
  static func parameter(inQuery query: Substring) -> Substring? {
    query.split(separator: "&").map { $0.prefix { $0 != "=" } }.first { name in
      [Self.write, .range, .member, .steering].contains { $0.contains(name) }
    }
  }
}
