/// The search for the last index at which a peer's log matches the leader's.
///
/// Each conflict hint skips one leadership of each log, which is enough after an ordinary change of
/// leaders. If the logs differ in more, each round goes back over more leaderships than the last.
/// Once a probe matches, the search bisects between that match and the known conflict.
///
/// If n leaderships differ, the search takes at most n rounds, and at most about 1.5·log₂(n) plus a
/// few.
extension Progress {
  /// How many hints in a row the search follows before it skips several leaderships.
  private static let hintsFollowed = 2

  /// Whether the logs may agree beyond `matched`.
  var isSearching: Bool { self.searchEnd.map { self.matched.nextIndex < $0 } ?? false }

  /// The last index that the next append may contain, of a log that ends with `last`.
  ///
  /// After repeated rejections an append has only one entry, since it is likely to be rejected too.
  func sendEnd(of last: LogIndex, entriesMax: Int) -> LogIndex {
    if self.rejections > Self.hintsFollowed, self.next > self.matched.nextIndex { return self.next }
    return min(last, self.next + (min(entriesMax, self.entriesMax ?? entriesMax) - 1))
  }

  /// Handles a rejected append; the logs match at most through `candidate`, and exactly there if
  /// `isCommon`.
  ///
  /// Returns `false` if the response is stale.
  mutating func rejected(
    _ rejected: LogIndex, candidate: LogIndex?, isCommon: Bool, message: UInt64
  ) -> Bool {
    guard self.inflight.contains(where: { $0.message == message }) else { return false }
    if rejected < self.matched.nextIndex {
      // The rejection is out of order: another response has already matched this index.
      guard case .replicating = self.state else { return false }
    }
    self.inflight.removeAll(keepingCapacity: true)
    self.state = .probing
    let end = max(min(rejected, candidate.nextIndex), self.matched.nextIndex)
    self.searchEnd = end
    self.rejections = isCommon ? 0 : self.rejections + 1
    self.next = end
    return true
  }

  /// Chooses the first index of the next append.
  mutating func chooseNextProbe(in log: LogIDList) {
    guard let end = self.searchEnd else { return }
    let start = self.matched.nextIndex
    guard start < end else {
      self.endSearch()
      return
    }
    let leaps = self.rejections - Self.hintsFollowed
    self.next =
      leaps <= 0
      ? end : log.runStart(halfwayFrom: start, upTo: end, back: 2 << min(2 * (leaps - 1), 40))
  }

  /// Switches to bisection after a probe matched: the last match is between it and `searchEnd`.
  mutating func beginBisection() {
    self.rejections = 64
  }

  mutating func endSearch() {
    self.searchEnd = nil
    self.rejections = 0
  }
}
