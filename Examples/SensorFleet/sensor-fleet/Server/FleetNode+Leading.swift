import Raft
import RaftConcurrency
import SensorFleetModel

/// The duties of the log's leader: it notices lost servers, and proposes better primaries.
///
/// It only proposes commands; the committed log decides.
extension FleetNode {
  /// After how long without a message a server counts as lost.
  static let lostAfter: Duration = .milliseconds(1500)
  private static let lookInterval: Duration = .milliseconds(150)
  private static let balanceInterval: Duration = .seconds(2)

  /// Performs these duties whenever this server leads; returns when the node stops.
  func maintainFleet() async {
    await self.node.whileLeading { leadership in
      await self.maintainFleet(under: leadership)
    }
  }

  private func maintainFleet(under leadership: RaftNode<FleetMachine>.Leadership) async {
    // A new leader has had no contact with any server yet, so all get the full time.
    let start = SteadyClock.now
    self.lastContact.withLock { $0 = [:] }
    var balancedAt = start
    var responses = LastResponses()
    while !Task.isCancelled {
      try? await ContinuousClock().sleep(for: Self.lookInterval)
      let configuration = self.host.configuration
      let now = SteadyClock.now
      let received = self.lastContact.withLock { $0 }
      responses.note(self.node.metrics.replication, at: now)
      for server in configuration.servers where server.isServing && !self.isSelf(server) {
        // A server that does not get the log is of no use, even if it reaches this one.
        let last = min(received[server.id] ?? start, responses.times[server.id] ?? start)
        guard now - max(last, start) > Self.lostAfter else { continue }
        _ = try? await leadership.write(.lost(server.id, starts: server.starts))
      }
      if now - balancedAt > Self.balanceInterval, Self.isUnbalanced(configuration) {
        balancedAt = now
        _ = try? await leadership.write(.balance)
      }
    }
  }

  /// Whether this is the server as it runs here, and not with a directory that it has lost.
  private func isSelf(_ server: FleetServer) -> Bool {
    server.id == self.id && server.store == self.identity.store
  }

  /// When each member last responded to a message of the log, by this server's monotonic clock.
  private struct LastResponses {
    private(set) var times: [ServerID: Duration] = [:]
    private var newest: [ServerID: Timestamp] = [:]

    mutating func note(_ members: [Metrics.Replication], at now: Duration) {
      for member in members {
        let id = ServerID(member.id.rawValue)
        guard let responded = member.acknowledgedAt, responded != self.newest[id] else { continue }
        self.newest[id] = responded
        self.times[id] = now
      }
    }
  }

  /// Whether a shard should have another primary, while no shard is moving.
  private static func isUnbalanced(_ configuration: FleetConfiguration) -> Bool {
    guard configuration.shardsInMotion == 0 else { return false }
    return zip(configuration.shards, configuration.placement.servers).contains { shard, desired in
      guard let first = desired.first, let primary = shard.primary else { return false }
      return primary != first && shard.inSync.contains(first)
    }
  }
}
