/// The position of an entry: its index, and the leadership that wrote it.
///
/// Two entries with the same `LogID` are the same, and so are all entries before them (log
/// matching, thesis §3.5), because each ``LeaderID`` leads at most once.
public struct LogID: Hashable, Sendable, Codable {
  /// The leadership that wrote the entry.
  public let leader: LeaderID
  /// The entry's index in the log.
  public let index: LogIndex

  /// Makes the position of the entry that this leadership wrote at this index.
  public init(leader: LeaderID, index: LogIndex) {
    self.leader = leader
    self.index = index
  }

  /// Makes the position of the entry that this node wrote in this term at this index.
  public init(term: Term, node: NodeID, index: LogIndex) {
    self.init(leader: LeaderID(term: term, node: node), index: index)
  }
}

extension LogID: Comparable {
  /// Orders entries by leadership, then by index (thesis §3.6.1).
  public static func < (left: LogID, right: LogID) -> Bool {
    left.leader != right.leader ? left.leader < right.leader : left.index < right.index
  }
}

extension LogID: LosslessStringConvertible {
  /// `T3-N1.42` for entry 42, written by node 1 in term 3.
  public var description: String { "\(self.leader).\(self.index)" }

  /// Reads a position that ``description`` wrote, such as a read barrier that a client brings from
  /// one server to another; `nil` if the text is something else.
  public init?(_ description: String) {
    let parts = description.split(separator: ".", omittingEmptySubsequences: false)
    guard parts.count == 2, let leader = LeaderID(String(parts[0])),
      let index = UInt64(digits: parts[1], after: "")
    else { return nil }
    self.init(leader: leader, index: LogIndex(index))
  }
}

/// Comparisons of optional log positions; `nil` comes before all others.
///
/// They are functions, because an overloaded `>=` on an optional can easily call itself by mistake.
extension LogID? {
  /// Whether this position is the same as the other, or later.
  package func isAtLeast(_ other: LogID?) -> Bool {
    guard let other else { return true }
    guard let self else { return false }
    return self >= other
  }

  /// Whether this position is later than the other.
  package func isAfter(_ other: LogID?) -> Bool {
    !other.isAtLeast(self)
  }

  /// The index that follows this position; 0 after nothing.
  package var nextIndex: LogIndex {
    self?.index.next ?? 0
  }
}
