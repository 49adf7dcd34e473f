import RaftCluster
import RaftConcurrency
import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

@Suite("A full volume of backups, on hosts and with an upload")
struct FullVolumeTests {
  private typealias Cluster = TestCluster<RaftServer<Entries>>

  private let bucket: TestBucket
  private let files = SystemFileSystem()

  init() throws { self.bucket = try TestBucket() }

  private var site: ArchiveSite { self.bucket.site }

  /// Runs a scheduler and its archiver beside a server that has no schedule of its own.
  private static func start<Server>(
    _ scheduler: BackupScheduler, on server: RaftServer<some StateMachine>,
    in cluster: TestCluster<Server>
  ) -> [Task<Void, any Error>] {
    [
      cluster.task { await scheduler.run(on: server) },
      cluster.task { await scheduler.archiver?.run(on: server) },
    ]
  }

  /// Runs a server that purges no entry, and a scheduler on a small volume.
  private func run(
    _ schedule: BackupSchedule, capacity: Int = .max,
    _ body: @Sendable (Cluster, BackupScheduler, SmallVolume) async throws -> Void
  ) async throws {
    try await TestCluster.run(
      Entries(), servers: 1, configure: { $1.configuration.snapshotAfter = 1_000_000 },
      body: { cluster in
        let volume = SmallVolume(root: schedule.directory, capacity: capacity)
        let scheduler = try BackupScheduler(schedule, clock: cluster.clock, files: volume)
        let tasks = Self.start(scheduler, on: try cluster[1], in: cluster)
        defer { for task in tasks { task.cancel() } }
        try await body(cluster, scheduler, volume)
      })
  }

  // MARK: Hosts

  @Test(
    "After a burst has filled a host's volume, all groups are restorable again",
    arguments: [false, true])
  func burstOnHost(isUploaded: Bool) async throws {
    let schedule: BackupSchedule =
      isUploaded ? self.bucket.schedule(of: 1, every: 600) : self.site.schedule(every: 600)
    try await Hosts.with(1) { hosts in
      for group in ["busy", "idle"] {
        try await hosts[1].createGroup(group)
        try await hosts.write(7, to: group, at: 1)
      }
      let volume = SmallVolume(root: schedule.directory, capacity: 160 << 10)
      let scheduler = try BackupScheduler(schedule, clock: hosts.clock, files: volume)
      let tasks = Self.start(scheduler, on: try hosts[1].registry, in: hosts)
      defer { for task in tasks { task.cancel() } }
      await hosts.clock.sleep(for: .seconds(20))
      if isUploaded { self.bucket.set(.fails) }
      for second in 0..<30 {
        for _ in 0..<150 { try await hosts.write(1, to: "busy", at: 1) }
        await hosts.clock.sleep(for: .seconds(1))
        guard second % 5 == 0 else { continue }
        #expect(try await self.site.numbers(until: .end, group: "idle") == [7])
        #expect(try await self.site.numbers(until: .end, group: "busy").first == 7)
      }
      #expect(isUploaded ? volume.hasBeenFull : hosts.count(ofMessage: "log is not archived") > 0)
      self.bucket.set(.works)
      await hosts.clock.sleep(for: .seconds(150))
      try await hosts.write(2, to: "busy", at: 1)
      let time: Timestamp = hosts.now
      await hosts.clock.sleep(for: .seconds(5))
      let states: [String: [Int]] = try await self.site.states(until: .time(time))
      #expect(states["busy"]?.count == 4502 && states["idle"] == [7])
      #expect(scheduler.archiver?.summary(at: hosts.now)?.failure == nil)
      #expect(try await self.site.archive().faults == [])
    }
  }

