import RaftConcurrency
import Synchronization

// Takes a replica that contradicts its log out of service, and gets it the state of one that does not.
extension EngineDriver {
  /// Reports a difference that the ``StateCheck`` has found, and starts to fetch another state.
  mutating func beginHealing(_ divergence: StateDivergence) {
    let group: String = self.isHosted ? " --group GROUP" : ""
    let text: String =
      "\(divergence). This replica fetches the state of another one. If none has it, return to the former "
      + "build, or accept this state with 'raftctl skip \(divergence.index) ADDR\(group)'"
    self.set(
      .diverged, to: ReplicaProblem(.diverged, text, evidence: .differs(after: divergence.index)))
    self.problems.divergence = divergence
    self.plan.recorder?.add(1, to: .stateDivergences)
    if self.core.events.isWatched { self.notify([.stateDiverged(divergence)]) }
    self.fetchOtherState()
  }

  /// Puts the replica into service again.
  mutating func endHealing(at index: LogIndex) {
    self.set(.diverged, to: nil)
    if self.core.events.isWatched { self.notify([.stateAgrees(self.core.id, at: index)]) }
  }

  /// Goes on with a difference that an earlier process has found, and returns whether it still exists.
  ///
  /// It does if the machine starts with that state. Otherwise the replay decides anew, perhaps with another build.
  ///
  /// - Parameter start: The last entry in the state with which the machine starts.
  mutating func resumeHealing(_ problem: ReplicaProblem, from start: LogID?) -> Bool {
    guard let check = self.core.worker.stateCheck, case .differs(let index)? = problem.evidence,
      index < start.nextIndex
    else { return false }
    check.resumeDivergence()
    self.fetchOtherState()
    return true
  }

  /// Starts the task that asks the peers until the replica no longer differs, unless that task exists.
  private mutating func fetchOtherState() {
    guard let repairer = self.core.repairer, let check = self.core.worker.stateCheck,
      !exchange(&self.problems.isHealing, with: true)
    else { return }
    self.spawn { [core] in
      var backoff = Backoff(from: .milliseconds(50), upTo: .seconds(4))
      while !Task.isCancelled {
        // A node that may be a copy sends no requests.
        if !core.board.latest.isHeld { await repairer.replaceState() }
        let continues: Bool? = await core.withDriver { driver in
          driver.problems.isHealing = check.isDiverged
          return driver.problems.isHealing
        }
        guard continues == true else { return }
        await core.clock.sleep(for: backoff.next())
      }
    }
  }
}

extension Repairer {
  /// Asks each peer once for a snapshot that is as new as the machine's state, and lets the worker take the first one.
  ///
  /// A peer supplies none while it has diverged, and none with a state whose digest it has yet to check.
  fileprivate func replaceState() async {
    let worker: MachineWorker = self.core.worker
    // A snapshot of the wrong state must not be stored after the right one.
    guard let reach = await self.reach(), worker.builds.load(ordering: .acquiring) == 0 else {
      return
    }
    let leader: NodeID? = self.core.board.latest.leader
    let peers: [RepairOptions.Peer] = await self.peers(in: self.runningMemberships)
    _ = try? await self.survey(
      peers.filter { $0.id == leader } + peers.filter { $0.id != leader },
      for: .snapshot(including: reach.lowerBound, offset: 0),
      within: self.core.configuration.snapshotPauseMax
    ) { (response, peer) throws(StorageError) in
      guard let (meta, piece) = response.snapshot, meta.lastLogID.index >= reach.lowerBound,
        let end = await self.reach()?.upperBound, meta.lastLogID.index <= end,
        let snapshot = try await self.receive(meta, beginningWith: piece, from: peer)
      else { return false }
      worker.add(.resume(snapshot))
      _ = try await self.core.withMachine {}
      self.core.log(
        .warning, "state is replaced", ["entry": meta.lastLogID.index, "peer": response.node])
      return true
    }
  }

  /// The indexes at which a snapshot can replace the state: from its own to the last committed one that the worker has.
  private func reach() async -> ClosedRange<LogIndex>? {
    let worker: MachineWorker = self.core.worker
    return try? await self.core.withMachine { () -> ClosedRange<LogIndex>? in
      let state: MachineWorker.WorkerState = worker.workerState
      guard worker.stateCheck?.isDiverged == true,
        let own = (state.position.persisted ?? state.position.applied)?.index,
        let end = [state.heldThrough, state.position.applied?.index].compactMap(\.self).max(),
        own <= end
      else { return nil }
      return own...end
    }
  }
}

extension RaftNode {
  /// Makes the node check its state against the digests in its log; call it before the node runs.
  ///
  /// - Parameters:
  ///   - onCommands: Called when a digest becomes due.
  ///   - logDigest: Logs a digest at once, if this node leads and one is due.
  package func checkState(
    onCommands: @escaping @Sendable () -> Void, logDigest: @escaping @Sendable () async -> Void
  ) {
    guard self.configuration.role == .replica, self.configuration.digestInterval > 0 else { return }
    let check = StateCheck(self.core, onCommands: onCommands, logDigest: logDigest)
    self.core.worker.stateCheck = check
    self.box.stateCheck = check
  }

  /// The check of this node's state; `nil` for a bare node, a witness, or if comparisons are turned off.
  package var stateCheck: StateCheck? { self.core.worker.stateCheck }

  /// Keeps the state although it contradicts the digest for this index, so that other replicas can take it.
  ///
  /// - Returns: `false` if this replica knows no such difference.
  package func acceptState(differingAfter index: LogIndex) async -> Bool {
    guard self.problems[.diverged]?.evidence == .differs(after: index) else { return false }
    self.core.log(.warning, "differing state is accepted", ["entry": index])
    self.core.worker.add(.resume(nil))
    try? await self.core.withMachine {}
    await self.core.withDriver { _ in }
    return true
  }
}
