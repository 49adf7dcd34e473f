import RaftCollections
import RaftEngine

/// One thing that an exhaustive search lets happen at a node.
enum Move: Hashable {
  case receive(Packet)
  case action(Exploration.Action)
  /// So many of the oldest writes become durable.
  case sync(Int)
  /// The state machine does its next job.
  case work
}

/// Steps that a search chooses, instead of the event queue and the seed.
extension World {
  /// What the checkers remember of the whole cluster.
  struct Record: Hashable {
    let history: CommittedHistory, calls: [ClientCall], clients: ClientOracle
    let elections: ElectionSafety, campaigns: CampaignValidity
    let logs: LogMatching, machines: StateMachineSafety
  }

  var record: Record {
    get {
      Record(
        history: self.history, calls: self.calls, clients: self.checkers!.clientOracle,
        elections: self.checkers!.electionSafety, campaigns: self.checkers!.campaignValidity,
        logs: self.checkers!.logMatching, machines: self.checkers!.stateMachineSafety)
    }
    set(new) {
      (self.history, self.calls, self.checkers!.clientOracle) = (
        new.history, new.calls, new.clients
      )
      (self.checkers!.electionSafety, self.checkers!.campaignValidity) = (
        new.elections, new.campaigns
      )
      (self.checkers!.logMatching, self.checkers!.stateMachineSafety) = (new.logs, new.machines)
    }
  }

  /// Makes the move with this number; ``settle(_:in:)`` completes it.
  func make(_ move: Move, number: Int32, on node: SimulatedNode) throws(Finding) {
    // Running counters would make states differ by the path that led to them.
    (self.random, self.clientEvents) = (Random(seed: 1), 0)
    (self.requestIDs, self.ownPayloads) = (UInt64(number) << 8, UInt64(node.run) << 48)
    while node.pendingRequest(RequestID(self.requestIDs + 1)) != nil {
      // Copies of a request would pile up without bound, so each waits for the previous response.
      if case .receive = move { return }
      self.requestIDs += 1
    }
    switch move {
    case .receive(let packet): try self.deliver(packet, to: node)
    case .action(let action): try self.perform(action, on: node)
    case .sync(let count): try self.sync(count, on: node)
    case .work: try self.work(node)
    }
  }

  /// Runs the node's disk and machine unless they are slow, and returns all that it has sent.
  func settle(_ node: SimulatedNode, in exploration: Exploration) throws(Finding) -> [Packet] {
    var sent: [Packet] = []
    while true {
      if let (_, event) = self.eventQueue.next() {
        switch event {
        case .delivered(var packet):
          packet.number = 0
          sent.append(packet)
        case .sized, .snapshotReceived: try self.handle(event)
        default: break
        }
      } else if node.disk.pendingCount > 0, !exploration.slowDisks.contains(node.id) {
        try self.sync(node.disk.pendingCount, on: node)
      } else if !node.machine.queue.isEmpty, !exploration.slowMachines.contains(node.id) {
        try self.work(node)
      } else {
        return sent
      }
    }
  }

  private func sync(_ count: Int, on node: SimulatedNode) throws(Finding) {
    if let io = node.disk.flush(count) { try self.step(node, .flushed(io)) }
  }

  private func perform(_ action: Exploration.Action, on node: SimulatedNode) throws(Finding) {
    switch action {
    case .campaign: try self.step(node, .electionRequested)
    case .snapshot: try self.step(node, .snapshotRequested)
    case .crash, .wipe:
      self.losePower(node, .noWrite)
      if action == .wipe {
        node.loseDisk(for: Incarnation(node.incarnation.rawValue + UInt64(self.nodes.count)))
        self.checkers!.voteSafety.lostDisk(node.id)
      }
      try self.start(node)
    case _ where !node.leads: break
    case .heartbeat: try self.step(node, .heartbeatRequested)
    case .change(let change): try self.requestChange(change, of: node, retaining: true)
    case .transfer(let target):
      try self.step(
        node, .transferWanted(to: target, within: nil, self.register(.handover, on: node)))
    case .timeout:
      node.clock.jump(by: 60_000 * milliseconds)
      try self.step(node, .elapsed)
    case .write:
      node.openBatch = [self.begin(.write, of: 0, value: UInt64(self.calls.count), at: node.id)]
      try self.step(
        node, .proposed(count: 1, byteCount: SimulatedEntry.byteCount, timestamp: .epoch))
    case .read:
      // It must see all that is committed, which includes all that is acknowledged.
      try self.read(
        self.begin(.read, of: 0, value: 0, at: node.id),
        ReadOptions(ageMax: nil, requestsQuorum: true, timeout: 1000 * milliseconds),
        floor: self.history.last?.index, on: node)
    }
  }
}