  @Test("Old incomplete backups make room for the log, and the complete ones stay")
  func incompleteBackups() async throws {
    try await Hosts.with(1) { hosts in
      try await hosts[1].createGroup("well")
      for _ in 0..<1000 { try await hosts.write(1, to: "well", at: 1) }
      let volume = SmallVolume(root: self.site.root)
      let scheduler = try BackupScheduler(
        self.site.schedule(every: 10), clock: hosts.clock, files: volume)
      let tasks = Self.start(scheduler, on: try hosts[1].registry, in: hosts)
      defer { for task in tasks { task.cancel() } }
      await hosts.clock.sleep(for: .seconds(15))
      try await hosts[1].createGroup("broken at 1")
      await hosts.clock.sleep(for: .seconds(120))
      // The archiver alone must find the room, since the next backup may be an hour away.
      tasks[0].cancel()
      await hosts.clock.sleep(for: .seconds(5))
      let before: [String] = try await self.site.backupPaths()
      let complete: [String] = before.filter { $0.hasSuffix(".backup") }
      try #require(complete.count == 2 && before.count > 8)
      volume.leave(free: 0)
      try await hosts.write(2, to: "well", at: 1)
      await hosts.clock.sleep(for: .seconds(5))
      let after: [String] = try await self.site.backupPaths()
      #expect(after.count < before.count && after.last == before.last)
      #expect(after.filter { $0.hasSuffix(".backup") } == complete)
      #expect(try await self.site.numbers(until: .end, group: "well").suffix(2) == [1, 2])
      try await hosts[1].removeGroup("broken at 1")
    }
  }

  // MARK: Uploads

  @Test(
    "Files that wait outlast a full volume, and the archive resumes, after a gap only if the rest cannot fit",
    arguments: [false, true])
  func outage(isBacklogLarge: Bool) async throws {
    try await self.run(self.bucket.schedule(of: 1), capacity: 128 << 10) {
      cluster, scheduler, volume in
      func writeRound() async throws {
        for _ in 0..<100 { try await cluster[1].write(1) }
        await cluster.clock.sleep(for: .seconds(1))
      }
      await cluster.clock.sleep(for: .seconds(20))
      self.bucket.set(.fails)
      var roundCount: Int = 0
      while !volume.hasBeenFull, roundCount < 200 {
        try await writeRound()
        roundCount += 1
      }
      try #require(volume.hasBeenFull)
      let time: Timestamp = cluster.now - .milliseconds(3500)
      for _ in 0..<(isBacklogLarge ? roundCount * 3 / 2 : 1) { try await writeRound() }
      self.bucket.set(.works)
      await cluster.clock.sleep(for: .seconds(30))
      let count: Int = try await cluster[1].write(2)
      await cluster.clock.sleep(for: .seconds(5))
      #expect(try await self.site.numbers(until: .time(time)).count == (roundCount - 3) * 100)
      #expect(try await self.site.numbers(until: .end).count == count)
      #expect(try await self.site.archive().ranges.count == (isBacklogLarge ? 2 : 1))
      #expect(scheduler.archiver?.summary(at: cluster.now)?.failure == nil)
      #expect(scheduler.losses == [])
    }
  }

  @Test("A backup that waits for its upload yields only to a newer one that is written")
  func pendingBackup() async throws {
    var schedule: BackupSchedule = self.bucket.schedule(of: 1, every: 30)
    schedule.logInterval = nil
    self.bucket.set(.fails)
    try await self.run(schedule) { cluster, _, volume in
      await cluster.clock.sleep(for: .seconds(10))
      let first: [String] = self.bucket.localNames(of: 1, ending: ".backup")
      await cluster.clock.sleep(for: .seconds(45))
      let second: [String] = self.bucket.localNames(of: 1, ending: ".backup")
      #expect(second != first && second.map { ScheduledBackup($0)?.number } == [1])
      volume.leave(free: 0)
      for _ in 0..<100 { try await cluster[1].write(1) }
      await cluster.clock.sleep(for: .seconds(100))
      #expect(self.bucket.localNames(of: 1, ending: ".backup") == second)
      self.bucket.set(.works)
      await cluster.clock.sleep(for: .seconds(30))
      #expect(self.bucket.names.withLock { $0.map { FilePath.lastComponent(of: $0) } } == second)
      volume.leave(free: 1 << 20)
      await cluster.clock.sleep(for: .seconds(30))
      #expect(try await self.site.numbers(until: .end).count == 100)
    }
  }

