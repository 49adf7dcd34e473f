public import Raft
import RaftCluster
import RaftCollections
import RaftFiles

/// What a list of the writes in a ``LogArchive`` may lack.
public struct ArchiveCoverage: Hashable, Sendable {
  /// Entries of one log that the archive lacks, and that may belong to the range of time.
  public struct Gap: Hashable, Sendable, CustomStringConvertible {
    /// The group of a host; `nil` for a server, and for a host's list of groups.
    public let group: String?
    /// The last entry that is missing.
    public let lastIndex: LogIndex
    /// The time through which the archive has the entries before the gap; `nil` if it has none.
    public let after: Timestamp?
    /// The time at which the archive resumes; `nil` if that is unknown.
    public let before: Timestamp?

    /// A one-line description for people.
    public var description: String {
      let after: String = self.after.map { " after \($0.millisecondText)" } ?? ""
      let before: String = self.before.map { " up to \($0.millisecondText)" } ?? ""
      return (self.group.map { "'\($0)': " } ?? "")
        + "the archive lacks the entries\(after)\(before), through entry \(self.lastIndex)"
    }
  }

  /// The gaps, oldest first, and for a host by the names of the groups.
  public let gaps: [Gap]
  /// The sorted names of a host's groups that are absent from the archive, so that any of their
  /// writes may be missing.
  public let missingGroups: [String]
  /// The files that are corrupt or foreign, and so left out, with the reasons.
  public let faults: [String]
  /// The time through which every log in the archive is complete, or `nil` if they are complete
  /// through the end of the range.
  public let completeThrough: Timestamp?
}

extension LogArchive {
  /// Passes each archived write in a range of time to a closure, oldest first.
  ///
  /// It reads only the files, and needs neither a running server nor the application's code. Its
  /// memory use does not grow with the number of writes.
  ///
  /// ```swift
  /// try await LogArchive.forEachWrite(in: "/backups", since: start, group: "acme") { write in
  ///   if write.operation == "erase" { print(write.pointBefore) }
  /// }
  /// ```
  ///
  /// - Parameters:
  ///   - path: The directory of a ``BackupSchedule``, or that of one cluster in there.
  ///   - since: The earliest time that is listed.
  ///   - until: The latest time that is listed; by default the list ends with the archive.
  ///   - group: The only group of a host that is listed.
  ///   - body: Called for each write; it ends the list by throwing.
  /// - Returns: What the list may lack. Gaps and corrupt files are reported there, and not thrown.
  /// - Throws: `ClusterError` of the kind `notFound` for an unknown group, and `invalid` for a
  ///   reversed range or a directory with several clusters; `StorageError`; `CancellationError`;
  ///   the closure's error.
  @discardableResult
  public static func forEachWrite(
    in path: String, since: Timestamp, until: Timestamp? = nil, group: String? = nil,
    _ body: (ArchivedWrite) throws -> Void
  ) async throws -> ArchiveCoverage {
    try await Self.forEachWrite(
      in: path, since: since, until: until, group: group, files: SystemFileSystem(), body)
  }

  static func forEachWrite(
    in path: String, since: Timestamp, until: Timestamp?, group: String?, files: any FileSystem,
    _ body: (ArchivedWrite) throws -> Void
  ) async throws -> ArchiveCoverage {
    guard since <= until ?? since else {
      throw ClusterError(.invalid, "the range of time ends before it begins")
    }
    let times: ClosedRange<Timestamp> = since...(until ?? Timestamp(nanoseconds: .max))
    let directory: String = try await Self.onlyDirectory(at: path, group: group, files: files)
    let reader = try await ArchiveReader(directory, isChecking: false, files: files)
    let archive: LogArchive
    if let proven = try await ArchiveSearch(reader: reader).archive(for: times, group: group) {
      archive = proven
    } else {
      try await reader.readAll(of: group)
      archive = reader.archive()
    }
    try archive.require(group)
    var merge = ArchiveMerge(archive, times: times, group: group)
    try await merge.run(body)
    let listed: [ArchivedHistory] = archive.histories.filter { $0.name == group ?? $0.name }
    var registry: GroupRegistry?
    for point in [RestorePoint.time(times.upperBound), .end]
    where archive.isOfHost && registry == nil {
      registry = try await archive.registry(at: point)
    }
    let known: Set<UInt64> = Set(listed.map(\.number))
    let missing: Set<UInt64> = registry?.numbers(of: group).subtracting(known) ?? []
    let reach: Timestamp = archive.reach(of: listed, in: registry)
    return ArchiveCoverage(
      gaps: listed.flatMap { $0.gaps(within: times) },
      missingGroups: registry?.groups.compactMap { missing.contains($1.number) ? $0 : nil } ?? [],
      faults: archive.faults + merge.faults,
      completeThrough: reach < times.upperBound ? reach : nil)
  }

  /// Returns the time through which all listed logs are archived, ignoring groups that are not in
  /// `registry`.
  private func reach(of listed: [ArchivedHistory], in registry: GroupRegistry?) -> Timestamp {
    let numbers: Set<UInt64> = registry?.numbers(of: nil).union([0]) ?? []
    var reaches: [UInt64: Timestamp] = [:]
    for history in self.histories where history.number == 0 { reaches[0] = history.reach }
    for history in listed where numbers.contains(history.number) {
      reaches[history.number] = max(reaches[history.number] ?? .epoch, history.reach)
    }
    return reaches.values.filter { $0 != .epoch }.min() ?? listed.map(\.reach).max() ?? .epoch
  }
}
