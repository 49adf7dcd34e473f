import RaftCluster

/// Counts the client calls that a server is handling, and rejects those that exceed its limits.
///
/// Each call may occupy a connection, and the port must keep some connections for the cluster's own
/// members. Polls for events are therefore limited to half of the port's connections, and all other
/// requests to a quarter.
///
/// On a host, requests pile up for a group that is slow or has no majority. To leave room for other
/// groups, one group may use at most two thirds of the request slots that the others leave free.
struct CallCounts {
  private static let unsentBytesMax: Int = 128 << 20
  /// Shorter results are always sent, since the limit of connections bounds their total.
  private static let smallResultBytesMax: Int = 64 << 10

  /// The number of calls that are waiting for events.
  private(set) var pollCount: Int = 0
  /// The number of calls other than polls for events.
  private var requestCount: Int = 0
  /// The share of `requestCount` for each group that has a call in progress.
  private var groupCounts: [String: Int] = [:]

  /// Counts a call until ``end(_:)``, or throws `overloaded` if there is no room for it.
  ///
  /// - Parameter connectionsMax: The port's connection limit, or `nil` to admit every call.
  mutating func begin(_ call: ClientRequest, connectionsMax: Int?) throws(ClusterError) {
    if let connectionsMax, let obstacle = self.obstacle(to: call, connectionsMax: connectionsMax) {
      throw ClusterError(
        .overloaded, "\(obstacle) are waiting: raise ServerOptions.transport.connectionsMax",
        cause: .crowded)
    }
    self.add(1, for: call)
  }

  /// Stops counting a call that `begin` has admitted.
  mutating func end(_ call: ClientRequest) { self.add(-1, for: call) }

  /// Throws `overloaded` if a query's result would add too much to the bytes that wait to be sent.
  ///
  /// A client that does not read its results must not use up the server's memory. Large results are
  /// rejected first, so that the queries of other clients go on.
  static func checkRoom(forResultOf byteCount: Int, besideUnsent unsent: Int) throws(ClusterError) {
    guard byteCount > Self.smallResultBytesMax, unsent > Self.unsentBytesMax / 2,
      byteCount > (Self.unsentBytesMax - unsent) / 2
    else { return }
    throw ClusterError(
      .overloaded, "\(unsent >> 20) MiB of results wait for their clients to read them")
  }

  /// Describes the calls that leave no room for `call`, or returns `nil` if there is room.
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
