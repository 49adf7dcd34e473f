import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

/// The directory of a schedule that archives the log each second, and room for restored backups.
final class ArchiveSite: Sendable {
  let files = SystemFileSystem()
  let root: String
  private let temporary: TemporaryDirectory
  private let count = Guarded(0)

  init() throws {
    self.temporary = try TemporaryDirectory(prefix: "raft-archive-")
    self.root = self.temporary.path + "/backups"
    try self.files.createDirectory(self.root)
  }

  deinit { self.temporary.remove() }

  func schedule(every seconds: Int = 3600, keeping count: Int = 24) -> BackupSchedule {
    BackupSchedule(in: self.root, every: .seconds(seconds), keeping: count, logEvery: .seconds(1))
  }

  func newPath() -> String {
    "\(self.temporary.path)/\(self.count.withLock { exchange(&$0, with: $0 + 1) })"
  }

  /// The paths of the archive's files of one kind, oldest first.
  func paths(of kind: ArchiveName.Kind) throws -> [String] {
    func all(in directory: String) throws -> [String] {
      try ArchiveName.names(in: directory, self.files).flatMap { name in
        try ArchiveName(name)?.kind == kind
          ? ["\(directory)/\(name)"] : all(in: "\(directory)/\(name)")
      }
    }
    return try all(in: self.root)
  }

  func archive() async throws -> LogArchive {
    try #require(try await LogArchive.verify(self.root).first)
  }

  /// The machine that a server would get from a backup.
  static func load<Machine: StateMachine>(_ machine: Machine, from path: String) async throws
    -> Machine
  {
    try await ArchiveReplay.run(machine, from: path, logger: NodeLogger { _ in }) {
      try await $0.offline.withMachine { machine, _, _ in machine }
    }
  }

  func numbers(until point: RestorePoint, group: String? = nil, in directory: String? = nil)
    async throws -> [Int]
  {
    var path = self.newPath()
    try await LogArchive.replay(directory ?? self.root, until: point, group: group, to: path) { _ in
      Entries()
    }
    if let group { path = try await HostBackupInfo.file(of: group, in: path) }
    return try await Self.load(Entries(), from: path).numbers
  }

  /// The message with which a point is rejected.
  func error(until point: RestorePoint, group: String? = nil) async -> String {
    do { return "none: \(try await self.numbers(until: point, group: group))" } catch {
      return "\(error)"
    }
  }

  /// Takes the volume away for the time of the body.
  func whileUnmounted(_ body: () async throws -> Void) async throws {
    try self.files.renameDirectory(self.root, to: self.root + "-away")
    try await body()
    try self.files.renameDirectory(self.root + "-away", to: self.root)
  }
}

extension BackupSchedule {
  /// The same schedule, which keeps only its newest backups.
  var withoutDailyBackups: BackupSchedule {
    var schedule: BackupSchedule = self
    schedule.dailyRetention = nil
    return schedule
  }
}
