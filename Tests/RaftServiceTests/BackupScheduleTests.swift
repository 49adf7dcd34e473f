import RaftCommandLine
import RaftConcurrency
import RaftFiles
import TestNodes
import TestPace
import Testing

@testable import RaftService

@Suite("Backups on a schedule", .realTime, .timeLimit(.minutes(5)))
struct BackupScheduleTests {
  private static let files = SystemFileSystem()
  private static let hour = 3600
  private static let gauge = "raft_backup_last_success_timestamp_seconds"

  /// One server, and a scheduler that the test steps.
  private struct Site {
    let server: RaftServer<Entries>
    let root: String
    let scheduler: BackupScheduler
    let clock = ManualClock.calendar

    var directory: String { "\(self.root)/\(self.server.node.metrics.cluster?.description ?? "")" }

    func numbers() throws -> [Int] {
      try ScheduledBackup.all(in: self.directory, SystemFileSystem()).map(\.number)
    }

    /// The numbers of the backups after a step at a later time.
    @discardableResult
    func step(after seconds: Int, jumping jump: Int = 0) async throws -> [Int] {
      self.clock.advance(by: .seconds(seconds), jumping: .seconds(jump))
      await self.scheduler.step(on: self.server, by: self.clock)
      return try self.numbers()
    }

    func metric(_ name: String) -> Int? {
      BackupScheduleTests.metric(
        name, in: self.scheduler.prometheusText(at: self.clock.timestamp()))
    }
  }

  private static func withSite(in root: String? = nil, _ body: (Site) async throws -> Void)
    async throws
  {
    try await LoopbackSite.with { site in
      let server = try await site.cluster(Entries(), in: "data", of: 1)[0]
      let root = root ?? "\(site.directory)/backups"
      try Self.files.createDirectoryDurably(root)
      try await body(
        Site(
          server: server, root: root,
          scheduler: BackupScheduler(BackupSchedule(in: root, keeping: 2).withoutDailyBackups)))
    }
  }

  private static func metric(_ name: String, in text: String) -> Int? {
    text.split(separator: "\n").first { $0.hasPrefix("\(name) ") }
      .flatMap { Int($0.dropFirst(name.count + 1)) }
  }

  // rancher/rancher#18807, hashicorp/raft#395
  @Test("Retention keeps the newest by number, and leaves manual backups and other clusters alone")
  func retention() async throws {
    try await Self.withSite { site in
      #expect(site.metric(Self.gauge) == nil)
      #expect(try await site.step(after: 0) == [1])
      #expect(try await site.step(after: Self.hour - 1) == [1])
      #expect(site.metric(Self.gauge) == site.clock.time - Self.hour + 1)
      let foreign = [
        "manual.backup", "1-2-node1.backup", "000001-5-node1.backup.keep", "a.backup.1f.partial",
        "-00001-5-node1.backup", "000001-5-node1.backup.mine.partial",
      ]
      let leftovers = ["000007-5-node1.backup.1f.partial", "000007-5-node2.backup.2f.partial"]
      for name in foreign + [leftovers[0], "999999-5-node1.backup"] {
        try await site.server.backUp(to: "\(site.directory)/\(name)")
      }
      try Self.files.createDirectoryDurably("\(site.directory)/\(leftovers[1])/inner")
      #expect(try await site.step(after: 1) == [999_999, 1_000_000])
      #expect(try await site.step(after: Self.hour) == [1_000_000, 1_000_001])
      try await Self.withSite(in: site.root) { other in
        for _ in 1...3 { try await other.step(after: Self.hour) }
        #expect(try other.numbers() == [2, 3])
      }
      let names = try Self.files.names(in: site.directory)
      #expect(names.count == foreign.count + 2 && foreign.allSatisfy(names.contains))
    }
  }

  @Test("A clock that jumps causes one backup, no gap, and no loss of the newest")
  func jumps() async throws {
    try await Self.withSite { site in
      let year = 365 * 24 * Self.hour
      try await site.step(after: 0)
      #expect(try await site.step(after: 10, jumping: -60) == [1])
      #expect(try await site.step(after: 10, jumping: year) == [1])
      #expect(try await site.step(after: Self.hour / 2) == [1, 2])
      #expect(try await site.step(after: 10, jumping: -2 * year) == [1, 2])
      #expect(site.metric(Self.gauge) == 0)
      #expect(try await site.step(after: Self.hour / 2) == [2, 3])
      #expect(site.metric(Self.gauge) == site.clock.time)
      #expect(try await site.step(after: Self.hour - 1) == [2, 3])
      #expect(try await site.step(after: 1) == [3, 4])
    }
  }

