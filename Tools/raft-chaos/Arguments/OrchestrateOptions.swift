import RaftCommandLine

/// The options of `raft-chaos orchestrate`.
struct OrchestrateOptions: Equatable, Sendable {
  /// What allows a server to be stopped.
  enum Gate: String, CaseIterable, Sendable {
    /// All servers are ready.
    case readiness
    /// `raftctl can-stop` agrees.
    case canStop = "can-stop"
    case both
  }

  /// Whether clusters have names.
  enum Naming: String, CaseIterable, Sendable {
    case with, without, both
  }

  var rounds = 20
  var kinds = OperationKind.allCases
  var gate = Gate.both
  var naming = Naming.both
  /// After how long a step counts as stuck.
  var timeout = Duration.seconds(120)
  /// The servers' shortest election timeout, in milliseconds.
  var electionTimeout = 500
  /// Whether the servers have zones, prefer one, replace dead voters and take backups.
  var hasAutopilot = false
  /// A planted bug: all disks are replaced at the same time.
  var isAllAtOnce = false
  var shared = ChaosOptions()

  /// After how long a voter counts as dead.
  var deadVoterTimeout: Duration { .milliseconds(self.electionTimeout * 10) }

  init() {}

  init(_ arguments: Arguments) throws(UsageError) {
    self.shared = try ChaosOptions(arguments)
    self.shared.groups = try arguments.number("groups", in: 1...1000)
    guard self.shared.groups == nil || self.shared.server == nil else {
      throw arguments.error("--groups takes no --server")
    }
    self.rounds = try arguments.number("rounds", in: 1...100_000) ?? self.rounds
    self.gate = try arguments.choice("gate") ?? self.gate
    self.naming = try arguments.choice("cluster-names") ?? self.naming
    self.timeout =
      try arguments.number("timeout", in: 1...3600).map { .seconds($0) } ?? self.timeout
    self.electionTimeout =
      try arguments.number("election-timeout", in: 200...60_000) ?? self.electionTimeout
    self.hasAutopilot = arguments.has("autopilot")
    self.isAllAtOnce = arguments.has("all-at-once")
    guard let words = arguments.value("only")?.split(separator: ",") else { return }
    let kinds = try words.map { word throws(UsageError) -> OperationKind in
      try arguments.choice(String(word), for: "only")
    }
    self.kinds = self.kinds.filter(kinds.contains)
    guard !self.kinds.isEmpty else { throw arguments.error("--only names no kind of operation") }
  }
}
