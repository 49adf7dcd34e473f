import RaftCluster
import RaftConcurrency
import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

@Suite("No default destroys or abandons the last copy")
struct LastCopyTests {
  private let site: ArchiveSite

  init() throws { self.site = try ArchiveSite() }

  @Test("A backup replaces only one of the same cluster, and what killed attempts have left")
  func replacement() async throws {
    let (path, other): (String, String) = (self.site.newPath(), self.site.newPath())
    let draft: String = Backup.draft(of: path)
    for file in [other, draft] { try self.site.files.replaceFile(at: file, with: [1]) }
    try await TestCluster<RaftServer<Entries>>.stage(Entries(), peers: 1) { cluster in
      try await cluster.start(1)
      try await cluster.leader.backUp(to: path)
      try await cluster.leader.write(4711)
      try await cluster.leader.backUp(to: path)
      try await cluster.stop(1, losingDisk: true)
      try await cluster.start(1)
      for file in [path, other] {
        let error = await #expect(throws: StorageError.self) {
          try await cluster.leader.backUp(to: file)
        }
        #expect(error?.message.contains("is not replaced") == true)
      }
    }
    #expect(try await ArchiveSite.load(Entries(), from: path).numbers == [4711])
    #expect(try self.site.files.readFile(at: other) == [1] && self.site.files.lacks(draft))
  }

  @Test(
    "Empty servers form no cluster if one of them has its backups, until they restore one",
    arguments: [nil, "shop"])
  func formation(name: String?) async throws {
    try await TestCluster<RaftServer<Entries>>.stage(Entries()) { cluster in
      func start(restoring backup: String? = nil) async throws {
        for number in 1...3 {
          try await cluster.start(number) { options in
            options.clusterName = name
            // The server that bootstraps is the first, which knows nothing of the backups.
            if number == 3 { options.backups = BackupSchedule(in: self.site.root) }
            if number == 2 { options.restore = backup }
          }
        }
      }
      try await start()
      try await cluster.leader.write(4711)
      let directory: String = try "\(self.site.root)/\(#require(cluster[1].node.metrics.cluster))"
      let backup: String = "\(directory)/000001-1-node3.backup"
      try self.site.files.createDirectory(directory)
      try await cluster.leader.backUp(to: backup)
      for number in 1...3 { try await cluster.stop(number, losingDisk: true) }

      try await start()
      await cluster.clock.sleep(for: .seconds(10))
      for number in 1...3 {
        #expect(try await "\(cluster[number].readiness)".contains("has backups of their cluster"))
        try await cluster.stop(number)
      }
      try await start(restoring: backup)
      #expect(try await cluster.leader.read { $0.numbers } == [4711])
    }
  }

  @Test("The backups of another cluster in the same directory do not count")
  func otherCluster() async throws {
    try await TestCluster<RaftServer<Entries>>.stage(Entries(), peers: 1) { cluster in
      for name in ["shop", "mail"] {
        try await cluster.start(1) { ($0.clusterName, $0.backups) = (name, self.site.schedule()) }
        try await cluster.leader.write(1)
        try await cluster.wait { try cluster[1].backups?.report.newest != nil }
        try await cluster.stop(1, losingDisk: true)
      }
      cluster.isCheckedAtEnd = false
    }
    #expect(try self.site.files.names(in: self.site.root).count == 2)
  }

  @Test("Empty hosts form no cluster beside their backups either")
  func hosts() async throws {
    let schedule: BackupSchedule = self.site.schedule(every: 5)
    try await TestCluster<RaftHost<Entries>>.stageHosts(peers: 1) { _ in
      Entries()
    } configure: {
      $1.server.backups = schedule
    } body: { cluster in
      try await cluster.start(1).createGroup("a")
      await cluster.clock.sleep(for: .seconds(12))
      try await cluster.stop(1, losingDisk: true)
      try await cluster.start(1)
      await cluster.clock.sleep(for: .seconds(10))
      #expect(try await "\(cluster[1].readiness)".contains("has backups of their cluster"))
      cluster.isCheckedAtEnd = false
    }
  }

  @Test("A schedule keeps the first backup of each day for a week")
  func week() throws {
    let backups: [ScheduledBackup] = (0..<240).map {
      ScheduledBackup(number: $0 + 1, time: $0 * 3600, node: 1)
    }
    let retention = try #require(
      BackupRetention(BackupSchedule(in: "d"), backups: backups, uploaded: nil))
    let kept: [ScheduledBackup] = backups.filter { !retention.expired.contains($0) }
    #expect(Set(kept.map { $0.time / 86_400 }) == Set(3...9))
  }
}
