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
    (self.passes, self.description) = (failure == nil, failure ?? "ok")
  }
}

extension RaftServer {
  /// A server that is further behind the leader is not ready.
  private static var lagMax: Int { 10_000 }

  /// Fails if the node has stopped by itself, so that only a restart helps.
  ///
  /// It passes without a leader or a majority, which a restart would not bring back.
  public var liveness: ProbeResult {
    ProbeResult(failure: self.node.metrics.failure.flatMap { $0 == .shutdown ? nil : "\($0)" })
  }

  /// Passes if clients should be sent here: the server is a member with contact to a leader, is at
  /// most 10,000 entries behind, and is not shutting down.
  public var readiness: ProbeResult {
    get async { ProbeResult(failure: await self.reasonAgainstClients()) }
  }

  /// Waits until ``readiness`` passes.
  ///
  /// - Throws: `ClusterError` with the reason why the server is not ready.
  public func waitUntilReady(within limit: Duration = .seconds(60)) async throws(ClusterError) {
    let deadline = self.node.clock.now() + limit
    while let reason = await self.reasonAgainstClients() {
      guard self.node.clock.now() < deadline, !Task.isCancelled,
        self.lifecycle.stopping.current == nil
      else { throw ClusterError(.unavailable, reason) }
      await self.node.clock.sleep(for: .milliseconds(10))
    }
  }

  private func reasonAgainstClients() async -> String? {
    let standing = await self.node.standing
    let metrics = standing.metrics
    if let failure = metrics.failure { return "\(failure)" }
    if self.lifecycle.stopping.current != nil { return "the server is shutting down" }
    if let pause = metrics.pause { return "\(pause)" }
    guard let identity = self.node.identity else { return "the server is starting" }
    guard let membership = metrics.effectiveMembership.membership, metrics.removedAt == nil,
      let member = membership.member(metrics.id),
      membership.names(identity.incarnation, as: metrics.id)
    else { return self.formation?.obstacle ?? "the server is not a member of a cluster" }
    guard standing.hasLeaderContact else {
      return self.formation?.obstacle ?? "the server has no contact with a leader"
    }
    let lag = metrics.applied.nextIndex.distance(to: metrics.clusterCommitted.nextIndex)
    let isJoining = member.isPromotedWhenCaughtUp && !membership.isVoter(metrics.id)
    guard metrics.applied != nil, lag <= Self.lagMax, !isJoining else {
      return "the server is catching up"
    }
    if case .stalled? = metrics.storageTrouble { return "the server's disk has stalled" }
    return nil
  }
}
