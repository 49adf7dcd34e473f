import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftMemoryStore
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import RaftService

/// The volume of a schedule that archives the log each second.
final class BackupDisk: Sendable {
  let path: String
  private let files = SystemFileSystem()
  private let temporary: TemporaryDirectory

  init() throws {
    self.temporary = try TemporaryDirectory(prefix: "raft-remedies-")
    self.path = self.temporary.path + "/backups"
    try self.files.createDirectory(self.path)
  }

  deinit { self.temporary.remove() }

  func schedule(every seconds: Int = 3600) -> BackupSchedule {
    BackupSchedule(in: self.path, every: .seconds(seconds), keeping: 24, logEvery: .seconds(1))
  }

  /// Leaves an empty directory, or else a file, so that nothing can be written there.
  func unmount(leavingMountPoint hasMountPoint: Bool = false) throws {
    try self.files.renameDirectory(self.path, to: self.path + "-away")
    guard !hasMountPoint else { return try self.files.createDirectory(self.path) }
    try self.files.replaceFile(at: self.path, with: [])
  }

  func mount() throws {
    if (try? self.files.remove(self.path)) == nil { try self.files.removeAll(self.path) }
    try self.files.renameDirectory(self.path + "-away", to: self.path)
  }

  /// Moves the directory of the only cluster out of it.
  func moveClusterAside() throws {
    let name: String = try #require(try self.files.names(in: self.path).first)
    try self.files.renameDirectory("\(self.path)/\(name)", to: self.path + "-aside")
  }

  /// The numbers that the end of its archive restores.
  func restoredNumbers() async throws -> [Int] {
    let backup: String = self.temporary.path + "/restored"
    defer { try? self.files.remove(backup) }
    try await LogArchive.replay(self.path, until: .end, to: backup) { _ in Register() }
    return try await ArchiveReplay.run(Register(), from: backup, logger: NodeLogger { _ in }) {
      try await $0.offline.withMachine { machine, _, _ in machine.numbers }
    }
  }
}

/// Ways out of the failures of backups and of the archive.
enum BackupWays {
  static let failing: [WayOut] = [
    WayOut("the volume is missing", following: "the backup is then repeated by itself") { drill in
      let disk = try BackupDisk()
      try await RegisterServers.withOne {
        $1.backups = BackupSchedule(in: disk.path, every: .seconds(30))
      } body: { cluster in
        try disk.unmount()
        try await drill.expectProblem(at: cluster[1], in: cluster)
        let failedAt: Int = cluster.now.unixSeconds
        try disk.mount()
        try await drill.expectRecovery(of: cluster, with: [1])
        #expect(try await cluster[1].status.health?.lastBackup ?? 0 >= failedAt)
      }
    },
    WayOut("the upload fails", following: "a failing upload") { drill in
      let disk = try BackupDisk()
      let isDown = Guarded<Bool>(true)
      try await RegisterServers.withOne {
        $1.backups = BackupSchedule(in: disk.path) { _ in try Self.fail(if: isDown) }
      } body: { cluster in
        let leader: RaftServer<Register> = try await cluster.leader
        #expect(try await drill.expectProblem(at: leader, in: cluster).contains("is down"))
        #expect(await leader.status.health?.lastBackup == nil)
        isDown.withLock { $0 = false }
        try await drill.expectRecovery(of: cluster, with: [1])
        #expect(await leader.status.health?.lastBackup != nil)
      }
    },
    WayOut("the volume is unmounted", following: "Mount the volume of the backups again") { drill in
      let disk = try BackupDisk()
      try await RegisterServers.withOne {
        $1.backups = disk.schedule()
      } body: { cluster in
        await cluster.clock.sleep(for: .seconds(25))
        try disk.unmount(leavingMountPoint: true)
        #expect(try await drill.expectProblem(at: cluster[1], in: cluster).contains("vanished"))
        // A backup on the bare mount point must not hide the loss.
        await cluster.clock.sleep(for: .seconds(30))
        try await drill.expectProblem(at: cluster[1], in: cluster)
        try disk.mount()
        try await drill.expectRecovery(of: cluster, with: [1])
        #expect(try await disk.restoredNumbers() == [1, Drill.probe])
      }
    },
  ]

