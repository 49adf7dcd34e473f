internal import Raft
internal import RaftCodec
internal import RaftFiles

/// The directory of the log's segments: creates new ones, and removes or reuses old ones.
///
/// A new segment is written under another name, with its header and the log's state, and renamed
/// when both are synced. So a file with the name of a segment has a complete beginning, or is
/// corrupt. Every segment repeats the state, so earlier ones can be removed when their entries are
/// purged.
///
/// Purged segments are kept as *spares* under other names. A new segment overwrites a spare, which
/// is cheaper for the file system than a new file. Old records in a spare have another salt and
/// smaller sequences, so they are never taken for records of the new segment. Further purged
/// segments are *surplus* and are removed while the log is idle: to remove a large file can take as
/// long as hundreds of syncs.
struct SegmentDirectory: Sendable {
  /// A new segment.
  struct NewSegment {
    let file: SegmentFile
    let encoder: SegmentEncoder
    /// The bytes before the encoder's position.
    let prelude: [UInt8]
    /// All bytes before this offset have been written once.
    let preparedEnd: Int
  }

  /// How many bytes of zeros are written ahead of the records.
  static let preparedSize = 1 << 19
  /// How many spares are kept; between two snapshots a log may need them all.
  static let spareCountMax = 16

  let layout: DirectoryLayout
  let fileSystem: any FileSystem
  let node: NodeID
  let incarnation: Incarnation
  let allocation: SegmentAllocation
  let segmentSize: Int
  /// The paths of the spares.
  private(set) var spares: [String] = []
  /// The paths of former segments to be removed.
  var surplus: [String] = []
  var spareLimit = Self.spareCountMax

  /// Creates the segment with this number, in place of an existing one, and makes it durable with
  /// its name.
  ///
  /// - Parameters:
  ///   - number: The segment's number.
  ///   - state: The state of the log before the segment.
  ///   - previousEnd: Where the segment before it ends, all of it synced; `nil` for the first one.
  ///   - previousIndexOffset: Where the index of the segment before it begins, if it has one.
  mutating func make(
    _ number: UInt64, state: LogState, previousEnd: SegmentPosition?, previousIndexOffset: Int?
  ) throws(FileError) -> NewSegment {
    let header = SegmentHeader(
      node: self.node, incarnation: self.incarnation, cluster: state.cluster, number: number,
      salt: .random(in: .min ... .max), previousLogID: state.last, previousEnd: previousEnd,
      previousIndexOffset: previousIndexOffset)
    var encoder = SegmentEncoder(header)
    let prelude = Self.prelude(header, state: state, &encoder)
    let path = self.layout.segment(number)
    let spare = self.spares.popLast()
    let source = spare ?? DirectoryLayout.unfinished(path)
    let file = try self.fileSystem.open(source, .createIfMissing)
    if spare == nil { try file.truncate(to: 0) }
    try file.write(prelude, at: 0)
    var preparedEnd = prelude.count
    if spare != nil {
      preparedEnd = max(preparedEnd, try file.size())
    } else if self.allocation == .prewritten {
      preparedEnd = max(preparedEnd, min(self.segmentSize, preparedEnd + Self.preparedSize))
      try file.writeZeros(prelude.count..<preparedEnd)
    }
    try file.sync()
    try self.fileSystem.rename(source, to: path)
    try self.fileSystem.syncDirectory(self.layout.log)
    encoder.noteSynced(through: encoder.position)
    return NewSegment(
      file: SegmentFile(header, file: file, path: path, fileSystem: self.fileSystem),
      encoder: encoder, prelude: prelude, preparedEnd: preparedEnd)
  }

  /// Removes segments from the log, durably.
  ///
  /// A spare is overwritten only after the directory is synced: before, a power cut could restore
  /// its former name. A segment that is still being read is removed instead of kept. If only some
  /// of the renames become durable, the gap lies before the first segment that is needed.
  mutating func reclaim(_ segments: inout [SegmentFile]) throws(FileError) {
    for index in segments.indices {
      let path = segments[index].path
      try ParityFile(of: path, self.fileSystem).remove()
      // A reader keeps the file open, and its bytes must not change.
      guard isKnownUniquelyReferenced(&segments[index]) else {
        try self.unlessGone { () throws(FileError) in try self.fileSystem.remove(path) }
        continue
      }
      let spare = self.layout.spare(segments[index].header.number)
      try self.unlessGone { () throws(FileError) in try self.fileSystem.rename(path, to: spare) }
      if self.allocation == .prewritten, self.spares.count < self.spareLimit {
        self.spares.append(spare)
      } else {
        self.surplus.append(spare)
      }
    }
    try self.fileSystem.syncDirectory(self.layout.log)
  }

  /// Removes up to `countMax` surplus files.
  mutating func removeSurplus(countMax: Int = .max) throws(FileError) {
    for _ in 0..<min(countMax, self.surplus.count) {
      let path = self.surplus.removeLast()
      try self.unlessGone { () throws(FileError) in try self.fileSystem.remove(path) }
    }
  }

  /// Gives up a file that the log no longer needs, and that another program may have removed first.
  private func unlessGone(_ giveUp: () throws(FileError) -> Void) throws(FileError) {
    do { try giveUp() } catch {
      // A directory that was moved may come back with the file.
      guard error.code == .notFound, !self.fileSystem.lacks(self.layout.log) else { throw error }
    }
  }

  /// Removes all former segments; returns whether there were any.
  mutating func removeSpares() throws(FileError) -> Bool {
    self.surplus += self.spares
    self.spares = []
    let count = self.surplus.count
    try self.removeSurplus()
    return count > 0
  }

  /// The header, the state, and a seal that confirms both.
  ///
  /// The seal states a sync that is still to come. Nothing reads it before, since the file gets the
  /// name of a segment after the sync.
  static func prelude(
    _ header: SegmentHeader, state: LogState, _ encoder: inout SegmentEncoder
  ) -> [UInt8] {
    var writer = ByteWriter(reserving: 1024)
    writer.write(bytes: header.encoded)
    for record in state.prelude { encoder.encode(record, into: &writer) }
    encoder.noteSynced(through: encoder.position)
    encoder.encode(.seal, into: &writer)
    return writer.takeBytes()
  }
}

extension File {
  /// Writes zeros over this range, page by page.
  ///
  /// The system caches each call's bytes as one unit and writes the whole unit again when one byte
  /// changes. With larger calls, each batch of records would cost three times its bytes on the
  /// disk.
  func writeZeros(_ range: Range<Int>) throws(FileError) {
    guard !range.isEmpty else { return }
    let page = 4096
    let zeros = [UInt8](repeating: 0, count: page)
    var offset = range.lowerBound
    while offset < range.upperBound {
      let count = min(page - offset % page, range.upperBound - offset)
      try self.write(count == page ? zeros : Array(zeros[..<count]), at: offset)
      offset += count
    }
  }
}
