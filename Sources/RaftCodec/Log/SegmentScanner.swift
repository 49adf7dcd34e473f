/// Reads the records of a segment from its beginning, and judges how they end.
///
/// The scanner does not read the file itself. It asks for bytes with ``Step/wants(_:)`` and gets
/// them through ``supply(_:)``, so it holds only one part of the file at a time.
///
/// An unreadable record is *corruption* if it is known to have been synced, otherwise the end of
/// the log. In a segment with a successor all records were synced, as the successor's header
/// states. In the last segment, the scanner searches everything after the failure for a record that
/// states a synced end beyond it.
public struct SegmentScanner: Sendable {
  /// A result of the scanner, or a request to its caller.
  public enum Step: Sendable {
    /// The next record, in order; its checksums are correct.
    case record(ScannedRecord)
    /// The scanner needs these bytes of the file, through ``SegmentScanner/supply(_:)``.
    case wants(Range<Int>)
    /// The scan is over.
    case end(SegmentVerdict)
  }

  private enum Phase: Sendable {
    case records
    case search(SyncProofSearch)
    case over(SegmentVerdict)
  }

  /// The position of the next record.
  public private(set) var position: SegmentPosition
  private let salt: UInt64
  private let sealedEnd: SegmentPosition?
  private let stretch: Int
  private var length: Int
  private var window = SegmentWindow()
  private var phase = Phase.records
  /// The ends of records that a later record may state as synced, in ascending order.
  private var boundaries: [SegmentPosition]
  /// The ends of records before this offset are unknown.
  private var start = 0

  /// Creates a scanner at the first record of a segment.
  ///
  /// - Parameters:
  ///   - header: The segment's header, as read from the file.
  ///   - length: The length of the file.
  ///   - sealedEnd: Where the segment ends, as the header of its successor states; `nil` if it has
  ///     none.
  ///   - stretch: About how many bytes to request at once.
  public init(
    _ header: SegmentHeader, length: Int, sealedEnd: SegmentPosition? = nil,
    stretch: Int = 1 << 20
  ) {
    self.position = header.firstPosition
    self.salt = header.salt
    self.length = length
    self.sealedEnd = sealedEnd
    self.stretch = max(stretch, RecordHeader.size)
    self.boundaries = [self.position]
  }

  /// Continues to the next record or the verdict; then repeats the verdict.
  public mutating func next() -> Step {
    while true {
      switch self.phase {
      case .records:
        if let step = self.nextRecord() { return step }
      case .search(var search):
        if let missing = search.advance(in: self.window, length: self.length) {
          self.phase = .search(search)
          return self.want(from: missing, atLeast: RecordHeader.size)
        }
        self.phase = .over(search.verdict)
      case .over(let verdict):
        return .end(verdict)
      }
    }
  }

  /// Supplies the requested bytes; if there are fewer, the file ends after them.
  ///
  /// - Precondition: there are not more bytes than requested.
  public mutating func supply(_ bytes: [UInt8]) {
    if let end = self.window.fill(bytes) { self.length = end }
  }

  /// Continues after a record whose body is corrupt; `false` unless this is its intact header.
  public mutating func skip(_ header: RecordHeader) -> Bool {
    guard header.offset == self.position.offset,
      header.end.offset <= min(self.length, self.sealedEnd?.offset ?? .max), self.follows(header)
    else { return false }
    (self.position, self.phase) = (header.end, .records)
    self.boundaries.append(header.end)
    return true
  }

  /// Begins at a later record instead of the first one.
  package mutating func begin(at position: SegmentPosition) {
    (self.position, self.boundaries, self.start) = (position, [position], position.offset)
  }

  /// Reads one record, or changes the phase and returns `nil`.
  private mutating func nextRecord() -> Step? {
    let offset = self.position.offset
    if let sealedEnd = self.sealedEnd, offset == sealedEnd.offset {
      return self.reachedSealedEnd(sealedEnd)
    }
    let end = min(self.length, self.sealedEnd?.offset ?? .max)
    guard offset + RecordHeader.size <= end else {
      return self.fail(.truncated(needed: RecordHeader.size, available: max(0, end - offset)))
    }
    guard let index = self.window.index(of: offset, count: RecordHeader.size) else {
      return self.want(from: offset, atLeast: RecordHeader.size)
    }
    do throws(CodecError) {
      let header = try RecordHeader(
        at: index, of: self.window.bytes, offset: offset, salt: self.salt)
      guard self.follows(header) else {
        return self.fail(.invalid("it does not follow the record before it"))
      }
      guard header.recordLength <= end - offset else {
        return self.fail(.truncated(needed: header.recordLength, available: end - offset))
      }
      guard let index = self.window.index(of: offset, count: header.recordLength) else {
        return self.want(from: offset, atLeast: header.recordLength)
      }
      let record = try ScannedRecord(header, at: index, of: self.window.bytes)
      self.position = header.end
      self.boundaries.append(header.end)
      return .record(record)
    } catch {
      return self.fail(error)
    }
  }

  /// Whether the header continues the chain, and states an earlier end of a record as synced.
  private mutating func follows(_ header: RecordHeader) -> Bool {
    guard header.sequence == self.position.nextSequence,
      header.previousChecksum == self.position.checksum
    else { return false }
    if header.syncedEnd < self.start { return true }
    guard let index = self.boundaries.firstIndex(where: { $0.offset >= header.syncedEnd }),
      self.boundaries[index].offset == header.syncedEnd,
      self.boundaries[index].checksum == header.syncedChecksum
    else { return false }
    self.boundaries.removeFirst(index)
    return true
  }

  private mutating func reachedSealedEnd(_ sealedEnd: SegmentPosition) -> Step? {
    guard self.position == sealedEnd else {
      return self.fail(.invalid("the next segment does not follow the last record"))
    }
    self.phase = .over(.clean(self.position))
    return nil
  }

  private mutating func fail(_ reason: CodecError.Reason) -> Step? {
    self.fail(CodecError(reason, in: "a record", at: self.position.offset))
  }

  private mutating func fail(_ reason: CodecError) -> Step? {
    if reason.isFromNewerFormat {
      self.phase = .over(.unreadable(at: self.position, reason: reason))
    } else if self.sealedEnd != nil {
      self.phase = .over(
        .damaged(at: self.position, reason: reason, evidence: .nextSegment))
    } else {
      self.phase = .search(SyncProofSearch(from: self.position, after: reason, salt: self.salt))
    }
    return nil
  }

  private mutating func want(from offset: Int, atLeast count: Int) -> Step {
    .wants(self.window.ask(from: offset, upTo: min(self.length, offset + max(count, self.stretch))))
  }
}
