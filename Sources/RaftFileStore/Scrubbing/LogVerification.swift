public import Raft

/// The result of reading all complete segments of a log again.
public struct LogVerification: Hashable, Sendable {
  /// How many files were read.
  public internal(set) var fileCount = 0
  /// How many bytes were read.
  public internal(set) var byteCount = 0
  /// The corruption found; each error names the file, the offset, and the last entry before it.
  public internal(set) var damage: [StorageError] = []
}
