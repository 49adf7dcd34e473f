import RaftService

/// A script for effects and timers whose checks need more than the faults of a run allow.
///
/// After a crash, an attempt may count without a call, or be repeated. So exact counts can be checked only while
/// nothing else goes wrong. Some episodes therefore run on the healthy cluster between two steps, beside its load.
/// The others need real threads or small limits, and get a ``SoloServer``.
enum Episode: CaseIterable, Sendable {
  /// The leader gives up its leadership on purpose while attempts run.
  case handover
  /// Jobs are cancelled or given up, and an operator works the given-up ones off.
  case outcomes
  /// A further group of the hosts is removed, created again and restored.
  case tenant
  /// Many timers that take time are due together.
  case slowTimers
  /// More handlers block than the library has threads for.
  case blockedHandlers
  /// The effects for a dead receiver outgrow the backlog.
  case flood
  /// An application breaks the rules for a state in memory, on a ``CarelessCluster``.
  case carelessness
  /// Writes arrive faster than they can be applied, and a retry waits behind them for longer than its key lasts.
  case burst
  /// An operator pauses effects, and the leader changes meanwhile.
  case pause
  /// Callers retry their writes after hours, on a ``LateRetryCluster``.
  case lateRetries

  /// Whether it gets a ``SoloServer``.
  var isSolo: Bool { [.slowTimers, .blockedHandlers, .flood, .burst].contains(self) }

  /// Whether it runs on the cluster of the run.
  var isShared: Bool { !self.isSolo && ![.carelessness, .lateRetries].contains(self) }

  /// What a run must have for it.
  var requiredFeature: FaultRun.Feature? {
    switch self {
    case .handover, .outcomes, .pause: .effects
    case .tenant: .hosts
    case .slowTimers, .blockedHandlers, .flood, .carelessness, .burst, .lateRetries: nil
    }
  }
}

extension FaultRun {
  /// The episodes that run on the cluster after so many steps.
  ///
  /// They come before any step whose fault outlasts the wait for health, and could end a leadership.
  func episodes(afterSteps count: Int) -> [Episode] {
    let last: Int = self.steps.prefix { !$0.leavesFault }.count
    return count == min(Int(self.seed % 11), last) ? self.episodes.filter(\.isShared) : []
  }

  /// The random numbers of an episode, which do not depend on the other ones.
  func generator(for episode: Episode) -> SeededGenerator {
    let index: Int = Episode.allCases.firstIndex(of: episode) ?? 0
    return SeededGenerator(seed: self.seed << 8 &+ UInt64(128 + index))
  }
}
