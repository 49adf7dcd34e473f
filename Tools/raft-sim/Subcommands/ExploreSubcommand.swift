import RaftCommandLine
import RaftSimulator

/// `explore`: visits every state of small clusters of engines.
struct ExploreSubcommand: Equatable {
  static let help = Help(
    summary: "Visits every state of small clusters of engines, and checks each step.",
    operands: ["[SCENARIO…]"],
    options: [.init("states", "N", "Give a scenario up after so many states. Default: 10000000.")],
    text: """
      Messages are lost, delayed, reordered and duplicated in every way, and each action happens at
      any time, at most as often as its scenario says. Without operands, all scenarios run:

      \(TextTable.aligned(Exploration.all.map { ["", $0.name, $0.summary] }, left: 3))

      A violation is printed with the steps that lead to it. The exit status is 1 then, and if a
      scenario is given up or never reaches the situation that it is about.
      """,
    examples: ["raft-sim explore", "raft-sim explore figure-8 reads"])

  let names: [String]
  let statesMax: Int

  init(_ words: Arguments) throws(UsageError) {
    let known = Exploration.all.map(\.name)
    if let name = words.operands.first(where: { !known.contains($0) }) {
      throw words.error("unknown scenario '\(name)'; there are \(known.joined(separator: ", "))")
    }
    self.names = words.operands.isEmpty ? known : words.operands
    self.statesMax = try words.number("states", in: 1...1_000_000_000) ?? 10_000_000
  }

  /// Runs the scenarios, also after a violation; returns the exit status.
  func run() -> Int32 {
    var status: Int32 = 0
    for exploration in Exploration.all where self.names.contains(exploration.name) {
      let report = exploration.run(statesMax: self.statesMax)
      let text = "\(exploration.name): \(Self.text(of: report))\n"
      if report.verdict == .complete {
        Output.write(text)
      } else {
        Output.writeError("raft-sim: \(text)")
        status = 1
      }
    }
    return status
  }

  static func text(of report: Exploration.Report) -> String {
    let size = "\(report.states) states, \(report.transitions) transitions, depth \(report.depth)"
    return switch report.verdict {
    case .complete: "no violation in \(size)"
    case .unfinished: "given up after \(size); raise --states"
    case .vacuous: "its situation is not reached in \(size)"
    case .violation(let property, let evidence, let path):
      "\(property.rawValue) is broken: \(evidence)"
        + path.enumerated().map { "\n\($0 + 1). \($1)" }.joined()
    }
  }
}
