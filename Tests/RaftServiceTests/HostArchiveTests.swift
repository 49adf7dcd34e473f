import RaftCluster
import RaftConcurrency
import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

@Suite("The archived log of hosts")
struct HostArchiveTests {
  private typealias Cluster = TestCluster<RaftHost<Entries>>

  private let site: ArchiveSite

  init() throws { self.site = try ArchiveSite() }

  private func run(
    _ schedule: BackupSchedule? = nil, _ body: @Sendable (Cluster) async throws -> Void
  ) async throws {
    let schedule = schedule ?? self.site.schedule()
    try await TestCluster.runHosts(
      machine: { _ in Entries() }, configure: { $1.server.backups = schedule }, body: body)
  }

  /// Writes to a group, which is created if need be, and returns a time shortly after that.
  @discardableResult
  private static func write(_ number: Int, to group: String, in cluster: Cluster) async throws
    -> Timestamp
  {
    try await cluster[1].createGroup(group)
    try await cluster.leader(of: group).write(number)
    let time = cluster.now + .seconds(1)
    try await cluster.advance(by: .seconds(6))
    return time
  }

  private func groups(until point: RestorePoint) async throws -> (
    numbers: [String: [Int]], removed: [String]
  ) {
    let path = self.site.newPath()
    let backup = try await LogArchive.replay(self.site.root, until: point, to: path) { _ in
      Entries()
    }
    var numbers: [String: [Int]] = [:]
    for group in try await HostBackupInfo.verify(path).groups {
      numbers[group.name] = try await ArchiveSite.load(Entries(), from: "\(path)/\(group.file)")
        .numbers
    }
    return (numbers, backup.removedGroups)
  }

  @Test("A point has the groups that existed then, also one that was idle and is removed since")
  func groupsOfTheTime() async throws {
    try await self.run { cluster in
      let first = try await Self.write(1, to: "a", in: cluster)
      try await Self.write(2, to: "b", in: cluster)
      let second = try await Self.write(3, to: "b", in: cluster)
      try await cluster[1].removeGroup("a")
      let third = try await Self.write(4, to: "b", in: cluster)
      try await Self.write(5, to: "a", in: cluster)
      #expect(try await self.groups(until: .time(first)) == (["a": [1]], ["a"]))
      #expect(try await self.groups(until: .time(second)) == (["a": [1], "b": [2, 3]], ["a"]))
      #expect(try await self.groups(until: .time(third)) == (["b": [2, 3, 4]], []))
      #expect(try await self.groups(until: .end) == (["a": [5], "b": [2, 3, 4]], []))
      #expect(try await self.site.numbers(until: .time(second), group: "a") == [1])
      #expect(await self.site.error(until: .index(3)).contains("name a group"))
      #expect(await self.site.error(until: .end, group: "c").contains("has no group 'c'"))
    }
  }

