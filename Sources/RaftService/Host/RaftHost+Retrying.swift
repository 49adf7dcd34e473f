import Raft
import RaftCluster
import RaftConcurrency
import RaftFileStore

/// When a replica that has failed is started again.
struct ReplicaRetry: Sendable {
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

// Starts failed replicas again, since a shortage of descriptors, memory, space or threads passes.
extension RaftHost {
  /// How long a restarted replica must run before its failures are forgotten.
  private static var retryResetInterval: Duration { .seconds(10) }
  /// How long a restart waits for a machine that hangs.
  private static var releaseTimeout: Duration { .seconds(60) }

  /// Restarts the replicas that are due, and removes leftover files, until the task is cancelled.
  func retryReplicas() async {
    var cleaned = self.clock.now()
    while !Task.isCancelled {
      await self.clock.sleep(for: .milliseconds(250))
      let now = self.clock.now()
      let due = self.replicas.withLock { $0.retries.filter { $0.value.due <= now }.keys.sorted() }
      await due.forEach(atOnce: 16) {
        if !Task.isCancelled { await self.submit(ReplicaDirective(number: $0, isRetry: true)) }
      }
      guard cleaned + .seconds(5) <= now else { continue }
      await self.store.removeLeftovers()
      cleaned = self.clock.now()
    }
  }

  /// Starts a failed replica again, or ends the retries of one that works; call it as an order.
  func restart(_ number: UInt64) async {
    let now = self.clock.now()
    guard
      case (let replica?, let retry?) = self.replicas.withLock({
        ($0.all[number], $0.retries[number])
      }),
      retry.due <= now, let (name, incarnation) = replica.log.identity
    else { return }
    guard let failure = replica.failure else {
      if retry.due + Self.retryResetInterval <= now { self.endRetries(of: replica, named: name) }
      return
    }
    // Two machines must not use the same files.
    guard replica.server?.node.hosting?.hasReleasedMachine ?? true else {
      guard retry.due + Self.releaseTimeout <= now else { return }
      let reason = "the machine of '\(name)' hangs since its replica stopped (\(failure))"
      return self.failure.fulfill(StorageError(.application, "\(reason): restart the server"))
    }
    replica.log.reopen()
    self.checks.withLock { $0.confirmed[number] = nil }
    self.heartbeats.note(number, hasFailed: false)
    await self.start(replica.log)
    // A follower starts silent, and its leader has given it up.
    self.nodes.wake([number])
    guard let group = try? await self.registry.node.read({ try? $0.group(name) }),
      group.number == number,
      let assignment = group.assignments.first(where: {
        $0.server == self.member.id && $0.incarnation == incarnation
      })
    else { return }
    self.scheduleBootstrap(of: group, at: assignment)
  }

  private func endRetries(of replica: ReplicaTable<Machine>.Replica, named name: String) {
    guard let metrics = replica.server?.node.metrics, metrics.leader != nil,
      metrics.applied.nextIndex >= metrics.committed.nextIndex,
      let retry = self.replicas.withLock({
        replica.failure == nil ? $0.retries.removeValue(forKey: replica.log.group) : nil
      })
    else { return }
    self.logger.log(.notice, "replica works again", ["group": name, "failures": retry.count])
  }
}