  private static func fail(if isDown: Guarded<Bool>) throws {
    if isDown.withLock({ $0 }) { throw StorageError(.io, "the bucket is down") }
  }

  static let archiveBehind: [WayOut] = [
    WayOut("the upload fails", following: "so does the upload") { drill in
      let disk = try BackupDisk()
      let isDown = Guarded<Bool>(false)
      try await RegisterServers.withOne {
        $1.backups = disk.schedule()
        $1.backups?.upload = BackupUpload { _ in try Self.fail(if: isDown) }
      } body: { cluster in
        await cluster.clock.sleep(for: .seconds(15))
        isDown.withLock { $0 = true }
        try await cluster.add(2, at: 1)
        #expect(try await drill.expectProblem(at: cluster.leader, in: cluster).contains("is down"))
        isDown.withLock { $0 = false }
        try await drill.expectRecovery(of: cluster, with: [1, 2])
      }
    },
    WayOut("the volume is missing", following: "the volume of the backups works") { drill in
      let disk = try BackupDisk()
      try await RegisterServers.withOne {
        $1.backups = disk.schedule()
      } body: { cluster in
        try await cluster.advance(by: .seconds(3))
        try disk.unmount()
        try await cluster.add(2, at: 1)
        try await drill.expectProblem(at: cluster[1], in: cluster)
        try disk.mount()
        try await drill.expectRecovery(of: cluster, with: [1, 2])
        #expect(try await disk.restoredNumbers() == [1, 2, Drill.probe])
      }
    },
    WayOut("a server has its own volume", following: "all servers share the volume") { drill in
      let (shared, own) = try (BackupDisk(), BackupDisk())
      try await RegisterServers.withOne {
        $1.backups = ($0 == 3 ? own : shared).schedule()
      } body: { cluster in
        try await cluster.advance(by: .seconds(60))
        try await drill.expectProblem(at: cluster[3], in: cluster)
        try await cluster.stop(3)
        try await cluster.start(3) { $0.backups = shared.schedule() }
        try await drill.expectRecovery(of: cluster, with: [1])
        #expect(try await shared.restoredNumbers() == [1, Drill.probe])
      }
    },
    WayOut("the server runs on an old copy", following: "directory of backups aside") { drill in
      let disk = try BackupDisk()
      try await TestCluster.run(Register(), servers: 1) {
        $1.backups = disk.schedule()
      } body: { cluster in
        func write(_ numbers: [Int]) async throws {
          for number in numbers { try await cluster.add(number, at: 1) }
          try await cluster.advance(by: .seconds(5))
        }
        try await write([1, 2])
        try await cluster.stop(1)
        let image: SimulatedFileSystem = try cluster.disk(1).copy()
        try await cluster.restart(1)
        try await write([3, 4])
        try await cluster.stop(1, losingDisk: true)
        cluster.install(image, at: 1)
        try await cluster.restart(1)
        try await write([13, 14, 15])
        #expect(try await drill.expectProblem(at: cluster[1], in: cluster).contains("old copy"))
        #expect(try await disk.restoredNumbers() == [1, 2, 3, 4])
        try await cluster.stop(1)
        try disk.moveClusterAside()
        try await cluster.restart(1)
        try await cluster.wait { try await cluster.problems.contains { $0.contains("vanished") } }
        try await cluster.stopAndStart(1)
        try await drill.expectRecovery(of: cluster, with: [1, 2, 13, 14, 15])
        #expect(try await disk.restoredNumbers() == [1, 2, 13, 14, 15, Drill.probe])
      }
    },
  ]
}
