internal import Raft

/// Random writes of all kinds, like those of a node; they depend only on the seed.
struct MixedHistory {
  private var generator: SeededGenerator
  private var term: Term = 1
  /// Entries before this index are committed: they may be purged, but not truncated.
  private var committed: LogIndex = 0

  init(seed: UInt64) {
    self.generator = SeededGenerator(seed: seed)
  }

  /// Makes `count` writes.
  mutating func write(_ count: Int, on fixture: StoreFixture) {
    for _ in 0..<count { self.write(on: fixture) }
  }

  private mutating func write(on fixture: StoreFixture) {
    switch Int.random(in: 0..<20, using: &self.generator) {
    case 0..<9: self.append(on: fixture)
    case 9: fixture.append(.blank)
    case 10: fixture.append(Memberships.joint)
    case 11..<14: self.commit(on: fixture)
    case 14..<16: self.change(of: fixture)
    case 16..<18: self.purge(on: fixture)
    default:
      fixture.save(Vote(leader: fixture.leader, isCommitted: .random(using: &self.generator)))
    }
  }

  private mutating func append(on fixture: StoreFixture) {
    let count = Int.random(in: 1...20, using: &self.generator)
    let byteCounts = (0..<count).map { _ in Int.random(in: 0...120, using: &self.generator) }
    let chunk = EntryFactory.chunk(
      leader: fixture.leader, first: fixture.model.next, byteCounts: byteCounts)
    let kept = Int.random(in: 1...count, using: &self.generator)
    fixture.append(EntrySlice(chunk, offsets: 0..<kept))
    guard kept < count, Bool.random(using: &self.generator) else { return }
    fixture.append(EntrySlice(chunk, offsets: kept..<count))
  }

  /// Commits the log up to a later entry.
  private mutating func commit(on fixture: StoreFixture) {
    guard self.committed < fixture.model.next else { return }
    let index = self.index(in: self.committed..<fixture.model.next)
    fixture.note(committed: index)
    self.committed = index.next
  }

  /// Replaces uncommitted entries under another leader.
  private mutating func change(of fixture: StoreFixture) {
    self.term = self.term.next
    fixture.leader = LeaderID(
      term: self.term, node: NodeID(UInt64.random(in: 1...3, using: &self.generator)))
    fixture.save(Vote(leader: fixture.leader, isCommitted: true))
    let index = self.index(in: self.committed..<(fixture.model.next.next))
    guard index < fixture.model.next else { return }
    fixture.truncate(after: index.previous)
    fixture.append(.blank)
  }

  /// Purges committed entries, or sometimes the whole log and more.
  private mutating func purge(on fixture: StoreFixture) {
    if Int.random(in: 0..<6, using: &self.generator) == 0 {
      let index = fixture.model.next + Int.random(in: 0...30, using: &self.generator)
      fixture.purge(throughPosition: LogID(leader: fixture.leader, index: index))
      self.committed = index.next
    } else if fixture.model.start < self.committed {
      fixture.purge(through: self.index(in: fixture.model.start..<self.committed))
    }
  }

  private mutating func index(in range: Range<LogIndex>) -> LogIndex {
    LogIndex(
      UInt64.random(
        in: range.lowerBound.rawValue..<range.upperBound.rawValue, using: &self.generator))
  }
}
