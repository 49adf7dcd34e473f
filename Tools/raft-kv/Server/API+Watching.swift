import Raft
import RaftConcurrency
import RaftHTTPTransport

/// Watches. Changes are committed, so any server may deliver those that it has. But only a server
/// that was current a moment ago may say that there are none, or keep a client waiting.
extension API {
  /// After a change that does not concern a watcher, it looks again after this time, so that many
  /// watchers do not cost each write much.
  private static let watchPause: Duration = .milliseconds(10)

  /// Returns the changes after a revision, as soon as there are some, or none after the wait.
  func watch(_ request: WatchRequest) async throws(WatchError) -> ChangeHistory.Page {
    let clock = SystemClock()
    let end = clock.now() + request.wait
    let interval = self.node.configuration.electionTimeoutMin
    var revision = request.revision
    if revision.map({ $0 > self.appliedIndex }) ?? true {
      try await self.becomeCurrent(retryingUntil: end)
    }
    while true {
      // Read first, so that no later change is slept over.
      let applied = self.node.metrics.applied
      let page = try await self.changes(under: request.prefix, since: revision)
      guard let since = revision, page.changes.isEmpty else { return page }
      revision = page.revision
      guard let confirmed = self.currentAt.withLock({ $0 }), clock.now() - confirmed < interval
      else {
        try await self.becomeCurrent(retryingUntil: end)
        continue
      }
      let rest = end - clock.now()
      guard rest > .zero else { return page }
      if page.revision > since { await clock.sleep(for: min(Self.watchPause, rest)) }
      do throws(WaitError) {
        try await self.node.wait(
          for: .applied(atLeast: applied.nextIndex), within: min(rest, interval))
      } catch {
        guard case .timedOut = error else { throw .unavailable("\(error)") }
      }
    }
  }

  /// An index that the map has applied; the map may be further.
  var appliedIndex: UInt64 { self.node.metrics.applied?.index.rawValue ?? 0 }

  private func changes(
    under prefix: Key, since revision: UInt64?
  ) async throws(WatchError) -> ChangeHistory.Page {
    let applied = self.appliedIndex
    let result: Result<ChangeHistory.Page, WatchError>
    do throws(ReadError) {
      result = try await self.node.inspect { replica in
        guard let history = replica.map?.history else {
          return .failure(.unavailable("\(Self.mapInDatabase)"))
        }
        let present = max(applied, history.revision)
        let since = revision ?? present
        // A revision that a current server has not reached belongs to another history.
        guard since <= present,
          let page = history.page(under: prefix, since: since, applied: applied)
        else { return .failure(.tooFarBehind) }
        return .success(page)
      }
    } catch {
      throw .unavailable("\(error)")
    }
    return try result.get()
  }

  /// Waits until this server has applied all that was committed before the call.
  ///
  /// It retries for as long as an election takes, but not after `end`.
  private func becomeCurrent(retryingUntil end: Instant) async throws(WatchError) {
    let (clock, configuration) = (SystemClock(), self.node.configuration)
    let deadline = min(end, clock.now() + configuration.electionTimeoutMax * 2)
    while true {
      guard self.node.metrics.removedAt == nil else {
        throw .unavailable("server \(self.node.id) was removed from the cluster")
      }
      do {
        try await self.catchUp()
        let now = clock.now()
        return self.currentAt.withLock { $0 = now }
      } catch {
        guard clock.now() < deadline, !Task.isCancelled, self.node.metrics.failure == nil,
          configuration.role == .replica
        else {
          let reason = (error as? FollowerReadError)?.message ?? "\(error)"
          throw .unavailable("server \(self.node.id) cannot confirm that it is current: \(reason)")
        }
      }
      await clock.sleep(for: configuration.heartbeatInterval)
    }
  }

  private func catchUp() async throws {
    do throws(ReadError) {
      try await self.node.read(.linearizable) { _ in }
    } catch {
      // A leader of the first release gives the barrier only at its API.
      guard case .notLeader = error, await self.node.hasLeaderContact else { throw error }
      try await self.node.wait(
        for: .applied(atLeast: self.leadersLinearizer().barrier.index),
        within: self.node.configuration.readTimeout)
    }
  }
}
