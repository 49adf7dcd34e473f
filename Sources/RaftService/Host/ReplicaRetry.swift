import Raft
import RaftCluster

/// When a replica that has failed is started again.
final class ReplicaRetry: Sendable {
  /// The last failure.
  let failure: NodeFailure
  /// How often it has failed without working in between.
  let count: Int
  /// When it is started again, or was.
  let due: Instant

  /// Plans the next start; `nil` if that cannot help.
  ///
  /// The error of a machine does not say whether it will pass. One that threw while it ran is likely to
  /// throw on the same entry again, and each attempt replays the log, so it waits much longer.
  init?(
    after failure: NodeFailure, hasRun: Bool, repairs: Bool, awaitsPeers: Bool = false,
    previous: ReplicaRetry?,
    at now: Instant
  ) {
    var backoff = Backoff(from: .milliseconds(250), upTo: .seconds(15))
    switch failure {
    // The start replaces the database, and needs only one intact replica for that. A rebuild needs a
    // majority of the others, so without them the replica keeps trying.
    case .storage(let error)
    where error.isOfDatabase && repairs && (awaitsPeers || previous?.count ?? 0 < 3): break
    case .storage(let error) where error.kind == .corrupted || error.kind == .foreign: return nil
    case .storage(let error) where error.kind != .application: break
    case .storage, .stateMachine:
      if hasRun { backoff = Backoff(from: .seconds(10), upTo: .seconds(600)) }
    default: return nil
    }
    (self.failure, self.count) = (failure, (previous?.count ?? 0) + 1)
    // Replicas that failed together would otherwise meet the same shortage again.
    self.due = now + backoff[self.count - 1] * Double.random(in: 0.75...1)
  }
}
