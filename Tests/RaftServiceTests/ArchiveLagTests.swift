import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

@Suite("Logs that an archive has only up to some time, or not at all")
struct ArchiveLagTests {
  private let site: ArchiveSite

  init() throws { self.site = try ArchiveSite() }

  private func faults() async throws -> [String] { try await self.site.archive().faults }

  /// Names the last backup as if it had been taken at a time.
  private func moveLastBackup(to time: Int) async throws {
    let path: String = try #require(try await self.site.backupPaths().last)
    let name = try #require(ScheduledBackup(FilePath.lastComponent(of: path)))
    let target: String = FilePath.joining(
      FilePath.parent(of: path), ScheduledBackup(number: name.number, time: time, node: 1).name)
    if try self.site.files.status(of: path)?.kind == .directory {
      try self.site.files.renameDirectory(path, to: target)
    } else {
      try self.site.files.rename(path, to: target)
    }
  }

  /// Runs a server whose log ends before its last backup, and returns the seconds of that end.
  private func fillWithShortLog() async throws -> Int {
    let end: Int = try await self.site.fill(through: 25)[12].unixSeconds
    for path in try self.site.paths(of: .log) + self.site.paths(of: .end)
    where ArchiveName(FilePath.lastComponent(of: path))?.time ?? 0 > end {
      try self.site.files.remove(path)
    }
    return end
  }

  @Test("A log that has stopped while the backups go on is a fault")
  func stalledLog() async throws {
    let end: Int = try await self.fillWithShortLog()
    try await self.moveLastBackup(to: end + 3600)
    #expect(try await self.faults().map { $0.contains("no longer meant to be archived") } == [true])
  }

  @Test(
    "Early rounds, and those of other servers, do not shorten the interval", arguments: [300, 3600])
  func earlyRounds(interval: Int) async throws {
    let end: Int = try await self.fillWithShortLog()
    let path: String = try #require(try self.site.paths(of: .log).first)
    for (node, offset) in zip([1, 2, 3] as [NodeID], [20, 30, 40]) {
      for round in 0..<4 {
        try await self.site.copy(path, time: end - offset - round * interval, node: node)
      }
    }
    try await self.moveLastBackup(to: end + interval - 10)
    #expect(try await self.faults() == [])
  }

  @Test("A group whose log has stopped is a fault, while the other logs go on")
  func stalledGroup() async throws {
    let times: [Timestamp] = try await self.site.fillHost(through: 25) { _, _ in ["a", "b"] }
    try self.site.cutLog(2, after: times[12])
    let later: Int = times[24].unixSeconds + 3600
    try await self.moveLastBackup(to: later)
    try await self.site.copy(try #require(try self.site.paths(of: .log).last), time: later, node: 2)
    let faults: [String] = try await self.faults()
    #expect(faults.map { $0.hasPrefix("group 'b': the last backup follows a gap") } == [true])
    #expect(!faults.contains { $0.contains("delete") })
  }

  @Test("The newest time is that of the group that is furthest behind, unless it is removed")
  func newestTime() async throws {
    let times: [Timestamp] = try await self.site.fillHost(through: 25) { number, host in
      if number == 4 { try await host.removeGroup("removed") }
      if number == 5 { try await host.createGroup("unwritten") }
      return number == 1 ? ["a", "b", "idle", "removed"] : ["a", "b"]
    }
    #expect(try await self.site.archive().newestTime ?? .epoch > times[24])
    try self.site.cutLog(2, after: times[12])
    for path in try await self.site.backupPaths().dropFirst() {
      try self.site.files.removeAll(path)
    }
    let archive: LogArchive = try await self.site.archive()
    #expect((times[9]...times[14]).contains(archive.newestTime ?? .epoch))
    #expect(archive.groups(olderThan: times[20]) == ["b"])
  }

  @Test("A successor without files is as old as its replacement, and a reused name has no age")
  func missingSuccessor() async throws {
    let copy: String = self.site.newPath()
    let times: [Timestamp] = try await self.site.fillHost(through: 25) { number, host in
      if number == 2 { try await host.backUp(to: copy) }
      if number == 4 { try await host.removeGroup("reused") }
      if number == 15 {
        try await host.replaceGroup("idle", restoring: copy)
        try await host.createGroup("reused")
      }
      return number == 1 ? ["busy", "idle", "reused"] : ["busy"]
    }
    let whole: LogArchive = try await self.site.archive()
    #expect(whole.groups(olderThan: times[24]) == [])
    for name in ["idle", "reused"] {
      let numbers: [UInt64] = whole.histories.filter { $0.name == name }.map(\.number)
      try #require(numbers.count == 2)
      try self.site.cutLog(numbers[1], after: .epoch)
    }
    for path in try await self.site.backupPaths() { try self.site.files.removeAll(path) }
    for path in try self.site.paths(of: .base) { try self.site.files.remove(path) }
    let archive: LogArchive = try await self.site.archive()
    #expect(archive.faults == [])
    #expect(archive.groups(olderThan: times[12]) == [])
    #expect(archive.groups(olderThan: times[20]) == ["idle"])
    #expect((times[12]...times[15]).contains(archive.newestTime ?? .epoch))
  }

  @Test("A list names the groups of which the archive has nothing")
  func missingGroup() async throws {
    let times: [Timestamp] = try await self.site.fillHost(through: 8) { number, _ in
      number < 5 ? ["a"] : ["a", "b"]
    }
    for path in try await self.site.backupPaths() { try self.site.files.removeAll(path) }
    try self.site.cutLog(2, after: .epoch)
    #expect(try await self.site.writes(since: times[5]).coverage.missingGroups == ["b"])
    #expect(try await self.site.writes(since: times[5], group: "a").coverage.missingGroups == [])
  }

  @Test("A group without a write or a backup is empty from its creation on")
  func unwrittenGroup() async throws {
    let times: [Timestamp] = try await self.site.fillHost(through: 8) { number, host in
      if number == 5 { try await host.createGroup("b") }
      return ["a"]
    }
    for path in try await self.site.backupPaths() { try self.site.files.removeAll(path) }
    #expect(try await self.site.numbers(until: .time(times[6]), group: "b") == [])
    #expect(
      await self.site.error(until: .time(times[2]), group: "b").contains("not in the archive"))
  }
}
