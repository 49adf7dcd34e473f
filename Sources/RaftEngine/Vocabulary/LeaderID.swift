/// A leadership: a term and the node that campaigned in it.
public struct LeaderID: Hashable, Sendable, Codable {
  /// The term.
  public let term: Term
  /// The node that campaigned.
  public let node: NodeID

  /// Makes the leadership of this node in this term.
  public init(term: Term, node: NodeID) {
    self.term = term
    self.node = node
  }
}

extension LeaderID: Comparable {
  /// Orders leaderships by term, then by node.
  ///
  /// Whether a node may adopt one *vote* after another is not decided by this order but by
  /// ``LeadershipRule``: with ``LeadershipRule/onePerTerm``, the votes for two candidates of one
  /// term exclude each other.
  public static func < (left: LeaderID, right: LeaderID) -> Bool {
    left.term != right.term ? left.term < right.term : left.node < right.node
  }
}

extension LeaderID: LosslessStringConvertible {
  /// `T3-N1` for node 1 in term 3.
  public var description: String { "T\(self.term)-N\(self.node)" }

  /// Reads a leadership that ``description`` wrote; `nil` if the text is something else.
  public init?(_ description: String) {
    let parts = description.split(separator: "-", omittingEmptySubsequences: false)
    guard parts.count == 2,
      let term = UInt64(digits: parts[0], after: "T"),
      let node = UInt64(digits: parts[1], after: "N")
    else { return nil }
    self.init(term: Term(term), node: NodeID(node))
  }
}

extension UInt64 {
  /// Reads a prefix and then only digits.
  init?(digits text: Substring, after prefix: String) {
    let digits = text.dropFirst(prefix.count)
    guard text.hasPrefix(prefix), digits.utf8.allSatisfy({ 48...57 ~= $0 }) else { return nil }
    self.init(digits)
  }
}
