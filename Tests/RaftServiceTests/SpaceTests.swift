import RaftFileStore
import RaftFiles
import RaftMemoryStore
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService
@testable import RaftTesting

@Suite("Servers and hosts on full disks")
struct SpaceTests {
  /// A command adds its text, and an empty one deletes all.
  private struct Notes: SynchronousStateMachine, Codable {
    var texts: [String] = []

    static func freesSpace(_ command: String) -> Bool { command.isEmpty }

    mutating func apply(_ command: String, in context: ApplyContext) {
      self.texts = command.isEmpty ? [] : self.texts + [command]
    }
  }

  private typealias Cluster = TestCluster<RaftServer<Notes>>

  private static let reserve = 64 << 10
  private static let store = FileStoreConfiguration(
    segmentSize: 32 << 10, segmentAllocation: .asWritten, reserveSize: Self.reserve, sealDelay: nil,
    scrubRate: nil)

  /// Runs three servers, of which the first leads.
  private static func run(_ body: @Sendable (Cluster) async throws -> Void) async throws {
    try await TestCluster.stage(Notes()) { cluster in
      for number in 1...3 { try await cluster.start(number, store: Self.store) }
      try await cluster[1].write("first")
      try await cluster[1].transferLeadership(to: 1)
      try await body(cluster)
      for number in 1...3 { try cluster.disk(number).capacity = nil }
    }
  }

  /// Lets another program take all but so many bytes, and waits until the leader can know.
  private static func fill<Server>(
    _ numbers: [Int], leaving free: Int = 0, in cluster: TestCluster<Server>
  ) async throws {
    for disk in try numbers.map(cluster.disk) {
      disk.capacity = 1 << 40
      disk.capacity = try 1 << 40 - disk.availableBytes(at: "/") + free
    }
    try await cluster.advance(by: .seconds(3))
  }

  private static func failure(of write: () async throws -> Void) async -> ClusterError.Kind? {
    do { try await write() } catch { return (error as? ClusterError)?.kind }
    return nil
  }

  @Test("An idle server shows its space, warns early, and does not count once it is full")
  func idle() async throws {
    try await Self.run { cluster in
      func kinds() async throws -> [String]? {
        try await cluster[3].status.health?.problems.map(\.kind)
      }
      // It may not have stored the last entries yet.
      try await cluster.advance(by: .seconds(3))
      try await Self.fill([3], leaving: 20 * Self.reserve, in: cluster)
      let health = try #require(try await cluster[3].status.health)
      #expect(health.problems == [] && health.freeBytes == 20 * Self.reserve)
      #expect(try #require(health.dataBytes) > Self.reserve)
      #expect(try await cluster[3].prometheusText.contains("\nraft_disk_free_bytes 1310720\n"))
      try await Self.fill([3], leaving: 6 * Self.reserve, in: cluster)
      #expect(try await kinds() == ["disk_filling"])
      #expect(try await cluster[1].canStop(2).passes)
      try await Self.fill([3], in: cluster)
      #expect(try await kinds() == ["disk_full"])
      let result = try await cluster[1].canStop(2)
      #expect(!result.passes && result.description.contains("servers [3] are full"))
      #expect(try await cluster[1].canStop(3).passes && cluster[1].failuresTolerated == 0)
      try await cluster[1].write("a majority has room")
    }
  }

  @Test("With both followers full, writes are rejected, and reads outlast the leader")
  func followers() async throws {
    try await Self.run { cluster in
      try await Self.fill([2, 3], in: cluster)
      let last = try cluster[1].node.metrics.lastLogID
      #expect(await Self.failure { try await cluster[2].write("second") } == .storageFull)
      #expect(try cluster[1].node.metrics.lastLogID == last)
      try await cluster.stop(1)
      #expect(try await cluster[2].read { $0.texts } == ["first"])
      try await cluster.start(1, store: Self.store)
      try cluster.disk(2).capacity = nil
      try await cluster.advance(by: .seconds(30))
      try await cluster[3].write("second")
    }
  }

