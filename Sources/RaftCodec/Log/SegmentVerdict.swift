/// How the records of a segment end.
@nonexhaustive
public enum SegmentVerdict: Hashable, Sendable {
  /// The records end here, and nothing follows them.
  ///
  /// In the last segment, the next record is written here.
  case clean(SegmentPosition)
  /// The records end here; after them, up to `leftoverUpTo` at most, is a write that was never
  /// known to be synced.
  ///
  /// It was never reported as durable. Before the next record is written here, the bytes up to
  /// `leftoverUpTo` must be overwritten with zeros and synced; otherwise a leftover record could
  /// later fit behind new ones.
  case torn(at: SegmentPosition, leftoverUpTo: Int)
  /// Records that were known to be synced are lost. The evidence states how that is known.
  ///
  /// The lost records may have been acknowledged to other nodes. Nothing may be truncated here.
  case damaged(at: SegmentPosition, reason: CodecError, evidence: Evidence)
  /// The next record is intact, but only a newer build can read it.
  case unreadable(at: SegmentPosition, reason: CodecError)

  /// How it is known that unreadable bytes had been synced.
  public enum Evidence: Hashable, Sendable {
    /// The later record at this offset states it.
    case laterRecord(at: Int)
    /// The header of the next segment states it.
    case nextSegment
  }
}

extension SegmentVerdict: CustomStringConvertible {
  /// The result, its position, and the evidence.
  public var description: String {
    switch self {
    case .clean(let end):
      "the records end before \(end)"
    case .torn(let end, let leftover):
      "the records end before \(end), an unfinished write reaches to byte \(leftover)"
    case .damaged(let index, let reason, .laterRecord(let witness)):
      "the records are corrupt from \(index) on (\(reason)): the record at byte \(witness) states "
        + "that they were synced"
    case .damaged(let index, let reason, .nextSegment):
      "the records are corrupt from \(index) on (\(reason)): the next segment states that they "
        + "were synced"
    case .unreadable(let index, let reason):
      "the record \(index) cannot be read by this build: \(reason)"
    }
  }
}
