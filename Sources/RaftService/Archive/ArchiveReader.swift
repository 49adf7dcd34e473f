import Raft
import RaftCodec
import RaftFiles

/// Reads the files of one cluster's archive on demand, and builds an `ArchivedHistory` for each
/// log.
///
/// An archive of one week may have 60,000 files, of which a restore needs a few hundred. The reader
/// starts with the descriptions of the backups and with each server's newest files, and its callers
/// ask for more. It reads each table only once, so a selective search wastes nothing if all files
/// must be read after all.
///
/// Retention may delete files at any time. A file that has disappeared is ignored, whereas one that
/// is corrupt or belongs to another cluster is recorded in `faults`.
final class ArchiveReader {
  /// The directory of a host's scheduled backup.
  struct HostBackup {
    let name: ScheduledBackup
    let path: String
    /// The clusters of the groups in its manifest, by their numbers; `nil` without a manifest.
    let clusters: [UInt64: ClusterID?]?
    /// The names of all groups that existed then, including those that the backup lacks, or `nil`
    /// without a manifest.
    let groupNames: Set<String>?
    /// When the backup began, or `nil` unless its manifest says that it has all groups.
    let completeAt: Timestamp?
    /// The numbers of the groups whose files it has.
    let present: Set<UInt64>
  }

  /// How many sections stay in memory, so that their tables need not be read again.
  private static let keptSectionsMax: Int = 100_000
  /// How many files one operation of the volume reads.
  private static let filesAtOnce: Int = 16

  let directory: String
  let volume: BackupVolume
  let contents: ArchiveContents
  private(set) var isOfHost: Bool
  /// The files that are corrupt or foreign, with the reasons.
  private(set) var faults: [String] = []
  /// The scheduled backups of a host, sorted by the times in their names.
  private(set) var hostBackups: [HostBackup] = []
  /// The IDs of the logs for each group number; a group that was recovered has several.
  private(set) var clusters: [UInt64: [ClusterID]] = [:]
  /// The positions in `contents.logs` of the files that were read.
  private(set) var readLogs: Set<Int> = []

  /// Whether to verify the whole content of each file, and not only its table or header.
  private let isChecking: Bool
  /// The cluster that the directory is named after, or else the cluster of the first file read.
  private var cluster: ClusterID?
  private var machine: String?
  /// The histories without their bases.
  ///
  /// Bases are kept apart because one may be read before any file has identified its log.
  private var histories: [ClusterID: ArchivedHistory] = [:]
  private var bases: [ClusterID: [ArchivedHistory.Base]] = [:]
  /// The backup files that were opened; `nil` for one that cannot be used.
  private var described: [String: ArchivedHistory.Base?] = [:]
  /// The time in the name of each faulty backup.
  private var faultyBackupTimes: [Int] = []
  private var logFiles: [LogArchive.LogFile] = []
  private var sectionCount: Int = 0

  /// Lists the directory, and reads the newest files and the descriptions of the backups.
  init(_ directory: String, isChecking: Bool, files: any FileSystem) async throws(StorageError) {
    // The timeout is effectively unlimited, since a person waits for this and can interrupt it.
    let volume = BackupVolume(directory: directory, limit: .seconds(86_400), files: files)
    let contents: ArchiveContents = try await volume.run { try ArchiveContents(of: directory, $0) }
    self.directory = directory
    self.volume = volume
    self.contents = contents
    self.isChecking = isChecking
    self.isOfHost = contents.hasHostBackups
    self.cluster = ClusterID(FilePath.lastComponent(of: directory))
    for (path, table) in contents.ends.sorted(by: { $0.key < $1.key }) {
      _ = self.add(table, of: path)
    }
    let newest: Set<ArchiveName> = ArchiveContents.newest(among: contents.logs)
    try await self.read(logsAt: contents.logs.indices.filter { newest.contains(contents.logs[$0]) })
    try await self.readBackups()
  }

  /// Reads all remaining files.
  ///
  /// - Parameter group: If it is given, the backup files of other groups are skipped.
  func readAll(of group: String?) async throws(StorageError) {
    try await self.read(logsAt: Array(self.contents.logs.indices))
    let wanted: Set<UInt64>? = group.map { name in
      Set(self.histories.values.filter { $0.name == name }.map(\.number))
    }
    for backup in self.hostBackups {
      for number in backup.present.sorted() where wanted?.contains(number) ?? true {
        _ = try await self.base(of: number, in: backup)
      }
    }
  }

