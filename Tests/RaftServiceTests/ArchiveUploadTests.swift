import RaftCluster
import RaftConcurrency
import RaftFiles
import RaftMemoryStore
import RaftTesting
import Testing

@testable import Raft
@testable import RaftService

@Suite("Backups and the archived log with an upload")
struct ArchiveUploadTests {
  private typealias Cluster = TestCluster<RaftServer<Entries>>
  private typealias HostCluster = TestCluster<RaftHost<Entries>>

  /// A transport on which the calls between archivers time out, once it has a clock.
  private struct SilentArchivers: ServerTransport {
    let base: any ServerTransport
    let clock: @Sendable () -> (any NodeClock)?

    var executor: any TaskExecutor { self.base.executor }

    func connection(to member: Member) -> any PeerConnection { self.base.connection(to: member) }

    func serve(_ endpoint: ServerEndpoint, at address: String) async throws -> String {
      try await self.base.serve(endpoint, at: address)
    }

    func call(
      _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
    ) async throws(TransportError) -> [UInt8] {
      if name == Calls.archive.name, let clock = self.clock() {
        await clock.sleep(for: limit)
        throw .timedOut
      }
      return try await self.base.call(name, body, at: address, member: member, within: limit)
    }

    func close() async { await self.base.close() }
  }

  private let bucket: TestBucket

  init() throws { self.bucket = try TestBucket() }

  private func run(
    servers: Int = 3, every seconds: Int = 3600, keeping count: Int = 24,
    _ body: @Sendable (Cluster) async throws -> Void
  ) async throws {
    try await TestCluster.run(
      Entries(), servers: servers,
      configure: { [bucket] id, options in
        options.backups = bucket.schedule(of: id, every: seconds, keeping: count)
        options.configuration.snapshotAfter = 10
        options.configuration.entriesKept = 0
        options.configuration.entriesKeptForPeers = 10
      }, body: body)
  }

  /// Writes a number each second, and returns a time shortly after the last.
  @discardableResult
  private static func write(_ numbers: ClosedRange<Int>, to cluster: Cluster) async throws
    -> Timestamp
  {
    var time: Timestamp = cluster.now
    for number in numbers {
      try await cluster.leader.write(number)
      time = cluster.now + .milliseconds(500)
      await cluster.clock.sleep(for: .seconds(1))
    }
    await cluster.clock.sleep(for: .seconds(5))
    return time
  }

