public import Raft
import RaftCluster
import RaftFiles

/// The scheduled backups and the archived log of one cluster, for point-in-time recovery.
///
/// Servers write the archive if ``BackupSchedule/logInterval`` is set. A point can be restored if
/// the archive has an earlier state and every entry from there to the point; ``ranges`` lists those
/// points. The functions of this type work on the files alone, without a running server.
public struct LogArchive: Sendable {
  /// A contiguous range of points that can all be restored.
  public struct Range: Hashable, Sendable, CustomStringConvertible {
    /// The group of a host; `nil` for a server, and for a host's list of groups.
    public let group: String?
    /// The indexes that can be restored.
    public let entries: ClosedRange<LogIndex>
    /// The times that can be restored; `nil` if too little is known about them, as for a backup
    /// alone.
    public let times: ClosedRange<Timestamp>?

    /// `times`, rounded inwards to whole milliseconds, or `nil` if that leaves nothing.
    package var wholeMilliseconds: ClosedRange<Timestamp>? {
      func floor(_ time: Timestamp) -> Timestamp {
        time - .nanoseconds(time.nanoseconds % 1_000_000)
      }
      guard let times, case let since = floor(times.lowerBound + .nanoseconds(999_999)),
        since <= times.upperBound
      else { return nil }
      return since...floor(times.upperBound)
    }

    /// A one-line description for people, with times rounded so that both can be restored.
    public var description: String {
      let first = self.entries.lowerBound
      let last = self.entries.upperBound
      let times = self.wholeMilliseconds.map {
        "\($0.lowerBound.millisecondText) to \($0.upperBound.millisecondText), "
      }
      return (times ?? "") + (first == last ? "entry \(first)" : "entries \(first) to \(last)")
    }
  }

  /// A file with entries whose table was read.
  struct LogFile: Sendable {
    let path: String
    /// From the earliest to the latest time of its entries; `nil` if it has none.
    let times: ClosedRange<Timestamp>?
    /// The sections that have entries, or `nil` if they were dropped to save memory.
    let sections: [ArchiveSection]?

    init(path: String, _ sections: [ArchiveSection], keepingThem keeps: Bool) {
      let filled: [ArchiveSection] = sections.filter { !$0.bytes.isEmpty }
      let last: Timestamp? = filled.map(\.last.time).max()
      let first: Timestamp? = filled.map(\.earliestTime).filter { $0 != .epoch }.min()
      self.path = path
      self.times = last.map { min(first ?? $0, $0)...$0 }
      self.sections = keeps ? filled : nil
    }
  }

  /// The directory of the cluster.
  public let directory: String
  /// The files that are corrupt or foreign, and so left out, with the reasons.
  public internal(set) var faults: [String]
  /// Whether the archive was written by a ``RaftHost``.
  public let isOfHost: Bool

  let volume: BackupVolume
  let cluster: ClusterID?
  /// The name of the type of the application's machine.
  let machine: String
  let logFiles: [LogFile]
  /// The logs, sorted by group name and then by age, since a name may have had several groups.
  let histories: [ArchivedHistory]
  /// The names of the groups at the time of a host's newest backup, even an incomplete one; `nil`
  /// if there is none.
  let newestGroups: Set<String>?
  /// How many of the faults are those of backups that a later, intact one supersedes.
  let supersededFaultCount: Int
  /// The logs that are still being written, as opposed to those of removed, replaced or recovered
  /// groups.
  ///
  /// Only ``verify(_:)`` determines them.
  var liveHistories: [ArchivedHistory] = []

  /// What can be restored, oldest first, and for a host by the names of the groups.
  public var ranges: [Range] { self.histories.flatMap(\.ranges) }

  /// The ranges of each log; a name may have had several groups.
  package var rangesOfHistories: [[Range]] { self.histories.map(\.ranges) }

  /// The time of the newest state that can be restored, from the log or from a backup; `nil` if
  /// there is none.
  ///
  /// For a host, it is the earliest such time among its list of groups and the groups that are not
  /// removed.
  public var newestTime: Timestamp? { self.liveHistories.compactMap(\.newestTime).min() }

  /// Returns the names of a host's existing groups whose newest restorable state is older than
  /// `time`.
  package func groups(olderThan time: Timestamp) -> [String] {
    self.liveHistories.filter { $0.number > 0 && $0.newestTime ?? time < time }.map(\.name)
  }

