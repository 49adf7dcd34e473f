import RaftCommandLine

/// What the orchestrator does in one round.
enum OperationKind: String, CaseIterable, Sendable {
  case restart, kill, outage, newDisks, rollback, clone, scale, stranger, neighbor, slowNames

  /// What happens, for the help and the report.
  var summary: String {
    switch self {
    case .restart: "one server after the other is stopped with SIGTERM, and started"
    case .kill: "one server after the other is killed, and started"
    case .outage: "all servers are stopped, and started in any order"
    case .newDisks: "one server after the other gets an empty volume"
    case .rollback: "a server starts from an old copy of its volume, and the next is stopped"
    case .clone: "a test system starts from copies of the volumes"
    case .scale: "the cluster grows to five servers, shrinks to three, and grows again"
    case .stranger: "an empty cluster starts with the address of a stopped server"
    case .neighbor: "a running cluster and this one take turns at an address"
    case .slowNames: "lookups of a dead leader's name hang, and then all lookups are slow"
    }
  }

  /// All kinds with their summaries, indented.
  static var table: String {
    let rows = self.allCases.map { ["  \($0)", $0.summary] }
    return String(TextTable.aligned(rows, left: 2).dropLast())
  }
}
