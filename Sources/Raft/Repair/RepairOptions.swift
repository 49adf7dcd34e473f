import RaftConcurrency

/// How a node reaches the peers that repair its corrupt data, and whom it tells.
package struct RepairOptions: Sendable {
  /// A server to ask; its node ID is unknown if only the configuration lists it.
  package typealias Peer = (address: String, id: NodeID?)

  let caller: any ServiceCaller
  let history: RepairHistory
  /// If it is off, the node still supplies its peers.
  package var isEnabled = true
  /// The servers to ask, from the other members that the stored data names.
  package var peers: @Sendable ([Member]) async -> [Peer] = { $0.map { ($0.address, $0.id) } }
  /// Called when a starting node begins to wait for a repair, and when that is done.
  package var onWaiting: @Sendable (Bool) -> Void = { _ in }
  /// Called if a running node has corruption that it cannot repair.
  package var onFailure: @Sendable (StorageError) -> Void = { _ in }

  package init(caller: any ServiceCaller, history: RepairHistory = RepairHistory()) {
    (self.caller, self.history) = (caller, history)
  }
}

/// Counts the repairs of all nodes of a server.
package final class RepairHistory: Sendable {
  package struct Totals: Sendable {
    package var count = 0
    /// The bytes that peers have supplied.
    package var byteCount = 0
    /// How many nodes wait for a repair.
    package var waitingCount = 0
    /// What was repaired last, and how.
    package var last: String?
  }

  let state = Guarded(Totals())

  package init() {}

  package var totals: Totals { self.state.withLock { $0 } }

  /// Counts a repair.
  package func note(_ what: String, by method: String, byteCount: Int = 0) {
    self.state.withLock { totals in
      totals.count += 1
      totals.byteCount += byteCount
      totals.last = "\(what), \(method)"
    }
  }
}

extension RaftNode {
  /// Lets the node repair corrupt data, and supply its peers; call it before the node runs.
  package func allowRepairs(_ options: RepairOptions) {
    let repairer = Repairer(self.core, options)
    self.core.worker.repairer.withLock { $0 = repairer }
  }

  /// What is corrupt, and why it is not repaired yet; `nil` unless the node waits for a repair.
  package var repairObstacle: String? { self.core.repairer?.state.withLock { $0.obstacle } }

  /// Whether the node cannot start before it is repaired.
  package var isRepairingAtStart: Bool { self.identity == nil && self.repairObstacle != nil }

  /// The same, as soon as the node has read its stores.
  ///
  /// Requests wait until the node has started, so a call with a time limit asks this first.
  package var mustRepairFirst: Bool {
    get async {
      guard self.identity == nil else { return false }
      await self.core.repairer?.startSettled.wait()
      return self.isRepairingAtStart
    }
  }

  /// Whether the node waits for a repair, and has found no leader.
  package var isRepairingWithoutLeader: Bool {
    self.core.repairer?.state.withLock { $0.rounds > 0 && $0.roundsWithLeader == 0 } ?? false
  }

  /// Handles the service call ``RepairRequest/call``, also while the node itself waits for a repair.
  package func respond(toRepair body: [UInt8]) async throws -> [UInt8]? {
    guard let repairer = self.core.repairer else {
      if let failure = self.metrics.failure { throw failure }
      return nil
    }
    let request: RepairRequest = try body.decoded()
    // An unsafe recovery has left the sender behind. It gives up, so that it can be rebuilt.
    if let own = repairer.cluster, own != request.cluster, request.cluster.admits(own) {
      return nil
    }
    return [UInt8](message: try await repairer.respond(to: request))
  }
}

extension RaftCore {
  /// `nil` for a node without a server, and after it has stopped.
  var repairer: Repairer? { self.worker.repairer.withLock { $0 } }

  /// Asks the node to stop, also while it waits for a repair.
  func requestStop(_ failure: NodeFailure) {
    self.post(.stop(failure))
    // A running node may first transfer its leadership, and read entries for that.
    guard let repairer, !repairer.state.withLock({ $0.isRunning }) else { return }
    repairer.stopping.fulfill(failure)
  }
}
