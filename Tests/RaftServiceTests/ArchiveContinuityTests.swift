import RaftCluster
import RaftConcurrency
import RaftFiles
import RaftMemoryStore
import RaftPlatform
import RaftTesting
import Testing

@testable import Raft
@testable import RaftService

@Suite("The archived log goes on through stops, refills and other users")
struct ArchiveContinuityTests {
  private let site: ArchiveSite

  init() throws { self.site = try ArchiveSite() }

  private func run(_ body: @Sendable (TestCluster<RaftServer<Entries>>) async throws -> Void)
    async throws
  {
    let schedule = BackupSchedule(in: self.site.root, logEvery: .seconds(60))
    try await TestCluster.run(
      Entries(),
      configure: { _, options in
        options.backups = schedule
        options.configuration.snapshotAfter = 10
        options.configuration.entriesKept = 0
      }, body: body)
  }

  @Test("An orderly stop archives the last writes, also those that a follower has acknowledged")
  func stop() async throws {
    try await self.run { cluster in
      await cluster.clock.sleep(for: .seconds(61))
      try await cluster.leader.write(1)
      try await cluster.stop(.leader)
      #expect(try await self.site.numbers(until: .end) == [1])
      await cluster.clock.sleep(for: .seconds(2))
      let follower: NodeID = try await cluster.id(of: .follower)
      try await cluster[follower].write(2)
      try await cluster.crash(.leader)
      try await cluster.stop(follower)
      #expect(try await self.site.numbers(until: .end) == [1, 2])
      cluster.isCheckedAtEnd = false
    }
  }

  @Test("A leader that was filled from a snapshot takes the entries before it from a peer")
  func refill() async throws {
    try await self.run { cluster in
      for number in 1...30 { try await cluster.leader.write(number) }
      await cluster.clock.sleep(for: .seconds(125))
      let refilled: NodeID = try await cluster.id(of: .follower)
      try await cluster.stop(Int(refilled.rawValue), losingDisk: true)
      for number in 31...60 { try await cluster.leader.write(number) }
      let time: Timestamp = cluster.now
      try await cluster.restart(refilled)
      try await cluster.waitUntilReady()
      try await cluster.leader.transferLeadership(to: refilled)
      #expect(try cluster[refilled].node.metrics.purged.nextIndex > 50)
      await cluster.clock.sleep(for: .seconds(125))
      #expect(try await self.site.archive().ranges.count == 1 && self.site.paths(of: .base).isEmpty)
      #expect(try await self.site.numbers(until: .time(time)) == Array(1...60))
    }
  }

  @Test(
    "New directories let the group write if their parent does, unless that is sticky",
    arguments: [(0o2770, 0o2770), (0o777, 0o770), (0o1777, 0o750), (0o755, 0o750)]
      as [(mode_t, mode_t)])
  func sharedDirectories(parent: mode_t, expected: mode_t) async throws {
    try #require(chmod(self.site.root, parent) == 0)
    try await self.run { cluster in await cluster.clock.sleep(for: .seconds(61)) }
    var path: String = try #require(try self.site.paths(of: .log).first)
    for _ in 1...3 {
      path = FilePath.parent(of: path)
      var status = stat()
      #expect(stat(path, &status) == 0 && status.st_mode & 0o2020 == expected & 0o2020)
    }
  }

  @Test(
    "The rounds of idle hosts write as much for 100 groups as for none, and all stay restorable")
  func idleGroups() async throws {
    let schedule: BackupSchedule = self.site.schedule()
    try await TestCluster.runHosts(
      machine: { _ in Entries() }, configure: { $1.server.backups = schedule },
      body: { hosts in
        for number in 1...100 { try await hosts[1].createGroup("g\(number)") }
        try await hosts.leader(of: "g7").write(7)
        await hosts.clock.sleep(for: .seconds(40))
        let before: [String] = try self.site.paths(of: .end)
        await hosts.clock.sleep(for: .seconds(10))
        let sizes: [Int] = try self.site.paths(of: .end).filter { !before.contains($0) }
          .compactMap { try self.site.files.status(of: $0)?.size }
        #expect(!sizes.isEmpty && sizes.allSatisfy { $0 < 600 })
        let time: Timestamp = hosts.now - .seconds(5)
        #expect(try await self.site.numbers(until: .time(time), group: "g7") == [7])
        for id in hosts.ids {
          #expect(try await hosts[id].registry.status.health?.archiveAge ?? .max <= 5)
        }
      })
  }
}
