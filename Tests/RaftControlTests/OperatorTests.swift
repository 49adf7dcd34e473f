import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftHTTP
import RaftJSON
import RaftService
import RaftServing
import TestPace
import TestServers
import Testing

@testable import raftctl

@Suite("raftctl operates running servers", .realTime, .timeLimit(.minutes(5)))
struct OperatorTests {
  static let limit = Duration.generous

  static func with(
    servers count: Int, allowsOperators: Bool = true,
    _ body: ([RaftServer<Sum>], _ addresses: [String], _ directory: String) async throws -> Void
  ) async throws {
    try await LoopbackCluster<RaftServer<Sum>>.run(addresses: count) { cluster in
      let servers = try await cluster.startAll {
        try await RaftServer(Sum(), at: $0, in: $1, peers: cluster.addresses) {
          ($0.allowsOperators, $0.logger) = (allowsOperators, cluster.logger)
        }
      }
      try await body(servers, cluster.addresses, cluster.directory)
    }
  }

  /// The report of a command line, whose timeout is generous unless it names one.
  static func run(_ words: String...) async throws -> Report {
    let isLocal = ["verify", "extract"].contains(words[1])
    return try await Self.run(
      isLocal || words.contains("--timeout") ? words : words + ["--timeout", "120"])
  }

  /// The report of a command line, with a failure as its note.
  static func run(_ words: [String]) async throws -> Report {
    let invocation = try Invocation(words)
    do { return try await invocation.perform() } catch {
      return Report(note: error.message, code: error.code)
    }
  }

  /// Repeats a command until its report is the expected one.
  static func repeating(_ words: String..., until isExpected: (Report) throws -> Bool)
    async throws -> Report
  {
    let deadline = ContinuousClock.now + Self.limit
    while true {
      let report = try await Self.run(words)
      if try isExpected(report) { return report }
      try #require(ContinuousClock.now < deadline, "\(report)")
      _ = await Promise<Void>().value(within: .milliseconds(20))
    }
  }

  @Test("A command with several addresses passes over a server that is down")
  func severalAddresses() async throws {
    try await LoopbackCluster<RaftServer<Sum>>.run(addresses: 3) { cluster in
      _ = try await cluster.startAll {
        try await RaftServer(Sum(), at: $0, in: $1, peers: cluster.addresses) {
          ($0.allowsOperators, $0.logger) = (true, cluster.logger)
        }
      }
      // After `shutdown()` alone, its port may still be open.
      try await cluster.stop(0)
      let report = try await Self.run(
        "backup", "\(cluster.directory)/b", cluster.addresses.joined(separator: ","))
      #expect(report.code == .done, "\(report)")
    }
  }