  @Test("A stopped server's room does not count")
  func silentPeer() async throws {
    try await Self.run { cluster in
      try await cluster.stop(2)
      try await Self.fill([3], in: cluster)
      #expect(await Self.failure { try await cluster[1].write("second") } == .storageFull)
      try await cluster[1].write("")
      try await cluster.start(2, store: Self.store)
    }
  }

  @Test("A write that does not fit fails none of those in its batch", arguments: [1, 2])
  func neighbours(server: Int) async throws {
    try await Self.run { cluster in
      try await Self.fill([2, 3], leaving: 3 * Self.reserve, in: cluster)
      let texts = ["a", "b", String(repeating: "c", count: 3 * Self.reserve), "d"]
      let forwarding = try cluster[server].replica.forwarding
      let calls = try texts.map { try forwarding.prepare($0, key: nil, keysMax: nil) }
      let kinds = await forwarding.outbox.submit(calls, until: cluster.clock.now() + .seconds(10))
        .map {
          outcome -> ClusterError.Kind? in
          if case .failed(let error) = outcome { error.kind } else { nil }
        }
      #expect(kinds == [nil, nil, .storageFull, nil])
      #expect(try await cluster[3].read { $0.texts.sorted() } == ["a", "b", "d", "first"])
    }
  }

  @Test(
    "A follower that is out of room rejects writes at once, and takes them again when it has caught up",
    arguments: [1 << 10, Self.reserve])
  func stuckFollower(size: Int) async throws {
    try await Self.run { cluster in
      try await Self.fill([3], in: cluster)
      for _ in 0..<Self.reserve / size {
        try await cluster[1].write(String(repeating: "a", count: size))
      }
      try await cluster.advance(by: .seconds(1))
      #expect(await Self.failure { try await cluster[3].write("second") } == .storageFull)
      try cluster.disk(3).capacity = nil
      try await cluster.advance(by: .seconds(30))
      try await cluster[3].write("second")
      #expect(try await cluster[1].read { $0.texts.count { $0 == "second" } } == 1)
    }
  }

  @Test("A follower that has no room for the snapshot which it needs rejects writes at once")
  func stuckAtSnapshot() async throws {
    try await Self.run { cluster in
      try await cluster.stop(3)
      for _ in 0..<4 { try await cluster[1].write(String(repeating: "a", count: Self.reserve)) }
      try cluster[1].node.triggers.buildSnapshot()
      try await cluster.advance(by: .seconds(1))
      try cluster[1].node.triggers.purgeLog(through: LogIndex(.max))
      try await Self.fill([3], leaving: Self.reserve, in: cluster)
      try await cluster.start(3, store: Self.store)
      try await cluster.advance(by: .seconds(10))
      #expect(await Self.failure { try await cluster[3].write("second") } == .storageFull)
      try cluster.disk(3).capacity = nil
      try await cluster.advance(by: .seconds(30))
      try await cluster[3].write("second")
    }
  }

  @Test("The room of a follower that cannot take its snapshot does not count")
  func roomOfStuckFollower() async throws {
    try await Self.run { cluster in
      try await cluster.stop(3)
      for _ in 0..<16 { try await cluster[1].write(String(repeating: "a", count: Self.reserve)) }
      try cluster[1].node.triggers.buildSnapshot()
      try await cluster.advance(by: .seconds(1))
      try cluster[1].node.triggers.purgeLog(through: LogIndex(.max))
      try await Self.fill([3], leaving: 8 * Self.reserve, in: cluster)
      try await cluster.start(3, store: Self.store)
      await cluster.clock.sleep(for: .seconds(10))
      try await Self.fill([2], in: cluster)
      #expect(await Self.failure { try await cluster[1].write("second") } == .storageFull)
      try await cluster[1].write("")
    }
  }

