/// Searches the bytes after an unreadable record for a record that proves it was synced.
///
/// A header counts only if its checksum is correct with the segment's salt, it states its own
/// offset, and its sequence is later than those of the records read. This excludes the former use
/// of a file, and bytes inside payloads. A header that states a synced end beyond the failed
/// position is proof, since a writer states only what a sync has confirmed. Leftovers of an earlier
/// torn write state no synced end beyond their cut.
struct SyncProofSearch: Sendable {
  private let failure: SegmentPosition
  private let reason: CodecError
  private let salt: UInt64
  private var next: Int
  private var leftover: Int?
  private var proof: Int?

  /// Begins at the failed position.
  init(from failure: SegmentPosition, after reason: CodecError, salt: UInt64) {
    self.failure = failure
    self.reason = reason
    self.salt = salt
    self.next = failure.offset
  }

  /// The verdict when the search is over.
  var verdict: SegmentVerdict {
    if let witness = self.proof {
      .damaged(at: self.failure, reason: self.reason, evidence: .laterRecord(at: witness))
    } else if let leftover = self.leftover {
      .torn(at: self.failure, leftoverUpTo: leftover)
    } else {
      .clean(self.failure)
    }
  }

  /// Searches the window; returns from where on bytes are missing, or `nil` when the search is
  /// over.
  mutating func advance(in window: SegmentWindow, length: Int) -> Int? {
    while self.proof == nil, self.next + RecordHeader.size <= length {
      guard window.index(of: self.next, count: RecordHeader.size) != nil else { return self.next }
      guard let candidate = self.nextMark(in: window) else { continue }
      self.examine(candidate, in: window, length: length)
      self.next = candidate + RecordHeader.alignment
    }
    return nil
  }

  /// The next offset in the window with the magic of a record; moves `next` to the end if there is
  /// none.
  private mutating func nextMark(in window: SegmentWindow) -> Int? {
    let last = window.end - RecordHeader.size
    let start = self.next
    let found = window.bytes.withUnsafeBytes { bytes -> Int? in
      var index = start
      while index <= last {
        let word = bytes.loadUnaligned(fromByteOffset: index - window.offset, as: UInt32.self)
        if UInt32(littleEndian: word) == RecordHeader.magic { return index }
        index += RecordHeader.alignment
      }
      return nil
    }
    if found == nil {
      let steps = (last - start) / RecordHeader.alignment + 1
      self.next = start + steps * RecordHeader.alignment
    }
    return found
  }

  private mutating func examine(_ position: Int, in window: SegmentWindow, length: Int) {
    let index = position - window.offset
    guard
      let header = try? RecordHeader(at: index, of: window.bytes, offset: position, salt: self.salt)
    else {
      self.noteUnfinishedHeader(at: position, in: window)
      return
    }
    guard header.sequence >= self.failure.nextSequence else { return }
    if header.syncedEnd > self.failure.offset {
      self.proof = position
    } else {
      self.noteLeftover(through: min(length, position + header.recordLength))
    }
  }

  /// Treats an incomplete header as part of an unfinished write.
  ///
  /// Headers of a former use of the file have smaller sequences.
  private mutating func noteUnfinishedHeader(at position: Int, in window: SegmentWindow) {
    let index = position - window.offset
    let (sequence, offset) = window.bytes.withUnsafeBytes {
      (
        UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: index + 8, as: UInt64.self)),
        UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: index + 24, as: UInt64.self))
      )
    }
    if sequence >= self.failure.nextSequence, offset == UInt64(position) {
      self.noteLeftover(through: position + RecordHeader.size)
    }
  }

  private mutating func noteLeftover(through end: Int) {
    self.leftover = max(end, self.leftover ?? 0)
  }
}
