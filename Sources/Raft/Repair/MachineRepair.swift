import RaftConcurrency

/// The store of a durable machine that repairs its own files with the help of other replicas.
package protocol RepairableState: Sendable {
  /// Called before the machine is opened, unless repairs are off.
  func allowRepairs(with peers: RepairPeers)

  /// Responds to the request of another replica; `nil` if this one cannot help.
  func respond(toRepair request: [UInt8]) async -> [UInt8]?
}

/// The other replicas of a ``RepairableState``.
package struct RepairPeers: Sendable {
  /// Sends a request to all of them once; it needs neither a leader nor the machine's thread.
  package let ask: @Sendable ([UInt8]) async -> [(peer: NodeID, response: [UInt8])]
  /// Logs and counts a repair.
  package let didRepair: @Sendable (_ what: String, _ peer: NodeID, _ byteCount: Int) -> Void
  /// Whether there is any other replica.
  package var exist: @Sendable () async -> Bool = { true }
  /// Whether to keep waiting although none responds.
  package var areAwaited: @Sendable () async -> Bool = { false }
  /// Shows in the log and the status what waits for them; `nil` when that has ended.
  package var noteWait: @Sendable (String?) -> Void = { _ in }

  package init(
    ask: @escaping @Sendable ([UInt8]) async -> [(peer: NodeID, response: [UInt8])],
    didRepair: @escaping @Sendable (String, NodeID, Int) -> Void
  ) {
    (self.ask, self.didRepair) = (ask, didRepair)
  }
}

extension Repairer {
  var machineState: (any RepairableState)? {
    self.core.worker.durability?.store as? any RepairableState
  }

  private func askAll(_ request: [UInt8]) async -> [(peer: NodeID, response: [UInt8])] {
    await withTaskGroup(of: RepairResponse?.self) { group in
      for peer in await self.peers(in: self.runningMemberships) {
        group.addTask { try? await self.ask(peer, for: .state(request), within: .seconds(4)) }
      }
      var responses: [(peer: NodeID, response: [UInt8])] = []
      for await case let response? in group {
        if case .state(let bytes) = response.content { responses.append((response.node, bytes)) }
      }
      return responses
    }
  }

  /// A host shares its threads and starts its replica again instead; a virtual clock would stop.
  var mayBlockMachine: Bool {
    self.core.clock is SystemClock && self.core.hosting == nil
      && self.state.withLock { $0.isRunning } && self.stopping.current == nil
  }

  var machinePeers: RepairPeers {
    var peers = RepairPeers { [weak self] request in
      await self?.askAll(request) ?? []
    } didRepair: { [weak self] what, peer, byteCount in
      self?.didRepair(what, by: "fetched from node \(peer)", byteCount: byteCount)
    }
    peers.exist = { [weak self] in
      guard let self else { return true }
      return await !self.peers(in: self.runningMemberships).isEmpty
    }
    peers.noteWait = { [weak self] reason in
      guard let self, self.setObstacle(reason), let reason else { return }
      self.log(StorageError(.corrupted, reason))
    }
    peers.areAwaited = { [weak self] in
      guard let self, self.mayBlockMachine else { return false }
      return await !self.core.hasLeaderContact
    }
    return peers
  }
}
