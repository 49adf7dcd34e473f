public import Raft

/// How much of a store's files is read to find corruption.
public enum InspectionDepth: Hashable, Sendable {
  /// The newest segment, and the index of each other one. Of snapshots, the beginning and the end.
  case summary
  /// All files completely.
  case everything
}

/// The content of a log, and its corruption.
///
/// If something is corrupt, the values are those of the readable parts.
public struct LogInspection: Hashable, Sendable {
  /// The directory of the store.
  public let directory: String
  /// How much was read.
  public let depth: InspectionDepth
  /// The node that the log belongs to; `nil` if that cannot be read.
  public internal(set) var node: NodeID?
  /// The incarnation of the node's data.
  public internal(set) var incarnation: Incarnation?
  /// The cluster that the log belongs to; `nil` if there is none.
  public internal(set) var cluster: ClusterID?
  /// The last vote; `nil` if none was ever saved.
  public internal(set) var vote: Vote?
  /// The last position purged.
  public internal(set) var purged: LogID?
  /// The last position in the log; the same as `purged` if no entry is left.
  public internal(set) var last: LogID?
  /// The last position noted as committed; may lag.
  public internal(set) var committed: LogID?
  /// The newest membership in the log, committed or not; `nil` if no entry has one.
  public internal(set) var membership: LoggedMembership?
  /// The files of the log, in the order of their numbers.
  public internal(set) var segments: [SegmentInspection] = []
  /// All corruption found.
  public internal(set) var damage: [StoreDamage] = []

  init(directory: String, depth: InspectionDepth) {
    self.directory = directory
    self.depth = depth
  }

  /// The entries in the log, those after `purged` through `last`; `nil` if there is none.
  public var entries: ClosedRange<LogIndex>? {
    guard let last = self.last?.index, case let first = self.purged.nextIndex, first <= last else {
      return nil
    }
    return first...last
  }
}

/// One file in the log's directory.
public struct SegmentInspection: Hashable, Sendable {
  /// The purpose of a file.
  public enum Use: String, Hashable, Sendable, CaseIterable {
    /// A complete segment; it is never written again.
    case sealed
    /// The newest segment.
    case active
    /// A purged segment that is kept to be overwritten.
    case spare
    /// A file that was never finished; the next start removes it.
    case unfinished
    /// A purged segment whose removal was undone by a power cut; the next start removes it.
    case forgotten
  }

  /// The path of the file.
  public let path: String
  /// The purpose of the file.
  public let use: Use
  /// The size of the file in bytes.
  public let byteCount: Int
  /// The format version of the file; `nil` if it is unknown or irrelevant.
  public internal(set) var version: Int?
  /// Where its records end, in bytes; what follows means nothing.
  public internal(set) var recordsEnd: Int?
  /// Its entries that are part of the log, also purged ones; `nil` if there is none.
  public internal(set) var entries: ClosedRange<LogIndex>?
  /// Where an unfinished write after the records ends; `nil` if there is none.
  ///
  /// That write was never reported as durable. The next start cuts it off.
  public internal(set) var unfinishedEnd: Int?

  init(_ path: String, _ use: Use, byteCount: Int) {
    self.path = path
    self.use = use
    self.byteCount = byteCount
  }
}
