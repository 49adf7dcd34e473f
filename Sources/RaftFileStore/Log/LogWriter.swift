internal import Raft
internal import RaftCodec
internal import RaftFiles

/// Writes the log; used only on the log's thread.
///
/// After an error it must not be used again: which of the last bytes reached the disk is unknown.
struct LogWriter: Sendable {
  /// A segment of the log.
  struct Segment: Sendable {
    var file: SegmentFile
    /// The largest index ever written to it, truncated or not.
    var highest: LogIndex?
  }

  /// The writes that a commit has made durable.
  struct CommitResult: Sendable {
    /// A segment that was completed.
    struct Seal: Sendable {
      let segment: SegmentFile
      let indexOffset: Int
    }

    /// The segment with the entries.
    let segment: SegmentFile
    /// The segments that were completed before.
    var seals: [Seal] = []
    /// The marks of the segment, if they have changed.
    var marks: SegmentMarks?
  }

  /// How many bytes are written to the file at once; one sync covers any number of such writes.
  ///
  /// Small enough that the encoded bytes are still in the processor's cache when the system copies
  /// them.
  private static let bufferSize = 1 << 18

  /// The least number of bytes for which the device is asked to begin writing before the sync; for
  /// fewer, the call costs more than it saves.
  private static let aheadSize = 1 << 20

  /// How often writes that arrived during a batch join it before the sync, and up to how many
  /// bytes; so one sync serves many writers, and the first one waits only a little longer.
  private static let joinCountMax = 4
  private static let joinSizeMax = 4 << 20

  /// Space for the last record of a log: an index or a seal.
  static let margin = 1 << 14

  /// After how many bytes the vote is repeated, with a batch and with a seal.
  private static let voteInterval = (batch: 1 << 16, seal: 1 << 10)

  var directory: SegmentDirectory
  let reserve: DiskReserve
  let segmentSize: Int
  private(set) var identity: DirectoryIdentity
  private(set) var state: LogState
  var encoder: SegmentEncoder
  /// All segments, in order; the last one is being written.
  private(set) var segments: [Segment]
  /// The index of the last segment's records.
  var index: SegmentIndex
  /// Whether the index may lack memberships of gaps; the segment is not completed meanwhile.
  var isIndexPartial: Bool
  /// Whether a rewritten log has taken the place of these segments, so that the store removes them itself.
  var isReplaced: Bool = false
  /// Where the vote was last repeated, so that it is known after a hole; `nil` if it never is.
  private var voteOffset: Int?
  var syncedEnd: SyncedEnd
  /// The stripes of the last segment.
  var parity: ParityFile
  var tail = TailPlacement()
  /// The marks that the entry index has.
  private var knownMarks: SegmentMarks
  /// Where the prelude of the last segment ends.
  private var preludeEnd: Int
  /// All bytes of the last segment before this offset have been written once.
  var preparedEnd: Int
  /// All bytes before this offset are synced, or the device was asked to write them.
  private var aheadEnd: Int
  /// Encoded records that are not yet in the file; they end at the encoder's position.
  var buffer = ByteWriter(reserving: Self.bufferSize)
  /// Whether the last record is a seal.
  private var isSealed: Bool

  /// Continues where recovery ended.
  init(
    _ recovered: RecoveredLog, segmentSize: Int, reserve: DiskReserve, repeatsVote: Bool = false
  ) throws(StorageError) {
    self.directory = recovered.directory
    self.reserve = reserve
    self.segmentSize = segmentSize
    self.identity = recovered.identity
    self.state = recovered.state
    self.encoder = recovered.encoder
    self.segments = recovered.segments
    self.index = recovered.lastIndex
    self.isIndexPartial = recovered.suspects.contains {
      $0 == recovered.segments.last?.file.header.number
    }
    self.voteOffset = repeatsVote ? recovered.preludeEnd : nil
    self.syncedEnd = SyncedEnd(in: self.directory.layout, self.directory.fileSystem)
    self.parity = try ParityFile(
      continuing: self.segments[self.segments.count - 1].file,
      through: self.encoder.position.offset, hasHoles: self.isIndexPartial)
    self.knownMarks = recovered.lastIndex.marks
    self.preludeEnd = recovered.preludeEnd
    self.preparedEnd = recovered.encoder.position.offset
    self.aheadEnd = self.preparedEnd
    self.isSealed = recovered.isSealed
    // The stripes that the former process has left behind the records will be overwritten.
    try self.pin(self.encoder.synced.offset)
    try self.checkFreeSpace()
    guard self.identity.isShared, self.encoder.position.offset == self.preludeEnd else { return }
    // A host may have no group for a long time, and its header needs a stripe too.
    do { try self.prepare(for: 0) } catch { if error.kind != .full { throw error } }
  }