  @Test("Groups with problems come first, and a host rejects what would harm its groups")
  func groups() async throws {
    try await Self.with(servers: 1) { _, addresses, _ in
      let report = try await Self.run("groups", addresses[0])
      #expect(report.note?.contains("runs a single group") == true)
    }
    try await withHosts(2) { hosts, peers, directory in
      let (first, second) = (hosts[0], hosts[1])
      try await first.createGroup("a", on: [1], within: Self.limit)
      try await first.createGroup("b", on: [2], within: Self.limit)
      _ = try await Self.repeating("groups", peers[0]) {
        $0.code == .done && $0.output.contains("\n2 groups\n")
      }
      #expect(
        try await Self.run("remove", "2", peers[0]).note?.contains("'raftctl drain 2 ADDR'") == true
      )
      #expect(
        try await Self.run("backup", "\(directory)/b", peers[0], "--local").note?
          .contains("'b' (server 1 has no replica of it)") == true)
      await second.shutdown()
      let report = try await Self.repeating(
        "groups", peers[0], "--format", "json", "--limit", "1"
      ) {
        $0.output.contains("no majority")
      }
      let groups = try JSON(parsing: report.output)["groups"]
      #expect(report.code == .failed && groups?[0]?["name"] == "b" && groups?[1] == nil)
    }
  }

  @Test("One address leads to all members, and the leader explains a missing one")
  func status() async throws {
    try await Self.with(servers: 3) { servers, addresses, _ in
      let report = try await Self.repeating("status", addresses[1], "--format", "json") { report in
        let json = try JSON(parsing: report.output)
        let nodes = (0..<3).map { json["nodes"]?[$0] }
        let leader = nodes.first { $0?["id"] == json["leader"] } ?? nil
        return report.code == .done && (0..<3).allSatisfy { leader?["members"]?[$0]?["lag"] == 0 }
      }
      let nodes = try JSON(parsing: report.output)["nodes"]
      #expect((0..<4).map { nodes?[$0]?["id"] } == [1, 2, 3, nil])
      #expect(nodes?[2]?["raft_addr"] == .string(addresses[2]))
      #expect(nodes?[0]?["members"]?[1]?["voter"] == true)
      let status = await servers[1].status
      #expect(try [UInt8](encoding: status).decoded() == status)
      #expect(nodes?[1]?["cluster"] == status.cluster.map { .string("\($0)") })

      await servers[2].shutdown()
      try await servers[0].write(1, within: Self.limit)
      let table = try await Self.repeating("status", addresses[0], "--format", "table") {
        $0.output.contains("node 3 is not up to date: it cannot be reached")
      }
      #expect(table.code == .failed && table.output.contains("voters 1,2,3"))
      #expect(table.output.contains("\(addresses[2]) is unreachable"))
    }
  }

  @Test("Any member takes transfers and removals, and a stranger's removal changes nothing")
  func changes() async throws {
    try await Self.with(servers: 3) { servers, addresses, _ in
      let named = try await Self.run("transfer", addresses[2], "--to", "2")
      #expect(named == Report(output: "server 2 leads\n"))
      try await servers[0].node.wait(for: .leader(2), within: Self.limit)
      let any = try await Self.run("transfer", addresses[0], "--format=json")
      #expect([1, 3].contains(try JSON(parsing: any.output)["leader"]))
      #expect(try await Self.run("transfer", addresses[0], "--to", "9").code == .failed)

      await servers[2].shutdown()
      let removal = try await Self.run("remove", "3", addresses[1])
      #expect(removal == Report(output: "server 3 is removed\n"))
      for id in ["3", "9"] {
        let report = try await Self.run("remove", id, addresses[0])
        #expect(report.code == .noMatch && report.note?.contains("\(id) is not a member") == true)
      }
      #expect(await servers[0].status.members.map(\.member.id) == [1, 2])
    }
  }

  @Test("A member is demoted and promoted, and a single group cannot be rebalanced")
  func roles() async throws {
    try await Self.with(servers: 3) { servers, addresses, _ in
      for (command, role) in [("demote", "learner"), ("promote", "voter")] {
        let report = try await Self.run(command, "3", addresses[1])
        #expect(report == Report(output: "server 3 is a \(role)\n"))
        try await servers[0].read(within: Self.limit) { _ in }
        #expect(await servers[0].status.members[2].isVoter == (role == "voter"))
        #expect(try await Self.run(command, "9", addresses[0]).code == .noMatch)
      }
      #expect(try await Self.run("rebalance", addresses[0]).note?.contains("single group") == true)
    }
  }

  @Test("A rebalancing goes on beyond the timeout, and counts its moves")
  func rebalancing() async throws {
    try await LoopbackCluster<RaftHost<Sum>>.run(addresses: 2) { cluster in
      let hosts = try await cluster.startAll {
        try await RaftHost(at: $0, in: $1, peers: cluster.addresses) { _ in
          Sum()
        } configure: {
          ($0.server.allowsOperators, $0.server.logger, $0.replicaCount) = (true, cluster.logger, 1)
        }
      }
      for number in 1...6 {
        try await hosts[0].createGroup("g\(number)", on: [1], within: Self.limit)
      }
      let report = try await Self.run(
        "rebalance", cluster.addresses[1], "--per-second", "1", "--timeout", "1")
      #expect(report == Report(output: "the replicas are spread after 3 moves\n"))
      #expect(await hosts[1].status.groups.count { $0.servers == [2] } == 3)
    }
  }

  @Test("The exit status says whether a server can be stopped")
  func canStop() async throws {
    try await Self.with(servers: 3) { servers, addresses, _ in
      let spare = try await Self.repeating("can-stop", "3", addresses[0]) { $0.code == .done }
      #expect(spare.output == "server 3 can be stopped\n")
      await servers[2].shutdown()
      try await servers[0].write(1, within: Self.limit)
      let needed = try await Self.repeating("can-stop", "2", addresses[0]) {
        #expect($0.code != .done)
        return $0.note?.contains("the servers [3] are not ready") == true
      }
      #expect(needed.code == .failed && needed.output.isEmpty)
      _ = try await Self.repeating("can-stop", "3", addresses[1]) { $0.code == .done }
      _ = try await Self.repeating("can-stop", "9", addresses[1]) { $0.code == .noMatch }
    }
  }

  @Test("The backup of a host is downloaded, verified, and uploaded to other hosts")
  func hostBackup() async throws {
    let directory = try TemporaryDirectory(prefix: "raftctl-tests-")
    defer { directory.remove() }
    let path = "\(directory.path)/hosts"
    try await withHosts(2) { hosts, peers, _ in
      for (host, name) in zip(hosts, ["a", "../b"]) {
        try await host.createGroup(name, on: [host.member.id], within: Self.limit)
        try await host.group(name, within: Self.limit).write(name.count, within: Self.limit)
      }
      let taken = try await Self.run("backup", path, peers[0], "--format", "json")
      #expect(taken.code == .done && taken.output.contains(#"{"name":"../b","file":"2.backup""#))
      #expect(try await Self.run("backup", "verify", path, "--format", "json") == taken)
      #expect(try await Self.run("backup", "verify", path).output.hasSuffix(" bytes of 'a'\n"))
      #expect(try await Self.run("backup", path, peers[0]).note?.contains("not in use") == true)
      #expect(try await Self.run("backup", "extract", path, "\(path).out").code == .unusable)
      let again = try await Self.run("backup", "restore", path, peers[0])
      #expect(again.code == .failed && again.note?.contains("2 groups have failed: '../b'") == true)
    }
    try await withHosts(1) { hosts, peers, _ in
      #expect(try await Self.run("backup", "restore", directory.path, peers[0]).code == .unusable)
      let report = try await Self.run("backup", "restore", path, peers[0])
      #expect(report == Report(output: "\(path): all groups are restored\n"))
      #expect(try await hosts[0].group("../b").read(within: Self.limit) { $0.value } == 4)
      let again = try await Self.run("backup", "restore", path, peers[0], "--format", "json")
      #expect(again.output == #"{"restored_earlier":["../b","a"]}"# + "\n")
      #expect(again.code == .failed && again.note?.hasPrefix("nothing is restored") == true)
      try await hosts[0].removeGroup("a", within: Self.limit)
      let rest = try await Self.run("backup", "restore", path, peers[0])
      #expect(rest.code == .done && rest.output.contains("1 group had been restored"))
    }
    try await Self.with(servers: 1) { _, addresses, _ in
      let report = try await Self.run("backup", "restore", path, addresses[0])
      #expect(report.note?.contains("is not a host") == true)
    }
  }

  @Test("A backup is downloaded and verified")
  func backup() async throws {
    try await Self.with(servers: 1) { servers, addresses, directory in
      try await servers[0].write(1, within: Self.limit)
      let (file, files) = ("\(directory)/file", SystemFileSystem())
      let taken = try await Self.run("backup", file, addresses[0], "--format", "json")
      #expect(try JSON(parsing: taken.output)["machine"] == "Sum")
      #expect(try await Self.run("backup", "verify", file, "--format", "json") == taken)
      let local = try await Self.run("backup", file, addresses[0], "--local")
      #expect(local.output.hasPrefix("\(file): local backup of Sum version 1 through entry"))
      try files.replaceFile(at: file, with: files.readFile(at: file).dropLast())
      let truncated = try await Self.run("backup", "verify", file)
      #expect(truncated.code == .failed && truncated.note?.contains("truncated") == true)
      #expect(try await Self.run("backup", "verify", "\(file)-2").code == .unusable)
    }
  }

  @Test("A server that does not allow operators, or does not know them, is named")
  func rejections() async throws {
    func expect(_ cause: String, at address: String, in directory: String) async throws {
      for report in [
        try await Self.run("status", address), try await Self.run("transfer", address),
        try await Self.run("remove", "1", address),
        try await Self.run("backup", "\(directory)/file", address),
      ] {
        #expect(report.code == .failed, "\(report)")
        #expect((report.note ?? report.output).contains(cause), "\(report)")
      }
      #expect(try SystemFileSystem().names(in: directory) == ["0"])
    }
    try await Self.with(servers: 1, allowsOperators: false) { _, addresses, directory in
      try await expect("does not allow operators", at: addresses[0], in: directory)
      try await EventLoop.with { loop in
        let older = try await HTTPServer.bind(to: .loopback(port: 0), on: loop, .init()) { _ in
          .text("not found", .notFound)
        }
        try await expect("older release", at: "\(older.address)", in: directory)
      }
    }
  }
}