  @Test("A backup that can never fit fails, although there is always more uploaded log to delete")
  func outgrownVolume() async throws {
    let schedule: BackupSchedule = self.bucket.schedule(of: 1, every: 100)
    try await self.run(schedule) { cluster, scheduler, volume in
      await cluster.clock.sleep(for: .seconds(10))
      for number in 0..<4000 { try await cluster[1].write(1 << 40 + number) }
      await cluster.clock.sleep(for: .seconds(5))
      volume.leave(free: 24 << 10 - self.files.usage(of: schedule.directory).byteCount)
      var hasYielded: Bool = false
      for _ in 0..<200 {
        try await cluster[1].write(1)
        await cluster.clock.sleep(for: .seconds(1))
        hasYielded = hasYielded || scheduler.report.hasFailed == true
      }
      #expect(hasYielded && scheduler.summary(at: cluster.now).failure != nil)
      #expect(cluster.count(ofMessage: "backup failed") == 2)
      #expect(cluster.count(ofMessage: "backup taken") == 1)
      #expect(scheduler.archiver?.summary(at: cluster.now)?.failure == nil)
      volume.leave(free: 1 << 20)
      await cluster.clock.sleep(for: .seconds(50))
      #expect(cluster.count(ofMessage: "backup taken") == 2)
    }
  }