  var current: SegmentFile { self.segments[self.segments.count - 1].file }

  /// Writes a batch and makes it durable; returns where its entries are.
  ///
  /// If the segment has not enough room, the batch begins a new one.
  ///
  /// - Parameter more: Takes the writes that have arrived meanwhile if they have at most `sizeMax`
  ///   bytes; they become durable with the batch.
  mutating func commit(
    _ batch: inout LogBatch, joinedBy more: (_ sizeMax: Int) -> LogBatch?
  ) throws(StorageError) -> CommitResult {
    try self.purgeAhead(of: &batch)
    var seals: [CommitResult.Seal] = []
    let start = self.encoder.position.offset
    let size = batch.estimatedSize
    if start > self.preludeEnd, self.endsSegment(size), !self.isIndexPartial {
      seals.append(try self.beginSegment())
    }
    try self.prepare(for: size)
    var written = CommitResult(segment: self.current, seals: seals)
    try self.write(batch)
    let end = min(self.segmentSize, self.encoder.position.offset + Self.joinSizeMax)
    for _ in 0..<Self.joinCountMax {
      guard var next = more(end - self.encoder.position.offset) else { break }
      batch.completion = next.completion ?? batch.completion
      try self.purgeAhead(of: &next)
      try self.prepare(for: next.estimatedSize)
      try self.write(next)
    }
    try self.sync()
    try self.recordEnd()
    if self.knownMarks != self.index.marks {
      self.knownMarks = self.index.marks
      written.marks = self.knownMarks
    }
    return written
  }

  /// Writes records of groups and makes them durable; returns their segment and their ranges in it.
  mutating func commit(_ records: [GroupRecord], estimatedSize size: Int) throws(StorageError)
    -> (segment: SegmentFile, ranges: [Range<Int>])
  {
    let start = self.encoder.position.offset
    if start > self.preludeEnd, self.endsSegment(size) { _ = try self.beginSegment() }
    try self.prepare(for: size)
    var ranges: [Range<Int>] = []
    for (group, record) in records {
      let start = self.encoder.position.offset
      try self.write(record, of: group)
      ranges.append(start..<self.encoder.position.offset)
    }
    try self.sync()
    try self.recordEnd()
    if self.reserve.ledger.isTight { try self.checkFreeSpace() }
    return (self.current, ranges)
  }

  /// Begins a new segment if the current one has records, and the disk has room for that.
  mutating func endSegmentForErasure() throws(StorageError) -> CommitResult? {
    guard self.encoder.position.offset > self.preludeEnd, !self.isIndexPartial,
      !self.reserve.ledger.isLow
    else {
      return nil
    }
    let seal: CommitResult.Seal = try self.beginSegment()
    try self.prepare(for: 0)
    try self.recordEnd()
    return CommitResult(segment: self.current, seals: [seal])
  }

  /// Removes surplus files while the log is idle.
  mutating func removeSurplus(while isIdle: () -> Bool) throws(StorageError) {
    while !self.directory.surplus.isEmpty, isIdle() {
      try onDisk { () throws(FileError) in try self.directory.removeSurplus(countMax: 1) }
    }
  }

  /// Removes the files of all former segments.
  mutating func removeSpares() throws(StorageError) {
    try onDisk { () throws(FileError) in _ = try self.directory.removeSpares() }
  }

