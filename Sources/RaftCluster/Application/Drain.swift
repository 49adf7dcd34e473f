import Raft

/// Decides which attempts a leader holds back while housekeeping waits for a moment without any.
///
/// Holding back all of them at once would let one long attempt stop all other side effects, and holding back none
/// would let a busy leader keep its place for ever. So all are held back only while the running ones are young, and
/// likely to end soon. Beside a long attempt, each ``Stage`` holds back more than the one before. A stage lasts until
/// the attempts have ended that were running at its beginning, so the three take at most three timeouts.
struct Drain {
  private enum Stage {
    case waitingForGap
    /// The queues that have had a long attempt begin no further one.
    case closingSlowQueues
    case closingAll
  }

  /// From this age, an attempt is long.
  private static let longAge: Duration = .seconds(1)

  private var stage: Stage = .waitingForGap
  private var stageStart: Timestamp
  private var slowQueues: Set<Attempts.Key> = []

  /// Whether attempts wait for one that is long.
  var holdsAttempts: Bool { self.stage != .waitingForGap }

  init(at now: Timestamp) { self.stageStart = now }

  /// The queues that must begin no attempt; `nil` for all.
  mutating func closedQueues(beside running: some Collection<Attempts.Attempt>, at now: Timestamp)
    -> Set<Attempts.Key>?
  {
    // After the clocks were set back, an attempt can have begun in the future.
    let long: [Attempts.Attempt] = running.filter {
      $0.start + Self.longAge <= now || now + Self.longAge <= $0.start
    }
    guard !long.isEmpty else { return nil }
    if running.allSatisfy({ $0.start > self.stageStart }) || now + Self.longAge <= self.stageStart {
      self.stage = self.stage == .waitingForGap ? .closingSlowQueues : .closingAll
      self.stageStart = now
    }
    switch self.stage {
    case .waitingForGap: return []
    case .closingSlowQueues:
      self.slowQueues.formUnion(long.map(\.key))
      return self.slowQueues
    case .closingAll: return nil
    }
  }
}
