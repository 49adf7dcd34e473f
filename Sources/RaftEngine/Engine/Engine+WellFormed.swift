/// Checks for messages that no correct peer sends.
extension Engine {
  /// The longest promise that a leader may ask for: one minute.
  private static let promiseMax: Int64 = 60_000_000_000

  /// The highest accepted term and index, which leaves headroom so that increments cannot overflow.
  private static let numberMax: UInt64 = 1 << 62

  static func isPossible(_ vote: Vote) -> Bool { vote.term.rawValue <= Self.numberMax }

  private static func isPossible(_ index: LogIndex) -> Bool { index.rawValue <= Self.numberMax }

  private static func isPossible(_ logID: LogID) -> Bool {
    Self.isPossible(logID.index) && logID.leader.term.rawValue <= Self.numberMax
  }

  /// Checks a vote request: the vote is uncommitted and names the sender.
  static func isWellFormed(_ request: VoteRequest, from sender: Sender) -> Bool {
    !request.vote.isCommitted && request.vote.leader.node == sender.node
      && Self.isPossible(request.vote) && request.lastLogID.map(Self.isPossible) ?? true
  }

  /// Checks an append: the vote is committed, and the entries are in order, without gaps, and
  /// written by this leader or earlier ones.
  static func isWellFormed(_ header: AppendHeader, _ runs: [EntryRun]) -> Bool {
    guard header.vote.isCommitted, Self.isPossible(header.vote),
      (0...Self.promiseMax).contains(header.promise),
      header.previous.map(Self.isPossible) ?? true
    else { return false }
    var last = header.previous
    for index in runs.indices {
      guard runs[index].first == last.nextIndex,
        last.map({ $0.leader <= runs[index].leader }) ?? true, Self.isPossible(runs[index].last),
        runs[index].kind != .withheld || runs[index].byteCount == 0
      else { return false }
      last = runs[index].lastLogID
    }
    return last.map { $0.leader <= header.vote.leader } ?? true
  }

  /// Checks a snapshot: it ends with an entry of this leader or an earlier one, and its membership
  /// is not after that entry.
  static func isWellFormed(_ meta: SnapshotMeta, under leader: Vote) -> Bool {
    let last = meta.lastLogID
    let membership = meta.membership.logID
    return leader.isCommitted && Self.isPossible(leader) && Self.isPossible(last)
      && last.leader <= leader.leader
      && membership.map { $0.index <= last.index && $0.leader <= last.leader } ?? true
  }
}