  /// Reads the tables of the files at these positions in `contents.logs`, skipping those already
  /// read.
  func read(logsAt positions: [Int]) async throws(StorageError) {
    let logDirectory: String = ArchiveName.directory(beside: self.directory)
    var rest: ArraySlice<Int> = positions.filter { self.readLogs.insert($0).inserted }[...]
    while !rest.isEmpty {
      try Self.checkCancellation()
      let paths: [String] = rest.prefix(Self.filesAtOnce).map {
        self.contents.logs[$0].path(in: logDirectory)
      }
      rest = rest.dropFirst(paths.count)
      let tables = try await self.volume.run { [isChecking] files in
        paths.map { Self.table(at: $0, files, isChecking: isChecking) }
      }
      for case (let path, let table?) in zip(paths, tables) {
        guard let sections = self.add(table, of: path) else { continue }
        self.sectionCount += sections.count
        let keeps: Bool = !self.isChecking && self.sectionCount <= Self.keptSectionsMax
        self.logFiles.append(LogArchive.LogFile(path: path, sections, keepingThem: keeps))
      }
    }
  }

  /// Reads the description of a group's file in a backup; `nil` if it cannot be used.
  func base(of number: UInt64, in backup: HostBackup) async throws(StorageError)
    -> ArchivedHistory.Base?
  {
    let path: String = FilePath.joining(backup.path, HostBackupInfo.Group.file(number))
    let origin = ArchivedHistory.Base.Origin(number: backup.name.number, time: backup.name.time)
    return try await self.describe(path, from: origin, expecting: backup.clusters?[number] ?? nil)
  }

  /// Returns what is known about a log so far, including its bases.
  func history(of cluster: ClusterID) -> ArchivedHistory? {
    guard var history = self.histories[cluster] else { return nil }
    for base in self.bases[cluster] ?? [] { history.add(base) }
    history.settle()
    return history
  }

  /// Returns what is known so far about the logs with these group numbers, or about all logs.
  func archive(of numbers: Set<UInt64>? = nil) -> LogArchive {
    let clusters: [ClusterID] = (numbers ?? Set(self.clusters.keys)).flatMap {
      self.clusters[$0] ?? []
    }
    let histories: [ArchivedHistory] = clusters.compactMap(self.history).sorted {
      ($0.name, $0.number, $0.cluster.generation) < ($1.name, $1.number, $1.cluster.generation)
    }
    let newest: HostBackup? = self.hostBackups.last { $0.groupNames != nil }
    let lastBackupTime: Int = self.described.values.compactMap { $0?.origin.time }.max() ?? .min
    return LogArchive(
      directory: self.directory, faults: self.faults, isOfHost: self.isOfHost, volume: self.volume,
      cluster: self.cluster, machine: self.machine ?? "", logFiles: self.logFiles,
      histories: histories, newestGroups: newest?.groupNames,
      supersededFaultCount: self.faultyBackupTimes.count { $0 < lastBackupTime })
  }

  /// Reads the manifests, and the descriptions of the backups that are single files.
  private func readBackups() async throws(StorageError) {
    for name in self.contents.backups {
      let path: String = FilePath.joining(self.directory, name.name)
      if self.isOfHost {
        try await self.readHostBackup(name, at: path)
      } else {
        let origin = ArchivedHistory.Base.Origin(number: name.number, time: name.time)
        _ = try await self.describe(path, from: origin, expecting: self.cluster)
      }
    }
    for name in self.contents.bases {
      _ = try await self.describe(
        name.path(in: ArchiveName.directory(beside: self.directory)),
        from: ArchivedHistory.Base.Origin(number: name.number, time: name.time),
        expecting: self.isOfHost ? nil : self.cluster)
    }
  }

  /// Reads the manifest of a host's backup, and lists its files.
  ///
  /// In a bucket, the manifest may be deleted already or not uploaded yet. The files of the groups
  /// are usable without it.
  private func readHostBackup(_ name: ScheduledBackup, at path: String) async throws(StorageError) {
    let manifest: String = FilePath.joining(path, HostBackupInfo.fileName)
    let info: HostBackupInfo? = try await self.noting(faultsOf: manifest, ofBackupAt: name.time) {
      let info: HostBackupInfo = try await HostBackupInfo.read(path, on: self.volume)
      try Self.require(info.cluster, toBe: self.cluster, in: path)
      return info
    }
    // List the files after reading the manifest, since they are uploaded before it.
    let names: [String]? = try await self.noting(faultsOf: path, ofBackupAt: name.time) {
      try await self.volume.run { try $0.names(in: path) }
    }
    guard let names else { return }
    self.cluster = self.cluster ?? info?.cluster
    var clusters: [UInt64: ClusterID?] = [:]
    for group in info?.groups ?? [] {
      clusters.updateValue(group.backup.cluster, forKey: group.number)
      self.machine = self.machine ?? group.backup.machine
      guard let cluster = group.backup.cluster else { continue }
      self.addLog(cluster, number: group.number, name: group.name)
    }
    let present: [UInt64] = names.compactMap(HostBackupInfo.Group.number(ofFile:))
    self.hostBackups.append(
      HostBackup(
        name: name, path: path, clusters: info == nil ? nil : clusters,
        groupNames: info.map { Set($0.groups.map(\.name) + ($0.missing ?? [])) },
        completeAt: info?.missing == nil ? info?.createdAt : nil,
        present: Set(present.filter { info == nil || clusters[$0] != nil })))
  }

