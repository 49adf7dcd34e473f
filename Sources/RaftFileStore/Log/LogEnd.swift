internal import Raft
internal import RaftCodec
internal import RaftFiles

/// What shows, apart from its records, where the last segment must end.
struct LogEnd {
  /// The stripes behind the records and their places, the newest first.
  private(set) var tail: [(stripe: Stripe, range: Range<Int>)] = []
  /// The blocks behind the synced end that the device fails to read.
  private(set) var badBlocks: [Int] = []
  private let note: SyncedEnd.Note

  /// All records before this offset were synced.
  var synced: Int { self.tail.map(\.stripe.syncedEnd).reduce(self.note.offset, max) }

  /// Whether a bad block can be cleared: a stripe restores its records, or it cannot have had any.
  private(set) var survivesBadBlock = false

  /// Reads the file `SYNCED`, and searches the segment with this salt behind the offset that it states.
  ///
  /// - Parameter salt: `nil` if the segment's header is lost.
  init(of file: any File, salt: UInt64?, in layout: DirectoryLayout, _ fileSystem: any FileSystem)
    throws(StorageError)
  {
    let note = try SyncedEnd(in: layout, fileSystem).read()
    self.note = salt ?? note.salt == note.salt ? note : .init()
    let (size, block) = (try onDisk { () throws(FileError) in try file.size() }, Stripe.blockSize)
    func read(_ count: Int, at offset: Int) -> [UInt8]? { try? file.read(upTo: count, at: offset) }
    for offset in stride(from: (max(0, self.note.offset) / block + 1) * block, to: size, by: block)
    {
      guard let header = read(Stripe.headerSize, at: offset) ?? read(Stripe.headerSize, at: offset)
      else {
        self.badBlocks.append(offset)
        continue
      }
      guard let length = Stripe.length(at: 0, of: header), length <= min(size - offset, 8 << 20),
        let bytes = read(length, at: offset) ?? read(length, at: offset),
        let stripe = try? Stripe(at: 0, of: bytes, salt: salt ?? note.salt)
      else { continue }
      self.tail.append((stripe, offset..<offset + length))
    }
    self.tail.sort { $0.stripe.range.upperBound > $1.stripe.range.upperBound }
    self.survivesBadBlock =
      !self.tail.isEmpty
      || self.note.isGuarded && self.note.offset > 0
        && read(RecordHeader.size, at: self.note.offset)?.allSatisfy { $0 == 0 } == true
  }

  /// What is wrong if the segment's records end here; `nil` if no acknowledged write can be lost.
  func loss(ifEndingAt end: Int, of segment: SegmentFile) throws(StorageError) -> String? {
    guard end >= self.synced else { return SyncedEnd.shortfall(end, synced: self.synced) }
    guard self.note.isGuarded else { return nil }
    var reader = RecordReader(segment, lookahead: RecordHeader.size)
    let size = try onDisk { () throws(FileError) in try segment.file().size() }
    guard size < reader.header(at: end)?.end.offset ?? end + RecordHeader.size else { return nil }
    return "it was cut off at byte \(size), and may have had further records"
  }
}
