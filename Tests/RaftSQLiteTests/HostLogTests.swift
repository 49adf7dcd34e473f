#if SQLite
import RaftStoreTesting
import RaftTesting
import RaftFileStore
import RaftFiles
import RaftSQLite
import TestPace
import TestServers
import Testing

@Suite("The shared log of hosts on SQLite", .realTime, .timeLimit(.minutes(5)))
struct HostLogTests {
  private static let limit = LoopbackSite.limit
  private static let logBytesMax = 256 << 10

  private static func configure(_ options: inout RaftHostOptions) {
    options.logBytesMax = Self.logBytesMax
    (options.store.segmentSize, options.store.reserveSize) = (64 << 10, 0)
  }

  private static func withHosts(
    _ body: @Sendable (TestCluster<RaftHost<SQLMachine>>) async throws -> Void
  ) async throws {
    try await TestCluster.runHosts(
      machine: { SQLMachine(in: $0.directory) }, configure: { Self.configure(&$1) }, body: body)
  }

  /// The contents of all files below a path; those that vanish meanwhile count as empty.
  private static func contents(of path: String) -> [[UInt8]] {
    guard let names = try? SystemFileSystem().names(in: path) else {
      return [(try? SystemFileSystem().readFile(at: path)) ?? []]
    }
    // Nothing is ever written to the large reserve.
    return names.filter { $0 != "RESERVE" }.flatMap { Self.contents(of: "\(path)/\($0)") }
  }

  @Test("Idle groups give up their kept entries, and a server that was down catches up")
  func keptEntries() async throws {
    try await Self.withHosts { hosts in
      let names = ["a", "b", "c"]
      for name in names {
        try await hosts[1].createGroup(name)
        try await hosts[3].group(name)
          .migrate(["CREATE TABLE t (x)"])
      }
      try await hosts.stop(3)
      for name in names {
        let server = try await hosts[1].group(name)
        for _ in 0..<8 {
          try await server.execute("INSERT INTO t VALUES (randomblob(50000))")
        }
      }
      for id in 1...2 {
        let (disk, logs) = try (hosts.disk(id), hosts.directory(id) + "/groups/log")
        try await hosts.wait {
          let sizes = try disk.names(in: logs).map { try disk.readFile(at: "\(logs)/\($0)").count }
          return sizes.reduce(0, +) < 2 * Self.logBytesMax
        }
      }
      try await hosts.stopAll()
      for id in 1...3 { try await hosts.start(id) }
      for name in names {
        for id in 1...3 {
          let counts = try await hosts[id].group(name)
            .query("SELECT count(*) FROM t", as: Int.self)
          #expect(counts == [8])
        }
      }
    }
  }

  @Test("No file has the data of a replica that was moved away, or of a removed group")
  func erasure() async throws {
    try await LoopbackCluster<RaftHost<SQLMachine>>.run(addresses: 3) { site in
      let hosts = try await site.startHosts(
        { SQLMachine(in: $0.directory) }, configure: Self.configure)
      let text = "customer 4711 owes 99 crowns"
      func holders() -> [Int] {
        (0..<3).filter { index in
          Self.contents(of: "\(site.directory)/\(index)").contains {
            $0.firstRange(of: text.utf8) != nil
          }
        }
      }
      try await hosts[0].createGroup("a", within: Self.limit)
      let server = try await hosts[0].group("a", within: Self.limit)
      try await server.migrate(["CREATE TABLE t (x)"], within: Self.limit)
      try await server.execute("INSERT INTO t VALUES (\(text))", within: Self.limit)
      try await LoopbackSite.until { holders() == [0, 1, 2] }
      try await hosts[0].moveGroup(
        "a", to: [hosts[0].member.id, hosts[1].member.id], within: Self.limit)
      try await LoopbackSite.until { holders() == [0, 1] }
      try await hosts[0].removeGroup("a", within: Self.limit)
      try await LoopbackSite.until { holders() == [] }
    }
  }

  @Test("A release in an entry with changes wakes the waiter")
  func waiter() async throws {
    try await Self.withHosts { hosts in
      try await hosts[1].createGroup("a")
      let holder = try await hosts[1].group("a")
      let other = try await hosts[2].group("a")
      try await holder.migrate(["CREATE TABLE t (x)"])
      let wait = try await holder.withLock("x", lease: .seconds(3600)) { _ in
        let before = holder.node.metrics.applied.nextIndex
        let wait = hosts.task { try await other.withLock("x", lease: .seconds(3600)) { _ in } }
        try await hosts.wait { other.node.metrics.applied.nextIndex > before }
        try await hosts.wait { try await hosts[2].status.awakeCount == 0 }
        return wait
      }
      try await hosts.wait(for: wait)
    }
  }
}
#endif
