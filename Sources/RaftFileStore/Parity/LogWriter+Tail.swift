internal import Raft
internal import RaftCodec
internal import RaftFiles

/// Where the open stripe of the last segment is written, some blocks behind its records.
///
/// Each sync covers the records and a new copy of that stripe. So if one block is lost afterwards, it is
/// either that copy, or it can be computed from the copy. A write never touches the copy of the last sync.
struct TailPlacement: Sendable {
  /// The longest distance from the records, which bounds the extra space of a segment.
  private static let gapMax = 1 << 20

  /// The newest copy that is synced; `nil` before the writer's first in this segment.
  var synced: Range<Int>?
  /// The distance from the records, which leaves room for twice the size of recent batches.
  private var gap = Stripe.blockSize
  var buffer = ByteWriter()

  /// Notes the size of a batch; returns how many bytes the file needs behind it.
  ///
  /// - Parameter rest: What is left of the segment behind it; a larger batch begins the next one.
  mutating func room(behindBatchOf size: Int, rest: Int) -> Int {
    let wanted = min(Self.gapMax, rest + Stripe.blockSize, max(2 * size, self.gap - self.gap / 16))
    self.gap = max(Stripe.blockSize, wanted)
    return self.gap + 5 * Stripe.blockSize + size / 256
  }

  /// Whether records up to this offset leave the synced copy alone.
  func admits(_ end: Int) -> Bool { end + RecordHeader.size <= self.synced?.lowerBound ?? 0 }

  /// The place for the copy in the buffer.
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
  /// Moves the synced stripe out of the way of records that will end here.
  ///
  /// That costs a sync for the first batch of a segment, and for one much larger than those before it.
  mutating func clearWay(through end: Int) throws(StorageError) {
    guard !self.tail.admits(end) else { return }
    let isFirst = self.tail.synced == nil
    try self.syncWithStripe(after: end)
    if isFirst { try self.pin(self.encoder.synced.offset, isGuarded: true) }
  }

  /// Makes the file `SYNCED` state this end durably.
  mutating func pin(_ end: Int, isGuarded: Bool = false) throws(StorageError) {
    try self.syncedEnd.write(end, salt: self.encoder.salt, isGuarded: isGuarded)
    try self.syncedEnd.sync()
  }

  /// Gives back the space that only the stripes behind the records have needed.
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

  /// Syncs what was written, together with its stripe.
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
  /// Continues the stripes of a segment whose records end here.
  ///
  /// - Parameter hasHoles: If so, only later blocks get stripes, which would otherwise undo a repair.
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
