internal import Raft
internal import RaftCodec
internal import RaftCollections
internal import RaftConcurrency

// A corrupt record of a shared log stays until its segment is removed. It stops mattering once its
// entries are written again, and its group is restated.
extension SharedLog {
  /// Whether a record with a corrupt body is a listed gap, or no longer matters.
  func isKnown(_ header: RecordHeader, in segment: UInt64) -> Bool {
    let location = GroupIndex.Location(header, in: segment)
    guard let index = self.state.withLock({ $0.groups[header.group]?.index }) else {
      return header.group != 0 && (try? header.kind()) != .replica
    }
    if index.lost[location] != nil { return true }
    guard let anchor = index.anchor, (segment, header.offset) < (anchor.segment, anchor.offset)
    else { return false }
    return !index.runs.contains { $1.location == location }
  }

  func noteCorrection(_ group: UInt64, _ error: StorageError) {
    guard let log = self.state.withLock({ $0.groups[group] }) else { return self.note(error) }
    log.note(.corrected(error))
  }

  private func note(_ error: StorageError) {
    let report = self.state.withLock { state in
      if state.report == nil { state.findings = state.findings.suffix(15) + [error] }
      return state.report
    }
    report?(error)
  }

  // MARK: The writer's thread

  /// Writes those of the entries that are in gaps, and restates their group.
  func fill(_ log: GroupLog, _ entries: [EntrySlice], _ writer: inout LogWriter)
    throws(StorageError)
  {
    guard !log.index.lost.isEmpty, self.state.withLock({ $0.groups[log.group] === log })
    else { return }
    var (batch, gaps) = (Batch(), log.index.lostRuns.map(\.gap))
    for write in gaps.fill(with: entries).map(LogOperation.entries) {
      batch.add(write.record, of: log, size: write.estimatedSize)
    }
    guard gaps.isEmpty || !batch.records.isEmpty else { return }
    batch.add(log.index.checkpointRecord, of: log)
    try self.commit(batch, with: &writer)
    self.state.withLock { _ in log.index.pruneLost() }
  }

  /// Reads a whole segment, and states at the end of the log what its holes held.
  ///
  /// - Parameter movesGaps: Whether known gaps are stated again too, so that the segment can go.
  /// - Returns: Whether a start can read past the holes.
  @discardableResult
  func examine(_ number: UInt64, _ writer: inout LogWriter, movesGaps: Bool = false)
    throws(StorageError) -> Bool
  {
    guard let (file, _, end) = writer.segment(number) else { return true }
    var holes: [Hole] = []
    var isReadable = true
    do throws(StorageError) {
      let survey = SegmentSurvey(segment: file, end: end) { group, error in
        self.state.withLock { $0.scrubber }?.forget(number)
        self.noteCorrection(group, error)
      }
      try survey.run { if case .hole(let hole) = $0 { holes.append(hole) } }
      try survey.restoreHeader(holes: holes)
    } catch {
      guard error.kind == .corrupted else { throw error }
      self.note(error)
      isReadable = false
    }
    for hole in holes where hole.header?.group ?? 0 == 0 {
      let found = StorageError.unreadable(file.path, at: [hole.range.lowerBound]).message
      self.note(
        StorageError(
          .corrupted, "\(found); do not restart this server until it has removed that file"))
      isReadable = false
    }
    var (batch, findings) = (Batch(), [(GroupLog, CorruptionFinding)]())
    for log in self.state.withLock({ Array($0.groups.values) }) where log.index.corruption == nil {
      var needsRestating = false
      for hole in holes where hole.header?.group ?? log.group == log.group {
        let isKnown = hole.header.map { self.isKnown($0, in: number) }
        guard movesGaps || isKnown != true else { continue }
        let error = StorageError.unreadable(file.path, at: [hole.range.lowerBound])
        let runs: [GroupIndex.Run] = log.index.runs.compactMap {
          $1.location.segment == number && hole.range.contains($1.location.offset) ? $1 : nil
        }
        for run in runs {
          let known = log.index.lost[run.location]
          let location = try writer.write(run.gap, of: log.group)
          self.state.withLock { _ in log.index.add(run.gap, at: location, known ?? error) }
          if known == nil { findings.append((log, .gap(run.gap.error(error)))) }
        }
        if runs.isEmpty, isKnown == false { findings.append((log, .corrected(error))) }
        if !runs.isEmpty || isKnown == false { needsRestating = true }
      }
      guard needsRestating else { continue }
      self.state.withLock { _ in log.index.pruneLost() }
      batch.add(log.index.checkpointRecord, of: log)
    }
    guard !batch.records.isEmpty else { return isReadable }
    // Records that share a sync with a gap would be cut off with it, as a torn write.
    try writer.sync()
    try self.commit(batch, with: &writer)
    for (log, finding) in findings { log.note(finding) }
    return isReadable
  }
}

extension LogWriter {
  /// Encodes a corrupt record from which a start learns the log IDs of a gap.
  fileprivate mutating func write(_ gap: LogGap, of group: UInt64) throws(StorageError)
    -> GroupIndex.Location
  {
    let slice = EntrySlice(EntryChunk(emptyPayloads: gap.run))
    try self.prepare(for: LogOperation.entries(slice).estimatedSize)
    let start = self.encoder.position.offset
    self.encoder.encode(lost: EntryBlock(slice), group: group, into: &self.buffer)
    return GroupIndex.Location(
      segment: self.currentIndex.segment.header.number, offset: start,
      size: self.encoder.position.offset - start)
  }
}

extension GroupIndex.Location {
  init(_ header: RecordHeader, in segment: UInt64) {
    self.init(segment: segment, offset: header.offset, size: header.recordLength)
  }
}
