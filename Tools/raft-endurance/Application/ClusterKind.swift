/// One of the clusters that a run ages side by side.
enum ClusterKind: String, CaseIterable, Sendable {
  case sqliteServers = "sqlite-servers"
  case sqliteHosts = "sqlite-hosts"
  case memoryServers = "memory-servers"
  case memoryHosts = "memory-hosts"

  var usesSQLite: Bool { self == .sqliteServers || self == .sqliteHosts }
  var hasHosts: Bool { self == .sqliteHosts || self == .memoryHosts }

  /// The calls of each round.
  ///
  /// Every cluster gets all kinds of call. Two cores cannot make many of each everywhere, so one cluster
  /// gets most of the commits, and another most of the effects.
  var mix: RoundMix {
    switch self {
    case .sqliteServers: RoundMix(commits: 500, orders: 16)
    case .sqliteHosts: RoundMix(commits: 20, orders: 112)
    case .memoryServers: RoundMix(commits: 100, orders: 32)
    case .memoryHosts: RoundMix(commits: 20, orders: 16)
    }
  }
}
