internal import Raft
internal import RaftCodec
internal import RaftFiles

// Replaces all segments by one, for holes whose original bytes cannot be restored.
extension LogWriter {
  /// One number is left out, so a start ignores all older segments as soon as this one exists.
  private var replacementNumber: UInt64 { self.currentIndex.segment.header.number + 2 }

  /// A segment of the log, the header of its successor, and where its records end.
  func segment(_ number: UInt64) -> (file: SegmentFile, next: SegmentHeader?, end: SegmentPosition)?
  {
    guard let index = self.segments.firstIndex(where: { $0.file.header.number == number })
    else { return nil }
    let next = self.segments.dropFirst(index + 1).first?.file.header
    return (self.segments[index].file, next, next?.previousEnd ?? self.encoder.position)
  }

  /// Whether a copy of these entries fits on the disk; removes the spares if that is necessary.
  mutating func makeSpace(toCopy spans: [DiskIndex.Span]) throws(StorageError) -> Bool {
    var size = Self.margin
    for span in spans {
      let marks = (try? span.marks()) ?? SegmentMarks()
      size += self.segment(span.segment.header.number)?.end.offset ?? 0
      size -= marks.place(of: span.first).map { marks.list[$0].offset } ?? 0
    }
    if try self.lacksSpace(for: size) { try self.removeSpares() }
    return try !self.lacksSpace(for: size)
  }

  /// Writes the state and all entries to an unfinished file; a failure leaves the log as it is.
  func writeReplacement(reading read: (LogIndex) throws(StorageError) -> [EntrySlice])
    throws(StorageError)
  {
    let (directory, state) = (self.directory, self.state)
    let header = SegmentHeader(
      node: directory.node, incarnation: directory.incarnation, cluster: state.cluster,
      number: self.replacementNumber, salt: .random(in: .min ... .max),
      previousLogID: state.purged, previousEnd: self.encoder.position)
    let path = DirectoryLayout.unfinished(directory.layout.segment(header.number))
    var (encoder, buffer, next) = (SegmentEncoder(header), ByteWriter(), state.purged.nextIndex)
    buffer.write(bytes: SegmentDirectory.prelude(header, state: state, &encoder))
    do throws(StorageError) {
      let file = try onDisk { () throws(FileError) in
        try directory.fileSystem.open(path, .createNew)
      }
      defer { file.close() }
      func write(_ records: [LogRecord]) throws(StorageError) {
        for record in records {
          // As in a prelude, the sync comes before the file has the name of a segment.
          encoder.noteSynced(through: encoder.position)
          encoder.encode(record, into: &buffer)
        }
        let offset = encoder.position.offset - buffer.count
        try onDisk { () throws(FileError) in try file.write(buffer.takeBytes(), at: offset) }
      }
      while next < state.last.nextIndex {
        let slices = try read(next)
        try write(slices.map { .entries(EntryBlock($0)) })
        next = slices[slices.count - 1].last.next
      }
      try write(state.prelude + [.seal])
      try onDisk { () throws(FileError) in try file.sync() }
    } catch {
      try? directory.fileSystem.remove(path)
      throw error
    }
  }

  /// Continues with the replacement, and removes all other segments; returns where the entries are.
  mutating func adoptReplacement(in directory: SegmentDirectory) throws(StorageError) -> DiskIndex {
    let (path, files) = (directory.layout.segment(self.replacementNumber), directory.fileSystem)
    do throws(FileError) {
      try files.rename(DirectoryLayout.unfinished(path), to: path)
      try files.syncDirectory(directory.layout.log)
    } catch {
      // The next start must not remove the old segments for a name that may never be durable.
      try? files.remove(path)
      throw StorageError(error)
    }
    self.isReplaced = true
    let recovered = try LogRecovery(
      directory: directory, identity: self.identity, reserve: self.reserve
    ).run()
    self = try LogWriter(
      recovered, segmentSize: directory.segmentSize, reserve: self.reserve, repeatsVote: true)
    return recovered.index
  }
}
