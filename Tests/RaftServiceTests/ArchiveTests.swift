import RaftCluster
import RaftConcurrency
import RaftFiles
import RaftMemoryStore
import RaftTesting
import Testing

@testable import Raft
@testable import RaftService

@Suite("The archived log of a server")
struct ArchiveTests {
  private typealias Cluster = TestCluster<RaftServer<Entries>>

  private let site: ArchiveSite

  init() throws { self.site = try ArchiveSite() }

  private func run(
    _ schedule: BackupSchedule? = nil, servers: Int = 3, keptForPeers: Int = 10_000,
    digestInterval: Int = 256,
    _ body: @Sendable (Cluster) async throws -> Void
  ) async throws {
    let schedule = schedule ?? self.site.schedule()
    try await TestCluster.run(
      Entries(), servers: servers,
      configure: { _, options in
        (options.backups, options.configuration.entriesKeptForPeers) = (schedule, keptForPeers)
        (options.configuration.snapshotAfter, options.configuration.entriesKept) = (10, 0)
        options.configuration.digestInterval = digestInterval
      }, body: body)
  }

  /// Writes a number each second, and returns a time shortly after each.
  @discardableResult
  private static func write(_ numbers: ClosedRange<Int>, to cluster: Cluster) async throws
    -> [Timestamp]
  {
    var times: [Timestamp] = []
    for number in numbers {
      try await cluster.leader.write(number)
      times.append(cluster.now + .milliseconds(500))
      try await cluster.advance(by: .seconds(1))
    }
    try await cluster.advance(by: .seconds(5))
    return times
  }

