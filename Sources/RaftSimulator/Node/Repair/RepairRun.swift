import Raft

/// A run of nodes whose entries and snapshots become corrupt on all disks at once.
final class RepairRun: @unchecked Sendable {
  private let simulation: NodeRun
  private var stores: [NodeID: CorruptibleLogStore] = [:]
  private var isEnding = false

  private var world: NodeWorld { self.simulation.world }
  private var cluster: NodeCluster { self.simulation.cluster }
  private var disks: [CorruptibleDisk] { self.cluster.servers.compactMap(\.disk.content) }

  init(_ simulation: NodeRun) { self.simulation = simulation }

  func run() async {
    let simulation = self.simulation
    self.cluster.repairs = self
    let faults = NodeFaults(simulation) { fault, _ in
      // The lost disk might have the only intact copy.
      if fault == .wipe { return !self.disks.allSatisfy(\.isIntact) }
      guard self.cluster.leader != nil else {
        // Otherwise the cluster would hardly ever work.
        if self.world.happens(100) { self.corruptAll() }
        return self.world.happens(600)
      }
      if self.world.happens(500) { self.corruptAll() }
      return false
    }
    for server in self.cluster.servers { self.cluster.start(server) }
    guard await simulation.found() else { return }
    simulation.startClients()
    Task { await self.scrub() }
    simulation.enter("chaos")
    await faults.run()
    simulation.enter("healing")
    await faults.heal()
    guard await simulation.recover(), await self.converge() else { return }
    if self.world.scenario.seed.isMultiple(of: 4), await !self.loseAllCopies() { return }
    self.isEnding = true
    await simulation.shutDown()
  }

  private func converge() async -> Bool {
    self.simulation.enter("convergence")
    let isRepaired = await self.simulation.wait(for: "the repair of all disks") {
      // A node notices a failed purge only at its next write, and a removed one writes nothing.
      for server in self.cluster.running where self.stores[server.id]?.base.failure != nil {
        self.cluster.crash(server)
      }
      self.simulation.reviveAll()
      return self.disks.allSatisfy(\.isIntact)
        && self.cluster.servers.allSatisfy { $0.process?.node.repairObstacle == nil }
    }
    return isRepaired ? await self.simulation.converge() : false
  }

  // MARK: Nodes

  func logStore(over base: SimulatedLogStore, of server: NodeServer) -> (any LogStore)? {
    self.stores[server.id] = server.disk.content.map { CorruptibleLogStore(base, $0, of: server) }
    return self.stores[server.id]
  }

  /// Sets a node up like that of a server whose list of peers names all others.
  func allowRepairs(of process: NodeProcess, by transport: SimulatedTransport) {
    let id = process.host.id
    let others = self.cluster.servers.map(\.id).filter { $0 != id }.map(self.world.profile.member)
    var options = RepairOptions(caller: transport)
    options.peers = { members in
      members.map { ($0.address, $0.id) }
        + others.filter { !members.map(\.id).contains($0.id) }.map { ($0.address, nil) }
    }
    // A server would be rebuilt. Here the next start must repair it, so that no copy is discarded.
    options.onFailure = { process.node.halt($0) }
    process.node.allowRepairs(options)
    process.node.reportWarnings(
      to:
        NodeLogger { [world] record in
          guard !process.isDead else { return }
          world.note(.command, id, "log (\(record))")
          guard let how = record.fields["how"], let what = record.fields["what"] else { return }
          let path = Self.counter(of: what, how, isStarting: process.node.identity == nil)
          world.coverage[keyPath: path] += 1
        })
  }

  private static func counter(of what: String, _ how: String, isStarting: Bool)
    -> WritableKeyPath<Coverage, Int>
  {
    if what.hasPrefix("the snapshot") {
      return isStarting ? \.snapshotsFetched : \.snapshotsRebuilt
    }
    if how.hasPrefix("fetched") { return isStarting ? \.gapsFetchedAtStart : \.gapsFetched }
    if how.hasSuffix("includes it") { return isStarting ? \.gapsPurgedAtStart : \.gapsPurged }
    return how.hasSuffix("never committed") ? \.gapsUncommitted : \.gapsSuperseded
  }

  /// Restarts a node that has stopped for corruption; returns whether it has.
  func restarts(_ server: NodeServer, after error: StorageError) -> Bool {
    guard error == CorruptibleDisk.error || error.message.contains("No peer supplies") else {
      return false
    }
    self.world.coverage.repairsGivenUp += 1
    self.startLater(server)
    return true
  }

  private func startLater(_ server: NodeServer) {
    self.world.executor.after(self.world.draw(0...600_000_000)) {
      if server.process == nil, !self.isEnding { self.cluster.start(server) }
    }
  }

  private func scrub() async {
    while !self.isEnding {
      if let server = self.world.pick(self.cluster.running), !server.isPaused {
        self.stores[server.id]?.scrub()
      }
      await self.world.sleep(for: self.world.draw(0...300_000_000))
    }
  }

