import RaftCommandLine

/// What `raft-bench engine` measures.
struct EngineOptions: Sendable {
  /// The voters of each cluster.
  var members = 3
  /// How often each scenario is gone through.
  var rounds = 2000
  var scenarios = EngineScenario.allCases
  var format = OutputFormat.text

  init(_ arguments: Arguments) throws(UsageError) {
    self.members = try arguments.magnitude("members", in: 3...9) ?? self.members
    self.rounds = try arguments.magnitude("rounds", in: 1...10_000_000) ?? self.rounds
    self.format = try arguments.choice("format") ?? .text
    if let only: EngineScenario = try arguments.choice("scenario") { self.scenarios = [only] }
  }
}