  @Test("A missing directory is not created, and the backup is retried after a pause")
  func missingDirectory() async throws {
    try await Self.withSite { site in
      try Self.files.removeDirectory(site.root)
      for _ in 1...3 { #expect(try await site.step(after: 10) == []) }
      #expect(site.metric("raft_backup_failures_total") == 1 && site.metric(Self.gauge) == 0)
      try Self.files.createDirectory(site.root)
      #expect(try await site.step(after: 300) == [1])
    }
  }

  @Test("A failed backup deletes no older one, and does not count")
  func failure() async throws {
    try await Hosts.with(1) { hosts in
      let (clock, registry) = (ManualClock.calendar, try hosts[1].registry)
      let scheduler = try BackupScheduler(
        BackupSchedule(in: hosts.directory, every: .seconds(2), keeping: 1))
      await scheduler.step(on: registry, by: clock)
      let directory = try "\(hosts.directory)/\(#require(registry.node.metrics.cluster))"
      let (good, time) = (try Self.files.names(in: directory), clock.time)
      try await hosts[1].createGroup("broken at 1")
      clock.advance(by: .seconds(Self.hour))
      await scheduler.step(on: registry, by: clock)
      #expect(try good.count == 1 && Self.files.names(in: directory) == good)
      let text = scheduler.prometheusText(at: clock.timestamp())
      #expect(Self.metric(Self.gauge, in: text) == time)
      #expect(Self.metric("raft_backup_failures_total", in: text) == 1)
      try await hosts.abandon()
    }
  }

  @Test("Incomplete backups are kept apart, do not count, and yield to a complete one")
  func incomplete() async throws {
    try await Hosts.with(1) { hosts in
      let (clock, registry) = (ManualClock.calendar, try hosts[1].registry)
      let files = UnreliableFiles()
      let scheduler = try BackupScheduler(
        BackupSchedule(in: hosts.directory, every: .seconds(2), keeping: 2).withoutDailyBackups,
        files: files)
      let directory = try "\(hosts.directory)/\(#require(registry.node.metrics.cluster))"
      /// The numbers of the backups, negative for incomplete ones.
      func step() async throws -> [Int] {
        clock.advance(by: .seconds(2))
        await scheduler.step(on: registry, by: clock)
        return try Self.files.names(in: directory).map {
          (Int($0.prefix(6)) ?? 0) * ($0.hasSuffix("-node1.incomplete") ? -1 : 1)
        }
      }
      try await hosts[1].createGroup("well")
      #expect(try await [step(), step()] == [[1], [1, 2]])
      let time = clock.time
      try await hosts[1].createGroup("broken at 1")
      #expect(
        try await [step(), step(), step()] == [[1, 2, -3], [1, 2, -3, -4], [1, 2, -4, -5]])
      let text = scheduler.prometheusText(at: clock.timestamp())
      #expect(Self.metric(Self.gauge, in: text) == time && scheduler.report.hasFailed == false)
      #expect(Self.metric("raft_backup_failures_total", in: text) == 3)
      files.isFull.withLock { $0 = true }
      #expect(try await [step(), step()] == [[1, 2, -5], [1, 2, -5]])
      #expect(scheduler.report.hasFailed == true)
      files.isFull.withLock { $0 = false }
      try await hosts[1].removeGroup("broken at 1")
      #expect(try await step() == [2, 6])
    }
  }

  @Test("A schedule that is not valid is rejected")
  func invalid() async throws {
    let schedules = [
      BackupSchedule(in: ""), .init(in: "a", every: .milliseconds(999)), .init(in: "a", keeping: 0),
    ]
    try await LoopbackSite.with { site in
      for schedule in schedules {
        await expectError(.invalid) {
          _ = try await site.start(Entries(), in: "data") { $0.backups = schedule }
        }
      }
    }
  }

