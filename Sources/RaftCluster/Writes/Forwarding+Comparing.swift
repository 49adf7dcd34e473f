import Raft
import RaftConcurrency
import Synchronization

// Logs the digests against which each replica's `StateCheck` compares its state.
extension Forwarding {
  /// Starts the task that logs digests, if this node leads and one is due; an idle replica has no such task.
  func startComparing() {
    guard let check = self.node.stateCheck else { return }
    self.comparer.withLock { comparer in
      guard comparer.task == nil, comparer.leadership != nil, check.isDue else { return }
      comparer.task = Task.detached(executorPreference: self.node.clock.taskExecutor) {
        [weak self, clock = self.node.clock] in
        while self?.nextComparison() != nil {
          await clock.sleep(for: check.delay)
          if !Task.isCancelled { await self?.logDigest() }
        }
      }
    }
  }

  /// Notes this node's leadership, or `nil` if it does not lead.
  func compare(as leadership: LeaderID?) {
    self.comparer.withLock { $0.leadership = $0.isClosed ? nil : leadership }
    self.startComparing()
  }

  /// Ends the task for good.
  func stopComparing() {
    let task: Task<Void, Never>? = self.comparer.withLock { comparer in
      comparer.isClosed = true
      comparer.leadership = nil
      return comparer.task
    }
    task?.cancel()
  }

  /// The leadership for the next digest; after `nil`, the task counts as ended.
  private func nextComparison() -> LeaderID? {
    self.comparer.withLock { comparer in
      guard comparer.leadership == nil || self.node.stateCheck?.isDue != true else {
        return comparer.leadership
      }
      comparer.task = nil
      return nil
    }
  }

  /// Logs a request and then the digest for it, if this node leads and commands have been applied since the last one.
  func logDigest() async {
    guard let check = self.node.stateCheck, check.isDue,
      let leadership = self.comparer.withLock({ $0.leadership }),
      await self.log(.request, as: leadership), let digest = await check.digestOfLastRequest()
    else { return }
    _ = await self.log(.digest(digest), as: leadership)
  }

  /// Appends an entry, and returns whether it was applied.
  private func log(_ entry: ComparisonEntry, as leadership: LeaderID) async -> Bool {
    do throws(WriteError) {
      guard try await self.node.allowEnvelopes(as: leadership).isEmpty else { return false }
      try await self.node.append(
        ForwardedBatch([WriteEnvelope(.comparison(entry))], as: leadership).entries)
      return true
    } catch {
      return false
    }
  }
}

/// The state of the task that logs digests.
struct Comparer {
  var task: Task<Void, Never>?
  /// `nil` unless the node leads.
  var leadership: LeaderID?
  var isClosed: Bool = false
}
