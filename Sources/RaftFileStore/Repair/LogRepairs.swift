internal import Raft
internal import RaftCodec
internal import RaftCollections

/// The known corruption of a single log, and the entries that will replace it.
struct LogRepairs: Sendable {
  /// A segment with holes.
  struct Segment: Sendable {
    var holes: [Hole]
    let index: SegmentIndex
    let error: StorageError
    /// Whether it was reported as a gap.
    var needsPeer = false
  }

  /// `nil` unless repairs are allowed.
  var report: (@Sendable (CorruptionFinding) -> Void)?
  var segments: [UInt64: Segment] = [:]
  var unrepairable: [UInt64: StorageError] = [:]
  private(set) var gaps: [LogGap] = []
  /// Former gaps in ascending order, kept until no segment has holes.
  var supplied: [EntrySlice] = []

  /// Adds entries that the disk has lost; returns the new gaps.
  mutating func add(_ lost: [LogGap], cache: EntryCache) -> [LogGap] {
    var new = lost
    for gap in self.gaps { new.subtract(from: gap.first, upTo: gap.last.next) }
    _ = new.fill(with: self.supplied)
    self.gaps = (self.gaps + new).sorted { $0.first < $1.first }
    let cached = new.flatMap { cache.entries(from: $0.first, through: $0.last, byteLimit: .max) }
    self.supply(new.fill(with: cached))
    return new
  }

  mutating func supply(_ entries: [EntrySlice]) {
    self.supplied += self.gaps.fill(with: entries)
    self.supplied.sort { $0.first < $1.first }
  }

  /// Drops what was purged or truncated.
  mutating func trim(to cache: EntryCache) {
    let first = cache.purged.nextIndex
    self.gaps = self.gaps.within(from: first, upTo: cache.last.nextIndex)
    self.supplied = self.supplied.compactMap { slice in
      cache.last.flatMap { slice.clamped(from: first, through: $0.index) }
    }
  }

  /// Reads from the supplied entries or the disk; blocks.
  func read(_ read: LogRead, _ spans: [DiskIndex.Span]) throws(StorageError) -> [EntrySlice] {
    let position = self.supplied.partitioningIndex { $0.last >= read.first }
    guard position < self.supplied.count, self.supplied[position].first <= read.first,
      let slice = self.supplied[position].clamped(from: read.first, through: read.last)
    else { return try read.readBack(spans) }
    var page = EntryPage(room: read.byteLimit)
    _ = page.take(slice)
    return page.slices
  }

  /// The original bytes after the hole's header, if they can be encoded again.
  func body(of hole: Hole, in segment: Segment) -> [UInt8]? {
    guard let gap = hole.entries else { return hole.header?.body(of: .index(segment.index)) }
    let parts = self.supplied.compactMap(gap.part)
    guard let first = parts.first?.run, parts.reduce(0, { $0 + $1.count }) == gap.run.count,
      parts.count == 1 || first.membership == nil
    else { return nil }
    var (bytes, ends): ([UInt8], [UInt32]) = ([], [])
    for part in parts {
      for index in part.first...part.last {
        bytes += part.payload(at: index)
        ends.append(UInt32(bytes.count))
      }
    }
    let run = EntryRun(
      leader: gap.leader, first: gap.first, count: ends.count, byteCount: bytes.count,
      kind: first.kind, timestamp: first.timestamp, membership: first.membership)
    return hole.header?.body(of: .entries(EntryBlock(run: run, bytes: bytes, ends: ends)))
  }
}

extension SegmentSurvey {
  /// The holes, and the entries of the index that no intact record has.
  func losses(of index: SegmentIndex) throws(StorageError) -> ([Hole], [LogGap]) {
    let ends: [LogIndex] = index.leaderships.dropFirst().map(\.first) + [index.next]
    var lost: [LogGap] = zip(index.leaderships, ends).map {
      LogGap(leader: $0.leader, first: $0.first, last: $1.previous ?? 0)
    }
    var holes: [Hole] = []
    let marks = index.marks.list
    try self.run { (item) throws(CodecError) in
      if case .hole(let hole) = item { holes.append(hole) }
      guard case .record(let scanned) = item, scanned.kind == .entries else { return }
      let run = try scanned.entryRun()
      // Entries before their mark in the file, or beyond the next one in the log, are truncated.
      guard let mark = index.marks.place(of: run.first), marks[mark].offset <= scanned.header.offset
      else { return }
      let end = mark + 1 < marks.count ? marks[mark + 1].first : run.last.next
      lost.subtract(from: run.first, upTo: min(end, run.last.next))
    }
    return (holes, lost)
  }
}
