import Raft
import RaftCluster
import RaftConcurrency

// Chooses the server for each attempt, and rejects the requests for which no server has time.
extension ClientRouter {
  /// Returns the next server to try in this round, or `nil` if the round is over.
  func nextServer(for job: Job, after failures: [String: Failure.Cause], hasMetBusyServer: Bool)
    -> String?
  {
    // A local query goes where the writes go, so that it sees them.
    let prefersLeader =
      switch job {
      case .write, .read(.query(_, isLocal: true)): true
      case .read: false
      }
    let silent: Set<String> = self.servers.withLock { $0.silent }
    var doubtful: [String] = []
    defer { for address in doubtful { _ = self.greetAside(address) } }
    return self.route.withLock { route in
      route.leave(silent)
      let leader: String? = route.leader.flatMap { prefersLeader && failures[$0] == nil ? $0 : nil }
      if route.overload?.isOver(at: self.clock.now()) == true { route.overload = nil }
      guard let avoided = route.overload?.avoided else {
        return leader ?? route.addresses.first { failures[$0] == nil }
      }
      doubtful = avoided.filter { route.shouldProbe($0, at: self.clock.now()) }.sorted()
      let candidates: [String] =
        (leader.map { [$0] } ?? []) + route.addresses.filter { failures[$0] == nil }
      return route.overload?.server(
        among: candidates, spreads: job.spreads, hasMetBusyServer: hasMetBusyServer)
    }
  }

  /// Counts a request as waiting, or throws `overloaded` if it would wait too long.
  func enterGate(with request: inout Request, within limit: Duration) throws(ClusterError) {
    guard let gate = self.gates[request.job] else { return }
    do { try gate.enter(within: limit) } catch {
      self.route.withLock { $0.noteOverload(at: self.clock.now()) }
      throw error
    }
    request.gate = gate
  }

  /// Records whether a failed attempt has met an overload, or a server that should be avoided during one.
  ///
  /// - Throws: `overloaded` if the request had stopped counting as waiting, and the gate has no room for it now.
  func noteLoad(shownBy failure: Failure, at address: String, _ request: inout Request)
    throws(ClusterError)
  {
    guard failure.error.isBusy else {
      guard failure.error.cause != .slowQuery else { return }
      return self.route.withLock { _ = $0.overload?.avoided.insert(address) }
    }
    self.route.withLock { $0.noteOverload(at: self.clock.now()) }
    // A write that may have taken effect goes on, since only a retry can find that out.
    guard request.gate == nil, !request.window.isInDoubt else { return }
    try self.enterGate(with: &request, within: request.deadline.remaining)
  }
}

extension ClusterError {
  /// Whether a working server has rejected a request because too many came.
  var isBusy: Bool { self.cause == .busy || self.cause == .crowded }
}
