package import Raft
internal import RaftCodec
internal import RaftConcurrency

extension FileLogStore: RepairableLogStore {
  package func allowRepairs(reportingTo report: @escaping @Sendable (CorruptionFinding) -> Void) {
    self.shared.withLock { $0.repairs.report = report }
    self.directory.corrections.allow { report(.corrected($0)) }
    self.scrubber?.allowRepairs { [weak self] subject, error, isNew in
      guard let self else { return }
      switch subject {
      case .snapshot(_, let last): if isNew { self.report(.snapshot(last, error)) }
      case .segment(let number):
        // Later rounds retry a repair for which the disk had no space.
        let repairs = self.repairs
        guard repairs.unrepairable[number] == nil else { return }
        self.mend(isNew || repairs.segments[number] == nil ? [number] : [])
      }
    }
  }

  package var gaps: [LogGap] { self.shared.withLock { $0.repairs.gaps } }

  package var bounds: (purged: LogID?, last: LogID?) {
    self.shared.withLock { ($0.queue.cache.purged, $0.queue.cache.last) }
  }

  package func repair(with entries: [EntrySlice]) async throws(StorageError) {
    self.shared.withLock { $0.repairs.supply(entries) }
    if let error = await self.mend([]).wait() { throw error }
  }

  /// Queues a job that examines these segments, and makes every repair that needs no further
  /// entries.
  ///
  /// The job runs on the writer's thread after the waiting writes. The promise gets its error, or
  /// `nil`.
  @discardableResult
  func mend(_ suspects: [UInt64]) -> Promise<StorageError?> {
    let result = Promise<StorageError?>()
    let job: WorkerThread.Job = {
      do throws(StorageError) {
        for number in suspects { try self.examine(number) }
        var examined: Set<UInt64> = []
        while try !self.settle(&examined) {}
        result.fulfill(nil)
      } catch {
        if error.kind == .io { try? self.withWriter { (_) throws(StorageError) in throw error } }
        result.fulfill(error)
      }
    }
    do throws(StorageError) {
      try self.shared.withLock { (shared) throws(StorageError) in
        try shared.queue.requireWritable()
        shared.jobs.append(job)
      }
      self.wakeWriter()
    } catch {
      result.fulfill(error)
    }
    return result
  }

  var repairs: LogRepairs { self.shared.withLock { $0.repairs } }

  func report(_ finding: CorruptionFinding) { self.repairs.report?(finding) }

  var reportCorrection: SegmentSurvey.Report { { self.report(.corrected($1)) } }

  // MARK: The writer's thread

  /// Runs the body with the writer; its failure is final.
  private func withWriter<Value>(_ body: (inout LogWriter) throws(StorageError) -> Value)
    throws(StorageError) -> Value
  {
    var value: Value?
    Self.attempt(self.shared, self.writer) { (writer) throws(StorageError) in
      value = try body(&writer)
    }
    if let value { return value }
    try self.shared.withLock { (shared) throws(StorageError) in try shared.queue.requireWritable() }
    throw .storeClosed
  }

  /// Reads a whole segment, and notes its holes and gaps.
  private func examine(_ number: UInt64) throws(StorageError) {
    let writer = try self.withWriter { $0 }
    guard let (file, next, end) = writer.segment(number) else { return }
    do throws(StorageError) {
      var index = writer.currentIndex.index
      var source = DiskIndex.Source.current
      if let next {
        (index, source) = try GapReplay.index(of: file, before: next, report: self.reportCorrection)
      }
      let survey = SegmentSurvey(segment: file, end: end, report: self.reportCorrection)
      let (holes, lost) = try survey.losses(of: index)
      try survey.restoreHeader(holes: holes)
      let error = StorageError.unreadable(file.path, at: holes.map(\.range.lowerBound))
      let new: [LogGap] = self.shared.withLock { shared in
        let live = shared.disk.setSource(source, of: file)
        let new = shared.repairs.add(
          lost.within(from: live.lowerBound, upTo: live.upperBound), cache: shared.queue.cache)
        let needsPeer = !new.isEmpty || shared.repairs.segments[number]?.needsPeer == true
        shared.repairs.segments[number] =
          holes.isEmpty
          ? nil : .init(holes: holes, index: index, error: error, needsPeer: needsPeer)
        return new
      }
      if holes.isEmpty { self.scrubber?.forget(number) }
      for gap in new { self.report(.gap(gap.error(error))) }
    } catch {
      guard error.kind == .corrupted else { throw error }
      self.giveUp(number, error)
    }
  }