  private static func health(of cluster: Cluster) async throws -> [ServerHealth] {
    var all: [ServerHealth] = []
    for id in cluster.running { all.append(try #require(await cluster[id].status.health)) }
    return all
  }

  @Test("The bucket alone restores each point across leaders, and all servers report the same")
  func points() async throws {
    try await self.run { cluster in
      var times: [Timestamp] = []
      for first in [1, 21, 41] {
        times.append(try await Self.write(first...first + 19, to: cluster))
        let leader: NodeID = try await cluster.id(of: .leader)
        try await cluster.crash(leader)
        await cluster.clock.sleep(for: .seconds(5))
        try await cluster.restart(leader)
      }
      await cluster.clock.sleep(for: .milliseconds(15_500))
      for (time, count) in zip(times, [20, 40, 60]) {
        #expect(try await self.bucket.site.numbers(until: .time(time)) == Array(1...count))
      }
      #expect(try await self.bucket.site.archive().ranges.count == 1)
      #expect(try self.bucket.site.paths(of: .base).isEmpty)
      #expect(self.bucket.names.withLock { $0.count { $0.hasSuffix(".backup") } } == 1)
      let all: [ServerHealth] = try await Self.health(of: cluster)
      #expect(Set(all.map(\.lastBackup)).count == 1 && all[0].lastBackup != nil)
      #expect(Set(all.map(\.archiveAge)).count == 1 && all[0].archiveAge ?? .max <= 5)
      #expect(all.allSatisfy { $0.problems.isEmpty })
    }
  }

  @Test(
    "While the bucket is down nothing counts, no write waits, and a restart loses no file",
    arguments: [TestBucket.Mode.fails, .hangs])
  func outage(mode: TestBucket.Mode) async throws {
    try await self.run(every: 30) { cluster in
      try await Self.write(1...5, to: cluster)
      self.bucket.set(mode)
      let start: Timestamp = cluster.now
      let time: Timestamp = try await Self.write(6...40, to: cluster)
      try await Self.write(41...200, to: cluster)
      #expect(cluster.now < start + .seconds(220))
      for health in try await Self.health(of: cluster) {
        #expect(health.archiveAge ?? 0 >= 200 && health.lastBackup ?? .max <= start.unixSeconds)
        #expect(health.problems.contains { $0.kind == "archive_behind" })
      }
      // The replicas have long purged the entries, so only the leader's files have them.
      let leader: NodeID = try await cluster.id(of: .leader)
      try await cluster.crash(leader)
      self.bucket.set(.works)
      try await cluster.restart(leader)
      try await Self.write(201...202, to: cluster)
      await cluster.clock.sleep(for: .seconds(200))
      #expect(try await self.bucket.site.numbers(until: .time(time)) == Array(1...40))
      #expect(try await self.bucket.site.numbers(until: .end) == Array(1...202))
      #expect(try await Self.health(of: cluster).flatMap(\.problems) == [])
    }
  }

  @Test("Retention deletes a file of the log only after its upload")
  func pendingOutlivesRetention() async throws {
    try await self.run(servers: 1, every: 10, keeping: 2) { cluster in
      try await Self.write(1...5, to: cluster)
      self.bucket.set(.failsForLog)
      let time: Timestamp = try await Self.write(6...12, to: cluster)
      try await Self.write(13...80, to: cluster)
      self.bucket.set(.works)
      try await Self.write(81...110, to: cluster)
      #expect(try await self.bucket.site.numbers(until: .time(time)) == Array(1...12))
      #expect(try await self.bucket.site.archive().ranges.count == 1)
      #expect(self.bucket.localNames(of: 1, ending: ".log").count <= 30)
    }
  }

  @Test(
    "Files that are lost before their upload leave a gap that a base ends", arguments: [1, 3])
  func lostFiles(servers: Int) async throws {
    try await self.run(servers: servers) { cluster in
      try await Self.write(1...5, to: cluster)
      self.bucket.set(.fails)
      try await Self.write(6...60, to: cluster)
      let leader: NodeID = try await cluster.id(of: .leader)
      let directory: String = try
        "\(self.bucket.directory(of: leader))/\(Self.name(of: cluster))/log"
      for name in self.bucket.localNames(of: leader, ending: ".log").dropLast(3) {
        try SystemFileSystem().remove(#require(ArchiveName(name)).path(in: directory))
      }
      self.bucket.set(.works)
      try await Self.write(61...65, to: cluster)
      #expect(try await self.bucket.site.numbers(until: .end) == Array(1...65))
      #expect(try await self.bucket.site.archive().ranges.count == 2)
    }
  }

  private static func name(of cluster: Cluster) throws -> String {
    try #require(try cluster[cluster.running[0]].node.metrics.cluster).description
  }

  @Test("Files from before the upload was set do not count as uploaded")
  func laterUpload() async throws {
    try await TestCluster.stage(Entries(), peers: 1) { cluster in
      try await cluster.start(1) { [bucket] options in
        options.backups = bucket.schedule(of: 1)
        options.backups?.upload = nil
        options.configuration.snapshotAfter = 10
        options.configuration.entriesKept = 0
      }
      try await Self.write(1...30, to: cluster)
      try await cluster.stop(1)
      self.bucket.set(.fails)
      try await cluster.start(1) { [bucket] in $0.backups = bucket.schedule(of: 1) }
      await cluster.clock.sleep(for: .seconds(15))
      #expect(try await cluster[1].status.health?.lastBackup == nil)
      self.bucket.set(.works)
      await cluster.clock.sleep(for: .seconds(40))
      try await Self.write(31...31, to: cluster)
      #expect(try await self.bucket.site.numbers(until: .end) == Array(1...31))
      // The log did not go on from an end that the bucket lacks.
      #expect(try !self.bucket.site.paths(of: .base).isEmpty)
      #expect(self.bucket.names.withLock { $0.count { $0.hasSuffix(".backup") } } == 1)
    }
  }

  @Test("Retention deletes a base only after its upload")
  func pendingBaseOutlivesRetention() async throws {
    try await TestCluster.stage(Entries(), peers: 1) { cluster in
      try await cluster.start(1) { options in
        options.configuration.snapshotAfter = 10
        options.configuration.entriesKept = 0
      }
      try await Self.write(1...30, to: cluster)
      try await cluster.stop(1)
      // The first entries are purged, so the archive has to begin with a base.
      self.bucket.set(.failsForLog)
      try await cluster.start(1) { [bucket] options in
        options.backups = bucket.schedule(of: 1, every: 10, keeping: 2)
      }
      try await Self.write(31...35, to: cluster)
      let bases: [String] = self.bucket.localNames(of: 1, ending: ".base")
      try #require(bases.count == 1)
      try await Self.write(36...110, to: cluster)
      #expect(self.bucket.localNames(of: 1, ending: ".base") == bases)
      self.bucket.set(.works)
      try await Self.write(111...170, to: cluster)
      #expect(self.bucket.names.withLock { $0.contains { $0.hasSuffix(bases[0]) } })
      #expect(self.bucket.localNames(of: 1, ending: ".base") == [])
    }
  }

  @Test("After a restart, the age is that of the bucket at once, although the upload hangs")
  func ageAfterRestart() async throws {
    try await self.run(servers: 1) { cluster in
      try await Self.write(1...2, to: cluster)
      self.bucket.set(.hangs)
      try await Self.write(3...100, to: cluster)
      try await cluster.crash(1)
      try await cluster.restart(1)
      await cluster.clock.sleep(for: .seconds(5))
      #expect(try await cluster[1].status.health?.archiveAge ?? 0 >= 100)
    }
  }

  @Test(
    "A bucket that has never taken a file gives no age, and the status names the cause",
    arguments: [(TestBucket.Mode.fails, "the bucket is down"), (.hangs, "has been running for 4")])
  func neverUploaded(mode: TestBucket.Mode, cause: String) async throws {
    self.bucket.set(mode)
    try await self.run(servers: 1) { cluster in
      await cluster.clock.sleep(for: .seconds(45))
      let health: ServerHealth = try await Self.health(of: cluster)[0]
      let text: String = health.problems.first { $0.kind == "archive_behind" }?.description ?? ""
      #expect(health.archiveAge == nil && health.lastBackup == nil)
      #expect(text.hasPrefix("no archived log is known") && text.contains(cause))
    }
  }

  @Test("Each server trims its own directory, and the numbers rise after the taker is gone")
  func trimming() async throws {
    try await self.run(every: 10, keeping: 2) { cluster in
      try await Self.write(1...30, to: cluster)
      let first: NodeID = try await cluster.id(of: .leader)
      #expect(self.bucket.localNames(of: first, ending: ".backup").count == 2)
      try await cluster.leader.transferLeadership()
      try await Self.write(31...90, to: cluster)
      #expect(self.bucket.localNames(of: first, ending: ".backup").isEmpty)
      #expect(self.bucket.localNames(of: first, ending: ".log").isEmpty)
      let second: NodeID = try await cluster.id(of: .leader)
      #expect(self.bucket.localNames(of: second, ending: ".log").count <= 30)
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids where id != second { try await cluster.restart(id) }
      try await Self.write(91...110, to: cluster)
      let numbers: [Int] = self.bucket.names.withLock { $0 }.compactMap {
        ScheduledBackup(FilePath.lastComponent(of: $0))?.number
      }
      #expect(numbers.count >= 11 && numbers == Array(1...numbers.count))
      try await cluster.restart(second)
    }
  }

  @Test("An orderly stop uploads the last writes, and a bucket that hangs delays it only so long")
  func stop() async throws {
    try await self.run { cluster in
      try await Self.write(1...2, to: cluster)
      try await cluster.follower.write(3)
      try await cluster.stopAll()
      #expect(try await self.bucket.site.numbers(until: .end) == [1, 2, 3])
      for id in cluster.ids { try await cluster.restart(id) }
      self.bucket.set(.hangs)
      try await cluster.leader.write(4)
      let leader: NodeID = try await cluster.id(of: .leader)
      let start: Timestamp = cluster.now
      try await cluster.stop(leader)
      #expect(cluster.now <= start + .seconds(11))
      #expect(cluster.count(ofMessage: "log is not archived") == 1)
      try await cluster.restart(leader)
    }
  }

  @Test("The last upload has ended in time although the peers do not respond to the news")
  func silentPeers() async throws {
    let clock = Guarded<(any NodeClock)?>(nil)
    self.bucket.set(.hangs)
    try await TestCluster.run(
      Entries(),
      configure: { [bucket] id, options in
        options.backups = bucket.schedule(of: id)
        guard let make = options.makeTransport else { return }
        options.makeTransport = { SilentArchivers(base: try make()) { clock.withLock { $0 } } }
      },
      body: { cluster in
        try await Self.write(1...2, to: cluster)
        clock.withLock { $0 = cluster.clock }
        let server: RaftServer<Entries> = try await cluster[cluster.id(of: .leader)]
        // The server's own uploads hang, so the only pass of these ones finds files that wait.
        let other = try TestBucket()
        let schedule: BackupSchedule = self.bucket.schedule(of: server.node.id)
        let uploads = LogUploads(
          try #require(other.schedule(of: server.node.id).upload),
          BackupStorage(schedule, clock: cluster.clock),
          on: BackupVolume(directory: schedule.directory, clock: cluster.clock),
          ageMax: .seconds(60))
        let task = cluster.task { await uploads.run(on: server, onEnds: {}, report: { _ in }) }
        defer { task.cancel() }
        await cluster.clock.sleep(for: .milliseconds(1))
        let start: Timestamp = cluster.now
        #expect(await uploads.finish(within: .milliseconds(100)))
        #expect(cluster.now >= start + .milliseconds(100))
        #expect(other.names.withLock { $0.last?.hasSuffix(".end") } == true)
      })
  }

  @Test("Hosts upload all groups, with the manifest last, and their last writes at a stop")
  func hosts() async throws {
    let groups: [String] = (1...20).map { "g\($0)" }
    try await TestCluster.runHosts(
      machine: { _ in Entries() },
      configure: { [bucket] in $1.server.backups = bucket.schedule(of: $0, every: 20) },
      body: { hosts in
        for (number, group) in zip(1..., groups) {
          try await hosts[1].createGroup(group)
          try await hosts.leader(of: group).write(number)
        }
        await hosts.clock.sleep(for: .seconds(30))
        let time: Timestamp = hosts.now - .seconds(5)
        #expect(try await self.bucket.site.numbers(until: .time(time), group: "g7") == [7])
        for id in hosts.ids { #expect(try await hosts[id].registry.status.health?.problems == []) }
        for group in groups { try await hosts[2].group(group).write(0) }
        try await hosts.stopAll()
        for (number, group) in zip(1..., groups) where number % 4 == 0 {
          #expect(try await self.bucket.site.numbers(until: .end, group: group) == [number, 0])
        }
        let names: [String] = self.bucket.names.withLock { $0 }.filter { $0.contains("/000002-") }
          .filter { $0.contains(".backup/") }
        #expect(names.count == 21 && names.last?.hasSuffix("/manifest") == true)
        #expect(try await self.bucket.site.archive().faults == [])
        hosts.isCheckedAtEnd = false
      })
  }
}
