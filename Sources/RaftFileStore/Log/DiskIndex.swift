internal import Raft
internal import RaftCodec
internal import RaftCollections

/// The segment of each durable entry.
///
/// The index has one item for each segment, not for each entry. The marks of a segment locate the
/// entries within it.
struct DiskIndex: Sendable {
  /// Where the marks of a segment are.
  enum Source: Sendable {
    /// The segment is the one that is being written.
    case current
    /// In the segment's index, the record at this offset.
    case stored(at: Int)
    /// In memory, since the segment has no index.
    case inMemory(SegmentMarks)
  }

  /// The entries of one segment that are still part of the log.
  struct Part: Sendable {
    let segment: SegmentFile
    var first: LogIndex
    var next: LogIndex
    var source: Source
  }

  /// Entries to be read from one segment.
  struct Span: Sendable {
    let segment: SegmentFile
    let first: LogIndex
    let last: LogIndex
    fileprivate let source: Source

    /// The marks by which to find entries in the segment.
    func marks() throws(StorageError) -> SegmentMarks {
      switch self.source {
      case .current: SegmentMarks()
      case .stored(let offset): try self.segment.marks(at: offset)
      case .inMemory(let marks): marks
      }
    }

    /// The index at the end of the segment; `nil` if it has none.
    func storedIndex() throws(StorageError) -> SegmentIndex? {
      guard case .stored(let offset) = self.source else { return nil }
      return try self.segment.readIndex(at: offset)
    }

    /// The same span, starting at a later entry.
    func part(from first: LogIndex) -> Span {
      Span(segment: self.segment, first: first, last: self.last, source: self.source)
    }
  }

  /// The parts, in the order of their entries.
  private var parts: [Part]
  /// The marks of the segment that is being written.
  private var currentMarks = SegmentMarks()

  /// Creates an index of these parts, with the marks of the last one.
  init(_ parts: [Part] = [], currentMarks: SegmentMarks = SegmentMarks()) {
    self.parts = parts
    self.currentMarks = currentMarks
  }

  /// The indexes in each part.
  var extents: [ClosedRange<LogIndex>] {
    self.parts.filter { $0.first < $0.next }.map { $0.first...($0.next.previous ?? 0) }
  }

  /// The entries of a range, by segment; the result ends before the first entry that is not on the
  /// disk.
  func spans(from first: LogIndex, through last: LogIndex) -> [Span] {
    var spans: [Span] = []
    var next = first
    for part in self.parts[self.firstPart(endingBehind: first)...] {
      guard next <= last, part.first <= next, next < part.next else { break }
      let end = min(last, part.next.previous ?? 0)
      var source = part.source
      if case .current = source { source = .inMemory(self.currentMarks) }
      spans.append(Span(segment: part.segment, first: next, last: end, source: source))
      next = end.next
    }
    return spans
  }

  /// Notes a commit of the writer, and those of its entries that are still part of the log.
  mutating func note(_ written: LogWriter.CommitResult, entries: ClosedRange<LogIndex>?) {
    for seal in written.seals {
      for index in self.parts.indices where self.parts[index].segment === seal.segment {
        self.parts[index].source = .stored(at: seal.indexOffset)
      }
    }
    if let marks = written.marks { self.currentMarks = marks }
    guard let entries else { return }
    let (first, next, end) = (entries.lowerBound, entries.upperBound.next, self.parts.count - 1)
    guard end >= 0, self.parts[end].segment === written.segment else {
      self.parts.append(Part(segment: written.segment, first: first, next: next, source: .current))
      return
    }
    if self.parts[end].next != first { self.parts[end].first = first }
    self.parts[end].next = next
  }

  /// The index after the last entry; 0 without entries.
  var next: LogIndex { self.parts.last?.next ?? 0 }

  /// Notes where the marks of a segment are; returns its entries.
  mutating func setSource(_ source: Source, of segment: SegmentFile) -> Range<LogIndex> {
    guard let index = self.parts.firstIndex(where: { $0.segment === segment }) else { return 0..<0 }
    self.parts[index].source = source
    return self.parts[index].first..<self.parts[index].next
  }

  /// Removes the entries from this index on.
  mutating func truncate(from next: LogIndex) {
    while let part = self.parts.last, part.first >= next { self.parts.removeLast() }
    if let part = self.parts.last, part.next > next { self.parts[self.parts.count - 1].next = next }
  }

  /// Removes the entries before this index.
  mutating func purge(upTo next: LogIndex) {
    self.parts.removeFirst(self.firstPart(endingBehind: next))
    if let part = self.parts.first, part.first < next { self.parts[0].first = next }
  }

  /// The position of the first part that contains this index or a later one.
  private func firstPart(endingBehind index: LogIndex) -> Int {
    self.parts.partitioningIndex { $0.next > index }
  }
}
