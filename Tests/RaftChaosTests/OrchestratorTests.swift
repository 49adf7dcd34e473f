import RaftCommandLine
import RaftServing
import Testing

@testable import raft_chaos

@Suite("The orchestrator of raft-chaos")
struct OrchestratorTests {
  private typealias Keys = [String: ServerClient.StoredValue]

  private func options(_ line: String) throws -> OrchestrateOptions {
    let invocation = try Invocation(["orchestrate"] + line.split(separator: " ").map(String.init))
    return try #require(
      { if case .orchestrate(let options) = invocation { options } else { nil } }())
  }

  @Test("Servers, store, operations, gate and names can be chosen")
  func choices() throws {
    #expect(try self.options("") == OrchestrateOptions())
    let options = try self.options(
      "--rounds 3 --groups 12 --store sqlite --only clone,kill,clone --gate can-stop --seed 7 "
        + "--cluster-names without --timeout 9 --election-timeout 2000 --all-at-once")
    #expect(options.shared.groups == 12 && options.shared.store == .sqlite)
    #expect(options.shared.seed == 7 && options.timeout == .seconds(9) && options.isAllAtOnce)
    #expect(options.kinds == [.kill, .clone] && options.electionTimeout == 2000)
    let rounds = PlannedRound.all(options)
    #expect(rounds.map(\.number) == [1, 2, 3])
    #expect(rounds.allSatisfy { $0.asksCanStop && !$0.hasClusterName })
    #expect(Set(rounds.map(\.kind)) == [.kill, .clone])
  }

  @Test(
    "Invalid options are rejected with what was expected",
    arguments: [
      ("--only weather", "--only must be restart or kill or"),
      ("--only ,", "--only names no kind of operation"),
      ("--gate none", "--gate must be readiness or can-stop or both"),
      ("--groups 3 --server kv", "--groups takes no --server"),
      ("--rounds 0", "--rounds must be a number from 1"),
      ("--tls", "unknown option --tls"),
    ])
  func mistakes(_ line: String, _ expected: String) throws {
    let error = try #require(throws: UsageError.self) { try self.options(line) }
    #expect(error.problem.contains(expected), "\(error.problem)")
  }

  @Test("The help describes every kind of operation")
  func help() {
    let lines = Help.orchestrate.help(for: "orchestrate", of: "raft-chaos").split(separator: "\n")
    for kind in OperationKind.allCases {
      #expect(lines.contains { $0.hasPrefix("  \(kind) ") && $0.hasSuffix(kind.summary) })
    }
  }

  @Test(
    "Twenty rounds have each kind with both gates, and with and without a cluster name",
    arguments: 1...10)
  func coverage(_ seed: Int) throws {
    let rounds = PlannedRound.all(try self.options("--seed \(seed)"))
    for kind in OperationKind.allCases {
      let own = rounds.filter { $0.kind == kind }
      #expect(Set(own.map(\.asksCanStop)) == [true, false])
      #expect(Set(own.map(\.hasClusterName)) == [true, false])
    }
    for (former, round) in zip(rounds, rounds.dropFirst()) {
      #expect(round.isFirstOfCluster == (round.hasClusterName != former.hasClusterName))
    }
  }

  @Test("The seed determines the rounds, and a shorter run has the first ones of a longer")
  func seeds() throws {
    let rounds = PlannedRound.all(try self.options("--seed 4"))
    #expect(PlannedRound.all(try self.options("--seed 4 --rounds 7")) == Array(rounds[..<7]))
    #expect(PlannedRound.all(try self.options("--seed 5")).map(\.kind) != rounds.map(\.kind))
  }

  @Test("A write that any replica lacks, or that another cluster's client made, is a violation")
  func replicas() {
    let ledger = Ledger()
    for key in ["a", "b", "c"] {
      let line = Ledger.Line(key: key, value: "production")
      ledger.begin(line)
      ledger.note(line, key == "c" ? .unknown("timeout") : .done(1))
    }
    let found = ServerClient.StoredValue(value: "production", version: 1)
    let (a, b): (Keys, Keys) = (["a": found], ["b": found])
    #expect(ledger.violations(inReplicas: [[a, a, a], [b, b, ["b": found, "c": found]]]) == [])
    #expect(
      ledger.violations(inReplicas: [[a, a, a], [b, b, [:]]])
        == ["b was acknowledged with version 1, and is missing"])
    #expect(ledger.violations(inReplicas: [[a, a, a]]).count == 1)
    #expect(ledger.violations(inReplicas: []).count == 2)
    let foreign: Keys = ["a": found, "x": .init(value: "clone3", version: 2)]
    #expect(
      ledger.violations(inReplicas: [[a, foreign, a], [b, b, b]])
        == ["x is a foreign write, by a client of clone3"])
  }

  @Test("A status is healthy only if exactly the deployed servers vote, without problems")
  func status() throws {
    func leader(_ id: String = "2", voter: Bool = true, fault: String = "null", of all: [String])
      throws -> String?
    {
      let json = """
        {"leader":\(id),"nodes":[{"id":1,"raft_addr":"a"},{"id":2,"raft_addr":"b","members":[\
        {"raft_addr":"a","voter":\(voter),"trouble":\(fault)},\
        {"raft_addr":"b","voter":true,"trouble":null}]}]}
        """
      return try Deployment.healthyLeader(inStatus: json, of: all)
    }
    #expect(try leader(of: ["b", "a"]) == "b")
    #expect(try leader("null", of: ["a", "b"]) == nil)
    #expect(try leader(voter: false, of: ["a", "b"]) == nil)
    #expect(try leader(fault: "\"its log is shorter\"", of: ["a", "b"]) == nil)
    #expect(try leader(of: ["b"]) == nil)
    #expect(try leader(of: ["a", "b", "c"]) == nil)
  }

  @Test("Different numbers give different keys")
  func keys() {
    #expect([0, 63, 64, 65].map(GroupServer.key) == ["A", "/", "AB", "BB"])
    #expect(Set((0..<5000).map(GroupServer.key)).count == 5000)
  }

  @Test("The report adds up clusters, and names each finding with its round")
  func report() {
    var report = OrchestratorReport(operations: [.clone: 1, .kill: 2], acknowledged: 5)
    #expect(report.text.contains("3 rounds: nothing lost"))
    report.add(
      OrchestratorReport(
        operations: [.clone: 1], acknowledged: 2,
        findings: [.init(round: 4, kind: .clone, what: "a clone is ready")]))
    #expect(report.text.hasSuffix("4 rounds: 1 finding\n  round 4, clone: a clone is ready\n"))
    #expect(report.json.contains(#""writes_acknowledged":7"#))
    #expect(report.json.contains(#"[{"round":4,"operation":"clone","what":"a clone is ready"}]"#))
  }
}
