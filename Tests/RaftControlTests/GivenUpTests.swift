import RaftCommandLine
import RaftConcurrency
import RaftJSON
import RaftService
import TestPace
import TestServers
import Testing

@testable import raftctl

#if SQLite
import RaftSQLite
#endif

/// An operation that asks for effects with these names, and keeps them when they are given up.
private protocol Sending: WriteOperation {
  init(names: [String], queue: String)
}

private let oneAttempt = EffectRetries(attempts: 1, keepsGivenUp: true)

private struct Post: ReplicatedState {
  typealias Effect = String

  struct Send: ReplicatedOperation, Sending {
    var names: [String]
    var queue: String

    func apply(to post: inout Post, in step: Step<Post>) {
      for name in self.names {
        step.perform(
          "text", name: name, queue: EffectQueue(self.queue), retries: oneAttempt,
          then: Send(names: [], queue: ""))
      }
    }
  }

  struct Plan: ReplicatedOperation {
    func apply(to post: inout Post, in step: Step<Post>) {
      step.schedule(self, after: .seconds(3600))
    }
  }

  static let operations: Operations<Post> = ["send": Send.self, "plan": Plan.self]
}

#if SQLite
private enum StoredPost: SQLiteApplication {
  typealias Effect = String

  struct Send: SQLiteOperation, Sending {
    var names: [String]
    var queue: String

    func apply(to database: SQLiteDatabase, in step: Step<StoredPost>) throws {
      for name in self.names {
        step.perform(
          "text", name: name, queue: EffectQueue(self.queue), retries: oneAttempt,
          then: Send(names: [], queue: ""))
      }
    }
  }

  static let migrations: SQLiteMigrations = []
  static let operations: Operations<StoredPost> = ["send": Send.self]
}
#endif

@Suite(
  "raftctl works off effects that are given up", .realTime, .serialized, .timeLimit(.minutes(5)))
struct GivenUpTests {
  private static let limit: Duration = LoopbackSite.limit

  /// The report of `raftctl effects` with these words, with a failure as its note.
  private static func effects(_ words: [String], at address: String) async throws -> Report {
    let timeout: [String] = words.contains("--timeout") ? [] : ["--timeout", "60"]
    let invocation = try Invocation(["effects"] + words + [address] + timeout)
    do { return try await invocation.perform() } catch {
      return Report(note: error.message, code: error.code)
    }
  }

  private static func json(_ words: String..., at address: String) async throws -> JSON {
    let report: Report = try await Self.effects(words + ["--format", "json"], at: address)
    try #require(report.code == .done, "\(report)")
    return try JSON(parsing: report.output)
  }

  /// Runs the body while these replicas give every effect up; it gets the count of their attempts.
  private static func whileFailing<Machine: RaftApplication & StateMachine>(
    _ servers: [RaftServer<Machine>], _ body: (Guarded<Int>) async throws -> Void
  ) async throws {
    let attemptCount = Guarded<Int>(0)
    try await withThrowingDiscardingTaskGroup { group in
      defer { group.cancelAll() }
      for server in servers {
        group.addTask {
          try await server.performEffects { _, _ in
            attemptCount.withLock { $0 += 1 }
            throw EffectFailure.giveUp("down")
          }
        }
      }
      try await body(attemptCount)
    }
  }

