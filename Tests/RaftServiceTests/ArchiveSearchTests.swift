import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

@Suite("A replay opens only the files that its point needs")
struct ArchiveSearchTests {
  private let site: ArchiveSite

  init() throws { self.site = try ArchiveSite() }

  @Test("A time, an index, the end and a list each open the files of about one backup's interval")
  func server() async throws {
    let times: [Timestamp] = try await self.site.fill(through: 120)
    #expect(try self.site.paths(of: .log).count >= 110)
    let listed = OpenedFiles()
    let writes = try await self.site.writes(since: times[53], until: times[56], files: listed)
      .writes
    #expect(writes.count == 3 && listed.count(of: ".log") <= 35)
    let index: LogIndex = try #require(writes.first?.index)
    let points: [(RestorePoint, Int)] = [
      (.time(times[3]), 4), (.time(times[66]), 67), (.index(index), 55), (.end, 120),
    ]
    for (point, count) in points {
      let files = OpenedFiles()
      #expect(try await self.site.states(until: point, files: files) == ["": Array(1...count)])
      #expect(files.count(of: ".log") <= 35, "\(point)")
    }
  }

  @Test("Groups that are busy, idle for long, new or removed since need few files")
  func host() async throws {
    let times: [Timestamp] = try await self.site.fillHost(through: 200) { number, host in
      if number == 62 { try await host.removeGroup("removed") }
      let others: [Int: [String]] = [
        1: ["idle", "sleeper", "removed"], 53: ["new"], 165: ["sleeper", "later"],
      ]
      return ["busy"] + (others[number] ?? [])
    }
    let expected: [String: [Int]] = [
      "busy": Array(1...56), "idle": [1], "sleeper": [1], "removed": [1], "new": [53],
    ]
    #expect(try self.site.paths(of: .log).count >= 190)
    for (group, numbers) in expected {
      let files = OpenedFiles()
      let states = try await self.site.states(until: .time(times[55]), group: group, files: files)
      #expect(states == [group: numbers] && files.count(of: ".log") <= 70, "\(group)")
    }
    let files = OpenedFiles()
    #expect(try await self.site.states(until: .time(times[55]), files: files) == expected)
    #expect(files.count(of: ".log") <= 100)
    let atEnd = OpenedFiles()
    #expect(try await self.site.states(until: .end, files: atEnd)["sleeper"] == [1, 165])
    #expect(atEnd.count(of: ".log") <= 35)
    let listed = OpenedFiles()
    let writes = try await self.site.writes(since: times[59], until: times[63], files: listed)
      .writes
    #expect(writes.map(\.group) == ["busy", "removed", "busy", "busy", "busy"])
    #expect(listed.count(of: ".log") <= 100)
  }

  @Test("Names with any numbers and times give the same states and lists", arguments: 0..<3)
  func misleadingNames(kind: Int) async throws {
    let times: [Timestamp] = try await self.site.fill(through: 46)
    let writes: [ArchivedWrite] = try await self.site.writes(since: times[21]).writes
    let paths: [String] = try self.site.paths(of: .log)
    for (position, path) in paths.enumerated() where position >= 25 {
      let time: Int = try #require(ArchiveName(FilePath.lastComponent(of: path))).time
      switch kind {
      case 0: try await self.site.copy(path, number: 0)
      case 1: try await self.site.copy(path, time: time - 86_400)
      default: try await self.site.copy(path, number: position % 3, time: position * 7919 % 101)
      }
      try self.site.files.remove(path)
    }
    for count in [24, 28, 45] {
      #expect(try await self.site.numbers(until: .time(times[count - 1])) == Array(1...count))
    }
    #expect(try await self.site.numbers(until: .end) == Array(1...46))
    #expect(try await self.site.writes(since: times[21]).writes == writes && writes.count == 24)
  }

  @Test("A statement of a clock that was ahead does not hide the entries in files that are unread")
  func clockSetBack() async throws {
    let time: Timestamp = try await TestCluster.run(
      Entries(), servers: 1, configure: self.site.configure()
    ) { cluster in
      var time = Timestamp.epoch
      for number in 1...40 {
        try await cluster.leader.write(number)
        if number == 20 { time = cluster.now + .milliseconds(500) }
        try await cluster.advance(by: .seconds(1))
      }
      return time
    }
    for path in try self.site.paths(of: .log).prefix(10) {
      var table: ArchiveTable = try self.site.files.archiveTable(at: path)
      let chunks = try self.site.files.readFile(at: path).dropLast(table.encoded.count)
      table.sections[0].completeThrough = time + .seconds(1)
      try self.site.files.replaceFile(at: path, with: chunks + table.encoded)
    }
    #expect(try await self.site.numbers(until: .time(time)) == Array(1...20))
  }

  @Test("A point in a gap is rejected with all ranges, also those far from it")
  func gap() async throws {
    let times: [Timestamp] = try await self.site.fill(through: 60)
    let paths: [String] = try self.site.paths(of: .log)
    for path in paths[12...22] + paths[42...44] { try self.site.files.remove(path) }
    let ranges: [LogArchive.Range] = try await self.site.archive().ranges
    let error: String = await self.site.error(until: .time(times[16]))
    #expect(ranges.count >= 3 && ranges.suffix(4).allSatisfy { error.contains("\($0)") })
  }
}
