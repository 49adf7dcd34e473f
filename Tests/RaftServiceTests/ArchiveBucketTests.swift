import RaftCodec
import RaftConcurrency
import RaftFiles
import RaftPlatform
import RaftTesting
import Testing

@testable import RaftService

@Suite("An archive as a bucket holds it")
struct ArchiveBucketTests {
  private let site: ArchiveSite

  init() throws { self.site = try ArchiveSite() }

  private func faults() async throws -> [String] { try await self.site.archive().faults }

  /// Deletes the files of a server or host that are named before a time, as a lifecycle rule does.
  private func expire(before time: Timestamp) async throws {
    for path in try self.site.paths(of: .log) + self.site.paths(of: .base)
    where ArchiveName(FilePath.lastComponent(of: path))?.time ?? 0 < time.unixSeconds {
      try self.site.files.remove(path)
    }
    for path in try await self.site.backupPaths()
    where ScheduledBackup(FilePath.lastComponent(of: path))?.time ?? 0 < time.unixSeconds {
      let isDirectory: Bool = try self.site.files.status(of: path)?.kind == .directory
      try isDirectory ? self.site.files.removeAll(path) : self.site.files.remove(path)
    }
  }

  @Test("Old ends, overlaps, equal and lower numbers, and log without its backup are no faults")
  func server() async throws {
    let times: [Timestamp] = try await self.site.fill(through: 45)
    let directory: String = try await self.site.clusterDirectory()
    try await self.expire(before: times[13])
    let ends: [String] = try self.site.paths(of: .end)
    for time in 0..<200 { try await self.site.copy(ends[0], number: 50, time: time) }
    for path in ends {
      try await self.site.copy(path, number: 0)
      try self.site.files.remove(path)
    }
    for path in try self.site.paths(of: .log) { try await self.site.copy(path, number: 1, node: 2) }
    let last: String = try #require(try await self.site.backupPaths().last)
    let time: Int = try #require(ScheduledBackup(FilePath.lastComponent(of: last))).time
    for node: NodeID in [2, 3] {
      let name: String = ScheduledBackup(number: 1, time: time, node: node).name
      try self.site.files.replaceFile(
        at: "\(directory)/\(name)", with: self.site.files.readFile(at: last))
    }
    for parent in [directory, self.site.root] {
      try self.site.files.createDirectory(parent + "/uploads")
    }
    let archive: LogArchive = try await self.site.archive()
    #expect(archive.faults == [] && archive.ranges.count == 1)
    let files = OpenedFiles()
    let idle: Timestamp = times[44] + .seconds(1)
    #expect(try await self.site.states(until: .time(idle), files: files) == ["": Array(1...45)])
    #expect(files.count(of: ".end") <= 8)
    #expect(try await self.site.numbers(until: .time(times[25])) == Array(1...26))
  }