  private static func operate<Machine: RaftApplication & StateMachine, Send: Sending>(
    _: Send.Type, _ machine: (String) -> Machine
  ) async throws where Machine.Command == AnyOperation<Send.State> {
    try await LoopbackCluster<RaftServer<Machine>>.run(addresses: 2) { cluster in
      let servers: [RaftServer<Machine>] = try await cluster.startAll {
        try await RaftServer(machine($1), at: $0, in: $1, peers: cluster.addresses) {
          $0.allowsOperators = true
          $0.logger = cluster.logger
        }
      }
      let address: String = cluster.addresses[servers.firstIndex { !$0.node.isLeader } ?? 0]
      let long: String = "\u{1B}\n" + String(repeating: "é", count: 20_000)
      try await Self.whileFailing(servers) { attemptCount in
        for send in [
          Send(names: (0..<100).map { "\($0)" }, queue: "mail"), Send(names: [""], queue: ""),
          Send(names: [long], queue: long + "a"), Send(names: ["other"], queue: long + "b"),
        ] {
          try await servers[0].write(send, within: Self.limit)
        }
        try await LoopbackSite.until { try await Self.json(at: address)["given_up"] == 103 }
        let mail: JSON = try await Self.json("--given-up", "--queue", "mail", at: address)
        #expect(mail["count"] == 100 && mail["effects"]?[99]?["given_up"] == true)
        #expect(
          mail["queues"] == [
            ["name": "mail", "count": 0, "running": 0, "failing": 0, "given_up": 100]
          ])
        let shortened: JSON = .string(String(long.unicodeScalars.prefix(129)) + "…")
        let named: JSON = try await Self.json("--name", long, at: address)
        #expect(named["count"] == 1 && named["effects"]?[0]?["name"] == shortened)
        let table: String = try await Self.effects(["--limit", "4"], at: address).output
        let lines: [[Substring]] = table.split(separator: "\n").map { $0.split(separator: " ") }
        #expect(lines[0] == ["QUEUE", "PENDING", "RUNNING", "FAILING", "GIVEN", "UP"])
        #expect(lines[1] == ["mail", "0", "0", "0", "100"] && lines[2].first == "\"\"")
        #expect(lines[3] == lines[4] && lines[3][0].hasPrefix(#"\u{1B}\né"#))
        #expect(table.hasSuffix("103 effects, 103 failing, 103 given up, 4 shown; see --limit\n"))

        #expect(
          try await Self.effects(["retry", "--queue", "mail"], at: address)
            == Report(output: "100 effects retried\n"))
        try await LoopbackSite.until { try await Self.json(at: address)["given_up"] == 103 }
        #expect(attemptCount.withLock { $0 } == 203)
        #expect(try await Self.json("remove", "--queue", long, at: address) == ["count": 0])
        #expect(try await Self.json("remove", "--queue", long + "b", at: address) == ["count": 1])
        #expect(try await Self.json("remove", "--name", "", at: address) == ["count": 1])
        #expect(try await Self.json("remove", "--all", at: address) == ["count": 101])
        #expect(try await Self.json(at: address)["count"] == 0)
      }
      #expect(
        try await Self.effects(["remove", "--all", "--all-groups"], at: address)
          == Report(note: "the server has no groups", code: .failed))
    }
  }

  @Test("Servers in memory select by queue and by name, of any length")
  func servers() async throws { try await Self.operate(Post.Send.self) { _ in Post() } }

  #if SQLite
  @Test("Servers on SQLite select by queue and by name, of any length")
  func serversOnSQLite() async throws {
    try await Self.operate(StoredPost.Send.self) { StoredPost.Machine(in: $0) }
  }
  #endif

  @Test("Effects are paused and resumed by queue, by group, and in all groups")
  func pauses() async throws {
    try await LoopbackCluster<RaftHost<Post>>.run(addresses: 1) { cluster in
      let hosts: [RaftHost<Post>] = try await cluster.startHosts { _ in
        Post()
      } configure: {
        $0.server.allowsOperators = true
      }
      let address: String = cluster.addresses[0]
      for name in ["a", "b"] {
        try await hosts[0].createGroup(name, within: Self.limit)
        try await hosts[0].group(name, within: Self.limit).write(Post.Plan(), within: Self.limit)
      }
      func output(_ words: String...) async throws -> String {
        try await Self.effects(words, at: address).output
      }
      #expect(
        try await output("pause", "--group", "a", "--queue", "mail")
          == "the effects of 1 queue are paused; paused queues: 'mail'\n")
      #expect(try await Self.json("--group", "a", at: address)["held"]?["queues"] == ["mail"])
      #expect(try await output("pause", "--all-groups") == "effects are held in 2 of 2 groups\n")
      #expect(try await output("--group", "b").contains("all effects are paused"))
      #expect(try await output("resume", "--group", "b") == "nothing is held\n")
      #expect(try await output("resume", "--all-groups") == "effects are held in 0 of 2 groups\n")

      let words: [String] = ["timers", address, "--all-groups", "--format", "json"]
      let timers = try JSON(
        parsing: await Invocation(words + ["--timeout", "60"]).perform().output)
      #expect(timers["count"] == 2 && timers["groups"]?[1]?["name"] == "b")
    }
  }

  @Test("All groups are reached through any host, and one that is down is named")
  func groups() async throws {
    try await LoopbackCluster<RaftHost<Post>>.run(addresses: 3) { cluster in
      let hosts: [RaftHost<Post>] = try await cluster.startHosts { _ in
        Post()
      } configure: {
        $0.server.allowsOperators = true
      }
      let address: String = cluster.addresses[0]
      var replicas: [RaftServer<Post>] = []
      for (name, host) in zip(["a", "b", "c"], hosts) {
        try await host.createGroup(name, on: [host.member.id], within: Self.limit)
        let replica: RaftServer<Post> = try await host.group(name, within: Self.limit)
        try await replica.write(Post.Send(names: ["1", "2"], queue: "mail"), within: Self.limit)
        try await replica.write(Post.Send(names: ["3"], queue: "pay"), within: Self.limit)
        replicas.append(replica)
      }
      try await hosts[0].createGroup("empty", on: [2], within: Self.limit)
      try await Self.whileFailing(replicas) { attemptCount in
        try await LoopbackSite.until {
          try await Self.json("--all-groups", "--given-up", at: address)["count"] == 9
        }
        let list: JSON = try await Self.json("--all-groups", "--queue", "pay", at: address)
        #expect(list["count"] == 3 && list["queues"]?[2]?["name"] == "c/pay")
        #expect(list["groups"]?[1] == ["name": "b", "count": 1, "error": .null])
        #expect(list["groups"]?[3] == ["name": "empty", "count": 0, "error": .null])
        #expect(
          try await Self.effects(["retry", "--queue", "mail", "--all-groups"], at: address).output
            == "GROUP  RETRIED\na      2\nb      2\nc      2\n\n6 effects retried in 3 of 4 groups\n"
        )
        try await LoopbackSite.until {
          try await Self.json("--all-groups", at: address)["given_up"] == 9
        }
        #expect(attemptCount.withLock { $0 } == 15)
      }
      #expect(
        try await Self.json("remove", "--name", "1", "--group", "b", at: address)["count"] == 1)
      #expect(try await Self.json("--local", "--name", "1", at: address)["count"] == 1)
      #expect(
        try await Self.effects(["remove", "--all", "--group", "d"], at: address).code == .noMatch)

      try await cluster.stop(2)
      let removal: Report = try await Self.effects(
        ["remove", "--queue", "mail", "--all-groups", "--format", "json"], at: address)
      #expect(removal.code == .failed && removal.note == "failed in 1 of 4 groups: 'c'")
      let counts = try JSON(parsing: removal.output)
      #expect(counts["count"] == 3 && counts["groups"]?[2]?["error"] != .null)
      #expect(counts["groups"]?[1] == ["name": "b", "count": 1, "error": .null])
      let rest: Report = try await Self.effects(["--all-groups"], at: address)
      #expect(rest.code == .failed && rest.output.hasPrefix("GROUP  EFFECTS  ERROR\na      1\n"))
      #expect(rest.output.hasSuffix("\n2 effects, 2 failing, 2 given up\n"))
    }
  }

  @Test("The environment supplies a missing address, but selects no effects")
  func environment() throws {
    let variables = OptionVariables(
      of: "raftctl", in: ["RAFTCTL_ADDR=a:1", "RAFTCTL_ALL=true"].map { Array($0.utf8) })
    for (line, meaning) in [("--all", "--all a:1"), ("--all b:1", "--all b:1"), ("1-1", "1-1 a:1")]
    {
      let words: [[String]] = [line, meaning].map {
        ["effects", "remove"] + $0.split(separator: " ").map(String.init)
      }
      #expect(try Invocation(words[0], variables) == Invocation(words[1]))
    }
    #expect(throws: UsageError.self) { try Invocation(["effects", "remove"], variables) }
    #expect(throws: UsageError.self) {
      try Invocation(["effects", "remove", "1-1", "--all"], variables)
    }
  }
}
