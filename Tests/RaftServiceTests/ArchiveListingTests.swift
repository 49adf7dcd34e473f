import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

@Suite("The list of an archive's writes")
struct ArchiveListingTests {
  private struct Shop: ReplicatedState {
    typealias Event = String

    struct Order: ReplicatedOperation {
      var size: Int

      func apply(to shop: inout Shop, in step: Step<Shop>) {
        step.publish(String(repeating: "x", count: self.size))
      }
    }

    struct Erase: ReplicatedOperation {
      func apply(to shop: inout Shop, in step: Step<Shop>) {
        step.schedule(Order(size: 1), after: .seconds(2))
      }
    }

    static let operations: Operations<Shop> = ["order": Order.self, "erase": Erase.self]
  }

  private let site: ArchiveSite

  init() throws { self.site = try ArchiveSite() }

  @Test(
    "Operations have their names, also from followers, and only timers are listed beside them")
  func names() async throws {
    try await TestCluster.run(Shop(), configure: self.site.configure()) { cluster in
      try await cluster.follower.write(Shop.Order(size: 1))
      try await cluster.leader.write(Shop.Erase())
      try await cluster.advance(by: .seconds(6))
    }
    let writes: [ArchivedWrite] = try await self.site.writes(since: .epoch).writes
    #expect(writes.map(\.operation) == ["order", "erase", nil])
    #expect(writes.map(\.kind) == [.command, .command, .timer])
  }

  @Test("Overlapping files are listed once, and the printed point before a write lacks just that")
  func overlap() async throws {
    let times: [Timestamp] = try await self.site.fill(through: 12)
    for path in try self.site.paths(of: .log) { try await self.site.copy(path, number: 9, node: 2) }
    let (writes, coverage) = try await self.site.writes(since: times[1], until: times[6])
    #expect(writes.count == 5 && coverage.gaps == [] && coverage.completeThrough == nil)
    for (count, write) in zip(2..., writes) {
      let point = try RestorePoint("\(write.pointBefore)")
      #expect(point == write.pointBefore)
      #expect(try await self.site.numbers(until: point) == Array(1...count))
    }
    #expect(
      try await self.site.writes(since: writes[2].time, until: writes[2].time).writes == [writes[2]]
    )
  }

  @Test("The writes of groups are merged by time, with their creations and removals")
  func groups() async throws {
    let times: [Timestamp] = try await self.site.fillHost(through: 30) { number, host in
      if number == 16 { try await host.removeGroup("brief") }
      return number == 14 ? ["brief"] : number % 2 == 0 ? ["a", "b"] : ["b", "a"]
    }
    let (writes, coverage) = try await self.site.writes(since: times[11], until: times[15])
    #expect(writes.map(\.time) == writes.map(\.time).sorted() && coverage.gaps == [])
    #expect(writes.count { $0.group == "a" } == 3 && writes.count { $0.group == "b" } == 3)
    let own = try await self.site.writes(since: times[11], until: times[15], group: "brief").writes
    #expect(own.map(\.operation) == ["create", nil, "remove"])
    #expect(own == writes.filter { $0.group == "brief" })
    await #expect(throws: ClusterError.self) {
      try await self.site.writes(since: times[11], group: "unknown")
    }
  }

  @Test("A gap, a corrupt file and the end of the archive are reported, and the rest is listed")
  func gaps() async throws {
    let times: [Timestamp] = try await self.site.fill(through: 12, backingUpEvery: 3600)
    let paths: [String] = try self.site.paths(of: .log)
    var bytes: [UInt8] = try self.site.files.readFile(at: paths[paths.count - 2])
    bytes[20] ^= 1
    try self.site.files.replaceFile(at: paths[paths.count - 2], with: bytes)
    try self.site.files.remove(paths[paths.count - 6])
    let (writes, coverage) = try await self.site.writes(since: times[0])
    #expect(writes.count == 9 && coverage.gaps.count == 1)
    #expect(coverage.faults.map { $0.contains(paths[paths.count - 2]) } == [true])
    #expect(coverage.completeThrough ?? .epoch > times[11])
    #expect(try await self.site.writes(since: times[0], until: times[2]).coverage.gaps == [])
  }

  @Test("A replay keeps more events than a server does by default, or as many as it is told")
  func events() async throws {
    let schedule: BackupSchedule = self.site.schedule()
    let configure: @Sendable (NodeID, inout ServerOptions) -> Void = {
      $1.backups = schedule
      $1.eventBytesMax = 64 << 20
    }
    try await TestCluster.run(Shop(), servers: 1, configure: configure) { cluster in
      try await cluster.advance(by: .seconds(3))
      for _ in 0..<100 { try await cluster.leader.write(Shop.Order(size: 100_000)) }
      try await cluster.advance(by: .seconds(3))
    }
    let whole: String = self.site.newPath()
    try await LogArchive.replay(self.site.root, until: .end, to: whole) { _ in Shop() }
    #expect(try await BackupInfo.verify(whole).byteCount > 10_000_000)
    let short: String = self.site.newPath()
    try await LogArchive.replay(self.site.root, until: .end, to: short, eventBytesMax: 1 << 20) {
      _ in Shop()
    }
    #expect(try await BackupInfo.verify(short).byteCount < 2_000_000)
  }
}
