internal import Raft
internal import RaftCodec
internal import RaftCollections

/// A record of a shared log, with its group.
typealias GroupRecord = (group: UInt64, record: LogRecord)

/// The state of one group in a shared log, and the locations of its entries.
///
/// The writer applies each record when it is durable, and a start each one that it reads;
/// `FORMATS.md` has the rules.
struct GroupIndex: Sendable {
  /// Where a record is.
  struct Location: Hashable, Sendable {
    let segment: UInt64
    let offset: Int
    let size: Int
  }

  /// Consecutive entries that are read from one record, which may have more.
  struct Run: Sendable {
    let leader: LeaderID
    let first: LogIndex
    let last: LogIndex
    let location: Location

    var gap: LogGap { LogGap(leader: self.leader, first: self.first, last: self.last) }
  }

  /// The name and incarnation; `nil` while a start has not found a record with them.
  private(set) var identity: (name: String, incarnation: Incarnation)?
  private(set) var state = LogState()
  /// The record that last stated all but the entries.
  private(set) var anchor: Location?
  /// Why records of the group are lost.
  private(set) var corruption: StorageError?
  /// The runs by their last indexes.
  private(set) var runs = SortedMap<LogIndex, Run>()
  /// The corrupt records whose entries are known.
  private(set) var lost: [Location: StorageError] = [:]

  /// In a view: the indexes from which entries may not continue those before them.
  private(set) var breaks: [LogIndex] = []
  /// In a view: the first entry that skipped records may have replaced, until further entries follow.
  private var doubtful: LogIndex?

  /// The runs that cannot be read.
  var lostRuns: [Run] {
    self.lost.isEmpty ? [] : self.runs.compactMap { self.lost[$1.location] == nil ? nil : $1 }
  }

  /// The record that restates the group.
  var checkpointRecord: LogRecord {
    var stated = ReplicaState(
      name: self.identity?.name ?? "", incarnation: self.identity?.incarnation ?? Incarnation(0))
    (stated.cluster, stated.vote) = (self.state.cluster, self.state.vote)
    (stated.purged, stated.last) = (self.state.purged, self.state.last)
    (stated.committed, stated.isCorrupt) = (self.state.committed, self.corruption != nil)
    return .replica(stated)
  }

  mutating func apply(_ record: LogRecord, at location: Location) {
    switch record {
    case .entries(let block): return self.add(block.run, at: location)
    case .replica(let stated?): self.applyCheckpoint(stated, at: location)
    case .truncate(let last): self.truncate(from: last.nextIndex)
    case .purge(let logID): self.purge(upTo: logID.index.next)
    // The former leader had replaced entries before the hole, and the next does so after this vote.
    case .vote(let vote)
    where vote.term == self.state.vote?.term.next
      && self.state.last?.leader == self.state.vote?.leader:
      self.doubtful = nil
    default: break
    }
    self.state.apply(record)
  }

  /// Adds entries, or moves them; a copy never removes later ones (tikv/raft-engine#288).
  mutating func add(_ run: EntryRun, at location: Location) {
    if let doubtful, run.first >= doubtful {
      if run.first > doubtful { self.breaks.append(run.first) }
      self.doubtful = nil
    }
    if run.last >= self.state.last.nextIndex { self.state.last = run.lastLogID }
    while let (key, old) = self.runs.elements(from: run.first).first, old.first <= run.last {
      self.runs[key] = nil
      if old.first < run.first { self.keep(old.first, run.first.previous, of: old) }
      if old.last > run.last { self.keep(run.last.next, old.last, of: old) }
    }
    self.runs[run.last] = Run(
      leader: run.leader, first: run.first, last: run.last, location: location)
  }

  /// Adds or moves entries that cannot be read.
  mutating func add(_ gap: LogGap, at location: Location, _ error: StorageError) {
    self.add(gap.run, at: location)
    self.lost[location] = error
  }