  /// Reads the header of a backup file once, and registers the file as a base of its log.
  ///
  /// Returns `nil` if the file is faulty or gone.
  private func describe(
    _ path: String, from origin: ArchivedHistory.Base.Origin, expecting expected: ClusterID?
  ) async throws(StorageError) -> ArchivedHistory.Base? {
    if let known = self.described[path] { return known }
    let base: ArchivedHistory.Base? = try await self.noting(faultsOf: path, ofBackupAt: origin.time)
    {
      if self.isChecking { _ = try await BackupFile(verifying: path, on: self.volume) }
      let (meta, header) = try await BackupFile.describe(path, on: self.volume)
      let cluster: ClusterID? = meta.membership.membership?.terms.cluster
      try Self.require(cluster, toBe: expected, in: path)
      let base = ArchivedHistory.Base(path, meta, header, from: origin)
      guard let cluster else { return base }
      self.bases[cluster, default: []].append(base)
      if !self.isOfHost {
        self.cluster = cluster
        self.machine = self.machine ?? header.machine
      }
      if cluster == self.cluster { self.addLog(cluster, number: 0, name: "") }
      return base
    }
    self.described.updateValue(base, forKey: path)
    return base
  }

  /// Adds the sections of a table to the histories and returns them, or records a fault and returns
  /// `nil`.
  private func add(_ result: Result<ArchiveTable, StorageError>, of path: String)
    -> [ArchiveSection]?
  {
    let table: ArchiveTable
    do throws(StorageError) {
      table = try result.get()
      try Self.require(table.cluster, toBe: self.cluster, in: path)
    } catch {
      self.faults.append(error.message)
      return nil
    }
    self.cluster = table.cluster
    self.isOfHost = table.isOfHost
    self.machine = table.machine
    for section in table.sections {
      self.addLog(section.cluster, number: section.number, name: section.name)
      self.histories[section.cluster]?.add(section)
    }
    return table.sections
  }

  private func addLog(_ cluster: ClusterID, number: UInt64, name: String) {
    guard self.histories[cluster] == nil else { return }
    self.histories[cluster] = ArchivedHistory(number: number, name: name, cluster: cluster)
    self.clusters[number, default: []].append(cluster)
  }

  /// Runs `read` and returns its result, or `nil` if it fails.
  ///
  /// The failure counts as a fault only if the file still exists.
  private func noting<Value>(
    faultsOf path: String, ofBackupAt time: Int, _ read: () async throws -> Value
  )
    async throws(StorageError) -> Value?
  {
    do { return try await read() } catch {
      try Self.checkCancellation()
      if try await self.volume.run({ try $0.status(of: path) }) != nil {
        self.faults.append((error as? StorageError)?.message ?? "\(path): \(error)")
        self.faultyBackupTimes.append(time)
      }
      return nil
    }
  }

  /// Reads the table of a file with entries, or returns `nil` if the file has been deleted.
  private static func table(at path: String, _ files: any FileSystem, isChecking: Bool)
    -> Result<ArchiveTable, StorageError>?
  {
    do {
      return try files.reading(path) { size, read in
        let table = try ArchiveTable(of: path, size: size, read: read)
        for var section in table.sections where isChecking {
          while !section.bytes.isEmpty { _ = try section.takeChunk(of: path, read: read) }
        }
        return .success(table)
      }
    } catch {
      guard (error as? FileError)?.code != .notFound, !files.lacks(path) else { return nil }
      return .failure(error as? StorageError ?? StorageError(.io, "\(error)"))
    }
  }

  private static func require(_ cluster: ClusterID?, toBe expected: ClusterID?, in path: String)
    throws(StorageError)
  {
    guard let expected, cluster != expected else { return }
    throw StorageError(.foreign, "\(path) belongs to another cluster than \(expected)")
  }

  private static func checkCancellation() throws(StorageError) {
    guard !Task.isCancelled else { throw StorageError(.closed, "the task was cancelled") }
  }
}