  /// The directories of the clusters that have an archived log or scheduled backups at a path.
  package static func directories(at path: String) async throws(StorageError) -> [String] {
    let found = try await BackupVolume(directory: path).run { files in
      let others = try ArchiveName.names(in: path, files).filter { ClusterID($0) != nil }
      return try ([path] + others.map { FilePath.joining(path, $0) }).filter { directory in
        guard try files.status(of: directory)?.kind == .directory else { return false }
        if try files.status(of: ArchiveName.directory(beside: directory))?.kind == .directory {
          return true
        }
        // Do not mistake the parent of the clusters' directories for a cluster just because an
        // operator has copied a backup there.
        guard directory != path || others.isEmpty else { return false }
        return try !ScheduledBackup.all(in: directory, files).isEmpty
      }
    }
    guard !found.isEmpty else {
      throw StorageError(
        .missing,
        "\(path) has no archived log: give the directory of a BackupSchedule with logEvery")
    }
    return found
  }

  /// The directory of the only cluster at a path.
  ///
  /// - Throws: `ClusterError` if there are several. It lists them, each with the restorable ranges
  ///   of `group` or of the server.
  static func onlyDirectory(at path: String, group: String?, files: any FileSystem) async throws
    -> String
  {
    let directories: [String] = try await Self.directories(at: path)
    if directories.count == 1 { return directories[0] }
    var choices: String = ""
    for directory in directories {
      let reader = try await ArchiveReader(directory, isChecking: false, files: files)
      try await reader.readAll(of: group ?? "")
      choices += "\n\(directory): " + reader.archive().advice(on: group)
    }
    throw ClusterError(
      .invalid,
      "\(path) has several clusters, as after a restore: give the directory of one" + choices)
  }

  /// Throws if a group is given and the archive has no group with that name.
  func require(_ group: String?) throws(ClusterError) {
    guard let group else { return }
    guard self.isOfHost else {
      throw ClusterError(.invalid, "\(self.directory) has a single state, and no groups")
    }
    guard self.histories.contains(where: { $0.number > 0 && $0.name == group }) else {
      throw ClusterError(.notFound, "\(self.directory) has no group '\(group)'")
    }
  }

  /// Throws if a faulty file may have a later state than the others.
  func requireKnownEnd(of group: String?) throws(ClusterError) {
    try self.require(group)
    guard self.faults.count > self.supersededFaultCount else { return }
    throw ClusterError(
      .invalid,
      "the end is unknown while a file is faulty: move that aside, or name a point; "
        + self.advice(on: group))
  }

  /// Returns the sections of a file, reading its table again if they were not kept in memory.
  func sections(of file: LogFile) async throws(StorageError) -> [ArchiveSection] {
    if let sections = file.sections { return sections }
    return try await self.volume.run { try $0.archiveTable(at: file.path).sections }
  }

  /// The state of a host's registry at a point; `nil` if it cannot be restored.
  func registry(at point: RestorePoint) async throws -> GroupRegistry? {
    guard let plan = self.histories.last(where: { $0.number == 0 })?.plan(for: point) else {
      return nil
    }
    let conversion = ArchiveConversion(
      archive: self, point: point, scratch: "", isChecked: false, logger: NodeLogger { _ in },
      progress: nil, machine: { _, _ in GroupRegistry() })
    let registry: GroupRegistry? = try? await conversion.registry(by: plan)
    try Task.checkCancellation()
    return registry
  }

  /// Returns the plan for a group that existed at a time but had no write yet, or `nil` in any
  /// other case.
  func emptyPlan(of group: String?, at point: RestorePoint) async throws -> ArchivedHistory.Plan? {
    guard let group, let time = point.time else { return nil }
    let named: [ArchivedHistory] = self.histories.filter { $0.name == group }
    guard named.allSatisfy({ $0.plan(for: point) == nil }),
      let numbers = try await self.registry(at: point)?.numbers(of: group)
    else { return nil }
    return named.first { numbers.contains($0.number) }?.emptyPlan(at: time)
  }

  /// Returns text for an error message that lists the newest restorable ranges of a group or of the
  /// server, and the first faults.
  func advice(on group: String?) -> String {
    let ranges = self.ranges.filter { $0.group == group }
    let list = (ranges.count > 4 ? ["…"] : []) + ranges.suffix(4).map(\.description)
    return
      (ranges.isEmpty
      ? "nothing can be restored" : "what can be restored: " + list.joined(separator: "; "))
      + self.faults.prefix(3).map { "; \($0)" }.joined()
  }
}