  @Test("Any time, index or the end gives exactly the entries up to it, across a change of leader")
  func points() async throws {
    try await self.run { cluster in
      var times = try await Self.write(1...12, to: cluster)
      // The followers take snapshots of entries that the leader has not archived when it fails.
      try await self.site.whileUnmounted {
        times += try await Self.write(13...40, to: cluster)
        try await cluster.crash(.leader)
      }
      let index = try await cluster.leader.node.withPosition { _, applied, _ in applied?.index ?? 0
      }
      let time: Timestamp = times[39] - .milliseconds(500)
      times += try await Self.write(41...43, to: cluster)
      for count in [1, 12, 13, 27, 40, 43] {
        #expect(try await self.site.numbers(until: .time(times[count - 1])) == Array(1...count))
      }
      #expect(try await self.site.numbers(until: .index(index)) == Array(1...40))
      #expect(try await self.site.numbers(until: .time(time)) == Array(1...40))
      #expect(try await self.site.numbers(until: .time(time - .nanoseconds(1))) == Array(1...39))
      #expect(try await self.site.numbers(until: .end) == Array(1...43))
      #expect(try await self.site.archive().ranges.count == 1 && self.site.paths(of: .base).isEmpty)
      for point in [
        RestorePoint.time(cluster.now), .time(times[0] - .seconds(3600)), .index(index + 100),
      ] {
        #expect(
          await self.site.error(until: point).contains(
            "is not in the archive; what can be restored: 20"))
      }
    }
  }

  @Test("An idle cluster stays restorable up to the present, and piles up no files")
  func idle() async throws {
    try await self.run { cluster in
      try await Self.write(1...2, to: cluster)
      let logs = try self.site.paths(of: .log)
      try await cluster.advance(by: .seconds(100))
      #expect(try self.site.paths(of: .log) == logs && self.site.paths(of: .end).count <= 2)
      #expect(try await self.site.numbers(until: .time(cluster.now - .seconds(5))) == [1, 2])
      let health = try await cluster.follower.status.health
      #expect(health?.archiveAge ?? .max <= 5 && health?.problems == [])
    }
  }

  @Test("The archive of a new cluster is no older than that cluster")
  func newCluster() async throws {
    try await self.run { cluster in
      // Without a majority, the leader archives only its first entries, which have no time.
      let leader = try await cluster.id(of: .leader)
      for id in cluster.ids where id != leader { try await cluster.crash(id) }
      try self.site.files.removeAll(self.site.root)
      try self.site.files.createDirectory(self.site.root)
      await cluster.clock.sleep(for: .seconds(5))
      let health = try await cluster[leader].status.health
      #expect(health?.archiveAge ?? .max < 60)
      cluster.isCheckedAtEnd = false
    }
  }

  @Test("A leader without its majority does not vouch for the time in which its successor writes")
  func deposedLeader() async throws {
    try await self.run { cluster in
      try await Self.write(1...1, to: cluster)
      var time = Timestamp.epoch
      try await self.site.whileUnmounted {
        let old = try await cluster.isolate(.leader)
        time = try await Self.write(2...2, to: cluster)[0]
        for id in cluster.ids where id != old { try await cluster.crash(id) }
      }
      try await cluster.advance(by: .seconds(10))
      #expect(await self.site.error(until: .time(time)).contains("is not in the archive"))
      cluster.isCheckedAtEnd = false
    }
  }

  @Test("A clock that was a day ahead does not make that day seem archived")
  func clockSetBack() async throws {
    try await self.run(servers: 1) { cluster in
      try await Self.write(1...1, to: cluster)
      cluster.setClocks(offBy: .seconds(86_400))
      await cluster.clock.sleep(for: .seconds(3))
      cluster.setClocks(offBy: .zero)
      let time = try await Self.write(2...2, to: cluster)[0]
      #expect(try await self.site.numbers(until: .time(time)) == [1, 2])
      #expect(
        await self.site.error(until: .time(cluster.now + .seconds(60))).contains(
          "not in the archive"))
    }
  }

  @Test("A lasting failure is reported and lets the log be purged; a full backup then ends the gap")
  func gap() async throws {
    try await self.run(keptForPeers: 10) { cluster in
      var times = try await Self.write(1...3, to: cluster)
      try await self.site.whileUnmounted {
        times += try await Self.write(4...70, to: cluster)
        for id in cluster.ids {
          let (metrics, health) = try await (cluster[id].node.metrics, cluster[id].status.health)
          #expect(metrics.purged.nextIndex.distance(to: metrics.snapshot.nextIndex) == 10)
          #expect(
            health?.archiveAge ?? 0 > 63
              && health?.problems.contains { $0.kind == "archive_behind" } == true)
          #expect(try await cluster[id].prometheusText.contains("\nraft_archive_age_seconds 7"))
        }
      }
      try await cluster.advance(by: .seconds(3))
      times += try await Self.write(71...72, to: cluster)
      let archive = try await self.site.archive()
      #expect(archive.ranges.count == 2 && archive.faults == [])
      let error = await self.site.error(until: .time(times[30]))
      #expect(archive.ranges.allSatisfy { error.contains("\($0)") })
      #expect(try await self.site.numbers(until: .time(times[2])) == [1, 2, 3])
      #expect(try await self.site.numbers(until: .time(times[70])) == Array(1...71))
      #expect(
        try await cluster.leader.status.health?.problems.contains { $0.kind == "archive_behind" }
          == false)
    }
  }

  @Test("A backup that went to the bare mount point ends no gap on the volume")
  func mountPoint() async throws {
    try await self.run(servers: 1, keptForPeers: 10) { cluster in
      try await Self.write(1...3, to: cluster)
      try await self.site.whileUnmounted {
        // The entries are purged before the first round finds an empty directory.
        try await Self.write(4...70, to: cluster)
        try self.site.files.createDirectory(self.site.root)
        try await cluster.advance(by: .seconds(10))
        try self.site.files.removeAll(self.site.root)
      }
      try await Self.write(71...72, to: cluster)
      try await cluster.advance(by: .seconds(10))
      #expect(try await self.site.numbers(until: .end) == Array(1...72))
    }
  }

  @Test("Retention deletes the log with its backups, and keeps all that follows the oldest")
  func retention() async throws {
    try await self.run(self.site.schedule(every: 10, keeping: 2), servers: 1) { cluster in
      let times = try await Self.write(1...70, to: cluster)
      let range = try #require(try await self.site.archive().ranges.last?.times)
      #expect(times[50] < range.lowerBound && range.lowerBound < times[64])
      #expect(try self.site.paths(of: .log).count <= 30)
      #expect(try await self.site.numbers(until: .time(times[64])) == Array(1...65))
    }
  }

  @Test(
    "A missing, corrupt or foreign file fails the points that need it, and no others",
    arguments: 0..<4)
  func faultyFile(kind: Int) async throws {
    let times = Guarded<[Timestamp]>([])
    try await self.run(servers: 1) { cluster in
      let written = try await Self.write(1...6, to: cluster)
      times.withLock { $0 = written }
    }
    let (logs, files) = (try self.site.paths(of: .log), self.site.files)
    let path = logs[logs.count - 2]
    var bytes = try files.readFile(at: path)
    switch kind {
    case 0: bytes[20] ^= 1
    case 1: bytes.removeLast()
    case 2:
      let own = try files.archiveTable(at: path)
      let other = ArchiveTable(
        cluster: .init(high: 1, low: 2), isOfHost: false, machine: "", sections: own.sections)
      bytes = bytes.dropLast(own.encoded.count) + other.encoded
    default: bytes = []
    }
    try bytes.isEmpty ? files.remove(path) : files.replaceFile(at: path, with: bytes)
    let archive = try await self.site.archive()
    #expect(archive.faults.contains { $0.contains(path) } == (kind < 3))
    #expect(archive.faults.last?.contains("follows a gap") == true)
    #expect(try await self.site.numbers(until: .time(times.withLock { $0[2] })) == [1, 2, 3])
    for point in [RestorePoint.end, .time(times.withLock { $0[5] })] {
      let error = await self.site.error(until: point)
      #expect(
        error.contains("what can be restored: \(archive.ranges[0])")
          && error.contains(path) == (kind < 3))
    }
    #expect(
      try files.names(in: FilePath.parent(of: self.site.root)).allSatisfy {
        !$0.hasSuffix(".partial")
      })
  }

  @Test("A restored cluster has a history of its own, which begins when it does")
  func histories() async throws {
    let (path, early) = (self.site.newPath(), Guarded(Timestamp.epoch))
    try await self.run(servers: 1) { cluster in
      let times = try await Self.write(1...3, to: cluster)
      try await LogArchive.replay(self.site.root, until: .time(times[1]), to: path) { _ in Entries()
      }
      early.withLock { $0 = times[2] }
      let old = try await self.site.archive().directory
      try await cluster.stop(1, losingDisk: true)
      try await cluster.start(1) { $0.restore = path }
      let later = try await Self.write(7...7, to: cluster)
      let new = try #require(
        try await LogArchive.verify(self.site.root).first { $0.directory != old }
      ).directory
      let error = await self.site.error(until: .end)
      #expect(error.contains("several clusters") && error.contains(old) && error.contains(new))
      #expect(try await self.site.numbers(until: .end, in: old) == [1, 2, 3])
      #expect(try await self.site.numbers(until: .time(later[0]), in: new) == [1, 2, 7])
      await #expect(throws: ClusterError.self) {
        try await self.site.numbers(until: .time(times[2]), in: new)
      }
    }
  }

  @Test("The replay leaves out an entry that an operator has skipped")
  func skipped() async throws {
    // Without digests, the entry before the last file is the second write.
    try await self.run(servers: 1, digestInterval: 0) { cluster in
      try await Self.write(1...3, to: cluster)
    }
    let path = try self.site.paths(of: .log).last ?? ""
    var table = try self.site.files.archiveTable(at: path)
    let chunks = try self.site.files.readFile(at: path).dropLast(table.encoded.count)
    table.sections[0].skipped = [table.sections[0].previous?.logID.index ?? 0]
    try self.site.files.replaceFile(at: path, with: chunks + table.encoded)
    #expect(try await self.site.numbers(until: .end) == [1, 3])
  }

  private struct Mail: ReplicatedState {
    typealias Effect = Int

    struct Send: ReplicatedOperation {
      var repeats: Bool

      func apply(to mail: inout Mail, in step: Step<Mail>) {
        step.perform(1)
        if self.repeats { step.schedule(Send(repeats: false), after: .seconds(3)) }
      }
    }

    static let operations: Operations<Mail> = ["send": Send.self]
  }

  @Test("The timers and effects that are pending at the point are counted, and stay pending")
  func pending() async throws {
    let configure: @Sendable (NodeID, inout ServerOptions) -> Void = {
      $1.backups = self.site.schedule()
    }
    try await TestCluster.run(Mail(), configure: configure) { cluster in
      try await cluster.leader.write(Mail.Send(repeats: true))
      let time = cluster.now
      try await cluster.advance(by: .seconds(10))
      for (point, counts) in [(RestorePoint.time(time), [1, 1]), (.end, [0, 2])] {
        let backup = try await LogArchive.replay(
          self.site.root, until: point, to: self.site.newPath()
        ) { _ in Mail() }
        #expect([backup.states[0].timerCount, backup.states[0].effectCount] == counts)
      }
    }
  }
}
