internal import Raft
internal import RaftCodec
internal import RaftFiles

/// The segments of a log in order, with their headers.
struct SegmentChain {
  /// The consecutive segments of the log, at least one.
  let segments: [SegmentFile]
  /// The paths of segments before a gap: they were purged.
  let forgotten: [String]
  /// The paths of spares of an earlier process.
  ///
  /// They must not be overwritten. If the sync after their renaming failed, a power cut can restore
  /// a spare's former name, and the segment must then be unchanged.
  let spares: [String]

  /// Reads the directory, removes unfinished files, and checks that the segments fit together.
  init(
    _ dir: SegmentDirectory, _ identity: DirectoryIdentity, correcting report: SegmentSurvey.Report?
  ) throws(StorageError) {
    let directory = dir.layout.log
    let names = try onDisk { () throws(FileError) in
      // Renames of an earlier process may not be durable yet.
      do throws(FileError) { try dir.fileSystem.syncDirectory(directory) } catch {
        guard error.code == .notFound else { throw error }
        return SegmentNames([])
      }
      return SegmentNames(try dir.fileSystem.names(in: directory))
    }
    try onDisk { () throws(FileError) in
      for name in names.unfinished {
        try dir.fileSystem.remove(FilePath.joining(directory, name))
      }
    }
    guard !names.consecutive.isEmpty else { throw .corrupt(directory, Self.isEmpty) }
    if let corruption = Self.missing(behind: names.consecutive, identity, in: dir.layout) {
      throw StorageError(corruption)
    }
    self.forgotten = names.forgotten.map(dir.layout.segment)
    self.spares = names.spares.map { FilePath.joining(directory, $0) }
    var segments: [SegmentFile] = []
    for number in names.consecutive {
      segments.append(
        try Self.open(
          number, .readWrite, in: dir.layout, dir.fileSystem, identity, correcting: report))
    }
    for (segment, next) in zip(segments, segments.dropFirst()) {
      if report != nil, let end = next.header.previousEnd?.offset {
        // What a segment has lost at its end is then a hole like any other.
        try onDisk { () throws(FileError) in
          if try segment.file().size() < end { try segment.file().truncate(to: end) }
        }
      }
      if let corruption = try Self.corruption(of: segment, before: next) {
        throw StorageError(corruption)
      }
      segment.release()
    }
    self.segments = segments
  }

  /// The corruption error if the last segments of a log are missing.
  static func missing(
    behind row: [UInt64], _ identity: DirectoryIdentity, in layout: DirectoryLayout
  ) -> StoreDamage? {
    guard let last = row.last, last < identity.newestSegment else { return nil }
    let files = last + 1 == identity.newestSegment ? "is" : "and what is between are"
    return StoreDamage(
      layout.log,
      "its newest file \(layout.segment(identity.newestSegment)) \(files) missing, with entries "
        + "that other nodes may rely on")
  }

  /// The corruption error for a log without files.
  static let isEmpty = "it holds no segment of the log, not even an empty one"

  /// Opens the segment with this number and reads its header.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if the header is corrupt, and
  ///   with kind `StorageError.Kind.foreign` if it names another node or incarnation.
  static func open(
    _ number: UInt64, _ mode: FileMode, in layout: DirectoryLayout, _ fileSystem: any FileSystem,
    _ owner: DirectoryIdentity?, correcting report: SegmentSurvey.Report? = nil
  ) throws(StorageError) -> SegmentFile {
    let path = layout.segment(number)
    let file = try onDisk { () throws(FileError) in try fileSystem.open(path, mode) }
    if let report,
      (try? SegmentHeader(decoding: file.read(upTo: SegmentHeader.size, at: 0))) == nil
    {
      let tail = try LogEnd(of: file, salt: nil, in: layout, fileSystem).tail.map(\.stripe)
      let restorer = BlockRestorer(path: path, fileSystem: fileSystem, tail: tail) { report(0, $0) }
      _ = try restorer.restore(0..<SegmentHeader.size)
    }
    let found = try file.read(upTo: SegmentHeader.size, at: 0, restoring: nil)
    let bytes = report == nil ? found : ChangedByte.undone(in: found)
    let header: SegmentHeader
    do throws(CodecError) {
      header = try SegmentHeader(decoding: bytes)
    } catch {
      throw StorageError(error, in: path)
    }
    guard header.number == number else {
      throw .corrupt(path, "it is segment \(header.number) under another name")
    }
    if let owner, header.node != owner.node || header.incarnation != owner.incarnation {
      throw StorageError(
        .foreign,
        "\(path) belongs to incarnation \(header.incarnation) of node \(header.node), the directory "
          + "to incarnation \(owner.incarnation) of node \(owner.node): put the files back where they "
          + "came from")
    }
    let segment = SegmentFile(header, file: file, path: path, fileSystem: fileSystem)
    if bytes != found {
      try segment.overwrite(bytes, at: 0)
      report?(0, .corrected(path, at: 0))
    }
    return segment
  }

  /// The corruption of a completed segment that can be found without reading its records.
  static func corruption(
    of segment: SegmentFile, before next: SegmentFile
  ) throws(StorageError) -> StoreDamage? {
    guard let end = next.header.previousEnd else {
      return StoreDamage(next.path, at: 0, "it says that no segment precedes it")
    }
    let first = segment.header.firstPosition
    guard end.nextSequence >= first.nextSequence, end.offset >= first.offset else {
      return StoreDamage(next.path, at: 0, "it does not continue the segment before it")
    }
    let size = try onDisk { () throws(FileError) in try segment.file().size() }
    guard size < end.offset else { return nil }
    let last = next.header.previousLogID.map { "entry \($0)" } ?? "no entry"
    return StoreDamage(
      segment.path, at: size,
      "its records reach to byte \(end.offset) and through \(last), but it ends at byte \(size)")
  }

  /// The corruption error for a segment that does not begin where the one before it ends.
  static let isDisconnected = "it does not begin at the entry where the segment before it ends"
}
