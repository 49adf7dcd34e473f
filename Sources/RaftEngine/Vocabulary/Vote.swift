/// The leadership that a node supports, and whether a quorum elected it.
///
/// An uncommitted vote belongs to a candidate, a committed one to a leader. A node replaces its
/// vote only as the cluster's ``LeadershipRule`` allows, so it never returns to an earlier one.
public struct Vote: Hashable, Sendable, Codable {
  /// The leadership.
  public let leader: LeaderID
  /// Whether a quorum elected it.
  public let isCommitted: Bool

  /// Makes a vote for this leadership.
  public init(leader: LeaderID, isCommitted: Bool) {
    self.leader = leader
    self.isCommitted = isCommitted
  }

  /// The term of the leadership.
  public var term: Term { self.leader.term }

  /// The vote of a node that has never voted: term 0, node 0, not committed.
  public static let initial = Vote(leader: LeaderID(term: 0, node: 0), isCommitted: false)

  /// The same leadership, as elected by a quorum.
  public var committed: Vote { Vote(leader: self.leader, isCommitted: true) }

  /// The same leadership, as that of a candidate.
  public var uncommitted: Vote { Vote(leader: self.leader, isCommitted: false) }
}

extension Vote: CustomStringConvertible {
  /// `T3-N1` for a candidate, `T3-N1*` if a quorum elected it.
  public var description: String { self.isCommitted ? "\(self.leader)*" : "\(self.leader)" }
}
