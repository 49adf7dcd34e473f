internal import Raft
internal import RaftCodec
internal import RaftFiles

/// Reads a log without changing it, and continues after corruption where possible; blocks.
struct LogInspector {
  /// A segment whose header could be read.
  private struct InspectedSegment {
    let segment: SegmentFile
    let index: SegmentIndex
    let source: DiskIndex.Source
    /// The position of its item in `inspection.segments`.
    let row: Int
    var isDetached = false
  }

  private static let stretch = 1 << 18

  private let layout: DirectoryLayout
  private let fileSystem: any FileSystem
  private let identity: Result<DirectoryIdentity?, StorageError>
  private(set) var inspection: LogInspection
  /// Where the entries are.
  private(set) var disk = DiskIndex()
  /// Whether the records after a corrupt one are read too.
  var skipsCorruption = false
  /// The indexes from which entries may not continue those before them.
  private(set) var breaks: [LogIndex] = []
  private var inspectedSegments: [InspectedSegment] = []
  /// Whether the prelude of the last segment could be read.
  private var knowsState = false

  init(
    _ layout: DirectoryLayout, _ fileSystem: any FileSystem,
    _ identity: Result<DirectoryIdentity?, StorageError>, _ depth: InspectionDepth
  ) {
    self.layout = layout
    self.fileSystem = fileSystem
    self.identity = identity
    self.inspection = LogInspection(directory: layout.root, depth: depth)
  }

  /// Reads the log.
  ///
  /// - Throws: `StorageError` if the disk fails, or if a newer version wrote the log.
  mutating func run() throws(StorageError) {
    let owner = self.takeIdentity()
    let names = try onDisk { () throws(FileError) in
      try self.fileSystem.status(of: self.layout.log) == nil
        ? nil : SegmentNames(try self.fileSystem.names(in: self.layout.log))
    }
    guard let names, !names.consecutive.isEmpty else {
      return self.note(StoreDamage(self.layout.log, SegmentChain.isEmpty))
    }
    if let owner,
      let corruption = SegmentChain.missing(behind: names.consecutive, owner, in: self.layout)
    {
      self.note(corruption)
    }
    // The files before a missing one may have entries that are needed.
    let numbers = (self.skipsCorruption ? names.forgotten : []) + names.consecutive
    for number in names.forgotten where !self.skipsCorruption {
      try self.list(self.layout.segment(number), .forgotten)
    }
    var opened: [SegmentFile?] = []
    for number in numbers { opened.append(try self.open(number, owner)) }
    for (index, segment) in opened.enumerated() {
      let isLast = index == opened.count - 1
      try self.list(self.layout.segment(numbers[index]), isLast ? .active : .sealed)
      guard let segment else { continue }
      let next = isLast || numbers[index + 1] != numbers[index] + 1 ? nil : opened[index + 1]
      try self.inspect(segment, before: next)
      if index > 0, opened[index - 1]?.header.number != numbers[index] - 1 {
        self.breaks.append(segment.header.previousLogID.nextIndex)
      }
      segment.release()
    }
    for name in names.spares {
      try self.list(FilePath.joining(self.layout.log, name), .spare)
    }
    for name in names.unfinished {
      try self.list(FilePath.joining(self.layout.log, name), .unfinished)
    }
    self.checkWhole(opened[0]?.header)
    self.arrange()
    try self.readMembership()
  }

  // MARK: Parts

  /// The node and incarnation that the segments must name; `nil` if the identity file cannot be
  /// read.
  private mutating func takeIdentity() -> DirectoryIdentity? {
    switch self.identity {
    case .success(let found?):
      self.inspection.node = found.node
      self.inspection.incarnation = found.incarnation
      self.inspection.cluster = found.cluster
      return found
    case .success(nil):
      self.note(StoreDamage(self.layout.identity, DirectoryOpening.isWithoutIdentity))
    case .failure(let error):
      self.note(StoreDamage(error, self.layout.identity))
    }
    return nil
  }

  private mutating func open(
    _ number: UInt64, _ owner: DirectoryIdentity?
  ) throws(StorageError) -> SegmentFile? {
    do throws(StorageError) {
      return try SegmentChain.open(number, .readOnly, in: self.layout, self.fileSystem, owner)
    } catch {
      guard error.kind == .corrupted else { throw error }
      self.note(StoreDamage(error, self.layout.segment(number), at: 0))
      return nil
    }
  }

  private mutating func list(
    _ path: String, _ use: SegmentInspection.Use
  ) throws(StorageError) {
    let size = try onDisk { () throws(FileError) in try self.fileSystem.status(of: path)?.size }
    self.inspection.segments.append(SegmentInspection(path, use, byteCount: size ?? 0))
  }

