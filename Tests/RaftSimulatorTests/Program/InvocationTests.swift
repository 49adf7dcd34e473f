import RaftCommandLine
import RaftSimulator
import Testing

@testable import raft_sim

@Suite("The command line of raft-sim")
struct InvocationTests {
  private static func words(_ line: String) -> [String] {
    line.split(separator: " ").map(String.init)
  }

  @Test(
    "What cannot be understood is rejected with a sentence",
    arguments: [
      (
        "walk",
        "unknown subcommand 'walk'; there are run, replay, shrink, soak, servers, explore, failover, transcript, work"
      ),
      ("run 7", "'7' is one word too many"),
      ("run --seeds", "--seeds needs a value: --seeds FIRST..LAST"),
      ("run --seeds 9..3", "--seeds must be one seed or FIRST..LAST, as in 1..2000, not '9..3'"),
      ("run --seeds 1...3", "--seeds must be one seed or FIRST..LAST, as in 1..2000, not '1...3'"),
      ("run --jobs 0", "--jobs must be a number from 1 to 256, not '0'"),
      ("run --jobs 2 --jobs 2", "--jobs is given twice"),
      ("run --format xml", "--format must be text or json, not 'xml'"),
      (
        "run --node --engine",
        "a run is of one kind, not both --engine and --node"
      ),
      ("run --node=yes", "--node takes no value"),
      ("run --node --node", "--node is given twice"),
      ("run --nodes 10", "--nodes must be a number from 1 to 9, not '10'"),
      ("run --steps 0", "--steps must be a number from 1 to 1000000000, not '0'"),
      ("replay", "SEED|FILE is missing"),
      ("replay 1 --detail changes", "--detail is for flight recordings, not for seeds"),
      ("replay x --node", "a seed is a number, not 'x'"),
      ("shrink x", "a seed is a number, not 'x'"),
      ("replay 1 2", "'2' is one word too many: one seed at a time"),
      ("replay 1 --from 5 --to 4", "--from 5 lies behind --to 4"),
      (
        "replay 1 --actions a --node",
        "--actions is for runs of engines, which the specification describes"
      ),
      (
        "replay 1 --actions a --to 4",
        "--actions writes the whole run in its own format: leave --to out"
      ),
      ("replay 1 --from -1", "--from must be a number from 0 upwards, not '-1'"),
      (
        "replay 1 --html a --trace b",
        "--html and --trace are two replays: ask for one after the other"
      ),
      (
        "replay 1 --only-faults 3,x",
        "--only-faults must be numbers in order, as in 3,7-12, or none, not '3,x'"
      ),
      (
        "replay 1 --only-calls 3 --without-calls 4", "--only-calls already leaves all others out"
      ),
      ("explore --states 0", "--states must be a number from 1 to 1000000000, not '0'"),
      ("soak 7", "'7' is one word too many"),
      ("soak --first -7", "--first must be a seed to go on from, not '-7'"),
    ])
  func rejections(line: String, problem: String) {
    let subcommand = line == "walk" ? nil : Self.words(line)[0]
    #expect(throws: UsageError(problem, subcommand: subcommand)) {
      try Invocation(Self.words(line))
    }
  }

  @Test("An unknown option is rejected with the valid ones")
  func unknownOption() throws {
    let error = #expect(throws: UsageError.self) { try Invocation(["soak", "--hours", "1"]) }
    #expect(
      error?.problem
        == "unknown option --hours; the options are --minutes, --first, --steps, --jobs")
    #expect(error?.text(of: "raft-sim").hasSuffix("\nTry 'raft-sim soak --help'.") == true)
  }

  @Test("An unknown profile is rejected with the valid ones")
  func unknownProfile() throws {
    let error = #expect(throws: UsageError.self) { try Invocation(["run", "--profile", "rain"]) }
    #expect(error?.problem.hasPrefix("there is no profile 'rain'; there are chaos, calm,") == true)
  }

  @Test("Help is shown on request", arguments: ["", "help", "run --help", "replay -h"])
  func help(line: String) throws {
    #expect(throws: HelpRequest.self) { try Invocation(Self.words(line)) }
  }

  @Test("A run of nodes knows all options that one of engines knows")
  func run() throws {
    var scenario = Scenario(seed: 5, of: .nodes, profile: .disks, steps: 700, nodeCount: 3)
    scenario.faults = .without(NumberSet([4]))
    let line =
      "run --node --seeds 5..9 --profile disks --steps=700 --nodes 3 --jobs 4 --format json "
      + "--without-faults 4"
    guard case .run(let options) = try Invocation(Self.words(line)) else {
      Issue.record("no run")
      return
    }
    #expect(options.scenario == scenario)
    #expect(options.seeds == 5...9 && options.jobs == 4 && options.format == .json)
  }

  @Test("The words with which a violation is replayed name its scenario")
  func replay() throws {
    var scenario = Scenario(seed: 77, of: .nodes, profile: .pauses, steps: 9, nodeCount: 4)
    scenario.faults = .only(NumberSet([]))
    scenario.ambushes = .without(NumberSet([2]))
    scenario.requests = .only(NumberSet([1, 2, 3, 9]))
    guard
      case .replay(let options) = try Invocation(["replay"] + Self.words(scenario.arguments))
    else {
      Issue.record("no replay")
      return
    }
    #expect(options.scenario == scenario && options.shown == 0...Int.max)
  }
}
