public import Raft

/// The description of a backup file.
public struct BackupInfo: Hashable, Sendable, Codable, CustomStringConvertible {
  /// The cluster whose state it has.
  public let cluster: ClusterID?
  /// The server that made it.
  public let node: NodeID
  /// When it was made, by that server's clock.
  public let createdAt: Timestamp
  /// The last entry whose effect it has.
  public let lastLogID: LogID
  /// Whether no quorum was asked, so that it may lack acknowledged writes.
  public let isLocal: Bool
  /// The name of the state machine's type, for people; at most 64 bytes of it.
  public let machine: String
  /// The version of the state machine that a server needs to restore it.
  public let machineVersion: Int
  /// The length of the file.
  public let byteCount: UInt64
  /// The XXH64 of the state's bytes.
  public let checksum: UInt64
  /// How many entries of its server's log a local backup lacks; they may be acknowledged writes.
  ///
  /// It is `nil` if there are none, or if that is unknown: the file does not record it.
  public internal(set) var unappliedCount: Int?

  /// Reads a whole backup file in bounded memory, checks it, and describes it.
  ///
  /// - Throws: `StorageError` of the kind `missing` if there is no such file, `corrupted` if it is
  ///   truncated or was changed, and `foreign` if it is no backup or has a newer format.
  @discardableResult
  public static func verify(_ path: String) async throws(StorageError) -> BackupInfo {
    try await BackupFile(verifying: path).info
  }

  /// One line for people.
  public var description: String {
    """
    \(self.isLocal ? "local backup" : "backup") of \(self.machine) version \(self.machineVersion) \
    through entry \(self.lastLogID.index) of cluster \(self.cluster?.description ?? "unknown"), \
    made by node \(self.node) at \(self.createdAt.dateText), \(self.byteCount) bytes
    """ + (self.shortfall.map { "; \($0)" } ?? "")
  }

  var shortfall: String? {
    self.unappliedCount.map {
      "it lacks \($0) \($0 == 1 ? "entry" : "entries") that the server has logged but not applied, "
        + "and that may be acknowledged writes; an unsafe recovery keeps them"
    }
  }

  /// Counts the entries that it lacks of a log that ended before this index when the backup began.
  mutating func compare(withLogUpTo end: LogIndex?) {
    guard let end, end > self.lastLogID.index.next else { return }
    self.unappliedCount = self.lastLogID.index.next.distance(to: end)
  }
}

/// How much of a backup has been written.
public struct BackupProgress: Hashable, Sendable, Codable {
  /// The bytes so far.
  public let byteCount: UInt64
  /// The length of the complete file.
  public let totalByteCount: UInt64

  /// The written part, from 0 to 1.
  public var fraction: Double {
    min(1, Double(self.byteCount) / Double(max(1, self.totalByteCount)))
  }
}