  private mutating func note(_ corruption: StoreDamage) {
    self.inspection.damage.append(corruption)
  }

  /// Reads a segment: completely, or only its index.
  private mutating func inspect(
    _ segment: SegmentFile, before next: SegmentFile?
  ) throws(StorageError) {
    let row = self.inspection.segments.count - 1
    self.inspection.segments[row].version = Int(segment.header.version)
    let end = next?.header.previousEnd
    if let next, var corruption = try SegmentChain.corruption(of: segment, before: next) {
      // Read the segment as if it had no successor.
      let (tail, verdict) = try self.scan(segment, through: nil, row)
      corruption.lastReadable = tail.state.last
      corruption.lost = Self.lost(behind: tail, before: next)
      self.note(corruption)
      return try self.take(tail, verdict, of: segment, through: nil, row)
    }
    if self.inspection.depth == .summary, let end,
      let offset = next?.header.previousIndexOffset
    {
      do throws(StorageError) {
        let index = try segment.readIndex(at: offset, before: end)
        self.inspection.segments[row].recordsEnd = end.offset
        self.inspectedSegments.append(
          InspectedSegment(segment: segment, index: index, source: .stored(at: offset), row: row))
        return
      } catch {
        guard error.kind == .corrupted else { throw error }
        self.note(StoreDamage(error, segment.path, at: offset))
      }
    }
    let (tail, verdict) = try self.scan(segment, through: end, row)
    try self.judge(verdict, tail, segment, row, before: next)
    try self.take(tail, verdict, of: segment, through: end, row)
  }

  /// Takes the records of a scan, and those after its corruption if that is skipped.
  private mutating func take(
    _ tail: LastSegmentReplay, _ verdict: SegmentVerdict?, of segment: SegmentFile,
    through end: SegmentPosition?, _ row: Int
  ) throws(StorageError) {
    self.take(tail, of: segment, row)
    guard self.skipsCorruption, case .damaged(let position, _, _)? = verdict else { return }
    // A later purge would hide entries that are needed if its snapshot is corrupt too.
    let purged = self.inspection.purged
    for rest in try SegmentRemainder.all(of: segment, from: position, through: end, after: tail) {
      self.take(rest, of: segment, row)
    }
    self.inspection.purged = purged
  }

  /// Reads all records of a segment; the verdict is `nil` if a record contradicts those before it.
  private mutating func scan(
    _ segment: SegmentFile, through end: SegmentPosition?, _ row: Int
  ) throws(StorageError) -> (tail: LastSegmentReplay, verdict: SegmentVerdict?) {
    if self.inspection.depth == .everything {
      try onDisk { () throws(FileError) in try segment.file().dropCache() }
    }
    var tail = LastSegmentReplay(segment.header)
    var position = SegmentHeader.size
    var hasOtherIndex = false
    defer { self.inspection.segments[row].recordsEnd = position }
    do throws(StorageError) {
      let verdict = try SegmentScan.run(segment, through: end, stretch: Self.stretch) {
        (scanned) throws(CodecError) in
        if scanned.kind == .index, case .index(let index) = try scanned.record() {
          hasOtherIndex = index != tail.index
        }
        try tail.take(scanned)
        position = scanned.header.end.offset
      }
      if hasOtherIndex {
        self.note(
          StoreDamage(
            segment.path, at: position, after: tail.state.last,
            "the index before it does not match the records"))
      }
      return (tail, verdict)
    } catch {
      guard error.kind == .corrupted else { throw error }
      self.note(StoreDamage(error, segment.path, at: position, after: tail.state.last))
      return (tail, nil)
    }
  }

  private mutating func judge(
    _ verdict: SegmentVerdict?, _ tail: LastSegmentReplay, _ segment: SegmentFile, _ row: Int,
    before next: SegmentFile?
  ) throws(StorageError) {
    guard let verdict else { return }
    if next == nil, let end = try? SegmentScan.end(of: segment, verdict, after: nil).offset,
      let loss = try LogEnd(
        of: try onDisk { () throws(FileError) in try segment.file() }, salt: segment.header.salt,
        in: self.layout, self.fileSystem
      ).loss(ifEndingAt: end, of: segment)
    {
      return self.note(StoreDamage(segment.path, at: end, after: tail.state.last, loss))
    }
    switch verdict {
    case .clean: break
    case .torn(_, let leftover):
      if next == nil { self.inspection.segments[row].unfinishedEnd = leftover }
    case .damaged(let location, _, _):
      self.note(
        StoreDamage(
          segment.path, at: location.offset, after: tail.state.last,
          losing: Self.lost(behind: tail, before: next), verdict.description))
      return
    case .unreadable: throw .newerFormat(segment.path, verdict.description)
    }
    if tail.preludeEnd == nil, next == nil {
      self.note(
        StoreDamage(
          segment.path, at: SegmentHeader.size, after: tail.state.last,
          LastSegmentReplay.stateIsLost(verdict)))
    }
  }