  /// Marks a segment as unrepairable, and reports that once.
  private func giveUp(_ number: UInt64, _ error: StorageError) {
    let known = self.shared.withLock { $0.repairs.unrepairable.updateValue(error, forKey: number) }
    if known == nil { self.report(.unrepairable(error)) }
  }

  /// Takes the next step towards an intact log.
  ///
  /// - Returns: `true` if no step is left, because the log is intact or waits for entries from
  ///   peers.
  private func settle(_ examined: inout Set<UInt64>) throws(StorageError) -> Bool {
    let writer = try self.withWriter { $0 }
    try self.restoreRecords(of: writer)
    let first = writer.state.purged.nextIndex
    let (repairs, disk) = self.shared.withLock { ($0.repairs, $0.disk) }
    guard repairs.gaps.isEmpty else { return true }
    if let error = repairs.unrepairable.values.first { throw error }
    var suspect = writer.currentIndex.segment.header.number
    do throws(StorageError) {
      guard !repairs.segments.isEmpty else {
        if writer.isIndexPartial { try self.completeIndex(of: writer) }
        self.shared.withLock { $0.repairs.supplied = [] }
        return true
      }
      let last = writer.state.last?.index ?? 0
      let spans = disk.spans(from: first, through: last)
      guard spans.last?.last.next ?? first == writer.state.last.nextIndex else {
        // A truncation or purge has arrived since the last batch.
        guard let batch = self.shared.withLock({ $0.queue.takeBatch() }) else { throw .storeClosed }
        Self.commit(batch, self.shared, self.writer, tailSize: self.configuration.tailSize)
        return false
      }
      try self.rewrite(writer, spans) { (next) throws(StorageError) in
        let spans = disk.spans(from: next, through: last)
        suspect = spans[0].segment.header.number
        let read = LogRead(first: next, last: last, byteLimit: 1 << 20, skipsHoles: true)
        return try repairs.read(read, spans)
      }
    } catch {
      guard error.kind == .corrupted else { throw error }
      if examined.insert(suspect).inserted {
        try self.examine(suspect)
      } else {
        self.giveUp(suspect, error)
      }
    }
    return false
  }

  /// Writes the original records over holes, and forgets the segments that are now intact or gone.
  private func restoreRecords(of writer: LogWriter) throws(StorageError) {
    let repairs = self.repairs
    for (number, segment) in repairs.segments {
      var rest: [Hole] = []
      for hole in segment.holes {
        guard let file = writer.segment(number)?.file else { break }
        if let body = repairs.body(of: hole, in: segment) {
          try file.overwrite(body, at: hole.range.lowerBound + RecordHeader.size)
        } else {
          rest.append(hole)
        }
      }
      self.shared.withLock { $0.repairs.segments[number]?.holes = rest }
      guard rest.isEmpty else { continue }
      self.shared.withLock { $0.repairs.segments[number] = nil }
      self.scrubber?.forget(number)
      if !segment.needsPeer { self.report(.corrected(segment.error)) }
    }
    let unrepairable = repairs.unrepairable.filter { writer.segment($0.key) != nil }
    self.shared.withLock { $0.repairs.unrepairable = unrepairable }
  }

  /// Reads the last segment again, for the memberships and timestamps of its former gaps.
  private func completeIndex(of writer: LogWriter) throws(StorageError) {
    let index = try writer.currentIndex.segment.buildIndex(through: writer.encoder.position)
    try self.withWriter {
      $0.index = index
      $0.isIndexPartial = false
    }
  }

  /// Replaces the log by an intact copy of its entries, for holes that cannot be repaired in place.
  private func rewrite(
    _ writer: LogWriter, _ spans: [DiskIndex.Span],
    reading read: (LogIndex) throws(StorageError) -> [EntrySlice]
  ) throws(StorageError) {
    guard try self.withWriter({ (log) throws(StorageError) in try log.makeSpace(toCopy: spans) })
    else {
      throw StorageError(
        .full, "the disk of \(self.directory.layout.root) has no space for a copy of the log")
    }
    try writer.writeReplacement(reading: read)
    try self.withWriter { (writer) throws(StorageError) in
      var disk = try writer.adoptReplacement(in: self.directory.segments(self.configuration))
      self.shared.withLock { shared in
        // Applies the truncations and purges that have arrived during the copy.
        disk.truncate(from: shared.disk.next)
        disk.purge(upTo: shared.queue.cache.purged.nextIndex)
        swap(&shared.disk, &disk)
      }
    }
  }
}