  // MARK: Corruption

  /// Corrupts the same indexes, the last entries and some snapshots, as far as they can be repaired.
  private func corruptAll() {
    let crashRate = self.world.pick([0, 0, 300, 1000]) ?? 0
    for server in self.cluster.running where self.world.happens(crashRate) {
      self.cluster.crash(server)
      self.startLater(server)
    }
    let ends = self.disks.map { Int($0.log.last.nextIndex.rawValue) }
    let first = max(0, (self.world.pick(ends) ?? 0) - self.world.draw(1...30))
    let indexes = Array(first..<(first + self.world.draw(1...6)))
    for index in indexes + ends.map({ max(0, $0 - self.world.draw(1...2)) }) {
      // The last one in this order keeps its copy.
      let (disks, shift) = (self.disks, self.world.draw(0...(ends.count - 1)))
      for disk in disks[shift...] + disks[..<shift] {
        guard let entry = disk.log.logID(at: LogIndex(UInt64(index))),
          disk.corruptEntries.insert(entry).inserted
        else { continue }
        if self.canRepair(entry, of: disk) {
          self.world.coverage.entriesCorrupted += 1
        } else {
          disk.corruptEntries.remove(entry)
          self.world.coverage.lastCopiesKept += 1
        }
      }
    }
    for server in self.cluster.servers {
      guard let disk = server.disk.content else { continue }
      // A node gives up after 16 corrupt snapshots in a row.
      if let snapshot = disk.snapshots.last, !snapshot.isCorrupt, disk.snapshots.count < 8,
        self.world.happens(300)
      {
        snapshot.isCorrupt = true
        snapshot.isCorrupt = self.canRepairAll
      }
      self.world.note(
        .fault, server.id,
        "has the corrupt entries \(disk.corruptEntries.sorted()) and snapshots "
          + "\(disk.snapshots.filter(\.isCorrupt).map(\.last))")
    }
  }

  private var replicaDisks: [CorruptibleDisk] {
    self.cluster.servers.filter { self.world.profile.role(of: $0.id) == .replica }
      .compactMap(\.disk.content)
  }

  /// A snapshot needs a replica that has one as new, or can build it without a leader.
  private var canRepairAll: Bool {
    let end = self.replicaDisks.filter { !$0.hasCorruptSnapshot }
      .map { max($0.snapshotEnd, $0.committed.nextIndex) }.max()
    return self.disks.allSatisfy { disk in
      (!disk.hasCorruptSnapshot || disk.snapshotEnd <= end ?? 0)
        && disk.corruptEntries.allSatisfy { self.canRepair($0, of: disk) }
    }
  }

  /// Whether a replica has an intact copy, or enough voters can show that it is not committed.
  private func canRepair(_ entry: LogID, of disk: CorruptibleDisk) -> Bool {
    let hasCopy = self.replicaDisks.contains {
      // An entry in a snapshot may be purged at any time.
      entry.index < $0.snapshotEnd
        ? !$0.hasCorruptSnapshot : $0.log.contains(entry) && !$0.corruptEntries.contains(entry)
    }
    guard !hasCopy, let membership = disk.membership(before: entry) else { return hasCopy }
    // A witness may still acknowledge the entry, without making a copy.
    let lacking = membership.members.filter { member in
      let other = self.cluster.network.server(of: member.id).disk
      return !membership.isWitness(member.id) && member.incarnation == other.incarnation
        && other.content.map { entry.index >= $0.snapshotEnd && !$0.log.contains(entry) } == true
    }
    return membership.configurations.allSatisfy { voters in
      2 * lacking.count { voters.contains($0.id) } >= voters.count
    }
  }

  /// Without a copy of its last committed entry, the cluster must wait until one comes back.
  private func loseAllCopies() async -> Bool {
    await self.world.sleep(for: 100_000_000)
    guard let entry = self.cluster.leader?.process?.node.metrics.committed,
      self.disks.allSatisfy({ $0.snapshotEnd <= entry.index })
    else { return true }
    self.simulation.enter("loss of entry \(entry)")
    for server in self.cluster.servers { self.cluster.crash(server) }
    let holders = self.cluster.servers.filter { $0.disk.content?.log.contains(entry) == true }
    for server in holders { server.disk.content?.corruptEntries = [entry] }
    self.simulation.reviveAll()
    let nodes = holders.compactMap(\.process?.node)
    // Longer than a node waits in a working cluster.
    await self.world.sleep(for: 20_000_000_000)
    guard self.cluster.leader == nil,
      nodes.allSatisfy({ $0.repairObstacle?.contains("entry \(entry),") == true }),
      let lucky = holders.first(where: { self.world.profile.role(of: $0.id) == .replica })
    else {
      self.world.fail(.committedNeverLost, "not all wait for the entry; \(self.simulation.state)")
      return false
    }
    self.world.coverage.stopsWithoutCopy += 1
    self.cluster.crash(lucky)
    lucky.disk.content?.corruptEntries = []
    return await self.converge()
  }
}
