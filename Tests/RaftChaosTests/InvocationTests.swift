import RaftCommandLine
import RaftServing
import Testing

@testable import raft_chaos

@Suite("The command line of raft-chaos")
struct InvocationTests {
  private static func words(_ line: String) -> [String] {
    line.split(separator: " ").map(String.init)
  }

  private func run(_ line: String) throws -> RunOptions? {
    guard case .run(let options) = try Invocation(Self.words(line)) else { return nil }
    return options
  }

  @Test("Rounds, their length, the seed and the families of faults can be chosen")
  func options() throws {
    let options = try #require(
      try self.run(
        "run --rounds 50 --seconds 3 --seed 7 --only network,allPowerCut --network relays "
          + "--format json --keep --lying-syncs --stale-reads --forgotten-sessions"))
    #expect(options.rounds == 50)
    #expect(options.duration == .seconds(3))
    #expect(options.kinds == [.split, .leaderIsolated, .oneWay, .partial, .allPowerCut])
    #expect(options.shared.seed == 7)
    #expect(options.shared.network == .relays)
    #expect(options.shared.format == .json)
    #expect(options.shared.isKept)
    #expect(options.shared.syncsLie)
    #expect(options.shared.readsAreStale)
    #expect(options.shared.sessionsAreForgotten)
  }

  @Test("A round trip selects relays, and the report names it")
  func roundTrip() async throws {
    let options = try #require(try self.run("run --round-trip 60 --jitter 10")).shared
    #expect(options.network == .relays)
    let network = try ProxyNetwork(delay: options.delay)
    await network.close()
    #expect(network.explanation.hasSuffix("; round trips of 60 to 70 ms"))
  }

  @Test("Links are directed")
  func ways() {
    #expect(
      Set<DirectedLink>.out(of: [1], to: [1, 2, 3]) == [
        DirectedLink(from: 1, to: 2), DirectedLink(from: 1, to: 3),
      ])
    #expect(
      Set<DirectedLink>.between([1], [2]) == [
        DirectedLink(from: 1, to: 2), DirectedLink(from: 2, to: 1),
      ])
  }

  @Test("Without options there are a few rounds with all faults, and syncs do what they say")
  func defaults() throws {
    let options = try #require(try self.run("run"))
    #expect(options == RunOptions())
    #expect(options.kinds.count == FaultKind.allCases.count - 5)
    #expect(!options.kinds.contains(.certificatesReplaced))
    let all = Set(FaultKind.allCases).subtracting(FaultKind.placement)
    #expect(try self.run("run --groups 9 --only membership")?.kinds == Set(FaultKind.placement))
    #expect(try self.run("run --groups 9 --store sqlite")?.shared.store == .sqlite)
    #expect(try self.run("run --tls")?.kinds == all.subtracting([.diskEmptied, .serverJoined]))
    #expect(try self.run("run --tls --self-healing")?.kinds == all.subtracting(FaultKind.operated))
    #expect(
      try self.run("run --application")?.kinds
        == all.subtracting(
          FaultKind.operated + [.leaderTransferred, .bytesFlipped, .certificatesReplaced]))
    #expect(!options.shared.syncsLie)
    guard case .flips(let flips) = try Invocation(["flips"]) else {
      Issue.record("no flips")
      return
    }
    #expect(flips.count == 60)
  }

  @Test(
    "What cannot be understood is rejected with what was expected",
    arguments: [
      ("storm", "unknown subcommand 'storm'"),
      ("run --only weather", "--only 'weather': there are certificates, clocks, disks, membership"),
      ("run --only certificates", "--only certificates needs --tls"),
      ("run --only diskEmptied", "these faults occur only with --self-healing"),
      ("run --application --groups 3", "--application takes no --groups"),
      ("run --application --only bytesFlipped", "these faults occur only without --application"),
      ("run --jitter 5", "--jitter needs --round-trip"),
      ("run --round-trip 5 --network namespaces", "--round-trip needs --network relays"),
      ("run --rounds 0", "--rounds must be a number from 1 to 100000, not '0'"),
      ("flips --network wires", "--network must be auto or namespaces or relays, not 'wires'"),
    ])
  func mistakes(_ line: String, _ expected: String) throws {
    let error = try #require(throws: UsageError.self) { try Invocation(Self.words(line)) }
    #expect(error.problem.contains(expected), "\(error.problem)")
  }

  @Test("Every fault has a name of its own and a family")
  func kinds() {
    #expect(Set(FaultKind.allCases.map(\.rawValue)).count == FaultKind.allCases.count)
    #expect(
      Set(FaultKind.allCases.map(\.family)) == [
        "processes", "disks", "network", "clocks", "membership", "certificates",
      ])
  }

  @Test("A control file has no fault in it, and keeps what is written to it")
  func control() throws {
    let directory = try TemporaryDirectory(prefix: "raft-chaos-tests-")
    defer { directory.remove() }
    let control = try FaultControl(at: directory.path + "/faults")
    #expect(control[.freeBytes] == -1)
    for word in [FaultControl.Word.failWrites, .failSyncs, .stall, .clockOffset, .lyingSyncs] {
      #expect(control[word] == 0)
    }
    control[.clockOffset] = -5_000_000_000
    control[.freeBytes] = 4096
    control[.stall] = 1
    #expect(control[.clockOffset] == -5_000_000_000)
    control.repairDisk()
    #expect(control[.freeBytes] == -1)
    #expect(control[.stall] == 0)
    #expect(control[.clockOffset] == -5_000_000_000)
  }
}