  /// Takes over the state of the log; the last segment that is read decides.
  private mutating func take(_ tail: LastSegmentReplay, of segment: SegmentFile, _ row: Int) {
    self.inspectedSegments.append(
      InspectedSegment(
        segment: segment, index: tail.index, source: .inMemory(tail.index.marks), row: row,
        isDetached: tail.isDetached))
    self.knowsState = tail.preludeEnd != nil
    let state = tail.state
    self.inspection.vote = state.vote ?? self.inspection.vote
    self.inspection.purged = state.purged ?? self.inspection.purged
    self.inspection.committed = state.committed ?? self.inspection.committed
    self.inspection.cluster = state.cluster ?? self.inspection.cluster
    self.inspection.last = state.last
  }

  /// The entries between the last one read and the next segment.
  private static func lost(
    behind tail: LastSegmentReplay, before next: SegmentFile?
  ) -> ClosedRange<LogIndex>? {
    guard let last = next?.header.previousLogID?.index, tail.index.next <= last else { return nil }
    return tail.index.next...last
  }

  // MARK: The whole log

  /// Determines which entries of each segment are still part of the log.
  private mutating func arrange() {
    var parts: [DiskIndex.Part] = []
    var limit: LogIndex?
    for found in self.inspectedSegments.reversed() {
      let end = limit.map { min($0, found.index.next) } ?? found.index.next
      if found.index.lowestNext < end, found.index.highest != nil {
        parts.append(
          DiskIndex.Part(
            segment: found.segment, first: found.index.lowestNext, next: end,
            source: found.source))
        self.inspection.segments[found.row].entries =
          found.index.lowestNext...(end.previous ?? 0)
      }
      limit = min(limit ?? found.index.lowestNext, found.index.lowestNext)
      if found.isDetached, let limit { self.breaks.append(limit) }
    }
    self.disk = DiskIndex(parts.reversed())
    self.disk.purge(upTo: self.inspection.purged.nextIndex)
  }

  /// Checks whether the segments fit together and to the identity.
  private mutating func checkWhole(_ first: SegmentHeader?) {
    for (found, next) in zip(self.inspectedSegments, self.inspectedSegments.dropFirst())
    where next.segment.header.number == found.segment.header.number + 1 {
      guard found.index.next != next.segment.header.previousLogID.nextIndex,
        !self.inspection.damage.contains(where: { $0.path == found.segment.path })
      else { continue }
      self.note(StoreDamage(next.segment.path, at: 0, SegmentChain.isDisconnected))
    }
    if let first, !self.knowsState {
      // The purged position is unknown, but the log cannot begin before its first segment.
      self.inspection.purged = first.previousLogID
    } else if let first,
      let corruption = LogRecovery.missing(
        before: first.previousLogID, behind: self.inspection.purged, in: self.layout)
    {
      self.note(corruption)
    }
    guard case .success(let identity?) = self.identity, let cluster = identity.cluster,
      self.inspection.damage.isEmpty, let own = self.inspection.cluster, !cluster.admits(own)
    else { return }
    self.note(
      StoreDamage(
        self.layout.log, "it belongs to cluster \(own), the node to \(cluster)"))
  }

  /// Reads the newest membership entry, if it is in the log and readable.
  private mutating func readMembership() throws(StorageError) {
    let ranges = self.inspection.segments
    for found in self.inspectedSegments.reversed() {
      guard let entries = ranges[found.row].entries else { continue }
      guard let index = found.index.memberships.last(where: { entries.contains($0) }),
        index >= self.inspection.purged.nextIndex
      else { continue }
      do throws(StorageError) {
        let read = LogRead(first: index, last: index, byteLimit: 0)
        let slices = try read.readBack(self.disk.spans(from: index, through: index))
        if let slice = slices.first, let membership = slice.run.membership {
          self.inspection.membership = LoggedMembership(
            logID: slice.lastLogID, membership: membership)
        }
      } catch {
        guard error.kind == .corrupted else { throw error }
        self.note(StoreDamage(error, found.segment.path, losing: index...index))
      }
      return
    }
  }
}
