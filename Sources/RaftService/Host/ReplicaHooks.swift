import Raft
import RaftCluster
import RaftConcurrency

package enum Preparation {
  /// Whether the task prepares a replica again since its state was replaced; a further import would never end.
  package static let isRepeated = TaskLocal(wrappedValue: false)
}

/// The application's work for each replica of a host.
struct ReplicaHooks<Machine: StateMachine>: Sendable {
  typealias Hook = RaftHost<Machine>.ReplicaHook

  var preparations: [Hook] = []
  var jobs: [Hook] = []
  /// Whether the preparations have run since the replica started.
  var isRepeated = false

  var isEmpty: Bool { self.preparations.isEmpty && self.jobs.isEmpty }

  /// Runs the hooks of a replica until they are done, or it stops.
  ///
  /// - Parameters:
  ///   - onError: Gets each error of a preparation.
  ///   - finish: Gets the count of replacements before the preparations; `false` repeats them.
  func run(
    for server: RaftServer<Machine>, named name: String,
    onError: @escaping @Sendable (any Error) -> Void, finish: @escaping @Sendable (Int?) -> Bool
  ) async {
    _ = await server.replica.releasing.race {
      // Until a move or a restore makes it a member, a replica can neither read nor write.
      let id = server.member.id
      guard
        await server.node.watch(\.effectiveMembership).contains(where: {
          $0.membership?.isMember(id) == true
        })
      else { return }
      var (count, isRepeated) = (Int?.none, self.isRepeated)
      repeat {
        count = server.forwarding.changeStore?.status.replacementCount
        for step in self.preparations {
          let isDone = await Preparation.isRepeated.withValue(isRepeated) {
            await Self.retry(step, name, server, isPreparation: true, onError: onError)
          }
          guard isDone else { return }
        }
        isRepeated = true
      } while !finish(count)
      await self.jobs.forEach(atOnce: .max) { _ = await Self.retry($0, name, server) }
    }
  }

  /// Returns whether the hook has succeeded.
  private static func retry(
    _ hook: @escaping Hook, _ name: String, _ server: RaftServer<Machine>,
    isPreparation: Bool = false, onError: (any Error) -> Void = { _ in }
  ) async -> Bool {
    let clock = server.node.clock
    var backoff = Backoff(from: .milliseconds(100), upTo: .seconds(30))
    while !Task.isCancelled {
      let start = clock.now()
      var least = Duration.zero
      do {
        try await clock.asApplication { try await hook(name, server) }
        return true
      } catch {
        guard !Task.isCancelled, server.replica.stopping.current == nil else { break }
        let isPassing = (error as? ClusterError)?.isTransient
        onError(error)
        server.logger.log(isPassing == true ? .info : .error, "hook failed", ["reason": error])
        if isPreparation, isPassing != true {
          // Writes wait for a migration, so its attempts must take only a small share of the time.
          least = min((clock.now() - start) * 10, .seconds(3600))
        } else if clock.now() - start > .seconds(5) {
          // A wait for a leader, or a long run, is no reason for a longer pause.
          backoff.reset()
        }
      }
      await clock.sleep(for: max(backoff.next(), least))
    }
    return false
  }
}
