import RaftCluster
import RaftCodec
import RaftConcurrency
import RaftFiles
import RaftMemoryStore
import RaftTesting
import TestServers
import Testing

@testable import RaftService

@Suite("Backups that vanish while a server is stopped")
struct VanishedBackupsTests {
  private typealias Cluster = TestCluster<RaftServer<Entries>>

  private static let message: String = "backups have vanished"

  private let bucket: TestBucket
  private let files = SystemFileSystem()

  init() throws { self.bucket = try TestBucket() }

  private var root: String { self.bucket.site.root }

  private func run(
    servers: Int = 1, every seconds: Int = 100, keeping count: Int = 3,
    _ body: @Sendable (Cluster) async throws -> Void
  ) async throws {
    let schedule = BackupSchedule(in: self.root, every: .seconds(seconds), keeping: count)
    try await TestCluster.run(
      Entries(), servers: servers, configure: { $1.backups = schedule }, body: body)
  }

  /// Leaves an empty mount point.
  private func unmount() throws {
    try self.files.renameDirectory(self.root, to: self.root + "-away")
    try self.files.createDirectory(self.root)
  }

  private func mount() throws {
    try self.files.removeAll(self.root)
    try self.files.renameDirectory(self.root + "-away", to: self.root)
  }

  private func empty(_ directory: String) throws {
    try self.files.removeAll(directory)
    try self.files.createDirectory(directory)
  }

  /// Whether the status reports the loss, after the server has had time to take a new backup.
  private static func reportsLoss(_ server: RaftServer<some StateMachine>) async -> Bool {
    await server.node.clock.sleep(for: .seconds(25))
    return await server.status.health?.problems.contains { $0.description.contains("vanished") }
      == true
  }

  @Test(
    "A start on an empty mount point is reported until the volume is back",
    arguments: [false, true])
  func unmounted(isMountedWhileStopped: Bool) async throws {
    try await self.run { cluster in
      try await cluster.wait { await (try cluster[1]).status.health?.lastBackup != nil }
      // A new backup of the same second would have the name of the former one.
      await cluster.clock.sleep(for: .seconds(1))
      try await cluster.stop(1)
      try self.unmount()
      try await cluster.restart(1)
      #expect(await Self.reportsLoss(try cluster[1]))
      #expect(try await self.bucket.site.backupPaths().count == 1)
      if isMountedWhileStopped { try await cluster.stop(1) }
      try self.mount()
      if isMountedWhileStopped { try await cluster.restart(1) }
      #expect(await !Self.reportsLoss(try cluster[1]))
      #expect(cluster.count(ofMessage: Self.message) == 1)
    }
  }

  @Test("A host reports an emptied volume after a crash, for one interval")
  func host() async throws {
    let schedule: BackupSchedule = self.bucket.site.schedule(every: 100)
    try await TestCluster.runHosts(
      machine: { _ in Entries() }, servers: 1, configure: { $1.server.backups = schedule },
      body: { hosts in
        try await hosts[1].createGroup("acme")
        await hosts.clock.sleep(for: .seconds(130))
        // The kernel has long written the directory.
        try hosts.disk(1).syncDirectory("\(hosts.directory(1))/directory")
        try await hosts.crash(1)
        try self.empty(self.root)
        try await hosts.restart(1)
        #expect(await Self.reportsLoss(try hosts[1].registry))
        await hosts.clock.sleep(for: .seconds(60))
        #expect(await !Self.reportsLoss(try hosts[1].registry))
      })
  }

  @Test(
    "Backups that have expired during a long stop, or would have, are no loss",
    arguments: [false, true])
  func longStop(isEmptiedMeanwhile: Bool) async throws {
    try await self.run(servers: 3, every: 30, keeping: 2) { cluster in
      await cluster.clock.sleep(for: .seconds(200))
      let id: NodeID = try await cluster.stop(.follower)
      if isEmptiedMeanwhile { try self.empty(self.root) }
      await cluster.clock.sleep(for: .seconds(100))
      let count: Int = cluster.count(ofMessage: Self.message)
      #expect(count == (isEmptiedMeanwhile ? 2 : 0))
      try await cluster.restart(id)
      #expect(await !Self.reportsLoss(try cluster[id]))
      #expect(cluster.count(ofMessage: Self.message) == count)
    }
  }

