internal import Raft
internal import RaftCodec
internal import RaftFiles

// Finds space on a disk that is nearly full.
extension LogWriter {
  /// Makes sure that there is space for `size` bytes of records, and for a seal or index and the stripe
  /// behind them.
  ///
  /// Zeros are written ahead and covered by the next sync. A sync of bytes that were written before
  /// is several times cheaper, since the file system has no metadata to write. Large writes only
  /// reserve space; otherwise all their bytes would be written twice. In both cases a full disk is
  /// noticed before any byte of the batch is written.
  mutating func prepare(for size: Int) throws(StorageError) {
    let start = self.encoder.position.offset
    let room = self.tail.room(
      afterBatchOf: start + size - self.encoder.synced.offset,
      rest: self.segmentSize - start - size)
    try self.allocate(
      for: size, through: start + size + min(Self.margin, self.segmentSize / 4) + room)
    try self.clearWay(through: start + size)
  }

  private mutating func allocate(for size: Int, through end: Int) throws(StorageError) {
    let start = self.encoder.position.offset
    guard self.directory.allocation == .prewritten else {
      return try self.prepareToGrow(for: end - start, keeping: size)
    }
    guard end > self.preparedEnd else { return }
    let goal = max(end, min(start + SegmentDirectory.preparedSize, self.segmentSize))
    // From 128 KiB on, reserving is as fast as zeros on ext4 with a journal, and faster without one.
    let isLarge = size >= SegmentDirectory.preparedSize / 4
    try self.withReserve { (writer) throws(FileError) in
      let file = try writer.current.file()
      if isLarge {
        try file.preallocate(to: end, .reserved)
      } else {
        try file.writeZeros(max(start, writer.preparedEnd)..<goal)
      }
    }
    if !isLarge { self.preparedEnd = goal }
    self.reserve.noteFreeSpace(taking: isLarge ? size : goal - start)
  }

  /// Whether a batch of this size begins a new segment.
  func endsSegment(_ size: Int) -> Bool {
    self.encoder.position.offset + size > self.segmentSize || self.isSegmentTooLong
  }

  /// Whether the segment should end since the disk is tight: a purge frees only segments that have ended.
  private var isSegmentTooLong: Bool {
    let (disk, least) = (self.reserve.ledger, 2 * SegmentDirectory.preparedSize)
    guard disk.isTight, disk.slack > least + disk.reserveOfLog else { return false }
    // Most of a low disk's slack may be the room for the next snapshot, which the log must not take.
    let share: Int = disk.isLow ? min(disk.slack / 16, disk.reserveSize / 4) : disk.slack / 16
    // A former spare is longer than its records.
    return (try? self.current.file().size()) ?? 0 > max(least, share)
  }

  /// Whether a purge through this position covers the oldest segment.
  func freesSegment(_ purged: LogID?) -> Bool {
    guard let purged, self.segments.count > 1 else { return false }
    return self.segments[0].highest ?? 0 <= purged.index
  }

  /// If the batch may not fit on the disk, first completes a purge that would free space only
  /// after it: one in the batch, or one that is written but not synced.
  mutating func purgeAhead(of batch: inout LogBatch) throws(StorageError) {
    let purge = batch.independentPurge(after: self.state.last)
    guard self.freesSegment(purge ?? self.state.purged),
      try self.lacksSpace(for: batch.estimatedSize + SegmentDirectory.preparedSize + Self.margin)
    else { return }
    if let purge {
      batch.removePurges(through: purge)
      let size = LogOperation.purge(through: purge).estimatedSize
      if self.encoder.position.offset + size > self.preparedEnd { try self.prepare(for: size) }
      try self.write(LogRecord.purge(through: purge))
    }
    try self.sync()
    try self.reclaim()
    try self.removeSpares()
  }

  func lacksSpace(for byteCount: Int) throws(StorageError) -> Bool {
    try onDisk { () throws(FileError) in try self.reserve.available < byteCount }
  }

  /// Runs a body that needs disk space; if there is none, gives it that of the spares, and then the reserve.
  mutating func withReserve<Value>(
    _ body: (LogWriter) throws(FileError) -> Value
  ) throws(StorageError) -> Value {
    var writer = self
    defer { self.directory = writer.directory }
    return try onDisk { [reserve] () throws(FileError) in
      try reserve.retryingIfFull { () throws(FileError) in
        do throws(FileError) {
          return try body(writer)
        } catch {
          guard error.isLackOfSpace, try writer.directory.removeSpares() else { throw error }
          return try body(writer)
        }
      }
    }
  }

  /// Writes bytes whose space was free when it was checked, but may have been taken since.
  func writeToSegment(_ bytes: [UInt8], at offset: Int) throws(StorageError) {
    let segment = self.current
    try onDisk { () throws(FileError) in
      try self.reserve.retryingIfFull { () throws(FileError) in
        try segment.file().write(bytes, at: offset)
      }
    }
  }

  /// Before a file grows by `byteCount`: removes surplus files if their space is needed.
  ///
  /// - Parameter size: How much of that the records take; the rest is a margin.
  private mutating func prepareToGrow(for byteCount: Int, keeping size: Int) throws(StorageError) {
    if !self.directory.surplus.isEmpty, try self.lacksSpace(for: byteCount + self.reserve.size) {
      try onDisk { () throws(FileError) in try self.directory.removeSurplus() }
    }
    self.reserve.noteFreeSpace(taking: size)
  }

  /// Measures the disk and refills the reserve; if it is tight, frees the spares and says what to purge.
  mutating func checkFreeSpace() throws(StorageError) {
    self.reserve.refill()
    guard self.reserve.ledger.isTight else { return }
    if try onDisk({ () throws(FileError) in try self.directory.removeSpares() }) {
      self.reserve.refill()
    }
    let ended = self.isSegmentTooLong ? self.segments[...] : self.segments.dropLast()
    let target = ended.compactMap(\.highest).max()
    self.reserve.ledger.update { $0.purgeTarget = target }
  }
}