  @Test("A removed group is restorable until its removal, although an empty one has its name now")
  func removal() async throws {
    try await self.run(BackupSchedule(in: self.site.root, logEvery: .seconds(60))) { cluster in
      try await Self.write(1, to: "a", in: cluster)
      let time = cluster.now
      await cluster.clock.sleep(for: .milliseconds(10))
      try await cluster[1].removeGroup("a")
      await cluster.clock.sleep(for: .seconds(3))
      try await cluster[1].createGroup("a")
      let later = cluster.now + .seconds(1)
      await cluster.clock.sleep(for: .seconds(61))
      #expect(try await self.site.numbers(until: .time(time), group: "a") == [1])
      #expect(
        await self.site.error(until: .time(time + .seconds(2)), group: "a").contains(
          "not in the archive"))
      #expect(try await self.groups(until: .time(time)).numbers == ["a": [1]])
      #expect(try await self.groups(until: .time(later)).numbers == ["a": []])
    }
  }

  @Test(
    "The end has the groups that the archived registry lacks, and says how far all are complete")
  func staleRegistry() async throws {
    try await self.run(BackupSchedule(in: self.site.root, logEvery: .seconds(1))) { cluster in
      try await Self.write(1, to: "a", in: cluster)
      let (before, time) = (try self.site.paths(of: .log), cluster.now)
      let bases: [String] = try self.site.paths(of: .base)
      try await Self.write(2, to: "b", in: cluster)
      for id in cluster.ids { try await cluster.stop(id) }
      for path in try self.site.paths(of: .base) where !bases.contains(path) {
        try self.site.files.remove(path)
      }
      for path in try self.site.paths(of: .log) + self.site.paths(of: .end)
      where !before.contains(path) {
        var table = try self.site.files.archiveTable(at: path)
        let chunks = try self.site.files.readFile(at: path).dropLast(table.encoded.count)
        table.sections.removeAll { $0.number == 0 }
        try self.site.files.replaceFile(at: path, with: chunks + table.encoded)
      }
      let backup = try await LogArchive.replay(self.site.root, until: .end, to: self.site.newPath())
      { _ in Entries() }
      #expect(
        backup.states.map(\.group) == ["a", "b"] && backup.completeThrough ?? cluster.now < time)
      cluster.isCheckedAtEnd = false
    }
  }

  @Test("Groups whose sections exceed the memory together are replayed in batches")
  func batches() async throws {
    try await self.run { cluster in
      for (number, group) in zip(1..., ["a", "b", "c", "a", "c"]) {
        try await Self.write(number, to: group, in: cluster)
      }
      let (archive, path, last) = (try await self.site.archive(), self.site.newPath(), Guarded(0.0))
      let conversion = ArchiveConversion(
        archive: archive, point: .end, scratch: self.site.newPath(), isChecked: true,
        logger: NodeLogger { _ in },
        progress: { progress in last.withLock { $0 = progress.fraction } },
        machine: { _, _ in Entries() }, sectionsMax: 1)
      #expect(
        try await conversion.write(nil, to: path).states.count == 3 && last.withLock { $0 } == 1)
      #expect(
        try await ArchiveSite.load(Entries(), from: HostBackupInfo.file(of: "c", in: path)).numbers
          == [3, 5])
    }
  }

  @Test("One tenant goes back in time, and both of its histories stay restorable")
  func oneTenant() async throws {
    try await self.run { cluster in
      let good = try await Self.write(1, to: "a", in: cluster)
      let bad = try await Self.write(2, to: "a", in: cluster)
      try await Self.write(3, to: "b", in: cluster)
      let path = self.site.newPath()
      try await LogArchive.replay(self.site.root, until: .time(good), group: "a", to: path) { _ in
        Entries()
      }
      try await cluster[1].removeGroup("a")
      _ = try await cluster[2].restore(from: path)
      try await cluster.advance(by: .seconds(3))
      let after = try await Self.write(4, to: "a", in: cluster)
      #expect(try await cluster.leader(of: "a").read { $0.numbers } == [1, 4])
      #expect(try await self.site.numbers(until: .time(bad), group: "a") == [1, 2])
      #expect(try await self.site.numbers(until: .time(after), group: "a") == [1, 4])
      #expect(try await self.groups(until: .end).numbers == ["a": [1, 4], "b": [3]])
    }
  }

  @Test("Idle groups stay quiescent, and restorable beyond the retention of their last entries")
  func idle() async throws {
    try await self.run(self.site.schedule(every: 20, keeping: 2)) { cluster in
      try await Self.write(1, to: "a", in: cluster)
      let leader = try await cluster.leader(of: "a")
      try await cluster.advance(by: .seconds(2))
      for _ in 0..<100 {
        #expect(leader.node.hosting?.isQuiescent == true)
        await cluster.clock.sleep(for: .milliseconds(50))
      }
      await cluster.clock.sleep(for: .seconds(95))
      #expect(try self.site.paths(of: .log).isEmpty && self.site.paths(of: .base).count <= 4)
      #expect(try await self.groups(until: .time(cluster.now - .seconds(5))).numbers == ["a": [1]])
    }
  }

  @Test("A group that lacks a point is named, and the others are kept as an incomplete backup")
  func incomplete() async throws {
    try await self.run { cluster in
      try await Self.write(1, to: "a", in: cluster)
      try await Self.write(2, to: "b", in: cluster)
      let before = try self.site.paths(of: .log)
      let time = try await Self.write(3, to: "b", in: cluster)
      for path in try self.site.paths(of: .log) where !before.contains(path) {
        guard
          try self.site.files.archiveTable(at: path).sections.contains(where: { $0.name == "b" })
        else { continue }
        try self.site.files.remove(path)
      }
      let error = await #expect(throws: HostBackupError.self) {
        try await self.groups(until: .time(time))
      }
      #expect(error?.groups.mapValues { $0.contains("what can be restored") } == ["b": true])
      let file = try await HostBackupInfo.file(of: "a", in: error?.incompleteBackup ?? "")
      #expect(try await ArchiveSite.load(Entries(), from: file).numbers == [1])
    }
  }
}
