/// One write to the log's store: its number, the vote under which it was issued, and the end of the
/// log.
///
/// All writes of a node, votes and entries, have one order: when a write is durable, so are all
/// with smaller numbers. A late completion is harmless because of the number: an entry can be
/// appended, cut off and appended again with the same ``LogID``, but never in a write with the same
/// number (etcd's ABA hazard, CRDB#124440).
public struct IOID: Hashable, Sendable {
  /// The write's number, which grows with each write of a process.
  public let sequence: UInt64
  /// The vote that the node held when it issued the write.
  public let vote: Vote
  /// The last entry of the log after this write.
  public let logID: LogID?

  /// Creates the ID of a write.
  public init(sequence: UInt64, vote: Vote, logID: LogID?) {
    self.sequence = sequence
    self.vote = vote
    self.logID = logID
  }
}

extension IOID: CustomStringConvertible {
  /// `#7 T3-N1* T3-N1.42` for the seventh write, under that vote, ending at that entry.
  public var description: String {
    "#\(self.sequence) \(self.vote) \(self.logID.map(String.init(describing:)) ?? "-")"
  }
}
