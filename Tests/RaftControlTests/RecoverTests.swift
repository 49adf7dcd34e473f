import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftService
import RaftServing
import TestPace
import TestServers
import Testing

@testable import raftctl

#if SQLite
import RaftSQLite
#endif

@Suite("raftctl recovers groups and directories", .realTime, .timeLimit(.minutes(5)))
struct RecoverTests {
  private static let limit = Duration.generous

  /// Repeats a command until its output or its error has this text.
  @discardableResult
  private static func run(_ words: [String], until text: String) async throws -> String {
    let (deadline, invocation) = (ContinuousClock.now + Self.limit, try Invocation(words))
    while true {
      let output: String
      do { output = try await invocation.perform().output } catch { output = error.message }
      if output.contains(text) { return output }
      try #require(ContinuousClock.now < deadline, "\(output)")
      _ = await Promise<Void>().value(within: .milliseconds(50))
    }
  }

  @Test("It needs a confirmation, prints the command, and the lost server can then be removed")
  func recover() async throws {
    try await withHosts(3) { hosts, peers, _ in
      try await hosts[0].createGroup("a", on: [1, 2], within: Self.limit)
      try await hosts[0].group("a", within: Self.limit).write(7, within: Self.limit)
      // The digest of the write would move the end of the log.
      let node = try await hosts[0].group("a", within: Self.limit).node
      try await LoopbackSite.until { node.stateCheck?.isDue != true }
      let look = ["recover", "a", peers[2], "--lost", "2"]
      #expect(throws: UsageError.self) { try Invocation(look + ["--last", "T1-N1.1"]) }
      #expect(throws: UsageError.self) { try Invocation(look + ["--unsafe"]) }
      try await Self.run(look, until: "has a majority")
      await hosts[1].shutdown()
      try await Self.run(["recover", "a", peers[2]], until: "declare it lost")
      try await Self.run(look + ["--format", "json"], until: #""survivor":1,"#)
      try await Self.run(look + ["--unsafe", "--last", "1", "--reason", "x"], until: "log ends at")
      let output = try await Self.run(look, until: "Nothing was changed")
      let command = try #require(output.split(separator: "raftctl ").last)
        .split(separator: " ").prefix(9).map { $0.filter { $0 != "'" } }
      try await Self.run(command + ["Ann", "--timeout", "60"], until: "It is recovered")
      try await hosts[0].drainServer(2, within: Self.limit)
      try await Self.run(["remove", "2", peers[0]], until: "is removed")
      let server = try await hosts[2].group("a", within: Self.limit)
      #expect(try await server.read(within: Self.limit) { $0.value } == 7)
    }
  }

  @Test(
    "The options of a directory and of a group do not mix",
    arguments: [
      [], ["a"], ["--id", "1"], ["--data", "n1"], ["a", "h:1", "--data", "n1"],
      ["--id", "1", "--data", "n1", "--lost", "2"],
    ])
  func mixed(words: [String]) {
    #expect(throws: UsageError.self) { try Invocation(["recover"] + words) }
  }

  @Test("A shared log is inspected, and what is intact of it comes back through a backup")
  func sharedLog() async throws {
    try await LoopbackCluster<RaftHost<Sum>>.run(addresses: 1) { cluster in
      var host = try await cluster.startHosts { _ in Sum() }[0]
      for name in ["a", "b"] { try await host.createGroup(name, within: Self.limit) }
      for _ in 0..<120 { try await host.group("b", within: .generous).write(1, within: Self.limit) }
      try await host.group("a", within: .generous).write(7, within: Self.limit)
      for name in ["a", "b"] {
        try await host.group(name, within: .generous).node.omitSnapshotAtStop()
      }
      await cluster.stopAll()
      let (data, files) = ("\(cluster.directory)/0/groups", SystemFileSystem())
      let intact = try await Invocation(["log", "verify", data, "--format", "json"]).perform()
      #expect(intact.code == .done && intact.output.contains(#""name":"b""#))
      let segment = try files.open(data + "/log/00000000000000000001.log", .readWrite)
      try segment.write([UInt8](repeating: 0, count: 4096), at: 8192)
      try await Self.run(["recover", "--id", "1", "--data", data], until: "block at byte 8192")
      try segment.write([UInt8](repeating: 0, count: 4096), at: 8192)
      try await Self.run(
        ["recover", "--id", "1", "--data", data, "--format", "json"], until: "block at byte 8192")
      #expect(try await Invocation(["log", "verify", data]).perform().code == .done)
      try segment.write([UInt8](repeating: 0, count: 8192), at: 8192)
      await #expect(throws: StorageError.self) { try await cluster.startHosts { _ in Sum() } }

      let before = try files.readFile(at: data + "/log/00000000000000000001.log")
      let list = try await Invocation(["log", "inspect", data]).perform()
      #expect(
        list.code == .failed && list.output.contains("of a group is missing"), "\(list.output)")
      try await Self.run(["log", "dump", data], until: "name one with --group")
      try await Self.run(["log", "dump", data, "--group", "c"], until: "no replica")
      try await Self.run(
        ["log", "dump", data, "--group", "b", "--from", "100"], until: "holds entries 0 to")
      let look = try await Self.run(
        ["recover", "--id", "1", "--data", data], until: "Nothing was changed")
      #expect(try files.readFile(at: data + "/log/00000000000000000001.log") == before)
      let command = try #require(look.split(separator: "raftctl ").last).split(separator: " ")
      try await Self.run(command.prefix(9).map(String.init) + ["Ann"], until: "groups.damaged-1")

      host = try await cluster.startHosts { _ in Sum() }[0]
      try await LoopbackSite.until {
        cluster.count(ofMessage: "set-aside replica can be restored or discarded") == 2
      }
      try await host.removeGroup("a", within: Self.limit)
      try await host.restore(from: "\(cluster.directory)/0/set-aside/1-1/backup")
      #expect(
        try await host.group("a", within: .generous).read(within: Self.limit) { $0.value } == 7)
    }
  }

  @Test(
    "With a hole in each shared log, a group comes back whole",
    arguments: TestDepth.cases([0, 4096], sample: [0]))
  func mergedLogs(firstHole: Int) async throws {
    try await LoopbackCluster<RaftHost<Sum>>.run(addresses: 3) { cluster in
      var hosts = try await cluster.startHosts { _ in Sum() }
      try await hosts[0].createGroup("a", within: Self.limit)
      for _ in 0..<300 {
        try await hosts[0].group("a", within: .generous).write(1, within: Self.limit)
      }
      for host in hosts { try await host.group("a", within: .generous).node.omitSnapshotAtStop() }
      await cluster.stopAll()
      let paths = (0...2).map { "\(cluster.directory)/\($0)/groups" }
      for (path, offset) in zip(paths, [firstHole, 16_384, 28_672]) {
        try SystemFileSystem().open(path + "/log/00000000000000000001.log", .readWrite)
          .write([UInt8](repeating: 0, count: 8192), at: offset)
      }
      func recover(_ index: Int, _ more: [String]) async throws -> String {
        let words = ["recover", "--id", "\(hosts[index].member.id)", "--data", paths[index]] + more
        return try await Self.run(
          words + ["--unsafe", "--last", "1-groups", "--reason", "x"], until: "copied")
      }
      let merged = try await recover(0, ["--with", "\(paths[1]),\(paths[2])"])
      #expect(!merged.contains("1-1, but"))
      for index in 1...2 { #expect(try await recover(index, []).contains("1-1, but")) }
      hosts = try await cluster.startHosts { _ in Sum() }
      try await LoopbackSite.until {
        cluster.count(ofMessage: "set-aside replica can be restored or discarded") == 3
      }
      try await hosts[0].removeGroup("a", within: Self.limit)
      try await hosts[0].restore(from: "\(cluster.directory)/0/set-aside/1-1/backup")
      #expect(
        try await hosts[1].group("a", within: .generous).read(within: Self.limit) { $0.value }
          == 300)
    }
  }

  @Test("A lost block of a group's snapshot is restored in its copy")
  func snapshotBlock() async throws {
    try await LoopbackCluster<RaftHost<Sum>>.run(addresses: 1) { cluster in
      var host = try await cluster.startHosts { _ in Sum() }[0]
      try await host.createGroup("a", within: Self.limit)
      try await host.group("a", within: .generous).write(7, within: Self.limit)
      let (files, data) = (SystemFileSystem(), "\(cluster.directory)/0/groups")
      try await host.group("a", within: .generous).node.triggers.buildSnapshot()
      let node = try await host.group("a", within: .generous).node
      try await LoopbackSite.until { node.metrics.snapshot != nil }
      await cluster.stopAll()
      let parent = try "\(data)/snapshots/\(files.names(in: data + "/snapshots")[0])"
      let name = try #require(try files.names(in: parent).first { $0.hasSuffix(".snapshot") })
      try files.open("\(parent)/\(name)", .readWrite).write(Array(repeating: 0, count: 64), at: 0)
      try files.open(data + "/log/00000000000000000001.log", .readWrite).truncate(to: 4000)
      let output = try await Self.run(
        [
          "recover", "--id", "1", "--data", data, "--unsafe", "--last", "1-groups", "--reason", "x",
        ],
        until: "copied")
      #expect(!output.contains("snapshot or database is corrupt"), "\(output)")
      host = try await cluster.startHosts { _ in Sum() }[0]
      try await LoopbackSite.until {
        cluster.count(ofMessage: "set-aside replica can be restored or discarded") == 1
      }
      try await host.removeGroup("a", within: Self.limit)
      try await host.restore(from: "\(cluster.directory)/0/set-aside/1-1/backup")
      #expect(
        try await host.group("a", within: .generous).read(within: Self.limit) { $0.value } == 7)
    }
  }

  @Test("The copy of an unfinished replacement is labelled, and no other")
  func unfinishedReplacement() async throws {
    try await LoopbackCluster<RaftHost<Sum>>.run(addresses: 1) { cluster in
      let host: RaftHost<Sum> = try await cluster.startHosts { _ in Sum() }[0]
      for name in ["a", "b"] {
        try await host.createGroup(name, within: Self.limit)
        try await host.group(name, within: .generous).write(7, within: Self.limit)
      }
      await cluster.stopAll()
      let data: String = "\(cluster.directory)/0/groups"
      try SystemFileSystem().replaceFile(at: data + "/WITHHELD-2", with: [])
      let output: String = try await Self.run(
        [
          "recover", "--id", "1", "--data", data, "--unsafe", "--last", "2-groups", "--reason", "x",
        ],
        until: "copied")
      #expect(output.contains("2-1 (an unfinished replacement") && !output.contains("1-1 ("))
      _ = try await cluster.startHosts { _ in Sum() }
      try await LoopbackSite.until {
        cluster.count(ofMessage: "set-aside replica is of an unfinished replacement") == 1
          && cluster.count(ofMessage: "set-aside replica can be restored or discarded") == 1
      }
    }
  }

  @Test("The shared log of another cluster is not merged")
  func foreignLog() async throws {
    try await LoopbackCluster<RaftHost<Sum>>.run(addresses: 1) { own in
      try await LoopbackCluster<RaftHost<Sum>>.run(addresses: 1) { other in
        let paths = [own, other].map { "\($0.directory)/0/groups" }
        for (cluster, path) in zip([own, other], paths) {
          try await cluster.startHosts { _ in Sum() }[0].createGroup("a", within: Self.limit)
          try await LoopbackSite.until { !SystemFileSystem().lacks(path + "/REGISTRY") }
          await cluster.stopAll()
        }
        try await Self.run(
          ["recover", "--id", "1", "--data", paths[0], "--with", paths[1]],
          until: "no data of this cluster")
      }
    }
  }

  #if SQLite
  @Test("A database that is ahead of what is intact of the shared log gets a backup")
  func databaseAhead() async throws {
    try await LoopbackCluster<RaftHost<SQLMachine>>.run(addresses: 1) { cluster in
      var host = try await cluster.startHosts { SQLMachine(in: $0.directory) }[0]
      try await host.createGroup("a", within: Self.limit)
      try await host.group("a", within: .generous).execute("CREATE TABLE t (x)", within: .generous)
      for _ in 0..<60 {
        try await host.group("a", within: .generous).execute(
          "INSERT INTO t VALUES (randomblob(900))", within: .generous)
      }
      await cluster.stopAll()
      let data = "\(cluster.directory)/0/groups"
      try SystemFileSystem().open(data + "/log/00000000000000000001.log", .readWrite)
        .write([UInt8](repeating: 0, count: 16_384), at: 32_768)
      try await Self.run(
        [
          "recover", "--id", "1", "--data", data, "--unsafe", "--last", "1-groups", "--reason", "x",
        ],
        until: "is missing")
      host = try await cluster.startHosts { SQLMachine(in: $0.directory) }[0]
      try await LoopbackSite.until {
        cluster.count(ofMessage: "set-aside replica can be restored or discarded") == 1
      }
      try await host.removeGroup("a", within: Self.limit)
      try await host.restore(from: "\(cluster.directory)/0/set-aside/1-1/backup")
      #expect(
        try await host.group("a", within: .generous).query(
          "SELECT count(*) FROM t", as: Int.self, within: .generous) == [60])
    }
  }

  @Test("The directory of an application on SQLite continues alone")
  func directory() async throws {
    try await LoopbackCluster<RaftServer<SQLMachine>>.run(addresses: 3) { cluster in
      func open(_ address: String, _ directory: String) async throws -> RaftServer<SQLMachine> {
        try await RaftServer(
          SQLMachine(in: directory), at: address, in: directory, peers: cluster.addresses
        ) { $0.logger = cluster.logger }
      }
      try await cluster.startAll(open)[0].execute(
        "CREATE TABLE t (x); INSERT INTO t VALUES (7)", within: .generous)
      await cluster.stopAll()
      let data = "\(cluster.directory)/0"
      let output = try await Invocation(["recover", "--id", "1", "--data", data]).perform().output
      let command = try #require(output.split(separator: "raftctl ").last).split(separator: " ")
      let done = try await Invocation(command.prefix(9).map(String.init) + ["Ann"]).perform()
      #expect(done.output.hasPrefix("unsafe recovery 1 at "))
      cluster.launch(try await open(cluster.addresses[0], data), as: 0)
      try await cluster.waitUntilReady()
      #expect(try await cluster[0].query("SELECT x FROM t", as: Int.self, within: .generous) == [7])
    }
  }
  #endif
}
