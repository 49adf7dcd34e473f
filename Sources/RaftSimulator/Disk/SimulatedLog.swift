import RaftEngine

/// A log with its entries, as a store holds it.
struct SimulatedLog: Hashable {
  private(set) var purged: LogID?
  /// The fingerprint of the history through the purged entry.
  private(set) var purgedChain: UInt64 = 0
  private(set) var entries: [SimulatedEntry] = []

  var last: LogID? { self.entries.last?.logID ?? self.purged }

  /// The fingerprint of the whole history.
  var chain: UInt64 { self.entries.last?.chain ?? self.purgedChain }

  private func index(of index: LogIndex) -> Int? {
    let first = self.purged.nextIndex
    guard index >= first else { return nil }
    let position = first.distance(to: index)
    return position < self.entries.count ? position : nil
  }

  func entry(at index: LogIndex) -> SimulatedEntry? {
    self.index(of: index).map { self.entries[$0] }
  }

  func entries(from first: LogIndex, through last: LogIndex) -> ArraySlice<SimulatedEntry>? {
    guard first <= last, let from = self.index(of: first), let to = self.index(of: last) else {
      return nil
    }
    return self.entries[from...to]
  }

  /// Whether the log holds this entry; what was purged counts as held.
  func holds(_ logID: LogID) -> Bool {
    if let purged = self.purged, logID.index <= purged.index { return true }
    guard let index = self.index(of: logID.index) else { return false }
    return self.entries[index].logID == logID
  }

  mutating func append(_ added: ArraySlice<SimulatedEntry>) {
    precondition(added.first?.index == self.last.nextIndex, "a gap before \(added)")
    self.entries.append(contentsOf: added)
  }

  /// Removes the entries after this position.
  mutating func truncate(after last: LogID?) {
    let first = self.purged.nextIndex
    let count = max(0, first.distance(to: last.nextIndex))
    if count < self.entries.count { self.entries.removeSubrange(count...) }
    precondition(self.last == last, "cut after \(String(describing: last))")
  }

  /// Whether this position is known here, or comes from a snapshot whose history has this
  /// fingerprint and which nothing here contradicts.
  func canPurge(through logID: LogID, chain: UInt64?) -> Bool {
    self.index(of: logID.index).map { self.entries[$0].logID == logID }
      ?? (chain != nil || logID.index < self.purged.nextIndex)
  }

  /// Removes the entries through this position, which the history with this fingerprint leads to;
  /// the fingerprint may be missing if the log holds the entry.
  mutating func purge(through logID: LogID, chain: UInt64? = nil) {
    guard logID.index >= self.purged.nextIndex else { return }
    if let index = self.index(of: logID.index) {
      precondition(self.entries[index].logID == logID, "purged another \(logID)")
      self.purgedChain = self.entries[index].chain
      self.entries.removeFirst(index + 1)
    } else {
      guard let chain else { preconditionFailure("purged \(logID) without its history") }
      self.purgedChain = chain
      self.entries = []
    }
    self.purged = logID
  }

  /// What a node keeps in memory of this log.
  var shape: LogIDList {
    var runs: [LogIDList.Run] = []
    for entry in self.entries where runs.last?.leader != entry.logID.leader {
      runs.append(.init(leader: entry.logID.leader, first: entry.index))
    }
    return LogIDList(purged: self.purged, last: self.last, runs: runs)
  }
}
