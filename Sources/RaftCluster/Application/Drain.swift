import Raft
import RaftConcurrency

/// Decides which attempts a leader holds back while housekeeping waits for a gap between them.
///
/// Holding back all of them at once would let one long attempt stop all other side effects, and holding back none
/// would let a busy leader stay for ever. So all are held back only while the running ones are young, and likely to
/// end soon. Beside a long attempt, each ``Stage`` holds back more than the one before. A stage lasts until the
/// attempts have ended that were running at its beginning, so the three take at most three timeouts.
///
/// A queue is *quick* if most of its attempts that have ended meanwhile took less than the grace period. The invariant:
/// a quick queue does not wait for long attempts beyond that period. They are cancelled instead, as at a shutdown.
struct Drain {
  private enum Stage {
    case waitingForGap
    /// The queues that have had a long attempt, and are not quick, begin no further one.
    case closingSlowQueues
    case closingAll
  }

  /// From this age, an attempt is long.
  private static let longAge: Duration = .seconds(1)

  private let grace: Duration
  private var stage: Stage = .waitingForGap
  private var stageStart: Timestamp
  private var slowQueues: Set<Attempts.Key> = []
  private var quickQueues: Set<Attempts.Key> = []
  /// For each queue, how many attempts have ended within the grace period, less the number of those that took longer.
  private var scores: [Attempts.Key: Int] = [:]
  /// The attempts that are part of the ``scores``, and whose outcome is not in the state yet.
  private var scored: Set<Stamp> = []

  /// Whether attempts wait for one that is long.
  var holdsAttempts: Bool { self.stage != .waitingForGap }

  init(at now: Timestamp, grace: Duration) {
    self.stageStart = now
    self.grace = max(grace, Self.longAge)
  }

  /// Whether the leadership should move although attempts are running.
  func isOverdue(for attempts: Attempts, at now: Timestamp) -> Bool {
    guard self.stage == .closingAll, self.stageStart + self.grace <= now else { return false }
    return attempts.activity == .running && self.quickQueues.contains(where: attempts.hasWaiting)
  }

  /// The queues that must begin no attempt; `nil` for all.
  ///
  /// - Parameter begun: The attempts that are running, and those whose outcome is not in the state yet.
  mutating func closedQueues(beside begun: some Collection<Attempts.Attempt>, at now: Timestamp)
    -> Set<Attempts.Key>?
  {
    self.score(begun.filter { $0.result.current != nil }, at: now)
    let running: [Attempts.Attempt] = begun.filter { $0.result.current == nil }
    // After the clocks were set back, an attempt can have begun in the future.
    let long: [Attempts.Attempt] = running.filter {
      $0.start + Self.longAge <= now || now + Self.longAge <= $0.start
    }
    guard !long.isEmpty else { return nil }
    let isStageOver: Bool =
      self.stage != .closingAll && running.allSatisfy { $0.start > self.stageStart }
    if isStageOver || now + Self.longAge <= self.stageStart {
      self.stage = self.stage == .waitingForGap ? .closingSlowQueues : .closingAll
      self.stageStart = now
    }
    switch self.stage {
    case .waitingForGap: return []
    case .closingSlowQueues:
      self.slowQueues.formUnion(long.map(\.key))
      return self.slowQueues.subtracting(self.quickQueues)
    case .closingAll: return nil
    }
  }

  private mutating func score(_ ended: [Attempts.Attempt], at now: Timestamp) {
    for attempt in ended where !self.scored.contains(attempt.stamp) {
      let change: Int = now <= attempt.start + self.grace ? 1 : -1
      let score: Int = self.scores[attempt.key, default: 0] + change
      self.scores[attempt.key] = score
      if score > 0 {
        self.quickQueues.insert(attempt.key)
      } else {
        self.quickQueues.remove(attempt.key)
      }
    }
    self.scored = Set(ended.map(\.stamp))
  }
}
