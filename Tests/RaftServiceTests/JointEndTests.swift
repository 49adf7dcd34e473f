import RaftCluster
import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

@Suite("The end of the archive of hosts is one moment")
struct JointEndTests {
  private typealias Cluster = TestCluster<RaftHost<Entries>>

  private let site: ArchiveSite

  init() throws { self.site = try ArchiveSite() }

  private func run(_ body: @Sendable (Cluster) async throws -> Void) async throws {
    let schedule: BackupSchedule = self.site.schedule()
    try await TestCluster.runHosts { _ in
      Entries()
    } configure: {
      $1.server.backups = schedule
    } body: { cluster in
      for group in ["debits", "credits"] { try await cluster[1].createGroup(group) }
      try await body(cluster)
    }
  }

  private static func transfer(_ number: Int, in cluster: Cluster) async throws {
    for group in ["debits", "credits"] { try await cluster.leader(of: group).write(number) }
  }

  /// Makes three transfers, of which the archive lacks the last two debits, and waits in between.
  private func loseDebits(for time: Duration, leavingOneHost: Bool = false) async throws {
    try await self.run { cluster in
      try await Self.transfer(1, in: cluster)
      // The first scheduled backup must not have the later debits either.
      await cluster.clock.sleep(for: .seconds(25))
      let before: [String] = try self.site.paths(of: .log) + self.site.paths(of: .end)
      try await Self.transfer(2, in: cluster)
      try await cluster.advance(by: time)
      try await Self.transfer(3, in: cluster)
      try await cluster.advance(by: .seconds(8))
      for id in cluster.ids.dropFirst(leavingOneHost ? 1 : 0) { try await cluster.crash(id) }
      if leavingOneHost {
        await cluster.clock.sleep(for: .seconds(150))
        try await cluster.stop(cluster.ids[0])
      }
      for path in try self.site.paths(of: .log) + self.site.paths(of: .end)
      where !before.contains(path) {
        var table: ArchiveTable = try self.site.files.archiveTable(at: path)
        let chunks = try self.site.files.readFile(at: path).dropLast(table.encoded.count)
        table.sections.removeAll { $0.name == "debits" }
        try self.site.files.replaceFile(at: path, with: chunks + table.encoded)
      }
      cluster.isCheckedAtEnd = false
    }
  }

  @Test(
    "No group has a write whose cause another lacks, also if a survivor is stopped in order later",
    arguments: [false, true])
  func sameTime(hasSurvivor: Bool) async throws {
    try await self.loseDebits(for: .seconds(5), leavingOneHost: hasSurvivor)
    #expect(try await self.site.states(until: .end) == ["debits": [1], "credits": [1]])
    #expect(try await self.site.numbers(until: .end, group: "credits") == [1, 2, 3])
  }

  @Test("A group whose log has stopped long ago is named, and takes no other back")
  func stoppedLog() async throws {
    try await self.loseDebits(for: .seconds(150))
    let states: [String: [Int]] = try await self.site.states(until: .end)
    #expect(states == ["debits": [1], "credits": [1, 2, 3]])
    let backup: ReplayedBackup = try await LogArchive.replay(
      self.site.root, until: .end, to: self.site.newPath()
    ) { _ in Entries() }
    #expect(backup.stoppedGroups == ["debits"] && backup.description.contains("'debits'"))
  }

  @Test("After an orderly stop of all hosts, the end has every acknowledged write")
  func orderlyStop() async throws {
    try await self.run { cluster in
      try await Self.transfer(1, in: cluster)
      try await cluster.advance(by: .seconds(8))
      try await Self.transfer(2, in: cluster)
      for id in cluster.ids { try await cluster.stop(id) }
      cluster.isCheckedAtEnd = false
    }
    #expect(try await self.site.states(until: .end) == ["debits": [1, 2], "credits": [1, 2]])
  }
}
