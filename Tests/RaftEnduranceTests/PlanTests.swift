import RaftCommandLine
import Testing

@testable import raft_endurance

@Suite("The plan of an endurance run")
struct PlanTests {
  private static func options(_ words: String...) throws -> RunOptions {
    guard case .run(let options) = try Invocation(["run"] + words) else {
      throw UsageError("this is another subcommand")
    }
    return options
  }

  @Test("By default, one SQLite cluster gets a million commits, and the other 200,000 effects")
  func defaults() throws {
    let options = try Self.options()
    #expect(options.duration == .seconds(3600))
    #expect(options.kinds == ClusterKind.allCases)
    #expect(options.rounds * ClusterKind.sqliteServers.mix.commits >= 1_000_000)
    #expect(options.rounds * ClusterKind.sqliteHosts.mix.orders >= 200_000)
  }

  @Test("The hour compares 200 rounds with a young cluster, and the shortest run 40")
  func comparedRounds() throws {
    #expect(try Self.options().comparedRounds == 200)
    #expect(try Self.options("--minutes", "30").comparedRounds == 100)
    #expect(try Self.options("--minutes", "2").comparedRounds == 40)
    #expect(try Self.options("--minutes", "600").comparedRounds == 200)
  }

  @Test("A run that is too short to warm up is rejected, and so is an unknown cluster")
  func invalidOptions() throws {
    #expect(try Self.options("--minutes", "2").rounds >= RunOptions.roundsMin)
    #expect(throws: UsageError.self) { try Self.options("--minutes", "1") }
    #expect(throws: UsageError.self) { try Self.options("--rounds", "59") }
    #expect(throws: UsageError.self) { try Self.options("--only", "memory-hosts,") }
  }

  @Test(
    "Only a running process is ended or elected, and all run at the end",
    arguments: [RunOptions.roundsMin, 66, 100, 333, 2000])
  func disruptions(rounds: Int) {
    var isDown: Bool = false
    for round in 1...rounds {
      switch Disruption.planned(for: round, of: rounds) {
      case .kill, .stop:
        #expect(!isDown)
        isDown = true
      case .restart:
        #expect(isDown)
        isDown = false
      case .promote:
        #expect(!isDown)
      case nil:
        break
      }
    }
    #expect(!isDown)
  }

  @Test("The warm-up has each kind of disruption", arguments: [RunOptions.roundsMin, 100, 2000])
  func warmUp(rounds: Int) {
    let early = (1...(rounds / 3)).compactMap { Disruption.planned(for: $0, of: rounds) }
    #expect(early.starts(with: [.kill, .restart, .stop, .restart]))
    #expect(early.dropFirst(4).starts(with: [.promote, .kill, .restart]))
  }

  @Test("The expected counters are those of the calls, and any other value is reported")
  func counters() throws {
    let expected = RoundMix(commits: 5, orders: 16).counters(after: 4)
    #expect(expected[.commits] == 20)
    #expect(expected[.rowSum] == (29...128).reduce(0, +))
    #expect(expected[.givenUpSum] == 64)
    #expect(expected[.deliveredSum] == (1...63).reduce(0, +))

    var found = try #require(Counters(text: expected.text))
    found[.ticks] = 7
    #expect(found.differences(from: expected) == [])
    found[.keyed] += 1
    found[.cancelledFired] = 1
    #expect(
      found.differences(from: expected)
        == ["keyed is 29 instead of 28", "cancelledFired is 1 instead of 0"])
    #expect(Counters(text: "1 2 3") == nil)
  }
}
