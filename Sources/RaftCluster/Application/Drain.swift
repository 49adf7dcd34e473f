import Raft
import RaftConcurrency

/// Decides which attempts the leader holds back while housekeeping waits to move the leadership.
///
/// The leadership should move in a gap between attempts. Holding back all new attempts at once
/// would let one long attempt stall every other side effect. Holding back none would let a busy
/// leader stay forever.
///
/// So all new attempts are held back as long as the running ones are young, and likely to end soon.
/// Once one has become long, the drain goes through the cases of ``Stage``, each of which holds
/// back more than the one before. A stage lasts until the attempts that were running at its start
/// have ended, so all three take at most three handler timeouts.
///
/// A queue is *quick* if most of its attempts that ended during the drain took at most the grace
/// period. Invariant: in the last stage, a quick queue waits for long attempts no longer than that
/// period. They are then cancelled, as at a shutdown.
struct Drain {
  private enum Stage {
    /// All queues may start attempts while a long one is running.
    case waitingForGap
    /// Queues that have had a long attempt start no further ones, unless they are quick.
    case closingSlowQueues
    /// No queue starts an attempt.
    case closingAll
  }

  /// The age from which a running attempt counts as long.
  private static let longAge: Duration = .seconds(1)

  /// The longest duration of a quick attempt, and how long quick queues may be held back.
  private let grace: Duration
  private var stage: Stage = .waitingForGap
  private var stageStart: Timestamp
  /// The queues that had a long attempt during `closingSlowQueues`.
  private var slowQueues: Set<Attempts.Key> = []
  /// The queues whose score is positive.
  private var quickQueues: Set<Attempts.Key> = []
  /// For each queue, the number of attempts that ended within the grace period, minus the others.
  private var scores: [Attempts.Key: Int] = [:]
  /// The ended attempts that ``scores`` already counts, so that none is counted twice.
  private var scored: Set<Stamp> = []

  /// Whether the drain has passed its first stage, so that attempts may wait for a long one.
  var holdsAttempts: Bool { self.stage != .waitingForGap }

  init(at now: Timestamp, grace: Duration) {
    self.stageStart = now
    self.grace = max(grace, Self.longAge)
  }

  /// Returns whether the leadership should move despite running attempts, because a quick queue
  /// waits.
  func isOverdue(for attempts: Attempts, at now: Timestamp) -> Bool {
    guard self.stage == .closingAll, self.stageStart + self.grace <= now else { return false }
    return attempts.activity == .running && self.quickQueues.contains(where: attempts.hasWaiting)
  }

  /// Advances the stage if it is over, and returns the queues that must not start an attempt.
  ///
  /// - Parameter begun: The attempts that are running, or whose reports are not applied yet.
  /// - Returns: `nil` if no queue may start one.
  mutating func closedQueues(beside begun: some Collection<Attempts.Attempt>, at now: Timestamp)
    -> Set<Attempts.Key>?
  {
    self.score(begun.filter { $0.result.current != nil }, at: now)
    let running: [Attempts.Attempt] = begun.filter { $0.result.current == nil }
    // If the clocks were set back, an attempt's start can lie in the future. Treat it as long.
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

  /// Adds the attempts that have newly ended to the scores of their queues.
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
