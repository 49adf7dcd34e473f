import RaftCollections
import RaftEngine

extension World {
  private var machineDelay: Int64 {
    self.phase == .chaos ? self.plan.machineDelay : min(milliseconds, self.plan.machineDelay)
  }

  func apply(through logID: LogID, on node: SimulatedNode) throws(Finding) {
    let first = node.machine.handedOver.nextIndex
    guard let entries = node.disk.readable.log.entries(from: first, through: logID.index),
      entries.last?.logID == logID
    else {
      throw Finding(.soundCommands, "applies what it has not: \(first)...\(logID) \(node.summary)")
    }
    node.machine.handedOver = logID
    self.enqueue(.apply(ArraySlice(Array(entries))), to: node)
  }

  func enqueue(_ work: RegisterMachine.Work, to node: SimulatedNode) {
    node.machine.queue.append(work)
    self.startMachine(node)
  }

  private func startMachine(_ node: SimulatedNode) {
    guard !node.isMachineBusy, !node.machine.queue.isEmpty else { return }
    node.isMachineBusy = true
    let delay = self.random.duration(upTo: self.machineDelay)
    self.eventQueue.add(.machine(node.id, run: node.run), at: self.now + delay)
  }

  func work(_ node: SimulatedNode) throws(Finding) {
    node.isMachineBusy = false
    let work = node.machine.queue.removeFirst()
    self.startMachine(node)
    switch work {
    case .apply(let entries):
      for entry in entries { try self.apply(entry, on: node) }
      self.respondToReads(of: node)
      if let last = entries.last {
        try self.step(
          node, .applied(through: last.logID, byteCount: entries.count * SimulatedEntry.byteCount))
      }
    case .install(let meta):
      guard let index = node.received.firstIndex(where: { $0.meta == meta }) else {
        throw Finding(.soundCommands, "installs a snapshot that it has not: \(meta)")
      }
      try self.checkers?.witnessSafety.takesOver(meta, node: node.id)
      self.coverage.snapshotInstalls += 1
      node.machine.state = node.received[index].state
      node.received.removeFirst(index + 1)
      try self.checkState(of: node, after: meta.lastLogID.index)
      self.respondToReads(of: node)
      try self.step(node, .snapshotInstalled(through: meta.lastLogID))
    case .build:
      try self.build(on: node)
    }
  }

  private func apply(_ entry: SimulatedEntry, on node: SimulatedNode) throws(Finding) {
    try self.checkers?.stateMachineSafety.applies(
      entry, after: node.machine.state.applied, node: node.id, self.history)
    try self.checkers?.witnessSafety.applies(entry, node: node.id)
    let outcome = node.machine.state.apply(
      entry, entry.kind == .command ? self.calls[Int(entry.payload)] : nil)
    if entry.membership >= 0 {
      node.machine.state.membership = LoggedMembership(
        logID: entry.logID, membership: self.memberships[Int(entry.membership)])
    }
    try self.checkState(of: node, after: entry.index)
    guard let first = node.waitingWrites.first, first.index <= entry.index else { return }
    guard let index = node.waitingWrites.firstIndex(where: { $0.index == entry.index }) else {
      return
    }
    let call = node.waitingWrites.remove(at: index).call
    try self.checkers?.clientOracle.acknowledged(self.calls[call], as: entry, node: node.id)
    self.acknowledged = max(self.acknowledged ?? entry.index, entry.index)
    self.respond(call, outcome)
  }

  /// A witness has no state that could be compared.
  private func checkState(of node: SimulatedNode, after index: LogIndex) throws(Finding) {
    guard self.plan.role(of: node.id) == .replica else { return }
    try self.checkers?.stateMachineSafety.applied(
      through: index, digest: node.machine.state.digest, node: node.id)
  }

  // MARK: Snapshots

  private func build(on node: SimulatedNode) throws(Finding) {
    let state = node.machine.state
    guard let applied = state.applied, !self.snapshotFails() else {
      return try self.step(node, .snapshotBuildFailed)
    }
    self.coverage.snapshotsBuilt += 1
    var meta = SnapshotMeta(lastLogID: applied, membership: state.membership)
    if self.plan.role(of: node.id) == .witness { meta.form = .withheld }
    guard let chain = self.history.entry(at: applied.index)?.chain else {
      throw Finding(.stateMachineSafety, "a snapshot of \(applied), which is not committed")
    }
    self.keep(SimulatedSnapshot(meta: meta, state: state, chain: chain), on: node)
    try self.step(node, .snapshotBuilt(meta))
  }

  /// One snapshot in ten comes to nothing.
  private func snapshotFails() -> Bool {
    self.plan.script == nil && self.random.happens(perMille: 100)
  }

  private func keep(_ snapshot: SimulatedSnapshot, on node: SimulatedNode) {
    let newest = node.disk.snapshot?.meta.lastLogID
    if snapshot.meta.lastLogID.index >= newest.nextIndex { node.disk.snapshot = snapshot }
  }

  func receiveSnapshot(_ requestID: RequestID, on node: SimulatedNode) throws(Finding) {
    guard case .snapshot(_, _, let vote, let snapshot, _) = node.pendingRequest(requestID) else {
      return
    }
    // Like a message, a stored snapshot outlasts a power failure, so its vote must too.
    try self.checkers?.voteSafety.sentMessage(node.id, under: vote, durable: node.disk.durable.vote)
    let delay = self.random.duration(upTo: 10 * self.network.conditions.delay)
    self.eventQueue.add(
      .snapshotReceived(node.id, run: node.run, snapshot, requestID), at: self.now + delay)
  }

  func received(
    _ snapshot: SimulatedSnapshot, _ requestID: RequestID, on node: SimulatedNode
  ) throws(Finding) {
    if self.snapshotFails() {
      if case .snapshot(let peer, let run, _, _, let sent) = node.responded(requestID) {
        self.reportFailure(to: peer, run: run, sent, .always)
      }
      return try self.step(node, .snapshotReceptionFailed(requestID))
    }
    node.received.append(snapshot)
    self.keep(snapshot, on: node)
    try self.step(node, .snapshotReceived(snapshot.meta, requestID))
  }
}
