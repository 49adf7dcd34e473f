import RaftCollections
import RaftEngine

/// One position names one entry with one history before it, on every node (§3.5, Figure 3.2).
///
/// Each entry carries the fingerprint of its history; the checker knows the fingerprint that each
/// position got when its leader wrote it.
struct LogMatching: Hashable {
  private struct Written: Hashable {
    let leader: LeaderID
    let first: LogIndex
    var chains: [UInt64]
  }

  /// What every leadership wrote, sorted by leadership.
  private var written: [Written] = []
  private var lastIndex = 0

  static func == (left: Self, right: Self) -> Bool { left.written == right.written }
  func hash(into hasher: inout Hasher) { hasher.combine(self.written) }

  /// A leader gave positions to entries of its own, behind this history.
  mutating func proposed(
    _ entries: ArraySlice<SimulatedEntry>, after chain: UInt64, node: NodeID
  ) throws(Finding) {
    var chain = chain
    for entry in entries {
      try self.check(entry, after: chain, node)
      chain = entry.chain
      let index = self.index(of: entry.logID.leader, first: entry.index)
      let offset = self.written[index].first.distance(to: entry.index)
      if offset == self.written[index].chains.count {
        self.written[index].chains.append(chain)
      } else if offset < 0 || offset > self.written[index].chains.count {
        throw Finding(
          .logMatching, "\(entry.logID.leader) left a gap before \(entry.index) on node \(node)")
      } else if self.written[index].chains[offset] != chain {
        throw Finding(
          .logMatching, "\(entry.logID) was written twice, with different content or history")
      }
    }
  }

  /// A node took over entries behind this history.
  mutating func received(
    _ entries: ArraySlice<SimulatedEntry>, after chain: UInt64, node: NodeID
  ) throws(Finding) {
    var chain = chain
    for entry in entries {
      try self.check(entry, after: chain, node)
      chain = entry.chain
      guard self.chain(of: entry.logID) == chain else {
        throw Finding(
          .logMatching, "node \(node) holds another \(entry.logID) than its leader wrote")
      }
    }
  }

  private func check(
    _ entry: SimulatedEntry, after chain: UInt64, _ node: NodeID
  ) throws(Finding) {
    guard entry.chain(after: chain) == entry.chain else {
      throw Finding(
        .logMatching, "node \(node) holds \(entry.logID) behind another history than its writer")
    }
  }

  private func search(_ leader: LeaderID) -> (index: Int, isKnown: Bool) {
    if self.lastIndex < self.written.count, self.written[self.lastIndex].leader == leader {
      return (self.lastIndex, true)
    }
    let index = self.written.partitioningIndex { $0.leader >= leader }
    return (index, index < self.written.count && self.written[index].leader == leader)
  }

  private mutating func index(of leader: LeaderID, first: LogIndex) -> Int {
    let (index, isKnown) = self.search(leader)
    if !isKnown {
      self.written.insert(Written(leader: leader, first: first, chains: []), at: index)
    }
    self.lastIndex = index
    return index
  }

  private func chain(of logID: LogID) -> UInt64? {
    let (index, isKnown) = self.search(logID.leader)
    guard isKnown else { return nil }
    let offset = self.written[index].first.distance(to: logID.index)
    guard self.written[index].chains.indices.contains(offset) else { return nil }
    return self.written[index].chains[offset]
  }
}
