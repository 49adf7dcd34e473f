/// Consecutive entries of one leader, immutable and shared.
///
/// A batch of writes is encoded once, into one chunk. The leader's store, the messages to all
/// followers and the state machine's worker use the same object.
public final class EntryChunk: Sendable {
  /// The leadership, indices and kind of the entries.
  public let run: EntryRun
  /// All payloads, one after the other.
  ///
  /// Empty for membership entries, whose content is `run.membership`, and for entries of the kind
  /// `withheld`, which a witness stores in place of commands.
  public let bytes: [UInt8]
  /// Where the payload of each entry ends in `bytes`.
  public let ends: [UInt32]

  /// Makes a chunk of entries with these payloads.
  ///
  /// - Precondition: there is one end for each entry, ends never decrease, and the last one is the
  ///   number of bytes.
  public init(run: EntryRun, bytes: [UInt8], ends: [UInt32]) {
    precondition(
      ends.count == run.count && Int(ends[ends.count - 1]) == bytes.count
        && run.byteCount == bytes.count, "\(ends.count) payload ends for \(run)")
    self.run = run
    self.bytes = bytes
    self.ends = ends
  }

  /// Makes a chunk of entries without payloads, such as a blank or a membership entry.
  public convenience init(emptyPayloads run: EntryRun) {
    self.init(run: run, bytes: [], ends: Array(repeating: 0, count: run.count))
  }

  /// The bytes of memory that an entry needs in addition to its payload: its offset in the chunk,
  /// and its waiting writer.
  static let entryOverhead = 32

  /// The range in `bytes` of the payload of the entry at this offset from the first.
  @inlinable
  public func payloadRange(at offset: Int) -> Range<Int> {
    (offset == 0 ? 0 : Int(self.ends[offset - 1]))..<Int(self.ends[offset])
  }
}
