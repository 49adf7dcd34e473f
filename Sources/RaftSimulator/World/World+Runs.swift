import RaftCollections
import RaftEngine

/// Bootstraps, crashes and restarts nodes.
extension World {
  /// One node founds the cluster, or several do so with the same membership.
  func found() throws(Finding) {
    let founders = self.random.happens(perMille: 300) ? self.plan.voterCount : 1
    for node in self.nodes.prefix(founders) {
      try self.found(by: node)
    }
    // A founder may lose power between its first writes.
    guard self.plan.script == nil, self.random.happens(perMille: 200) else { return }
    self.losePower(self.nodes[0], .someWrites)
    try self.start(self.nodes[0])
  }

  func found(by node: SimulatedNode) throws(Finding) {
    let members = self.nodes.prefix(self.plan.voterCount).map { self.plan.member($0.id) }
    let terms = Membership.Terms(
      cluster: ClusterID(high: 1, low: self.scenario.seed), leadershipRule: self.plan.rule)
    guard let membership = try? Membership(voters: members, terms: terms) else {
      throw Finding(.soundCommands, "no membership of \(members)")
    }
    try self.step(
      node,
      .bootstrapRequested(membership, timestamp: .epoch, self.register(.bootstrap, on: node)))
  }

  func register(_ request: SimulatedNode.PendingRequest, on node: SimulatedNode) -> RequestID {
    self.requestIDs += 1
    let register = RequestID(self.requestIDs)
    node.ask(request, register)
    return register
  }

  /// The node loses power; it starts again after a while.
  func crash(_ node: SimulatedNode, restAtMost rest: Int64 = 800 * milliseconds) {
    guard node.isUp else { return }
    self.losePower(node, .someWrites)
    self.endConnections(of: node)
    self.eventQueue.add(.started(node.id), at: self.now + self.random.duration(upTo: rest))
  }

  /// What of the writes that are not known to be durable survives a loss of power.
  enum Survivors {
    /// A random number of the oldest.
    case someWrites
    case noWrite
    case allWrites
  }

  /// The node loses power.
  func losePower(_ node: SimulatedNode, _ survivors: Survivors) {
    self.coverage.crashes += 1
    if node.cachedStatus.isLeader, !node.waitingWrites.isEmpty {
      self.coverage.deposedWithPendingWrites += 1
    }
    for request in node.openRequests {
      switch request {
      case .append(let peer, let run, let sent):
        self.reportFailure(to: peer, run: run, sent, .sometimes)
      case .snapshot(let peer, let run, _, _, let sent):
        self.reportFailure(to: peer, run: run, sent, .always)
      case .read(let call, _):
        self.respond(call, .unknown)
      default: break
      }
    }
    for write in node.waitingWrites { self.respond(write.call, .unknown) }
    for read in node.waitingReads { self.respond(read.call, .unknown) }
    let pending = node.disk.pendingCount
    let loss =
      switch survivors {
      case .someWrites:
        node.losePower(
          keeping: self.random.number(in: 0...pending), andEntries: self.random.below(4))
      case .noWrite: node.losePower(keeping: 0, andEntries: 0)
      case .allWrites: node.losePower(keeping: pending, andEntries: 0)
      }
    self.recorder?.flushed(node, loss: loss)
    if loss.entries > 0 { self.coverage.crashesWithLostTail += 1 }
    if loss.isTorn { self.coverage.tornTails += 1 }
    self.trace(.fault, node, "loses power, and with it \(loss.writes) writes", mark: .wentDown)
  }

  func start(_ node: SimulatedNode) throws(Finding) {
    guard !node.isUp else { return }
    node.isUp = true
    node.timer = nil
    node.pausedUntil = 0
    node.stalledUntil = 0
    var recovered = node.disk.recovered(self.memberships)
    recovered.incarnation = node.incarnation
    let clockBefore = node.clock.instant(at: self.now)
    node.clock = self.drawClock()
    var configuration = self.plan.configuration(of: node.id)
    if !self.plan.otherPromises.isEmpty {
      configuration.promise = self.random.pick(self.plan.otherPromises)
    }
    node.start(
      Engine(
        id: node.id, configuration: configuration,
        recovered: recovered, seed: self.random.next(), at: node.clock.instant(at: self.now)))
    self.trace(.fault, node, "starts: \(node.engine)", mark: .cameUp)
    node.observed = node.disk.snapshot?.meta.lastLogID.index
    self.recorder?.stepped(node, nil)
    try self.checkers?.started(node, clockBefore: clockBefore, at: self.now)
    try self.execute(node)
    try self.observe(node)
    self.setTimer(node)
    // Whoever founds a cluster tries until it is done.
    if self.history.last == nil, node.id == self.nodes[0].id, self.plan.script == nil {
      try self.found(by: node)
    }
  }
}