  @Test(
    "New leaders and restarts take no further backup, and all servers know the last one",
    arguments: [false, true])
  func leaders(isShared: Bool) async throws {
    try await TestCluster.stage(Entries()) { cluster in
      func start(from first: Int = 1) async throws {
        for id in (0..<3).map({ (first - 1 + $0) % 3 + 1 }) {
          let root = try "\(cluster.directory)/backups-\(isShared ? 1 : id)"
          try Self.files.createDirectoryDurably(root)
          try await cluster.start(id) { $0.backups = BackupSchedule(in: root) }
        }
        try await cluster.waitUntilReady()
      }
      /// Steps beside the servers' own schedulers, which pause for seconds.
      func gauges() async throws -> Set<Int?> {
        var values: Set<Int?> = []
        for id in 1...3 {
          try await cluster[id].backups?.step(on: cluster[id], by: cluster.clock)
          values.insert(try await Self.metric(Self.gauge, in: cluster[id].prometheusText))
        }
        return values
      }
      try await start()
      try await cluster.wait { cluster.count(ofMessage: "backup taken") == 1 }
      try await cluster.wait { try await gauges().count == 1 }
      let last = try await gauges()
      #expect(last != [0] && last != [nil])
      for round in 0..<2 {
        for id in 1...3 {
          try await cluster[1].transferLeadership(to: cluster[id].member.id)
          try await cluster.wait { try cluster[id].node.isLeader }
          #expect(try await gauges() == last)
        }
        guard round == 0 else { break }
        try await cluster.stopAll()
        // A majority without the only server that has the backup would take another.
        let holder = try (1...3).first {
          try !Self.files.names(in: "\(cluster.directory)/backups-\($0)").isEmpty
        }
        try await start(from: #require(holder))
        try await cluster.wait { try await gauges() == last }
      }
      #expect(cluster.count(ofMessage: "backup taken") == 1)
    }
  }

  @Test("A new leader waits for the backup of the former one, which a shutdown cancels")
  func overlap() async throws {
    let root = try TemporaryDirectory(prefix: "raft-backups-")
    defer { root.remove() }
    let schedule = Guarded<BackupSchedule?>(nil)
    try await Hosts.with(3) {
      $0.server.backups = schedule.withLock { $0 }
    } body: { hosts in
      try await hosts[1].createGroup("broken at 123")
      let directory = "\(root.path)/\(try #require(hosts[1].registry.node.metrics.cluster))"
      try await hosts.stopAll()
      schedule.withLock { $0 = BackupSchedule(in: root.path) }
      for id in 1...3 { try await hosts.start(id) }
      try await hosts.wait { (try? Self.files.names(in: directory))?.isEmpty == false }
      let draft = try Self.files.names(in: directory)
      let next = try hosts[draft[0].contains("node1") ? 2 : 1].registry
      try await next.transferLeadership(to: next.member.id)
      try await hosts.wait { next.node.isLeader }
      await next.backups?.step(on: next, by: hosts.clock)
      #expect(try Self.files.names(in: directory) == draft)
      try await hosts.stopAll()
      #expect(try Self.files.names(in: directory) == [])
      try await hosts.abandon()
    }
  }

  @Test("Hosts keep taking whole backups after their leader has stopped")
  func hosts() async throws {
    let root = try TemporaryDirectory(prefix: "raft-backups-")
    defer { root.remove() }
    let schedule = BackupSchedule(in: root.path, every: .seconds(1), keeping: 1).withoutDailyBackups
    try await Hosts.with(3) {
      $0.server.backups = schedule
    } body: { hosts in
      try await hosts[1].createGroup("a")
      let leader = try #require(hosts[1].registry.node.metrics.leader)
      try await hosts.stop(Int(leader.rawValue))
      let id = hosts.numbers[0]
      try await hosts.write(7, to: "a", at: id)
      let count = hosts.count(ofMessage: "backup taken")
      try await hosts.wait { hosts.count(ofMessage: "backup taken") >= count + 2 }
      #expect(try await Self.metric(Self.gauge, in: hosts[id].prometheusText) ?? 0 > 0)
      try await hosts.stopAll()
      let directory = try "\(root.path)/\(Self.files.names(in: root.path)[0])"
      let names = try Self.files.names(in: directory)
      try #require(names.count == 1)
      try await Hosts.with(1) {
        $0.server.restore = "\(directory)/\(names[0])"
      } body: { new in
        let numbers = try await new.read("a", at: 1)
        #expect(numbers == [7])
      }
    }
  }
}

extension ManualClock {
  /// A clock for the scheduler alone.
  fileprivate static var calendar: ManualClock {
    ManualClock(ending: .never, at: .epoch + .seconds(1_800_000_000))
  }

  fileprivate var time: Int { Int(self.timestamp().nanoseconds / 1_000_000_000) }
}
