/// Why entries are not in the archive.
struct ArchiveFailure: Hashable, Sendable, CustomStringConvertible {
  /// The reason for a log whose archive was written by another history of its cluster.
  static let otherHistory: String =
    "the archive has entries that this log lacks, as after a start from an old copy: move the cluster's "
    + "directory of backups aside"

  let reason: String
  /// The group of a host whose log it concerns; `nil` for the server's own log, or for all logs.
  var group: String?

  var isOfOtherHistory: Bool { self.reason == Self.otherHistory }

  var description: String { self.group.map { "group '\($0)': \(self.reason)" } ?? self.reason }
}
