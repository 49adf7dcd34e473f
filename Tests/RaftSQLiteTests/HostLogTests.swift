#if SQLite
import RaftFileStore
import RaftFiles
import RaftSQLite
import TestPace
import TestServers
import Testing

@Suite("The shared log of hosts on SQLite", .realTime, .timeLimit(.minutes(5)))
struct HostLogTests {
  private typealias Hosts = ServerCluster<RaftHost<SQLMachine>>

  private static let limit = Hosts.limit
  private static let logBytesMax = 256 << 10

  private static func start(_ index: Int, of hosts: Hosts) async throws {
    let host = try await RaftHost(
      at: hosts.addresses[index], in: "\(hosts.directory)/\(index)", peers: hosts.addresses
    ) {
      SQLMachine(in: $0.directory)
    } configure: {
      ($0.logBytesMax, $0.server.logger) = (Self.logBytesMax, hosts.logger)
      ($0.store.segmentSize, $0.store.reserveSize) = (64 << 10, 0)
    }
    hosts.launch(host, as: index)
  }

  private static func withHosts(_ body: (Hosts) async throws -> Void) async throws {
    try await Hosts.run(addresses: 3) { hosts in
      for index in 0..<3 { try await Self.start(index, of: hosts) }
      try await hosts.waitUntilReady()
      try await body(hosts)
    }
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
        try await hosts[0].createGroup(name, within: Self.limit)
        try await hosts[2].group(name, within: Self.limit)
          .migrate(["CREATE TABLE t (x)"], within: Self.limit)
      }
      try await hosts.stop(2)
      for name in names {
        let server = try await hosts[0].group(name, within: Self.limit)
        for _ in 0..<8 {
          try await server.execute("INSERT INTO t VALUES (randomblob(50000))", within: Self.limit)
        }
      }
      for index in 0..<2 {
        try await Hosts.until {
          let files = Self.contents(of: "\(hosts.directory)/\(index)/groups/log")
          return files.reduce(0) { $0 + $1.count } < 2 * Self.logBytesMax
        }
      }
      for index in 0..<2 { try await hosts.stop(index) }
      for index in 0..<3 { try await Self.start(index, of: hosts) }
      for name in names {
        for index in 0..<3 {
          let counts = try await hosts[index].group(name, within: Self.limit)
            .query("SELECT count(*) FROM t", as: Int.self, within: Self.limit)
          #expect(counts == [8])
        }
      }
    }
  }

  @Test("No file has the data of a replica that was moved away, or of a removed group")
  func erasure() async throws {
    try await Self.withHosts { hosts in
      let text = "customer 4711 owes 99 crowns"
      func holders() -> [Int] {
        (0..<3).filter { index in
          Self.contents(of: "\(hosts.directory)/\(index)").contains {
            $0.firstRange(of: text.utf8) != nil
          }
        }
      }
      try await hosts[0].createGroup("a", within: Self.limit)
      let server = try await hosts[0].group("a", within: Self.limit)
      try await server.migrate(["CREATE TABLE t (x)"], within: Self.limit)
      try await server.execute("INSERT INTO t VALUES (\(text))", within: Self.limit)
      try await Hosts.until { holders() == [0, 1, 2] }
      try await hosts[0].moveGroup(
        "a", to: [hosts[0].member.id, hosts[1].member.id], within: Self.limit)
      try await Hosts.until { holders() == [0, 1] }
      try await hosts[0].removeGroup("a", within: Self.limit)
      try await Hosts.until { holders() == [] }
    }
  }

  @Test("A release in an entry with effects wakes the waiter")
  func waiter() async throws {
    try await Self.withHosts { hosts in
      try await hosts[0].createGroup("a", within: Self.limit)
      let holder = try await hosts[0].group("a", within: Self.limit)
      let other = try await hosts[1].group("a", within: Self.limit)
      try await holder.migrate(["CREATE TABLE t (x)"], within: Self.limit)
      let wait = try await holder.withLock("x", lease: .seconds(3600)) { _ in
        let before = holder.node.metrics.applied.nextIndex
        let wait = Task { try await other.withLock("x", lease: .seconds(3600)) { _ in } }
        try await Hosts.until { other.node.metrics.applied.nextIndex > before }
        try await Hosts.until { try await hosts[1].status.awakeCount == 0 }
        return wait
      }
      try await wait.value
    }
  }
}
#endif
