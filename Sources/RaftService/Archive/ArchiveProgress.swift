import Raft
import RaftConcurrency

/// Tracks how far the logs of a server's replicas can be restored, and reports failures of the
/// archive.
///
/// A round without an error does not prove that the archive works: the server may have lost its
/// leadership, and after a gap nothing new can be restored until a base is taken. Recovery is
/// therefore reported only when every local log can be restored to a time after the last failure.
final class ArchiveProgress: Sendable {
  /// The parts of the archiver that fail independently.
  enum Stage: CaseIterable {
    case writing, uploading
  }

  /// What the status says about the archive.
  struct Summary {
    /// The number of seconds by which the least current log's archive lags.
    let age: Int
    /// Whether the server's own log is known to have a restorable archive.
    ///
    /// If not, `age` counts from the server's start.
    let hasArchive: Bool
    var failure: ArchiveFailure?
  }

  private struct State {
    var hasArchive: Bool = false
    /// For each local log, the time through which it can be restored.
    ///
    /// For a log without an archive, it is the time at which the log was first seen.
    var restorable: [ClusterID: Timestamp] = [:]
    /// The earliest time in `restorable`, or `nil` before the first round.
    var oldest: Timestamp?
    var failures: [Stage: ArchiveFailure] = [:]
    /// When a stage last failed, or `nil` once the archive has caught up with that time.
    var failedAt: Timestamp?
  }

  private let clock: any NodeClock
  private let ageMax: Duration
  private let state = Guarded(State())

  init(ageMax: Duration, clock: any NodeClock) {
    self.ageMax = ageMax
    self.clock = clock
  }

  /// Whether a round has begun.
  var hasBegun: Bool { self.state.withLock { $0.oldest != nil } }

  /// Records the start of a round, so that the lag counts from the first round until a log is
  /// archived.
  func begin(at now: Timestamp) { self.state.withLock { $0.oldest = $0.oldest ?? now } }

  /// Returns the state of the archive, or `nil` before the first round.
  func summary(at now: Timestamp) -> Summary? {
    self.state.withLock { state in
      state.oldest.map { oldest in
        let age: Int = max(0, Int((now - oldest).components.seconds))
        let failure: ArchiveFailure? = Stage.allCases.compactMap { state.failures[$0] }.first
        return Summary(age: age, hasArchive: state.hasArchive, failure: failure)
      }
    }
  }

  /// Records the outcome of a stage, and logs the start and the end of a period of failures.
  func note(_ failure: ArchiveFailure?, of stage: Stage, _ logger: NodeLogger) {
    let now: Timestamp = self.clock.timestamp()
    let (isFirst, hasCaughtUp): (Bool, Bool) = self.state.withLock { state in
      let isFirst: Bool = state.failures.isEmpty
      state.failures[stage] = failure
      // The clock may have been set back since.
      state.failedAt = failure == nil ? state.failedAt.map { min($0, now) } : now
      guard state.failures.isEmpty, let failedAt = state.failedAt,
        state.oldest ?? .epoch > failedAt
      else { return (isFirst, false) }
      state.failedAt = nil
      return (isFirst, true)
    }
    if let failure, isFirst {
      logger.of(group: failure.group).log(.error, "log is not archived", ["reason": failure.reason])
    } else if hasCaughtUp {
      logger.log(.notice, "log is archived again")
    }
  }

  /// Lets the replicas purge their archived entries, and records how far each log can be restored.
  func release(_ replicas: [ArchivedReplica], through ends: [ClusterID: ArchiveSection]) {
    let now: Instant = self.clock.now()
    let time: Timestamp = self.clock.timestamp()
    let former: [ClusterID: Timestamp] = self.state.withLock { $0.restorable }
    // If earlier rounds could not read the archive, the lag counts from the first of them.
    let start: Timestamp = former.isEmpty ? self.state.withLock { $0.oldest } ?? time : time
    var restorable: [ClusterID: Timestamp] = [:]
    for replica in replicas {
      let end: ArchiveSection? = ends[replica.cluster]
      let known: Timestamp = former[replica.cluster] ?? start
      // The first entries of a cluster have no time.
      let reach: Timestamp = end.flatMap { $0.reach == .epoch ? nil : $0.reach } ?? known
      restorable[replica.cluster] = end?.missingBase == nil ? reach : known
      guard let end else { continue }
      replica.log.noteArchived(
        before: end.end,
        holdingRestUntil: now + (self.ageMax - min(max(time - reach, .zero), self.ageMax)))
    }
    let hasArchive: Bool = replicas.contains { replica in
      replica.number == 0 && ends[replica.cluster].map { $0.missingBase == nil } == true
    }
    self.state.withLock { [restorable] state in
      state.hasArchive = state.hasArchive || hasArchive
      state.restorable = restorable
      state.oldest = restorable.values.min()
    }
  }
}
