package import Raft

extension MetricsReport.Peer {
  /// The number of entries of a log with this last index that the peer lacks.
  ///
  /// All of them if the peer's data was replaced: the confirmed entries belong to its old
  /// incarnation.
  package func lag(behind last: LogIndex) -> Int {
    let next = self.replacedBy == nil ? self.matched.map(\.index.next) ?? 0 : 0
    return max(0, next.distance(to: last.next))
  }

  /// The lag; `nil` if the peer has not responded to this leader, so its log is unknown.
  package func knownLag(behind last: LogIndex) -> Int? {
    self.acknowledgedAt == nil && self.matched == nil && self.replacedBy == nil
      ? nil : self.lag(behind: last)
  }
}
