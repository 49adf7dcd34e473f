import RaftCommandLine
import RaftConcurrency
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
  private static let limit = Duration.seconds(30).scaled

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

  #if SQLite
  @Test("The directory of an application on SQLite continues alone")
  func directory() async throws {
    try await LoopbackCluster<RaftServer<SQLMachine>>.run(addresses: 3) { cluster in
      func open(_ address: String, _ directory: String) async throws -> RaftServer<SQLMachine> {
        try await RaftServer(
          SQLMachine(in: directory), at: address, in: directory, peers: cluster.addresses
        ) { $0.logger = cluster.logger }
      }
      try await cluster.startAll(open)[0].execute("CREATE TABLE t (x); INSERT INTO t VALUES (7)")
      await cluster.stopAll()
      let data = "\(cluster.directory)/0"
      let output = try await Invocation(["recover", "--id", "1", "--data", data]).perform().output
      let command = try #require(output.split(separator: "raftctl ").last).split(separator: " ")
      let done = try await Invocation(command.prefix(9).map(String.init) + ["Ann"]).perform()
      #expect(done.output.hasPrefix("unsafe recovery 1 at "))
      cluster.launch(try await open(cluster.addresses[0], data), as: 0)
      try await cluster.waitUntilReady()
      #expect(try await cluster[0].query("SELECT x FROM t", as: Int.self) == [7])
    }
  }
  #endif
}
