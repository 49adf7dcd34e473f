import Raft
public import RaftCluster
import RaftConcurrency

/// The result of a liveness or readiness probe.
public struct ProbeResult: Hashable, Sendable, Codable, CustomStringConvertible {
  /// Whether the server passes the probe.
  public let passes: Bool
  /// `ok`, or why the server fails the probe.
  public let description: String

  /// 200 or 503.
  public var httpStatus: Int { self.passes ? 200 : 503 }

  init(failure: String?) {
    self.passes = failure == nil
    self.description = failure ?? "ok"
  }
}

extension RaftServer {
  /// Fails if the node has stopped by itself, so that only a restart helps.
  ///
  /// It passes without a leader or a majority, which a restart would not bring back.
  public var liveness: ProbeResult {
    ProbeResult(failure: self.node.metrics.failure.flatMap { $0 == .shutdown ? nil : "\($0)" })
  }

  /// Passes if the server can serve requests, and counts towards its cluster's redundancy.
  ///
  /// All of these must hold:
  ///
  /// - The server is a member, has contact with a leader, and is not shutting down.
  /// - It is a voter, unless it is a permanent learner.
  /// - It has applied everything that was committed when the leader first reached it, and lags by
  ///   at most five seconds.
  /// - A database that is in use has this build's migrations.
  @concurrent public var readiness: ProbeResult {
    get async {
      if let host { return await host.readiness }
      return ProbeResult(failure: await self.notReadyReason())
    }
  }

  /// Returns why the server's own replica is not ready; `nil` if it is.
  private func notReadyReason() async -> String? {
    await self.replica.notReadyReason() ?? self.replica.migrator?.schema.obstacle
  }

  /// Waits until ``readiness`` passes.
  ///
  /// - Throws: `ClusterError` with the reason why the server is not ready.
  public func waitUntilReady(within limit: Duration = .seconds(60)) async throws(ClusterError) {
    let deadline = self.node.clock.deadline(in: limit)
    while let reason = await self.notReadyReason() {
      guard self.replica.stopping.current == nil, await deadline.pause(for: .milliseconds(10))
      else { throw ClusterError(.unavailable, reason) }
    }
  }

  /// Waits until the node has started, and is no longer suspected of running on copied or old data.
  func waitWhileHeld() async {
    guard (try? await self.node.isInitialized) != nil else { return }
    _ = await self.node.watch(\.isHeld).contains(false)
    _ = await self.node.watch(\.isUnconfirmed).contains(false)
  }
}
