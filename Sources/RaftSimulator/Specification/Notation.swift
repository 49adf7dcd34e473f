import RaftEngine

/// Writes the engine's values as those of `Specification/Raft.tla`.
///
/// There, indexes start at 1, a leadership is one number, and 0 stands for `nil`.
struct Notation {
  let nodeCount: Int

  /// A log entry without its payload.
  typealias Entry = (logID: LogID, membership: Membership?)

  static func record(_ fields: KeyValuePairs<String, any CustomStringConvertible>) -> String {
    "[" + fields.map { "\($0) |-> \($1.description)" }.joined(separator: ", ") + "]"
  }

  static func message(
    _ type: String, _ leader: LeaderID, _ fields: KeyValuePairs<String, any CustomStringConvertible>
  ) -> String {
    "[type |-> \"\(type)\", leader |-> \(self.number(leader)), " + self.record(fields).dropFirst()
  }

  static func tuple(_ values: [some CustomStringConvertible]) -> String {
    "<<" + values.map(\.description).joined(separator: ", ") + ">>"
  }

  static func set(_ ids: some Sequence<NodeID>) -> String {
    "{" + ids.sorted().map(\.description).joined(separator: ", ") + "}"
  }

  static func boolean(_ value: Bool) -> String { value ? "TRUE" : "FALSE" }

  static func number(_ leader: LeaderID?) -> UInt64 {
    leader.map { 10 * $0.term.rawValue + $0.node.rawValue } ?? 0
  }

  static func position(_ logID: LogID?) -> String {
    self.record(["leader": self.number(logID?.leader), "index": logID.nextIndex])
  }

  static func entries(of run: EntryRun) -> [Entry] {
    (0..<run.count).map { (LogID(leader: run.leader, index: run.first + $0), run.membership) }
  }

  static func request(_ type: String, _ request: VoteRequest, of candidate: Incarnation?) -> String
  {
    self.message(
      type, request.vote.leader,
      ["last": self.position(request.lastLogID), "candidate": candidate?.rawValue ?? 0])
  }

  static func grant(
    _ type: String, _ vote: Vote, from id: NodeID, _ incarnation: Incarnation?,
    to candidate: Incarnation?
  ) -> String {
    self.message(
      type, vote.leader,
      [
        "from": id, "incarnation": incarnation?.rawValue ?? 0,
        "candidate": candidate?.rawValue ?? 0,
      ])
  }

  static func transfer(_ request: TransferRequest) -> String {
    self.message(
      "transfer", request.from.leader, ["to": request.to, "index": request.lastLogID.nextIndex])
  }

  private func byNode(_ value: (NodeID) -> UInt64?) -> String {
    Self.tuple((1...self.nodeCount).map { value(NodeID(UInt64($0))) ?? 0 })
  }

  func membership(_ membership: Membership?, at logID: LogID?) -> String {
    Self.record([
      "index": logID.nextIndex,
      "configs": Self.tuple(membership?.configurations.map { Self.set($0) } ?? []),
      "members": Self.set(membership?.members.map(\.id) ?? []),
      "named": self.byNode { membership?.incarnation(of: $0)?.rawValue },
    ])
  }

  func log(_ entries: [Entry]) -> String {
    let memberships = entries.filter { $0.membership != nil }
    return Self.record([
      "leaders": Self.tuple(entries.map { Self.number($0.logID.leader) }),
      "memberships": Self.tuple(memberships.map { self.membership($0.membership, at: $0.logID) }),
    ])
  }

  /// The state that `Visible` in `Specification/Trace.tla` must equal.
  func state(of engine: Engine, pendingWrites: Int) -> String {
    var role = engine.isLeader ? "leader" : "follower"
    var granted: [NodeID] = []
    if case .campaigning(let campaign) = engine.role {
      (role, granted) = ("candidate", campaign.granted.filter { $0 != engine.id })
    }
    let (lead, effective) = (engine.lead, engine.membership.effective)
    let matched = self.byNode { id in
      guard effective.membership?.isMember(id) == true else { return nil }
      return lead?.progress(of: id)?.matched?.next.rawValue
    }
    return Self.record([
      "leader": Self.number(engine.vote.leader), "elected": Self.boolean(engine.vote.isCommitted),
      "role": "\"\(role)\"", "granted": Self.set(granted), "last": Self.position(engine.log.last),
      "commit": engine.committed.nextIndex, "applied": engine.applying.nextIndex,
      "purged": engine.log.purged.nextIndex, "writes": pendingWrites, "matched": matched,
      "membership": self.membership(effective.membership, at: effective.logID),
    ])
  }
}
