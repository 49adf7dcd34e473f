import Raft

/// One round of the orchestrator, as the seed determines it.
struct PlannedRound: Equatable, Sendable {
  /// How many rounds a cluster lives; enough for one operation of each kind.
  static let roundsPerCluster = OperationKind.allCases.count

  /// Its number, from 1.
  let number: Int
  let kind: OperationKind
  /// Whether `raftctl can-stop` allows a stop, and not the readiness of all servers.
  let asksCanStop: Bool
  let hasClusterName: Bool
  /// The seed of its targets.
  let seed: UInt64

  /// Whether it begins with a new cluster.
  var isFirstOfCluster: Bool { (self.number - 1) % Self.roundsPerCluster == 0 }

  /// All rounds: the kinds come in shuffled passes, and each kind alternates between the gates.
  static func all(_ options: OrchestrateOptions) -> [PlannedRound] {
    var random = SeededGenerator(seed: options.shared.seed)
    let namesFirst = Bool.random(using: &random)
    var asks = Set(options.kinds.filter { _ in Bool.random(using: &random) })
    var pass: [OperationKind] = []
    return (0..<options.rounds).map { index in
      if pass.isEmpty { pass = options.kinds.shuffled(using: &random) }
      let kind = pass.removeLast()
      asks.formSymmetricDifference([kind])
      let isNamed = (index / self.roundsPerCluster).isMultiple(of: 2) == namesFirst
      return PlannedRound(
        number: index + 1, kind: kind,
        asksCanStop: options.gate == .both ? asks.contains(kind) : options.gate == .canStop,
        hasClusterName: options.naming == .both ? isNamed : options.naming == .with,
        seed: random.next())
    }
  }
}
