/// The known digests of bare nodes' states after certain entries: this node's own and, on a leader,
/// those of its peers.
///
/// Committed entries are the same on all nodes, so an index identifies the entry. At most
/// ``rowsMax`` entries are remembered; digests for older ones are ignored.
struct DigestTracker: Sendable {
  /// A change in the known divergences.
  enum Change: Hashable {
    case diverged(StateDivergence)
    case agrees(NodeID, at: LogIndex)
  }

  /// The digests after one entry.
  private struct Row {
    let index: LogIndex
    var digests: [(node: NodeID, value: UInt64)]

    func value(of node: NodeID) -> UInt64? { self.digests.first { $0.node == node }?.value }
  }

  /// How many entries are remembered.
  static let rowsMax = 64

  private let id: NodeID
  private let interval: UInt64
  /// Sorted by index.
  private var rows: [Row] = []
  private var hasPeers = false
  /// The tag of this node's digests, if a ``StateComparison`` takes them.
  var tag: UInt64?
  /// This node's own newest digest, for its responses.
  private(set) var newest: StateDigest?
  /// The nodes whose states differ, sorted by id.
  private(set) var divergences: [StateDivergence] = []

  init(of id: NodeID, aligningTo interval: UInt64) {
    self.id = id
    self.interval = interval
  }

  /// Notes this node's own digest.
  mutating func note(own digest: StateDigest) -> [Change] {
    // A digest from the worker may arrive after a newer one from the core.
    if self.newest.map({ $0.index < digest.index }) ?? true { self.newest = digest }
    return self.note(digest, of: self.id)
  }

  /// Notes a peer's digest; it is ignored unless it was computed in the same way as this node's.
  mutating func note(_ digest: StateDigest, of peer: NodeID) -> [Change] {
    guard self.isComparable(digest),
      let index = self.row(at: digest.index), self.rows[index].value(of: peer) != digest.value
    else { return [] }
    self.hasPeers = self.hasPeers || peer != self.id
    self.rows[index].digests.removeAll { $0.node == peer }
    self.rows[index].digests.append((peer, digest.value))
    return self.compareDigests(self.rows[index])
  }

  private func isComparable(_ digest: StateDigest) -> Bool {
    if let tag = self.tag { return StateComparison.tag(of: digest.value) == tag }
    return self.interval > 0 && digest.index.rawValue.isMultiple(of: self.interval)
  }

  /// Whether this digest is already noted: a peer repeats its newest one in each response.
  func knows(_ digest: StateDigest, of peer: NodeID) -> Bool {
    self.rows.last { $0.index == digest.index }?.value(of: peer) == digest.value
  }

  /// The offset of the row for this index, added if necessary; `nil` if the index is too old.
  private mutating func row(at index: LogIndex) -> Int? {
    var position = self.rows.count
    while position > 0, self.rows[position - 1].index >= index {
      position -= 1
      if self.rows[position].index == index { return position }
    }
    if self.rows.count == Self.rowsMax {
      guard position > 0 else { return nil }
      self.rows.removeFirst()
      position -= 1
    }
    self.rows.insert(Row(index: index, digests: []), at: position)
    return position
  }

  /// Forgets the digests of peers, since only a leader compares them.
  mutating func forgetPeers() {
    guard self.hasPeers else { return }
    self.hasPeers = false
    self.divergences = []
    for index in self.rows.indices { self.rows[index].digests.removeAll { $0.node != self.id } }
    self.rows.removeAll { $0.digests.isEmpty }
  }

  /// Forgets nodes that are no longer members.
  mutating func keep(where isMember: (NodeID) -> Bool) {
    guard !self.divergences.isEmpty else { return }
    self.divergences.removeAll { !isMember($0.node) }
    for index in self.rows.indices { self.rows[index].digests.removeAll { !isMember($0.node) } }
    self.rows.removeAll { $0.digests.isEmpty }
  }

  // MARK: Comparing

  private mutating func compareDigests(_ row: Row) -> [Change] {
    guard row.digests.count > 1 else { return [] }
    let right = row.digests.first { digest in
      2 * row.digests.count { $0.value == digest.value } > row.digests.count
    }?.value
    guard let right else { return self.reportWithoutMajority(row) }
    let majority = row.digests.filter { $0.value == right }.map(\.node).sorted()
    var changes: [Change] = []
    for (node, value) in row.digests.sorted(by: { $0.node < $1.node }) {
      if value == right {
        changes += self.agrees(node, at: row.index)
      } else {
        changes += self.found(
          StateDivergence(
            node: node, index: row.index, digest: value, expected: right,
            verdict: .outvoted(by: majority)))
      }
    }
    return changes
  }

  /// Without a majority, reports each peer that differs from this node.
  private mutating func reportWithoutMajority(_ row: Row) -> [Change] {
    guard let own = row.value(of: self.id), self.divergence(of: self.id) == nil else { return [] }
    return row.digests.sorted { $0.node < $1.node }.filter { $0.value != own }.flatMap {
      self.found(
        StateDivergence(
          node: $0.node, index: row.index, digest: $0.value, expected: own,
          verdict: .undecided(leader: self.id)))
    }
  }

  private func divergence(of node: NodeID) -> StateDivergence? {
    self.divergences.first { $0.node == node }
  }

  /// Records a divergence; an earlier one of the same node is kept, unless it was undecided and a
  /// majority now decides it.
  private mutating func found(_ divergence: StateDivergence) -> [Change] {
    if let known = self.divergence(of: divergence.node) {
      guard case .undecided = known.verdict, case .outvoted = divergence.verdict else {
        // Digests that arrived later confirm the same divergence.
        guard known.index == divergence.index, case .outvoted = divergence.verdict else {
          return []
        }
        self.replace(divergence)
        return []
      }
    }
    self.replace(divergence)
    return [.diverged(divergence)]
  }

  private mutating func replace(_ divergence: StateDivergence) {
    self.divergences.removeAll { $0.node == divergence.node }
    let index =
      self.divergences.firstIndex { $0.node > divergence.node } ?? self.divergences.count
    self.divergences.insert(divergence, at: index)
  }

  /// Ends a divergence, unless this row is older than the one that showed it.
  private mutating func agrees(_ node: NodeID, at index: LogIndex) -> [Change] {
    guard let known = self.divergence(of: node), index >= known.index else { return [] }
    self.divergences.removeAll { $0.node == node }
    return [.agrees(node, at: index)]
  }
}