  @Test("With a directory for each server, only the one that had backups reports their loss")
  func ownDirectories() async throws {
    try await TestCluster.run(
      Entries(),
      configure: { [bucket] id, options in
        options.backups = BackupSchedule(in: bucket.schedule(of: id).directory)
      },
      body: { cluster in
        await cluster.clock.sleep(for: .seconds(30))
        let leader: NodeID = try await cluster.id(of: .leader)
        try await cluster.stopAll()
        for id in cluster.ids { try self.empty(self.bucket.directory(of: id)) }
        for id in cluster.ids { try await cluster.restart(id) }
        for id in cluster.ids { #expect(await Self.reportsLoss(try cluster[id]) == (id == leader)) }
      })
  }

  enum Change: CaseIterable {
    case renamedNewest, otherDirectory, otherCluster, oldCopy, corruptFile
  }

  @Test("Evidence that is stale, foreign or corrupt reports nothing", arguments: Change.allCases)
  func noLoss(change: Change) async throws {
    try await TestCluster.stage(Entries(), peers: 1) { cluster in
      func run(in directory: String, for seconds: Int) async throws {
        try await cluster.start(1) {
          $0.backups = BackupSchedule(in: directory, every: .seconds(30), keeping: 2)
        }
        await cluster.clock.sleep(for: .seconds(seconds))
        try await cluster.stop(1)
      }
      try await run(in: self.root, for: 50)
      var bytes: [UInt8] = try cluster.disk(1).readFile(at: "/data/BACKUPS")
      try #require(BackupListing(bytes)?.listed.count == 2)
      var directory: String = self.root
      switch change {
      case .renamedNewest:
        let path: String = try #require(try await self.bucket.site.backupPaths().last)
        try self.files.rename(path, to: path + ".kept")
      case .otherDirectory:
        directory = self.bucket.schedule(of: 1).directory
      case .otherCluster:
        try cluster.erase(1)
        try cluster.disk(1).createDirectoryDurably("/data")
        try self.empty(self.root)
      case .oldCopy:
        try await run(in: self.root, for: 100)
      case .corruptFile:
        bytes[bytes.count / 2] ^= 1
        try self.empty(self.root)
      }
      try cluster.disk(1).replaceFile(at: "/data/BACKUPS", with: bytes)
      try await run(in: directory, for: 25)
      #expect(cluster.count(ofMessage: Self.message) == 0)
      let stored = try #require(BackupListing(try cluster.disk(1).readFile(at: "/data/BACKUPS")))
      #expect(
        stored.listed == (try ScheduledBackup.all(in: stored.directory, self.files)).map(\.name))
      #expect(stored.directory.hasPrefix(directory + "/") && !stored.listed.isEmpty)
    }
  }

  @Test(
    "With an upload, an emptied directory is only a warning in the log", arguments: [false, true])
  func uploaded(isStopped: Bool) async throws {
    try await TestCluster.run(
      Entries(), servers: 1, configure: { [bucket] in $1.backups = bucket.schedule(of: $0) },
      body: { cluster in
        await cluster.clock.sleep(for: .milliseconds(25_500))
        if isStopped { try await cluster.stop(1) }
        try self.empty(self.bucket.directory(of: 1))
        if isStopped { try await cluster.restart(1) }
        try await cluster[1].write(1)
        await cluster.clock.sleep(for: .seconds(25))
        #expect(try await cluster[1].status.health?.problems == [])
        #expect(cluster.logRecords.filter { $0.message == Self.message }.map(\.level) == [.warning])
        #expect(try await self.bucket.site.numbers(until: .end) == [1])
      })
  }

  @Test("A pending backup that another server replaces in a shared directory has not vanished")
  func replacedPending() async throws {
    try await self.run { cluster in
      let storage = BackupStorage(self.bucket.schedule(of: 1), clock: cluster.clock)
      let directory: BackupDirectory = storage.directory(of: ClusterID(high: 1, low: 2), at: 1)
      for time in [10, 40] {
        let pending = ScheduledBackup(number: 1, time: time, node: 2)
        storage.noteListing([pending], of: directory, try cluster[1].logger)
      }
      #expect(cluster.count(ofMessage: Self.message) == 0)
      storage.noteListing([], of: directory, try cluster[1].logger)
      #expect(cluster.count(ofMessage: Self.message) == 1)
    }
  }

  @Test("A listing that cannot be stored fails no backup, and is stored later")
  func failingDisk() async throws {
    try await self.run(every: 30, keeping: 24) { cluster in
      await cluster.clock.sleep(for: .seconds(10))
      let disk: SimulatedFileSystem = try cluster.disk(1)
      try disk.createDirectory("/data/BACKUPS.new")
      await cluster.clock.sleep(for: .seconds(65))
      #expect(try await self.bucket.site.backupPaths().count == 3)
      #expect(try await cluster[1].status.health?.problems == [])
      #expect(BackupListing(try disk.readFile(at: "/data/BACKUPS"))?.listed.count == 1)
      try disk.removeDirectory("/data/BACKUPS.new")
      await cluster.clock.sleep(for: .seconds(5))
      #expect(BackupListing(try disk.readFile(at: "/data/BACKUPS"))?.listed.count == 3)
    }
  }

  @Test("The listing has its golden bytes, and no truncation or flipped bit of them is accepted")
  func format() {
    let listing = BackupListing(
      of: "/b/1", listed: [ScheduledBackup(number: 1, time: 9, node: 1)],
      vanished: [ScheduledBackup(number: 7, time: 5, node: 2)])
    let golden = [UInt8](
      hex: """
        0101bf696469726563746f7279642f622f31666c69737465649f753030303030312d392d6e6f6465
        312e6261636b7570ff6876616e69736865649f753030303030372d352d6e6f6465322e6261636b75
        70ffff0a522271
        """)
    #expect(listing.bytes == golden && BackupListing(golden) == listing)
    for position in golden.indices {
      var changed: [UInt8] = golden
      changed[position] ^= 1
      #expect(BackupListing(changed) == nil)
      #expect(BackupListing(Array(golden.prefix(position))) == nil)
    }
  }
}
