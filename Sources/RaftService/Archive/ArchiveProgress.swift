import Raft
import RaftConcurrency

/// Tracks how far the logs of a server's replicas can be restored, and reports failures of the archive.
///
/// A step without a failure proves nothing: the server may have lost its leadership, and after a gap nothing new can
/// be restored until a base is taken. So the archive has recovered only when all logs here can be restored to a time
/// after the last failure.
final class ArchiveProgress: Sendable {
  /// The parts of the archiver that fail independently.
  enum Stage: CaseIterable {
    case writing, uploading
  }

  /// What the status says about the archive.
  struct Summary {
    /// The seconds for which some replica's log cannot be restored yet.
    let age: Int
    /// Whether an archive of the server's own log is known; otherwise the age counts from the server's start.
    let hasArchive: Bool
    var failure: ArchiveFailure?
  }

  private struct State {
    var hasArchive: Bool = false
    /// Through which time the log of each replica here can be restored, or since when it is known.
    var restorable: [ClusterID: Timestamp] = [:]
    /// The earliest of those; `nil` before the first round.
    var oldest: Timestamp?
    var failures: [Stage: ArchiveFailure] = [:]
    /// When a stage has last failed; `nil` once the archive has caught up with that time.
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

  /// Notes the beginning of a round; the time from the first one on counts as not archived.
  func begin(at now: Timestamp) { self.state.withLock { $0.oldest = $0.oldest ?? now } }

  /// `nil` before the first round.
  func summary(at now: Timestamp) -> Summary? {
    self.state.withLock { state in
      state.oldest.map { oldest in
        let age: Int = max(0, Int((now - oldest).components.seconds))
        let failure: ArchiveFailure? = Stage.allCases.compactMap { state.failures[$0] }.first
        return Summary(age: age, hasArchive: state.hasArchive, failure: failure)
      }
    }
  }

  /// Notes how a stage has ended, and logs the first of several failures and the recovery.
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

  /// Lets the replicas purge what is archived, and notes how far that can be restored.
  func release(_ replicas: [ArchivedReplica], through ends: [ClusterID: ArchiveSection]) {
    let now: Instant = self.clock.now()
    let time: Timestamp = self.clock.timestamp()
    let former: [ClusterID: Timestamp] = self.state.withLock { $0.restorable }
    // The rounds before the first that could read the archive count as lost time.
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
