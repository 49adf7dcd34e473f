/// Consecutive entries of a chunk; never empty.
public struct EntrySlice: Sendable {
  /// The chunk with the entries.
  public let chunk: EntryChunk
  /// The offsets of the entries from the chunk's first.
  public let offsets: Range<Int>

  /// Makes a slice of all entries of the chunk.
  public init(_ chunk: EntryChunk) {
    self.chunk = chunk
    self.offsets = 0..<chunk.run.count
  }

  /// Makes a slice of some entries of the chunk.
  ///
  /// - Precondition: the range is not empty and is within the chunk.
  public init(_ chunk: EntryChunk, offsets: Range<Int>) {
    precondition(
      !offsets.isEmpty && offsets.lowerBound >= 0 && offsets.upperBound <= chunk.run.count,
      "offsets \(offsets) of \(chunk.run)")
    self.chunk = chunk
    self.offsets = offsets
  }

  /// The index of the first entry.
  public var first: LogIndex { self.chunk.run.first + self.offsets.lowerBound }

  /// The index of the last entry.
  public var last: LogIndex { self.chunk.run.first + (self.offsets.upperBound - 1) }

  /// The number of entries.
  public var count: Int { self.offsets.count }

  /// The position of the last entry.
  public var lastLogID: LogID { LogID(leader: self.chunk.run.leader, index: self.last) }

  /// The range of the payloads in the chunk's bytes.
  @inline(__always)
  public var byteRange: Range<Int> {
    self.chunk.payloadRange(at: self.offsets.lowerBound)
      .lowerBound..<Int(self.chunk.ends[self.offsets.upperBound - 1])
  }

  /// The length of all payloads, in bytes.
  @inline(__always)
  public var byteCount: Int {
    self.count == self.chunk.run.count ? self.chunk.run.byteCount : self.byteRange.count
  }

  /// The bytes that the entries need in memory, including those without payloads.
  var memoryByteCount: Int { self.byteCount + self.count * EntryChunk.entryOverhead }

  /// The leadership, indices and kind of these entries.
  public var run: EntryRun {
    let run = self.chunk.run
    guard self.count != run.count else { return run }
    return EntryRun(
      leader: run.leader, first: self.first, count: self.count, byteCount: self.byteCount,
      kind: run.kind, timestamp: run.timestamp)
  }

  /// The payload of the entry at this index.
  ///
  /// - Precondition: the slice contains the index.
  public func payload(at index: LogIndex) -> ArraySlice<UInt8> {
    precondition(index >= self.first && index <= self.last, "no entry \(index) in \(self.run)")
    let offset = self.chunk.run.first.distance(to: index)
    return self.chunk.bytes[self.chunk.payloadRange(at: offset)]
  }

  /// The part of the slice with indices in this range; `nil` if it is empty.
  @inline(__always)
  public func clamped(from first: LogIndex, through last: LogIndex) -> EntrySlice? {
    let lower = max(first, self.first)
    let upper = min(last, self.last)
    guard lower <= upper else { return nil }
    let base = self.chunk.run.first
    return EntrySlice(
      self.chunk, offsets: base.distance(to: lower)..<(base.distance(to: upper) + 1))
  }
}

extension EntrySlice: CustomStringConvertible {
  /// The run's description.
  public var description: String { String(describing: self.run) }
}
