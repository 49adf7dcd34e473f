import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import SensorFleetModel

/// The permanent tasks of a server.
extension FleetNode {
  private static let linkTimeout: Duration = .seconds(2)
  private static let requestInterval: Duration = .milliseconds(60)

  /// Runs all of them until the task is cancelled.
  func serve(_ logger: NodeLogger) async {
    await withTaskGroup { group in
      group.addTask { await self.maintainFleet() }
      group.addTask { await self.maintainMembers() }
      group.addTask { await self.runOwnershipRenewal(logger) }
      group.addTask { await self.keepTime(logger) }
      group.addTask { await self.proposePendingCommands() }
      group.addTask { await self.sendToPeers() }
    }
  }

  // MARK: Ownership

  /// Registers this server, and renews its ownership at intervals.
  private func runOwnershipRenewal(_ logger: NodeLogger) async {
    var reported = ""
    var wasFull = false
    var fault = ""
    while !Task.isCancelled {
      if await self.departIfRemoved() { return }
      if self.host.isFull != wasFull {
        wasFull.toggle()
        logger.log(
          wasFull ? .error : .notice, wasFull ? "disk is full" : "disk has room again",
          ["directory": self.data])
      }
      let present = self.host.store.tally.withLock { $0.fault }
      if present != fault, !present.isEmpty {
        logger.log(.error, "merging old readings failed", ["reason": present])
      }
      fault = present
      do throws(LeaderError) {
        try await self.makeReachable()
        try await self.yieldIfFull()
        try await self.makeKnown(logger)
        if self.hasComparedClocks.current == nil { await self.learnTime() }
        try await self.renewOwnership()
        self.noteFleet()
        reported = ""
      } catch {
        if !Task.isCancelled, self.node.metrics.failure == nil, reported != error.description {
          logger.log(.warning, "renewing ownership failed", ["reason": error])
        }
        reported = error.description
      }
      try? await ContinuousClock().sleep(for: Self.renewalInterval)
    }
  }

  /// Writes the start of this process to the log, unless it is there.
  private func makeKnown(_ logger: NodeLogger) async throws(LeaderError) {
    let (configuration, starts) = self.host.state.withLock { ($0.configuration, $0.starts) }
    let known = configuration.server(self.id)
    if known == nil, starts != nil { return try await self.part() }
    if let known, known.store != self.identity.store { try await self.replace(known) }
    if let known, known.starts == starts, known.isServing { return }
    if known?.address != self.apiAddress || known?.zone != self.zone || starts == nil {
      let receipt = try await self.propose(
        .register(
          self.id, zone: self.zone, address: self.apiAddress, store: self.identity.store))
      if let rejection = receipt.rejection { throw LeaderError("command rejected: \(rejection)") }
    }
    let receipt = try await self.propose(.started(self.id, store: self.identity.store))
    if let rejection = receipt.rejection { throw LeaderError("command rejected: \(rejection)") }
    guard let starts = receipt.starts else { throw LeaderError("the response lacks starts") }
    self.host.started(starts)
    logger.log(.notice, starts == 1 ? "in service" : "in service again", ["start": starts])
  }

  /// Hands all shards to other servers while the disk has no room for readings.
  ///
  /// If this server alone has all readings of a shard, it goes on serving queries, and takes no
  /// readings.
  ///
  /// - Throws: ``LeaderError`` while the server has no part in the fleet because of that.
  private func yieldIfFull() async throws(LeaderError) {
    self.host.lookForRoom()
    guard self.host.isFull else { return }
    let (configuration, starts) = self.host.state.withLock { ($0.configuration, $0.starts) }
    let isNeeded = configuration.shards.contains { $0.inSync == [self.id] }
    guard !isNeeded, let known = configuration.server(self.id),
      configuration.servers.contains(where: { $0.id != self.id && $0.isServing })
    else { return }
    if known.isServing, known.starts == starts {
      _ = try await self.propose(.lost(self.id, starts: known.starts))
    }
    // It owns nothing, but learns this way which readings may go to make room.
    try await self.renewOwnership()
    throw LeaderError("other servers have the shards of this one until its disk has room")
  }

  /// Has the log forget what this server held in a former directory, so that others fill it anew.
  ///
  /// The log rejects that if nobody else has all readings of a shard.
  private func replace(_ former: FleetServer) async throws(LeaderError) {
    // The process with the former directory may still run, as long as the leader has contact with
    // it.
    guard former.state == .failed || former.state == .joining else {
      throw LeaderError("new directory: waiting until the server with the former one is lost")
    }
    let receipt = try await self.propose(.leave(self.id))
    if let rejection = receipt.rejection { throw LeaderError("new directory: \(rejection)") }
  }

  /// Stores the name of the fleet in the directory, as soon as it is known.
  private func noteFleet() {
    let name = self.host.configuration.name
    guard !name.isEmpty, self.isFleetNoted.withLock({ !$0 }) else { return }
    var identity = self.identity
    identity.fleet = name
    // If the directory cannot be written, the store reports it.
    guard identity == self.identity || (try? identity.write(to: self.data)) != nil else { return }
    self.isFleetNoted.withLock { $0 = true }
  }

  // MARK: Requests to the log

  private func proposePendingCommands() async {
    while !Task.isCancelled {
      for request in self.host.pendingCommands() {
        // The log shows the result; a command that is still needed is proposed again.
        _ = try? await self.propose(request)
      }
      self.host.endWaiting(olderThan: FleetHost.ingestTimeout)
      self.host.wakeAllSenders()
      try? await ContinuousClock().sleep(for: Self.requestInterval)
    }
  }

  // MARK: Records to the other replicas

  private func sendToPeers() async {
    await withDiscardingTaskGroup { group in
      for await peer in self.host.peers {
        group.addTask { await self.send(to: peer) }
      }
    }
  }

  /// Sends a server the records that it lacks, one message at a time.
  private func send(to peer: ServerID) async {
    for await _ in self.host.wakeups(for: peer) {
      while !Task.isCancelled, let address = self.address(of: peer),
        let message = await self.host.message(for: peer)
      {
        guard await self.send(message, to: peer, at: address) else { break }
      }
    }
  }

  private func send(
    _ message: ReplicationMessage, to peer: ServerID, at address: SocketAddress
  ) async -> Bool {
    guard let isFormer = await self.isFormer(peer),
      let body = isFormer ? try? message.formerBytes() : message.bytes
    else { return false }
    let version = isFormer ? "" : "?version=\(Self.messageVersion)"
    let request = HTTPRequest(.post, "/replicate" + version, body: body)
    guard
      let response = try? await self.http.send(request, to: address, within: Self.linkTimeout),
      response.status == .ok, let reply = try? ReplicationResponse(response.body)
    else { return false }
    return self.host.take(reply, to: message, from: peer)
  }
}
