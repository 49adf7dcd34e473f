public import Raft
import RaftCluster
import RaftCodec
import RaftFiles

/// The scheduled backups and the archived log of one cluster; see ``BackupSchedule/logInterval``.
public struct LogArchive: Sendable {
  /// Points without a gap between them, each of which can be restored.
  public struct Range: Hashable, Sendable, CustomStringConvertible {
    /// The group of a host; `nil` for a server, and for a host's list of groups.
    public let group: String?
    /// The indexes that can be restored.
    public let entries: ClosedRange<LogIndex>
    /// The times that can be restored; `nil` if too little is known about them, as for a backup alone.
    public let times: ClosedRange<Timestamp>?

    /// The times, without the parts of milliseconds at their ends.
    package var wholeMilliseconds: ClosedRange<Timestamp>? {
      func floor(_ time: Timestamp) -> Timestamp {
        time - .nanoseconds(time.nanoseconds % 1_000_000)
      }
      guard let times, case let since = floor(times.lowerBound + .nanoseconds(999_999)),
        since <= times.upperBound
      else { return nil }
      return since...floor(times.upperBound)
    }

    /// One line for people, whose times are within the range.
    public var description: String {
      let (first, last) = (self.entries.lowerBound, self.entries.upperBound)
      let times = self.wholeMilliseconds.map {
        "\($0.lowerBound.millisecondText) to \($0.upperBound.millisecondText), "
      }
      return (times ?? "") + (first == last ? "entry \(first)" : "entries \(first) to \(last)")
    }
  }

  /// The directory of the cluster.
  public let directory: String
  /// The files that are corrupt or foreign, and so left out, with the reasons.
  public private(set) var faults: [String] = []

  /// The first table that was read, without its sections.
  private(set) var origin: ArchiveTable?
  private(set) var logFiles: [String] = []
  /// Sorted by their names and then by age, since a name may have had several groups.
  private(set) var histories: [ArchivedHistory] = []

  /// Whether it is that of a ``RaftHost``.
  public var isOfHost: Bool { self.origin?.isOfHost == true }

  /// What can be restored, oldest first, and for a host by the names of the groups.
  public var ranges: [Range] { self.histories.flatMap(\.ranges) }

  /// The ranges of each log; a name may have had several groups.
  package var rangesOfHistories: [[Range]] { self.histories.map(\.ranges) }

  /// Reads and checks all files of a schedule's directory, or of one cluster's directory in there.
  ///
  /// - Returns: An archive for each cluster. Corrupt files and gaps are no errors: see ``faults``.
  /// - Throws: `StorageError`, of the kind `missing` if there is no archive.
  public static func verify(_ path: String) async throws(StorageError) -> [LogArchive] {
    var archives: [LogArchive] = []
    for directory in try await Self.directories(at: path) {
      var archive = try await LogArchive(directory, group: nil, isChecking: true)
      archive.faults += archive.histories.compactMap { history in
        history.unreachableEnd.map {
          (history.number == 0 ? "" : "group '\(history.name)': ")
            + "entry \($0) follows a gap, and no backup has been taken since"
        }
      }
      archives.append(archive)
    }
    return archives
  }

  /// The directories of the clusters that have an archive at a path.
  package static func directories(at path: String) async throws(StorageError) -> [String] {
    let found = try await BackupVolume(directory: path).run { files in
      let others = try ArchiveName.names(in: path, files).filter { ClusterID($0) != nil }
      return try ([path] + others.map { FilePath.joining(path, $0) }).filter {
        try files.status(of: $0)?.kind == .directory
          && files.status(of: ArchiveName.directory(beside: $0))?.kind == .directory
      }
    }
    guard !found.isEmpty else {
      throw StorageError(
        .missing,
        "\(path) has no archived log: give the directory of a BackupSchedule with logEvery")
    }
    return found
  }