  /// Appends the commit mark of a batch without other writes, and a seal; neither is synced.
  mutating func seal(after marks: LogBatch? = nil) throws(StorageError) {
    if let marks { try self.write(marks) }
    guard !self.isSealed else { return }
    try self.repeatVote(after: Self.voteInterval.seal)
    try self.write(.seal)
    try self.flush()
    self.isSealed = true
  }

  /// Appends a seal, syncs it, and closes the files.
  mutating func close() throws(StorageError) {
    defer { for segment in self.segments { segment.file.release() } }
    defer { self.syncedEnd.close() }
    // Until the next start, another program could take what is free.
    defer { self.reserve.refill(isLast: true) }
    try self.removeSurplus { true }
    // The loss of the seal is none.
    let end = self.encoder.synced.offset
    if !self.isSealed {
      try self.seal()
      try self.sync()
    }
    // A start replaces a segment without writes, which its parity would then contradict.
    guard self.tail.synced != nil, self.encoder.position.offset > self.preludeEnd else { return }
    try self.parity.cut(isLast: true)
    try self.pin(end)
    try self.trim()
  }

  /// The segment that is being written, with the index of its records.
  var currentIndex: (segment: SegmentFile, index: SegmentIndex) { (self.current, self.index) }

  /// Removes the oldest segments from the log while all their entries are durably purged.
  mutating func reclaim() throws(StorageError) {
    var gone: [SegmentFile] = []
    while self.freesSegment(self.state.purged) { gone.append(self.segments.removeFirst().file) }
    try self.discard(&gone)
    if self.reserve.ledger.isTight { try self.checkFreeSpace() }
  }

  /// Removes the oldest segment of a shared log, which no group needs any more.
  mutating func removeOldest() throws(StorageError) {
    var gone = [self.segments.removeFirst().file]
    try self.discard(&gone)
  }

  private mutating func discard(_ gone: inout [SegmentFile]) throws(StorageError) {
    guard !gone.isEmpty else { return }
    let directory = self.directory
    self.directory = try onDisk { () throws(FileError) in
      var directory = directory
      try directory.reclaim(&gone)
      return directory
    }
  }

  /// Completes the segment with its index and begins the next one, whose header states its end.
  mutating func beginSegment() throws(StorageError) -> CommitResult.Seal {
    let indexOffset = self.encoder.position.offset
    try self.write(.index(self.index))
    try self.sync()
    try self.parity.cut(isLast: true)
    let seal = CommitResult.Seal(segment: self.current, indexOffset: indexOffset)
    let number = self.current.header.number + 1
    // A log that is never idle also gets rid of surplus files.
    try onDisk { () throws(FileError) in try self.directory.removeSurplus(countMax: 1) }
    let (directory, made) = try self.withReserve { (writer) throws(FileError) in
      var directory = writer.directory
      let made = try directory.make(
        number, state: writer.state, previousEnd: writer.encoder.position,
        previousIndexOffset: indexOffset)
      return (directory, made)
    }
    self.directory = directory
    try self.trim()
    self.current.release()
    self.segments.append(Segment(file: made.file))
    self.encoder = made.encoder
    self.parity = ParityFile(of: made.file.path, self.directory.fileSystem)
    self.parity.stripe.append(made.prelude)
    self.tail.synced = nil
    self.index = SegmentIndex(continuing: self.state.last)
    self.knownMarks = SegmentMarks()
    self.preludeEnd = made.encoder.position.offset
    self.aheadEnd = self.preludeEnd
    if self.voteOffset != nil { self.voteOffset = self.preludeEnd }
    self.preparedEnd = made.preparedEnd
    self.isSealed = true
    return seal
  }

  /// Encodes the records of a batch, and then its newest commit mark.
  private mutating func write(_ batch: LogBatch) throws(StorageError) {
    var mark: LogOperation?
    for operation in batch.operations {
      try self.admit(operation)
      if case .note = operation { mark = operation } else { try self.write(operation.record) }
    }
    if let mark { try self.write(mark.record) }
    try self.repeatVote(after: Self.voteInterval.batch)
  }

