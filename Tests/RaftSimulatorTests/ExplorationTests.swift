import RaftEngine
import Testing

@testable import RaftSimulator
@testable import raft_sim

@Suite("The exhaustive search")
struct ExplorationTests {
  private static let pair = TranscriptCommand.cluster(
    voters: 2, witnesses: 0, learners: 0, spares: 0)

  /// A scenario of `raft-sim explore` without the link from 1 to 3, and with these bounds.
  private static func small(_ name: String, _ bounds: [Exploration.Bound]) throws -> Exploration {
    var exploration = try #require(Exploration.all.first { $0.name == name })
    (exploration.separated, exploration.bounds) = ([1, 3], bounds)
    return exploration
  }

  @Test(
    "Small scenarios reach their situation, and have no violation in any state",
    arguments: [
      ("figure-8", [.init(1, .campaign, at: [1]), .init(1, .campaign, at: [3])]),
      ("slow-votes", [.init(1, .campaign, at: [1]), .init(1, .crash)]),
      ("reads", [.init(1, .read, at: [1]), .init(1, .campaign, at: [2])]),
      (
        "shrinking",
        [.init(1, .change(.removeVoters([2, 3])), at: [1]), .init(1, .campaign, at: [2])]
      ),
    ] as [(String, [Exploration.Bound])])
  func scenarios(name: String, bounds: [Exploration.Bound]) throws {
    let report = try Self.small(name, bounds).run(statesMax: 10_000)
    #expect(report.verdict == .complete)
    #expect(report.states > 100)
  }

  @Test("A commit that a majority has forgotten is found, with the steps to a leader that lacks it")
  func violation() {
    let entry = TranscriptCommand.PreparedEntry(
      leader: LeaderID(term: 1, node: 1), configurations: nil)
    let exploration = Exploration(
      name: "forgotten", setup: [.log(1, [entry]), .committed(1, 1)], bounds: [.init(1, .campaign)]
    ) { _ in true }
    let text = ExploreSubcommand.text(of: exploration.run(statesMax: 1000))
    let lines = text.split(separator: "\n").filter { !$0.hasPrefix("==") }
    let starts = [
      "leader completeness is broken: T1-N2 leads without T1-N1.1", "1. node 2: campaign",
      "2. node 3: vote request from node 2", "3. node 2: response to vote request from node 3",
    ]
    #expect(lines.elementsEqual(starts) { $0.hasPrefix($1) }, "\(text)")
  }

  @Test("The cache and the reductions hide no state of the nodes")
  func reductions() {
    let exploration = Exploration(
      name: "pair", setup: [Self.pair], slowDisks: [1],
      bounds: [.init(1, .campaign, at: [1]), .init(1, .crash, at: [2]), .init(1, .timeout)]
    ) { _ in true }
    let (reduced, plain) = (StateSearch(exploration), StateSearch(exploration))
    (plain.reduces, plain.table.isCaching) = (false, false)
    let clusters = [reduced, plain].map { search in
      #expect(search.run(statesMax: 10_000).verdict == .complete)
      return Set(
        (0..<Int32(search.states.count)).map { number in
          (0..<2).map { search.table.facts[Int(search.states[number].nodes[$0])].node.state }
        })
    }
    #expect(clusters[0].symmetricDifference(clusters[1]).count == 0)
    #expect(reduced.states.count < plain.states.count)
    #expect(!reduced.kept.isEmpty, "the search must be repeated for a response that it dropped")
  }

  @Test("Bounds that never reach the scenario's situation do not pass")
  func vacuous() throws {
    let report = try Self.small("reads", [.init(1, .heartbeat)]).run(statesMax: 1000)
    #expect(report.verdict == .vacuous)
  }

  @Test("Every scenario starts, and the program fails if it gives one up or does not know it")
  func program() throws {
    let result = try SimulatorProcess.run("explore --states 1")
    #expect(result.status == 1)
    for exploration in Exploration.all {
      #expect(result.errors.contains("raft-sim: \(exploration.name): given up after"))
    }
    #expect(try SimulatorProcess.run("explore everything").status == 64)
  }
}