  /// Reads what the files have, which may change meanwhile.
  ///
  /// - Parameters:
  ///   - group: The only group that is needed.
  ///   - isChecking: Whether it reads all of each file.
  init(_ directory: String, group: String?, isChecking: Bool) async throws(StorageError) {
    self.directory = directory
    let (volume, logs) = (self.volume, ArchiveName.directory(beside: directory))
    var histories: [ClusterID: ArchivedHistory] = [:]
    // The ends come first, so that they name no entry in a file that is not listed.
    let (ends, paths, bases, backups) = try await volume.run { files in
      var ends: [String: Result<ArchiveTable, StorageError>] = [:]
      // A mirror that deletes nothing has thousands.
      _ = try files.listingUntilRead(logs, choosing: ArchiveName.newestEnds) { name in
        let path = FilePath.joining(logs, name)
        do { ends[path] = .success(try files.endTable(at: path)) } catch let error
          as StorageError
        {
          ends[path] = .failure(error)
        }
      }
      let names = try ArchiveName.names(in: logs, files)
      func paths(_ names: [String], _ kind: ArchiveName.Kind) -> [String] {
        names.compactMap { ArchiveName($0) }.filter { $0.kind == kind }.map { $0.path(in: logs) }
      }
      let entries = try names.filter { Int($0) != nil }.flatMap {
        try ArchiveName.names(in: FilePath.joining(logs, $0), files)
      }
      return (
        ends, paths(entries, .log), paths(names, .base),
        try ScheduledBackup.all(in: directory, files)
      )
    }
    for path in paths + ends.keys.sorted() {
      let table = try await self.noting(faultsOf: path) {
        [cluster = self.cluster] () -> ArchiveTable in
        let known = try ends[path]?.get()
        let table = try await volume.run { try known ?? Self.table(at: path, $0, isChecking) }
        try Self.require(table.cluster, toBe: cluster, in: path)
        return table
      }
      guard var table else { continue }
      for section in exchange(&table.sections, with: []) where group ?? section.name == section.name
      {
        histories[
          section.cluster,
          default: .init(number: section.number, name: section.name, cluster: section.cluster)
        ].add(section)
      }
      if ends[path] == nil { self.logFiles.append(path) }
      self.origin = table
    }
    var files: [(path: String, group: HostBackupInfo.Group?)] = bases.map { ($0, nil) }
    for path in backups.map({ FilePath.joining(directory, $0.name) }) {
      guard self.isOfHost else {
        files.append((path, nil))
        continue
      }
      let groups = try await self.noting(faultsOf: path) { [cluster = self.cluster] in
        let info = try await HostBackupInfo.read(path)
        try Self.require(info.cluster, toBe: cluster, in: path)
        return info.groups.filter { group ?? $0.name == $0.name }
      }
      files += (groups ?? []).map { (FilePath.joining(path, $0.file), $0) }
    }
    for (path, group) in files {
      let expected = self.isOfHost ? group?.backup.cluster : self.cluster
      let found = try await self.noting(faultsOf: path) {
        if isChecking { _ = try await BackupFile(verifying: path, on: volume) }
        let (meta, header) = try await BackupFile.describe(path, on: volume)
        let cluster = meta.membership.membership?.terms.cluster
        try Self.require(cluster, toBe: expected, in: path)
        return (cluster, ArchivedHistory.Base(path, meta, header))
      }
      guard case (let cluster?, let base)? = found else { continue }
      if histories[cluster] == nil, expected != nil {
        histories[cluster] = .init(
          number: group?.number ?? 0, name: group?.name ?? "", cluster: cluster)
      }
      histories[cluster]?.add(base)
    }
    self.histories = histories.values.sorted {
      ($0.name, $0.number, $0.cluster.generation) < ($1.name, $1.number, $1.cluster.generation)
    }
    for index in self.histories.indices { self.histories[index].settle() }
  }

  /// It has no limit, since somebody waits for it and can interrupt it.
  var volume: BackupVolume { BackupVolume(directory: self.directory, limit: .seconds(86_400)) }

  /// The one that the directory is named after, or else that of the first file.
  private var cluster: ClusterID? {
    ClusterID(FilePath.lastComponent(of: self.directory)) ?? self.origin?.cluster
  }

  /// Returns `nil` if the file is faulty, or was deleted as too old.
  private mutating func noting<Value>(faultsOf path: String, _ read: () async throws -> Value)
    async throws(StorageError) -> Value?
  {
    do { return try await read() } catch {
      guard !Task.isCancelled else { throw StorageError(.closed, "the task was cancelled") }
      if try await self.volume.run({ try $0.status(of: path) }) != nil {
        self.faults.append((error as? StorageError)?.message ?? "\(path): \(error)")
      }
      return nil
    }
  }

  private static func table(at path: String, _ files: any FileSystem, _ isChecking: Bool) throws
    -> ArchiveTable
  {
    try files.reading(path) { size, read in
      let table = try ArchiveTable(of: path, size: size, read: read)
      for var section in table.sections where isChecking {
        while !section.bytes.isEmpty { _ = try section.takeChunk(of: path, read: read) }
      }
      return table
    }
  }

  private static func require(_ cluster: ClusterID?, toBe expected: ClusterID?, in path: String)
    throws(StorageError)
  {
    guard let expected, cluster != expected else { return }
    throw StorageError(.foreign, "\(path) belongs to another cluster than \(expected)")
  }

  /// The end of an error message, with the ranges of a group or of the server.
  func advice(on group: String?) -> String {
    let ranges = self.ranges.filter { $0.group == group }
    let list = (ranges.count > 4 ? ["…"] : []) + ranges.suffix(4).map(\.description)
    return
      (ranges.isEmpty
      ? "nothing can be restored" : "what can be restored: " + list.joined(separator: "; "))
      + self.faults.prefix(3).map { "; \($0)" }.joined()
  }
}