  @Test("The last backup and the files from then until shortly after a point restore that point")
  func partialCopy() async throws {
    let ends = Guarded<[String: [UInt8]]>([:])
    let times: [Timestamp] = try await self.site.fillHost(through: 60) { number, _ in
      for path in try self.site.paths(of: .end) {
        guard let bytes = try? self.site.files.readFile(at: path) else { continue }
        ends.withLock { $0[path] = bytes }
      }
      return number == 1 || number == 58 ? ["busy", "idle"] : ["busy"]
    }
    for (path, bytes) in ends.withLock({ $0 }) {
      try self.site.files.replaceFile(at: path, with: bytes)
    }
    let point: Timestamp = times[34]
    let backups: [String] = try await self.site.backupPaths()
    let started: [Int] = backups.compactMap {
      ScheduledBackup(FilePath.lastComponent(of: $0))?.time
    }
    let first: Int = try #require(started.last { $0 < point.unixSeconds })
    for (path, time) in zip(backups, started) where time != first {
      try self.site.files.removeAll(path)
    }
    for kind in [ArchiveName.Kind.log, .end, .base] {
      let last: Int = point.unixSeconds + (kind == .base ? 0 : 10)
      for path in try self.site.paths(of: kind) {
        let time: Int = try #require(ArchiveName(FilePath.lastComponent(of: path))).time
        if !(first - 2...last).contains(time) { try self.site.files.remove(path) }
      }
    }
    #expect(
      try await self.site.states(until: .time(point)) == ["busy": Array(1...35), "idle": [1]])
  }

  @Test("A name that a cached listing still has is no fault")
  func staleListing() async throws {
    _ = try await self.site.fill(through: 3)
    let stale = ArchiveName(number: 9, time: 1 << 40, node: 1, kind: .end)
    let path: String = stale.path(in: try await self.site.clusterDirectory() + "/log")
    try #require(symlink("replaced", path) == 0)
    #expect(try await self.faults() == [])
    #expect(try await self.site.numbers(until: .end) == [1, 2, 3])
  }

  @Test("Backups without any log are ranges, and the newest is the end", arguments: [false, true])
  func withoutLog(isHost: Bool) async throws {
    if isHost {
      _ = try await self.site.fillHost(through: 25) { number, _ in number <= 15 ? ["a"] : [] }
    } else {
      _ = try await self.site.fill(through: 15, backingUpEvery: 2)
    }
    try self.site.files.removeAll(try await self.site.clusterDirectory() + "/log")
    let archive: LogArchive = try await self.site.archive()
    #expect(archive.faults == [] && archive.ranges.count > 1 && archive.isOfHost == isHost)
    #expect(try await self.site.states(until: .end) == [isHost ? "a" : "": Array(1...15)])
  }

  @Test("Only the oldest backups of a host may lack files that their manifests name")
  func partialBackups() async throws {
    let times: [Timestamp] = try await self.site.fillHost(through: 55) { _, _ in ["a", "b"] }
    try await self.expire(before: times[3])
    let backups: [String] = try await self.site.backupPaths()
    try #require(backups.count >= 5)
    try self.site.files.remove(backups[0] + "/manifest")
    try self.site.files.remove(backups[1] + "/1.backup")
    try self.site.files.remove(backups[backups.count - 1] + "/manifest")
    #expect(try await self.faults() == [])
    // Only the files without a manifest lead to this time.
    #expect(try await self.site.states(until: .time(times[15]), group: "a") == ["a": Array(1...16)])
    #expect(try await self.site.states(until: .end) == ["a": Array(1...55), "b": Array(1...55)])
    try self.site.files.remove(backups[3] + "/2.backup")
    #expect(
      try await self.faults().map { $0.hasPrefix(backups[3] + "/2.backup is missing") } == [true])
    #expect(try await self.site.states(until: .end)["b"] == Array(1...55))
  }

  @Test("The log of a removed group may outlast its backups, but that of a present group may not")
  func removedGroup() async throws {
    let times: [Timestamp] = try await self.site.fillHost(through: 35) { number, host in
      if number == 17 { try await host.removeGroup("removed") }
      return number < 17 ? ["kept", "removed"] : ["kept"]
    }
    try await self.expire(before: times[13])
    #expect(try await self.faults() == [])
    try self.site.files.removeAll(try #require(try await self.site.backupPaths().last))
    try self.site.files.remove(try #require(try self.site.paths(of: .log).dropLast().last))
    #expect(try await self.faults().map { $0.hasPrefix("group 'kept': entry") } == [true])
  }

  @Test("A former cluster may have lost its last backup, but the present one may not")
  func formerCluster() async throws {
    try await TestCluster.run(Entries(), servers: 1, configure: self.site.configure()) {
      cluster in
      try await cluster.leader.write(1)
      try await cluster.advance(by: .seconds(5))
      let backup: String = self.site.newPath()
      try await LogArchive.replay(self.site.root, until: .end, to: backup) { _ in Entries() }
      try await cluster.stop(1, losingDisk: true)
      try await self.expire(before: cluster.now + .seconds(1))
      #expect(try await self.faults().count == 1)
      try await cluster.advance(by: .seconds(5))
      try await cluster.start(1) { $0.restore = backup }
      try await cluster.leader.write(2)
      try await cluster.advance(by: .seconds(5))
    }
    let faults: [[String]] = try await LogArchive.verify(self.site.root).map(\.faults)
    #expect(faults == [[], []])
  }

  @Test("A length that a file claims takes no memory", arguments: [100 << 20, 3 << 30])
  func claimedLength(length: Int) throws {
    var seal = ByteWriter()
    seal.write(UInt32(length))
    seal.write(UInt32(1))
    var longest: Int = 0
    let read: ArchiveTable.Read = { count, offset in
      longest = max(longest, count)
      guard count <= 4 << 20 else { throw CancellationError() }
      return offset == 0
        ? ArchiveTable.magic : count == 8 ? seal.bytes : [UInt8](repeating: 0, count: count)
    }
    #expect(throws: StorageError.self) { try ArchiveTable(of: "it", size: length + 12, read: read) }
    var section = ArchiveSection(
      number: 0, name: "", cluster: ClusterID(high: 1, low: 2),
      last: ArchiveMark(logID: LogID(leader: LeaderID(term: 1, node: 1), index: 1)),
      bytes: 4..<length + 12)
    #expect(throws: StorageError.self) { try section.takeChunk(of: "it", read: read) }
    #expect(longest <= 4 << 20)
  }

  @Test("A manifest of gibibytes is rejected unread")
  func longManifest() async throws {
    let file: any File = try self.site.files.open(self.site.root + "/manifest", .createNew)
    try file.write([0], at: 3 << 30)
    file.close()
    let error = await #expect(throws: StorageError.self) {
      try await HostBackupInfo.read(self.site.root)
    }
    #expect(error?.message.hasSuffix("it is too long") == true)
  }
}
