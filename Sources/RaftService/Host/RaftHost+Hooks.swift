import Raft
import RaftCluster
import RaftConcurrency

/// The application's work for each replica of a host.
struct ReplicaHooks<Machine: StateMachine> {
  var preparations: [RaftHost<Machine>.ReplicaHook] = []
  var jobs: [RaftHost<Machine>.ReplicaHook] = []
  /// Whether the host has begun to start replicas, which later hooks would miss.
  var isClosed = false
  /// For how many replicas hooks are running.
  var runningCount = 0

  var isEmpty: Bool { self.preparations.isEmpty && self.jobs.isEmpty }
}

extension RaftHost {
  /// Work for one replica; it gets the name of the group, and the replica.
  public typealias ReplicaHook = @Sendable (String, RaftServer<Machine>) async throws -> Void

  /// Runs a step such as a migration for each replica, before ``group(_:within:)`` returns it.
  ///
  /// It runs whenever a replica starts here: when its group is created, restored or moved here, and at
  /// each start of the server. So it must be safe to repeat. After an error it is logged and retried,
  /// at intervals from 0.1 to 30 seconds. It must use the replica that it is given, and not ask the host
  /// for it.
  ///
  /// - Precondition: The host does not run yet.
  public func prepareEachReplica(_ step: @escaping ReplicaHook) {
    self.addHook { $0.preparations.append(step) }
  }

  /// Runs a job for each replica, for as long as that replica is here.
  ///
  /// The job begins after the steps of ``prepareEachReplica(_:)``, and is cancelled when the replica
  /// stops or moves away. After an error it is retried as they are; when it returns, it is done until the
  /// replica starts again. For one job a group, call ``RaftServer/runOnOneServer(_:lease:_:)`` in it.
  ///
  /// - Precondition: The host does not run yet.
  public func runOnEachReplica(_ job: @escaping ReplicaHook) {
    self.addHook { $0.jobs.append(job) }
  }

  private func addHook(_ add: (inout ReplicaHooks<Machine>) -> Void) {
    self.hooks.withLock { hooks in
      precondition(!hooks.isClosed, "add the hooks of replicas before the host runs")
      add(&hooks)
    }
  }

  /// Runs the hooks of a replica until they are done, or it stops.
  func startHooks(of server: RaftServer<Machine>, named name: String) {
    let hooks = self.hooks.withLock { hooks in
      if !hooks.isEmpty { hooks.runningCount += 1 }
      return hooks
    }
    guard !hooks.isEmpty else { return }
    let (key, id) = (ObjectIdentifier(server), self.member.id)
    Task.detached(executorPreference: self.clock.taskExecutor) {
      _ = await server.replica.releasing.race {
        // Until a move or a restore makes it a member, a replica can neither read nor write.
        guard
          await server.node.watch(\.effectiveMembership).contains(where: {
            $0.membership?.isMember(id) == true
          })
        else { return }
        for step in hooks.preparations {
          guard await self.retry(step, name, server) else { return }
        }
        self.replicas.withLock { $0.unprepared[key] = nil }
        await hooks.jobs.forEach(atOnce: .max) { _ = await self.retry($0, name, server) }
      }
      self.hooks.withLock { $0.runningCount -= 1 }
    }
  }

  /// Returns whether the hook has succeeded.
  private func retry(_ hook: @escaping ReplicaHook, _ name: String, _ server: RaftServer<Machine>)
    async
    -> Bool
  {
    var backoff = Backoff(from: .milliseconds(100), upTo: .seconds(30))
    while !Task.isCancelled {
      let start = self.clock.now()
      do {
        try await self.clock.asApplication { try await hook(name, server) }
        return true
      } catch {
        guard !Task.isCancelled, server.replica.stopping.current == nil else { break }
        let (key, isPassing) = (ObjectIdentifier(server), (error as? ClusterError)?.isTransient)
        self.replicas.withLock { if $0.unprepared[key] != nil { $0.unprepared[key] = "\(error)" } }
        server.logger.log(isPassing == true ? .info : .error, "hook failed", ["reason": error])
        // A wait for a leader, or a long run, is no reason for a longer pause.
        if self.clock.now() - start > .seconds(5) { backoff.reset() }
      }
      await self.clock.sleep(for: backoff.next())
    }
    return false
  }
}