  @Test("Old backups make room for a round whose entries fit, but whose file of ends does not")
  func noRoomForEnds() async throws {
    let schedule: BackupSchedule = self.bucket.schedule(of: 1, every: 30)
    try await self.run(schedule) { cluster, scheduler, volume in
      for _ in 0..<500 { try await cluster[1].write(1) }
      await cluster.clock.sleep(for: .milliseconds(100_500))
      try await cluster[1].write(2)
      await cluster.clock.sleep(for: .seconds(2))
      let id: ClusterID = try #require(try cluster[1].node.metrics.cluster)
      let logs: String = BackupDirectory(of: id, at: 1, by: schedule).logs
      let paths: [String] = self.bucket.localNames(of: 1, ending: ".log").compactMap {
        ArchiveName($0)?.path(in: logs)
      }
      let byteCount: Int = try self.files.readFile(at: #require(paths.last)).count
      for path in paths { try self.files.remove(path) }
      volume.leave(free: byteCount + 16)
      try await cluster[1].write(3)
      await cluster.clock.sleep(for: .seconds(5))
      #expect((1...3).contains(cluster.count(ofMessage: "volume of the backups is full")))
      #expect(scheduler.archiver?.summary(at: cluster.now)?.failure == nil)
      #expect(try await self.site.numbers(until: .end).suffix(2) == [2, 3])
    }
  }

  @Test("A host uploads its pending backup although a broken group fails all newer ones")
  func pendingBackupOfHost() async throws {
    self.bucket.set(.fails)
    try await Hosts.with(1) { hosts in
      try await hosts[1].createGroup("well")
      var schedule: BackupSchedule = self.bucket.schedule(of: 1, every: 100)
      schedule.logInterval = nil
      let scheduler = try BackupScheduler(schedule, clock: hosts.clock)
      let tasks = Self.start(scheduler, on: try hosts[1].registry, in: hosts)
      defer { for task in tasks { task.cancel() } }
      await hosts.clock.sleep(for: .seconds(20))
      try await hosts[1].createGroup("broken at 1")
      await hosts.clock.sleep(for: .seconds(125))
      let incomplete: [String] = self.bucket.localNames(of: 1, ending: ".incomplete")
      try #require(!incomplete.isEmpty)
      self.bucket.set(.works)
      await hosts.clock.sleep(for: .seconds(150))
      #expect(self.bucket.names.withLock { $0.count { $0.hasSuffix(".backup/manifest") } } == 1)
      // It has later data than the complete backup with the same number.
      #expect(self.bucket.localNames(of: 1, ending: ".incomplete").starts(with: incomplete))
      #expect(scheduler.summary(at: hosts.now).failure?.contains("broken at 1") == true)
      try await hosts[1].removeGroup("broken at 1")
    }
  }

  @Test(
    "In a shared directory, all that is uploaded or left over can be deleted, and nothing that waits",
    arguments: [false, true])
  func deletedFiles(isForLog: Bool) throws {
    let storage = BackupStorage(self.bucket.schedule(of: 1), clock: SystemClock())
    let directory: BackupDirectory = storage.directory(of: ClusterID(high: 1, low: 2), at: 1)
    try directory.prepare(withLogs: true, self.files)
    func create(_ path: String) throws -> String {
      try self.files.createDirectory(FilePath.parent(of: path))
      try self.files.replaceFile(at: path, with: [])
      return path
    }
    var kept: [String] = []
    var deleted: [String] = []
    for node: NodeID in [1, 2] {
      func name(_ kind: ArchiveName.Kind, at time: Int) -> ArchiveName {
        ArchiveName(number: 1, time: time, node: node, kind: kind)
      }
      let records = UploadRecords(in: directory.path, of: node)
      let pending: ArchiveName = name(.log, at: 20)
      try records.prepare(self.files)
      try records.noteUploaded(ends: [name(.end, at: 20)], self.files)
      try records.notePending(log: pending, end: name(.end, at: 20), self.files)
      kept.append(try create(pending.path(in: directory.logs)))
      deleted.append(try create(name(.log, at: 10).path(in: directory.logs)))
      let unrecorded: String = try create(name(.log, at: 30).path(in: directory.logs))
      if isForLog, node == 1 { deleted.append(unrecorded) } else { kept.append(unrecorded) }
      let base: String = try create(name(.base, at: 10).path(in: directory.logs))
      if node == 1 { deleted.append(base) } else { kept.append(base) }
    }
    let base = ArchiveName(number: 1, time: 15, node: 1, kind: .base)
    storage.noteBegun(base: base)
    kept.append(try create(base.path(in: directory.logs)))
    let backups: [ScheduledBackup] = zip(1..., [2, 1, 2, 3, 1] as [NodeID]).map {
      ScheduledBackup(number: $0, time: $0, node: $1)
    }
    storage.noteUploaded([backups[1]])
    storage.pending = backups[4]
    deleted.append(try create(directory.path(of: backups[0])))
    kept += try backups.dropFirst().map { try create(directory.path(of: $0)) }
    let cleanup = BackupCleanup(directory: directory, files: self.files, storage: storage)
    for _ in 0..<10 {
      _ = try isForLog ? cleanup.makeRoomForLog(byteCount: 1) : cleanup.makeRoomForBackup()
    }
    #expect(kept.filter(self.files.lacks) == [])
    #expect(deleted.filter { !self.files.lacks($0) } == [])
  }

  @Test("Backups that another server took before the upload was set make room for the first upload")
  func formerBackups() throws {
    let storage = BackupStorage(self.bucket.schedule(of: 1), clock: SystemClock())
    let directory: BackupDirectory = storage.directory(of: ClusterID(high: 1, low: 2), at: 1)
    try directory.prepare(withLogs: true, self.files)
    for number in 1...5 {
      let backup = ScheduledBackup(number: number, time: number, node: 2)
      try self.files.replaceFile(at: directory.path(of: backup), with: [])
    }
    let cleanup = BackupCleanup(directory: directory, files: self.files, storage: storage)
    for _ in 0..<5 { _ = try cleanup.makeRoomForBackup() }
    #expect(try directory.backups(self.files).map(\.number) == [4, 5])
  }
}