  /// Drops the corrupt records whose entries were replaced or removed.
  mutating func pruneLost() {
    let needed = Set(self.lostRuns.map(\.location))
    self.lost = self.lost.filter { needed.contains($0.key) }
  }

  /// Notes that a record of the group cannot be read.
  mutating func markRecordLost(_ error: StorageError, at location: Location) {
    self.corruption = error
    self.anchor = self.anchor ?? location
  }

  /// Notes that records of any group are skipped, which may have replaced uncommitted entries.
  mutating func noteHole() {
    guard case let first = self.state.committed.nextIndex, first < self.state.last.nextIndex
    else { return }
    self.doubtful = self.doubtful ?? first
  }

  /// Checks, after the last record of a start, that nothing is missing.
  mutating func check(in directory: String) {
    self.pruneLost()
    for run in self.lostRuns {
      let before = run.first.previous.flatMap { self.runs[$0]?.leader } ?? self.state.purged?.leader
      let after = self.runs.elements(from: run.last.next).first?.1.leader ?? self.state.last?.leader
      let fits: Bool = before ?? run.leader <= run.leader && run.leader <= after ?? run.leader
      if fits, run.leader.term <= self.state.vote?.term ?? run.leader.term { continue }
      self.corruption = self.lost[run.location]
    }
    var next = self.state.purged.nextIndex
    for (_, run) in self.runs where run.first == next { next = run.last.next }
    guard self.corruption == nil, self.identity == nil || next != self.state.last.nextIndex else {
      return
    }
    let missing =
      self.identity == nil ? "the record that created a group" : "entry \(next) of a group"
    self.corruption = .corrupt(directory, "\(missing) is missing")
  }

  private mutating func applyCheckpoint(_ stated: ReplicaState, at location: Location) {
    // The record that removed the former replica may be lost.
    if let former = self.identity, former.incarnation != stated.incarnation { self = GroupIndex() }
    self.identity = stated.name.isEmpty ? nil : (stated.name, stated.incarnation)
    self.state = LogState(
      cluster: stated.cluster, vote: stated.vote, purged: stated.purged, last: stated.last,
      committed: stated.committed)
    self.anchor = location
    self.purge(upTo: stated.purged.nextIndex)
    self.truncate(from: stated.isCorrupt ? 0 : stated.last.nextIndex)
    let former = self.corruption ?? StorageError(.corrupted, "records of the group were corrupt")
    self.corruption = stated.isCorrupt ? former : nil
  }

  private mutating func truncate(from next: LogIndex) {
    while let (key, run) = self.runs.last, run.last >= next {
      self.runs[key] = nil
      if run.first < next { self.keep(run.first, next.previous, of: run) }
    }
  }

  private mutating func purge(upTo next: LogIndex) {
    while let (key, run) = self.runs.first, run.first < next {
      self.runs[key] =
        run.last < next
        ? nil : Run(leader: run.leader, first: next, last: run.last, location: run.location)
    }
  }

  private mutating func keep(_ first: LogIndex, _ last: LogIndex?, of run: Run) {
    guard let last else { return }
    self.runs[last] = Run(leader: run.leader, first: first, last: last, location: run.location)
  }
}

extension GroupIndex.Run {
  /// Reads and checks the entries; blocks.
  func read(from segment: SegmentFile, of group: UInt64) throws(StorageError) -> EntrySlice {
    var reader = RecordReader(segment, lookahead: self.location.size)
    let scanned = try reader.record(at: self.location.offset)
    do throws(CodecError) {
      guard scanned.header.group == group, case .entries(let block) = try scanned.record(),
        let slice = EntrySlice(EntryChunk(run: block.run, bytes: block.bytes, ends: block.ends))
          .clamped(from: self.first, through: self.last),
        (slice.first, slice.last) == (self.first, self.last)
      else {
        throw CodecError(
          .invalid("entry \(self.first) is expected"), in: "a record", at: self.location.offset)
      }
      return slice
    } catch {
      throw StorageError(error, in: segment.path)
    }
  }
}
