import Raft

extension String {
  /// The words of a command line.
  var words: [String] { self.split(separator: " ").map(String.init) }
}

extension ApplyContext {
  /// The context of an entry of the first leader.
  init(at index: UInt64, milliseconds: UInt64 = 0) {
    self.init(
      logID: LogID(term: 1, node: 1, index: LogIndex(index)),
      timestamp: Timestamp(nanoseconds: milliseconds * 1_000_000))
  }
}
