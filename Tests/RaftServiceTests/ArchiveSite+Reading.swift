import RaftConcurrency
import RaftFiles
import RaftStoreTesting
import RaftTesting

@testable import RaftService

/// The real files, with a record of those that are opened.
final class OpenedFiles: ForwardingFileSystem {
  let base: any FileSystem = SystemFileSystem()
  private let paths = Guarded<[String]>([])

  /// How often a file with this ending was opened.
  func count(of ending: String) -> Int {
    self.paths.withLock { $0.count { $0.hasSuffix(ending) } }
  }

  func open(_ path: String, _ mode: FileMode) throws(FileError) -> any File {
    self.paths.withLock { $0.append(path) }
    return try self.base.open(path, mode)
  }
}

extension ArchiveSite {
  /// Lets a server archive here, and keep all its backups.
  func configure(every seconds: Int = 3600) -> @Sendable (NodeID, inout ServerOptions) -> Void {
    let schedule: BackupSchedule = self.schedule(every: seconds, keeping: 100)
    return { $1.backups = schedule }
  }

  /// Runs a server that writes the numbers from 1 on, one each second, and returns a time shortly after each.
  func fill(through last: Int, backingUpEvery seconds: Int = 10) async throws -> [Timestamp] {
    try await TestCluster.run(
      Entries(), servers: 1, configure: self.configure(every: seconds)
    ) { cluster in
      var times: [Timestamp] = []
      for number in 1...last {
        try await cluster.leader.write(number)
        times.append(cluster.now + .milliseconds(500))
        try await cluster.advance(by: .seconds(1))
      }
      try await cluster.advance(by: .seconds(7))
      return times
    }
  }

  /// The same on a host, with the groups that a closure names for each number; it may also remove groups.
  func fillHost(
    through last: Int,
    groups: @escaping @Sendable (Int, RaftHost<Entries>) async throws -> [String]
  ) async throws -> [Timestamp] {
    let schedule: BackupSchedule = self.schedule(every: 10, keeping: 100)
    return try await TestCluster.runHosts(
      machine: { _ in Entries() }, servers: 1, configure: { $1.server.backups = schedule },
      body: { cluster in
        var times: [Timestamp] = []
        var created: Set<String> = []
        for number in 1...last {
          for group in try await groups(number, cluster[1]) {
            if created.insert(group).inserted { try await cluster[1].createGroup(group) }
            try await cluster.leader(of: group).write(number)
          }
          times.append(cluster.now + .milliseconds(500))
          try await cluster.advance(by: .seconds(1))
        }
        try await cluster.advance(by: .seconds(7))
        return times
      })
  }

  /// The numbers of each group at a point, or those of a server under the empty name.
  func states(
    until point: RestorePoint, group: String? = nil, files: OpenedFiles = OpenedFiles()
  ) async throws -> [String: [Int]] {
    let path: String = self.newPath()
    let backup: ReplayedBackup = try await LogArchive.replay(
      self.root, until: point, group: group, to: path, logger: NodeLogger { _ in }, files: files
    ) { _, _ in Entries() }
    var states: [String: [Int]] = [:]
    for state in backup.states {
      var file: String = path
      if let group = state.group { file = try await HostBackupInfo.file(of: group, in: path) }
      states[state.group ?? ""] = try await Self.load(Entries(), from: file).numbers
    }
    return states
  }

  func writes(
    since: Timestamp, until: Timestamp? = nil, group: String? = nil,
    files: OpenedFiles = OpenedFiles()
  ) async throws -> (writes: [ArchivedWrite], coverage: ArchiveCoverage) {
    var writes: [ArchivedWrite] = []
    let coverage: ArchiveCoverage = try await LogArchive.forEachWrite(
      in: self.root, since: since, until: until, group: group, files: files
    ) { writes.append($0) }
    return (writes, coverage)
  }

  /// The directory of the only cluster.
  func clusterDirectory() async throws -> String {
    try await LogArchive.directories(at: self.root)[0]
  }

  /// The paths of the scheduled backups, oldest first.
  func backupPaths() async throws -> [String] {
    let directory: String = try await self.clusterDirectory()
    return try ScheduledBackup.all(in: directory, self.files).map { "\(directory)/\($0.name)" }
  }

  /// Takes a log out of all files of ends, and out of the files of entries that are named after a time.
  func cutLog(_ number: UInt64, after time: Timestamp) throws {
    let ends: [String] = try self.paths(of: .end)
    for (path, var table) in zip(ends, try ends.map { try self.files.endTable(at: $0) }) {
      table.baseline = nil
      table.sections.removeAll { $0.number == number }
      try self.files.replaceFile(at: path, with: ArchiveTable.magic + table.encoded)
    }
    for path in try self.paths(of: .log)
    where ArchiveName(FilePath.lastComponent(of: path))?.time ?? 0 > time.unixSeconds {
      var table: ArchiveTable = try self.files.archiveTable(at: path)
      let chunks = try self.files.readFile(at: path).dropLast(table.encoded.count)
      table.sections.removeAll { $0.number == number }
      try self.files.replaceFile(at: path, with: chunks + table.encoded)
    }
  }

  /// Copies a file of the archive to a name with other parts.
  func copy(_ path: String, number: Int? = nil, time: Int? = nil, node: NodeID? = nil) async throws
  {
    guard let name = ArchiveName(FilePath.lastComponent(of: path)) else { return }
    let other = ArchiveName(
      number: number ?? name.number, time: time ?? name.time, node: node ?? name.node,
      kind: name.kind)
    let target = other.path(in: ArchiveName.directory(beside: try await self.clusterDirectory()))
    try self.files.createDirectoryDurably(FilePath.parent(of: target))
    try self.files.replaceFile(at: target, with: self.files.readFile(at: path))
  }
}
