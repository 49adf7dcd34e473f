internal import Raft
internal import RaftCodec
internal import RaftFiles

/// Chooses where in the last segment to write the parity of its newest records.
///
/// A *stripe* is the parity of consecutive blocks, from which any one lost block can be computed.
/// Full stripes go into the segment's parity file. The newest records belong to a stripe that is
/// still open, and syncing a second file for it would double the cost of each batch. So a copy of
/// the open stripe is written into the segment itself, some blocks after the end of the records.
///
/// Each sync covers the records and a new copy of the stripe. If one block is lost afterwards, it
/// is either part of that copy, or it can be computed from the copy. No write may touch the copy of
/// the last sync, since a power cut during that write would leave the synced records unprotected. A
/// gap keeps the next records away from the copy, and a new copy never overlaps the previous one.
struct TailPlacement: Sendable {
  /// The largest gap between the records and the copy, which bounds a segment's extra space.
  private static let gapMax = 1 << 20

  /// The byte range of the newest synced copy; `nil` until this writer has synced one in the
  /// segment.
  var synced: Range<Int>?
  /// The distance between the end of the records and the copy.
  ///
  /// It leaves room for twice the size of recent batches, and shrinks slowly after a large one.
  private var gap = Stripe.blockSize
  /// The encoded stripe that is written next.
  var buffer = ByteWriter()

  /// Adapts the gap to a batch of `size` bytes, and returns how many bytes the file needs after it.
  ///
  /// `rest` is the space left in the segment after the batch. It bounds the gap, since a larger
  /// batch would begin a new segment.
  mutating func room(afterBatchOf size: Int, rest: Int) -> Int {
    let wanted = min(Self.gapMax, rest + Stripe.blockSize, max(2 * size, self.gap - self.gap / 16))
    self.gap = max(Stripe.blockSize, wanted)
    return self.gap + 5 * Stripe.blockSize + size / 256
  }

  /// Whether records can be written up to `end` without touching the synced copy.
  ///
  /// It is `false` if no copy has been synced yet.
  func admits(_ end: Int) -> Bool { end + RecordHeader.size <= self.synced?.lowerBound ?? 0 }

  /// The byte range for the copy in `buffer`, if the records end at `end`.
  ///
  /// The range begins at a block boundary after the gap, and does not overlap the synced copy.
  func range(after end: Int) -> Range<Int> {
    func range(from offset: Int) -> Range<Int> {
      let start = (offset + Stripe.blockSize - 1) / Stripe.blockSize * Stripe.blockSize
      return start..<start + self.buffer.count
    }
    let near = range(from: end + self.gap)
    guard let synced, synced.overlaps(near) else { return near }
    return range(from: synced.upperBound)
  }
}

extension LogWriter {
  /// Ensures that records can be written up to `end`, by syncing a new copy of the stripe further
  /// on.
  ///
  /// That costs an extra sync for the first batch of a segment, and for a batch that is much larger
  /// than those before it.
  mutating func clearWay(through end: Int) throws(StorageError) {
    guard !self.tail.admits(end) else { return }
    let isFirst = self.tail.synced == nil
    try self.syncWithStripe(after: end)
    if isFirst { try self.pin(self.encoder.synced.offset, isGuarded: true) }
  }

  /// Durably records in the file `SYNCED` that the segment is synced up to `end`.
  mutating func pin(_ end: Int, isGuarded: Bool = false) throws(StorageError) {
    try self.syncedEnd.write(end, salt: self.encoder.salt, isGuarded: isGuarded)
    try self.syncedEnd.sync()
  }

  /// Truncates the segment to give back the space that only the copies of its stripe have needed.
  func trim() throws(StorageError) {
    let size = max(
      self.encoder.position.offset, self.directory.allocation == .asWritten ? 0 : self.segmentSize)
    try onDisk { () throws(FileError) in
      let file = try self.current.file()
      guard try file.size() > size else { return }
      try file.truncate(to: size)
      try file.sync()
    }
  }

  /// Writes a copy of the open stripe after the offset `end`, and syncs it with all written
  /// records.
  mutating func syncWithStripe(after end: Int) throws(StorageError) {
    self.parity.stripe.encode(
      syncedEnd: self.encoder.synced.offset, salt: self.encoder.salt, into: &self.tail.buffer)
    let range = self.tail.range(after: end)
    try self.writeToSegment(self.tail.buffer.bytes, at: range.lowerBound)
    try onDisk { () throws(FileError) in try self.current.file().sync() }
    self.tail.synced = range
    self.preparedEnd = max(self.preparedEnd, range.upperBound)
  }
}

extension ParityFile {
  /// Resumes the parity of a segment whose records end at `end`, and computes the missing stripes.
  ///
  /// If the segment has holes, only blocks from its end on get new stripes. Parity that was
  /// computed over a hole would later undo its repair.
  init(continuing segment: SegmentFile, through end: Int, hasHoles: Bool) throws(StorageError) {
    self.init(of: segment.path, segment.fileSystem)
    _ = self.read(through: end)
    if hasHoles { self.stripe = StripeEncoder(start: end - end % Stripe.blockSize) }
    while case let offset = self.stripe.end, offset < end {
      self.stripe.append(
        try onDisk { () throws(FileError) in
          try segment.file().read(exactly: min(Self.stripeSize, end - offset), at: offset)
        })
      try self.cut()
    }
  }
}
