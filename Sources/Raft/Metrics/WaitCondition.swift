/// A condition on a node's metrics to wait for.
public struct WaitCondition: Sendable {
  /// The condition in words, for messages.
  public let name: String
  let isMet: @Sendable (Metrics) -> Bool

  /// Makes a condition.
  ///
  /// It is checked after each change, in a task of the waiting caller, so it should be quick.
  public init(_ name: String, _ isMet: @escaping @Sendable (Metrics) -> Bool) {
    self.name = name
    self.isMet = isMet
  }

  /// The node is in this server state.
  public static func state(_ state: ServerState) -> WaitCondition {
    WaitCondition("state \(state)") { $0.state == state }
  }

  /// The node knows this leader.
  public static func leader(_ id: NodeID) -> WaitCondition {
    WaitCondition("leader \(id)") { $0.leader == id }
  }

  /// The node knows a leader.
  public static var anyLeader: WaitCondition {
    WaitCondition("a leader") { $0.leader != nil }
  }

  /// The node leads with quorum contact and has applied its first entry, so it serves clients.
  public static var servingLeader: WaitCondition {
    WaitCondition("a serving leader") { metrics in
      metrics.state == .leader && metrics.hasQuorumContact
        && metrics.applied?.leader == metrics.vote.leader
    }
  }

  /// The node leads, and a quorum has responded to a message that was sent at this time or later:
  /// so it led at this time.
  public static func quorumAcknowledged(since time: Timestamp = .epoch) -> WaitCondition {
    WaitCondition("a quorum's acknowledgement since \(time)") { metrics in
      metrics.state == .leader && metrics.quorumAcknowledgedAt.map { $0 >= time } ?? false
    }
  }

  /// The node has this vote.
  public static func vote(_ vote: Vote) -> WaitCondition {
    WaitCondition("vote \(vote)") { $0.vote == vote }
  }

  /// The node is in this term or a later one.
  public static func term(atLeast term: Term) -> WaitCondition {
    WaitCondition("term \(term)") { $0.term >= term }
  }

  /// Exactly these nodes are voters, in a membership that is committed and not joint.
  public static func voters(_ ids: [NodeID]) -> WaitCondition {
    let ids = ids.sorted()
    return WaitCondition("voters \(ids)") { metrics in
      metrics.committedMembership == metrics.effectiveMembership
        && metrics.committedMembership.membership?.configurations == [ids]
    }
  }

  /// Exactly these nodes are members, voters or not, in a membership that is committed and not
  /// joint.
  public static func members(_ ids: [NodeID]) -> WaitCondition {
    let ids = ids.sorted()
    return WaitCondition("members \(ids)") { metrics in
      guard metrics.committedMembership == metrics.effectiveMembership,
        let membership = metrics.committedMembership.membership
      else { return false }
      return !membership.isJoint && membership.members.map(\.id).sorted() == ids
    }
  }
}

// MARK: Positions

extension WaitCondition {
  /// The log ends at this index or later.
  public static func logIndex(atLeast index: LogIndex) -> WaitCondition {
    self.reached("log", index) { $0.lastLogID }
  }

  /// The log ends at this index.
  public static func logIndex(exactly index: LogIndex) -> WaitCondition {
    self.stands("log", at: index) { $0.lastLogID }
  }

  /// The log is durable on this node through this index or further.
  public static func flushed(atLeast index: LogIndex) -> WaitCondition {
    self.reached("flushed", index) { $0.flushed.logID }
  }

  /// The log is committed through this index or further.
  public static func committed(atLeast index: LogIndex) -> WaitCondition {
    self.reached("committed", index) { $0.committed }
  }

  /// The log is known to be committed through this index and no further.
  public static func committed(exactly index: LogIndex) -> WaitCondition {
    self.stands("committed", at: index) { $0.committed }
  }

  /// The machine has applied this index.
  public static func applied(atLeast index: LogIndex) -> WaitCondition {
    self.reached("applied", index) { $0.applied }
  }

  /// The machine has applied this index and no later one.
  public static func applied(exactly index: LogIndex) -> WaitCondition {
    self.stands("applied", at: index) { $0.applied }
  }

  /// The newest snapshot contains this index.
  public static func snapshot(atLeast index: LogIndex) -> WaitCondition {
    self.reached("snapshot", index) { $0.snapshot }
  }

  /// The newest snapshot ends at this position.
  public static func snapshot(_ logID: LogID) -> WaitCondition {
    WaitCondition("snapshot at \(logID)") { $0.snapshot == logID }
  }

  /// The log is purged through this index or further.
  public static func purged(atLeast index: LogIndex) -> WaitCondition {
    self.reached("purged", index) { $0.purged }
  }

  /// The log is purged through this position and no further.
  public static func purged(_ logID: LogID) -> WaitCondition {
    WaitCondition("purged through \(logID)") { $0.purged == logID }
  }

  private static func reached(
    _ name: String, _ index: LogIndex, _ position: @escaping @Sendable (Metrics) -> LogID?
  ) -> WaitCondition {
    WaitCondition("\(name) index \(index) or more") { position($0).nextIndex > index }
  }

  private static func stands(
    _ name: String, at index: LogIndex, _ position: @escaping @Sendable (Metrics) -> LogID?
  ) -> WaitCondition {
    WaitCondition("\(name) index \(index)") { position($0)?.index == index }
  }
}

// MARK: Any metric

extension WaitCondition {
  /// One of the metrics has this value.
  public static func metric<Value: Equatable & Sendable>(
    _ path: any KeyPath<Metrics, Value> & Sendable, is value: Value
  ) -> WaitCondition {
    WaitCondition("\(path) = \(value)") { $0[keyPath: path] == value }
  }

  /// One of the metrics has at least this value.
  public static func metric<Value: Comparable & Sendable>(
    _ path: any KeyPath<Metrics, Value> & Sendable, isAtLeast value: Value
  ) -> WaitCondition {
    WaitCondition("\(path) ≥ \(value)") { $0[keyPath: path] >= value }
  }

  /// One of the metrics has a value, and at least this one.
  public static func metric<Value: Comparable & Sendable>(
    _ path: any KeyPath<Metrics, Value?> & Sendable, isAtLeast value: Value
  ) -> WaitCondition {
    WaitCondition("\(path) ≥ \(value)") { $0[keyPath: path].map { $0 >= value } ?? false }
  }
}