  @Test("When its own writes have filled the disks, a cluster deletes, and takes writes again")
  func wayOut() async throws {
    try await Self.run { cluster in
      try await Self.fill([1, 2, 3], leaving: 8 * Self.reserve, in: cluster)
      let text = String(repeating: "a", count: 8 << 10)
      for _ in 0..<2 {
        var (count, rejections) = (0, 0)
        while rejections < 3, count < 100 {
          let kind = await Self.failure { try await cluster[2].write(text) }
          try #require(kind == nil || kind == .storageFull)
          (count, rejections) = kind == nil ? (count + 1, 0) : (count, rejections + 1)
          if kind != nil { try await cluster.advance(by: .seconds(2)) }
        }
        #expect((16..<64).contains(count))
        try await cluster[2].write("")
        try await cluster.advance(by: .seconds(3))
        for number in 1...3 { #expect(try cluster[number].node.problems.isEmpty) }
      }
    }
  }

  @Test("A state whose snapshot does not fit is backed up all the same")
  func backup() async throws {
    try await Self.run { cluster in
      try await cluster[1].write(String(repeating: "a", count: 2 * Self.reserve))
      try await cluster.advance(by: .seconds(1))
      try await Self.fill([1, 2, 3], in: cluster)
      let path = try cluster.directory + "/backup"
      try await cluster[2].backUp(to: path)
      _ = try await BackupInfo.verify(path)
      #expect(try SystemFileSystem().status(of: path)?.size ?? 0 > 2 * Self.reserve)
    }
  }

  @Test("A host that has no room for the snapshot of one group still counts for the others")
  func roomOfHostWithStuckGroup() async throws {
    try await TestCluster.runHosts { _ in
      Notes()
    } configure: { _, options in
      options.store = Self.store
      options.registryStore = Self.store
      options.balancesLeaders = false
    } body: { hosts in
      for name in ["small", "large"] {
        try await hosts[1].createGroup(name)
        try await hosts[1].group(name).transferLeadership(to: 1)
      }
      let small: RaftServer<Notes> = try await hosts[1].group("small")
      let large: RaftServer<Notes> = try await hosts[1].group("large")
      try await hosts.stop(3)
      for _ in 0..<32 { try await large.write(String(repeating: "a", count: Self.reserve)) }
      large.node.triggers.buildSnapshot()
      try await hosts.advance(by: .seconds(1))
      large.node.triggers.purgeLog(through: LogIndex(.max))
      try await Self.fill([3], leaving: 16 * Self.reserve, in: hosts)
      try await hosts.site.start(3)
      await hosts.clock.sleep(for: .seconds(10))
      try await Self.fill([2], in: hosts)
      try #require(try await hosts[3].group("large").node.isStuckForSpace)
      var failures: [ClusterError.Kind] = []
      for _ in 0..<20 {
        if let kind = await Self.failure(of: { try await small.write("a") }) {
          failures.append(kind)
        }
        await hosts.clock.sleep(for: .milliseconds(700))
      }
      #expect(failures == [])
      for number in 1...3 { try hosts.disk(number).capacity = nil }
    }
  }

  @Test("Full hosts reject the writes of an idle group, and go on when another group is removed")
  func tenants() async throws {
    try await TestCluster.runHosts { _ in
      Notes()
    } configure: { _, options in
      (options.store, options.registryStore) = (Self.store, Self.store)
      options.store.reserveSize = 2 * Self.reserve
    } body: { hosts in
      for name in ["idle", "large"] { try await hosts[1].createGroup(name) }
      for _ in 0..<6 {
        try await hosts[1].group("large").write(String(repeating: "a", count: Self.reserve))
      }
      try await hosts.advance(by: .seconds(20))
      try await Self.fill([1, 2, 3], in: hosts)
      let kind = await Self.failure { try await hosts[2].group("idle").write("a") }
      #expect(kind == .storageFull)
      try await hosts[2].removeGroup("large")
      try await hosts.wait {
        await Self.failure { try await hosts[2].group("idle").write("a") } == nil
      }
      for number in 1...3 { try hosts.disk(number).capacity = nil }
    }
  }
}
