import RaftCluster

/// Counts the calls of clients that a server is handling, and limits them.
///
/// Each may hold a connection, and the members need some of the port's, too. The requests of a group that is slow or has
/// no majority pile up. So a group takes at most two thirds of what the others leave, as it does of a host's memory.
struct CallCounts {
  /// How many calls wait for events.
  private(set) var pollCount: Int = 0
  /// How many other calls there are, in all and for each group.
  private var requestCount: Int = 0
  private var groupCounts: [String: Int] = [:]

  /// Counts a call until ``end(_:)``, or throws `overloaded` if there is no room for it.
  ///
  /// - Parameter connectionsMax: The limit of the port; `nil` if the transport has none.
  mutating func begin(_ call: ClientRequest, connectionsMax: Int?) throws(ClusterError) {
    if let connectionsMax, let obstacle = self.obstacle(to: call, connectionsMax: connectionsMax) {
      throw ClusterError(
        .overloaded, "\(obstacle) are waiting: raise ServerOptions.transport.connectionsMax")
    }
    self.add(1, for: call)
  }

  mutating func end(_ call: ClientRequest) { self.add(-1, for: call) }

  /// Describes the calls that leave no room for this one; `nil` if there is room.
  private func obstacle(to call: ClientRequest, connectionsMax: Int) -> String? {
    if case .events = call.action {
      let pollsMax: Int = max(connectionsMax / 2, 1)
      return self.pollCount < pollsMax ? nil : "\(pollsMax) subscriptions of clients"
    }
    let requestsMax: Int = max(connectionsMax / 4, 1)
    let freeCount: Int = requestsMax - self.requestCount
    guard freeCount > 0 else { return "\(requestsMax) requests of clients" }
    guard let group = call.target.group, let ownCount = self.groupCounts[group] else { return nil }
    return ownCount < 2 * (freeCount - 1) ? nil : "\(ownCount) requests of clients for this group"
  }

  private mutating func add(_ change: Int, for call: ClientRequest) {
    if case .events = call.action {
      self.pollCount += change
      return
    }
    self.requestCount += change
    guard let group = call.target.group else { return }
    let count: Int = self.groupCounts[group, default: 0] + change
    self.groupCounts[group] = count == 0 ? nil : count
  }
}
