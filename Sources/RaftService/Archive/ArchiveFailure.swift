/// The reason why the archive is missing entries, for the server's status and log output.
struct ArchiveFailure: Hashable, Sendable, CustomStringConvertible {
  /// The reason for a log that has diverged from its archive, as after a start from an old copy.
  static let otherHistory: String =
    "the archive has entries that this log lacks, as after a start from an old copy: move the cluster's "
    + "directory of backups aside"

  let reason: String
  /// The affected group of a host, or `nil` for the server's own log or for all logs.
  var group: String?

  var isOfOtherHistory: Bool { self.reason == Self.otherHistory }

  var description: String { self.group.map { "group '\($0)': \(self.reason)" } ?? self.reason }
}