  private mutating func repeatVote(after interval: Int) throws(StorageError) {
    guard let last = self.voteOffset, self.encoder.position.offset - last >= interval,
      let vote = self.state.vote
    else { return }
    // Without its purge, the segments that were removed would seem to be missing.
    if let purged = self.state.purged { try self.write(LogRecord.purge(through: purged)) }
    try self.write(LogRecord.vote(vote))
    self.voteOffset = self.encoder.position.offset
  }

  /// Rejects a cluster other than the one of the log.
  private func admit(_ operation: LogOperation) throws(StorageError) {
    guard case .adopt(let cluster) = operation, let own = self.state.cluster,
      !own.admits(cluster)
    else { return }
    throw StorageError(
      .foreign,
      "the data in \(self.directory.layout.root) belongs to cluster \(own): give the node a "
        + "new directory to let it join cluster \(cluster)")
  }

  /// Encodes one record.
  mutating func write(_ record: LogRecord, of group: UInt64 = 0) throws(StorageError) {
    let start = self.encoder.position.offset
    self.encoder.encode(record, group: group, into: &self.buffer)
    if group == 0 {
      self.state.apply(record)
      self.index.apply(record, at: start)
    }
    if group == 0, case .entries(let block) = record {
      let segment = self.segments.count - 1
      self.segments[segment].highest = max(
        self.segments[segment].highest ?? 0, block.run.last)
    }
    self.isSealed = false
    if self.buffer.count >= Self.bufferSize { try self.flush(.ahead) }
  }

  private enum FlushMode {
    /// The sync comes next.
    case last
    /// More records follow before the sync: the device may begin to write.
    case ahead
  }

  /// Writes the encoded records to the file.
  private mutating func flush(_ flushing: FlushMode = .last) throws(StorageError) {
    guard self.buffer.count > 0 else { return }
    let end = self.encoder.position.offset
    try self.clearWay(through: end)
    self.parity.stripe.append(self.buffer.bytes)
    try self.writeToSegment(self.buffer.bytes, at: end - self.buffer.count)
    if flushing == .ahead, end - self.aheadEnd >= Self.aheadSize {
      try onDisk { () throws(FileError) in try self.current.file().beginWriting(self.aheadEnd..<end)
      }
    }
    if end - self.aheadEnd >= Self.aheadSize { self.aheadEnd = end }
    if self.buffer.count > 4 << 20 { self.buffer = ByteWriter() } else { self.buffer.removeAll() }
  }

  mutating func sync() throws(StorageError) {
    try self.flush()
    try self.syncWithStripe(after: self.encoder.position.offset)
    // The sync of a file without a name succeeds, but makes nothing durable.
    if let error = self.lostSegment { throw error }
    self.encoder.noteSynced(through: self.encoder.position)
    self.aheadEnd = self.encoder.position.offset
    try self.parity.cut()
  }

  /// Notes the synced end, and writes a new cluster or segment number to the identity file.
  private mutating func recordEnd() throws(StorageError) {
    try self.syncedEnd.write(self.encoder.synced.offset, salt: self.encoder.salt, isGuarded: true)
    let newest = self.current.header.number
    guard self.identity.cluster != self.state.cluster || self.identity.newestSegment != newest
    else { return }
    self.identity.cluster = self.state.cluster
    self.identity.newestSegment = newest
    try self.withReserve { (writer) throws(FileError) in
      try writer.directory.fileSystem.replaceFile(
        at: writer.directory.layout.identity, with: writer.identity.encoded)
    }
  }
}

extension SegmentIndex {
  /// Applies a record that begins at this offset.
  fileprivate mutating func apply(_ record: LogRecord, at offset: Int) {
    switch record {
    case .entries(let block): self.append(block.run, at: offset)
    case .truncate(let last): self.truncate(after: last)
    case .purge(let logID): self.purge(through: logID)
    case .vote, .commitWatermark, .snapshotInstalled, .seal, .cluster, .index, .replica: break
    }
  }
}
