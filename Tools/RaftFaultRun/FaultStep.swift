import RaftConcurrency
import RaftMemoryStore
import RaftService
import RaftTesting

/// A fault of a machine or the network, or an act of the operator.
enum FaultStep: CaseIterable {
  case powerCut, powerCutInWrite, powerCutOfAll, isolation, cutLinks, lostResponses
  case pause, fullDisk, hangingDisk, wrongClock
  case transfer, backup, addServer
  case newDisk, oldDisk, oldDiskAlone, oldDiskInElection, removedFile, badFile, badBlocks
  case kills, trap, removeServer, rollingRestart, upgrade, unsafeRecovery, restoredCopy, copiedDisks

  /// Whether it waits for full redundancy, so that no more than a minority of the data is ever lost.
  var needsHealth: Bool {
    switch self {
    case .powerCut, .powerCutInWrite, .powerCutOfAll, .isolation, .cutLinks, .lostResponses, .pause,
      .fullDisk, .hangingDisk, .wrongClock, .transfer, .backup, .addServer:
      false
    case .newDisk, .oldDisk, .oldDiskAlone, .oldDiskInElection, .removedFile, .badFile, .badBlocks,
      .kills,
      .trap, .removeServer, .rollingRestart, .upgrade, .unsafeRecovery, .restoredCopy, .copiedDisks:
      true
    }
  }

  /// Whether it starts a server, which may then have a newer build.
  var mayBringBuild: Bool {
    [.powerCut, .powerCutInWrite, .powerCutOfAll, .addServer, .newDisk, .oldDisk].contains(self)
  }

  /// Whether its fault can remain when the cluster is healthy again: a clock stays wrong, and a server may find
  /// a corrupt block much later.
  var leavesFault: Bool { [.wrongClock, .removedFile, .badFile, .badBlocks].contains(self) }

  /// Whether its server loses data.
  var losesData: Bool {
    [.newDisk, .oldDisk, .oldDiskAlone, .oldDiskInElection, .removedFile, .badFile].contains(self)
  }
}

extension Deployment {
  /// Takes a step at some server; a fault lasts until `Machines.endFaults()`.
  func take(_ step: FaultStep, _ random: inout SeededGenerator) async throws {
    let machines = self.machines
    var number = random.pick(machines.all)
    // Beside a witness, a replica of a small cluster may have the only copy of a write.
    if step.losesData, let witness = self.plan.witness, machines.all.contains(witness),
      machines.all.count < 5
    {
      number = witness
    }
    self.report("\(step) at server \(number)")
    // Other faults then meet servers with different builds, and migrations that are under way.
    if self.plan.usesSQLite, step.mayBringBuild, random.happens(oneIn: 2) {
      machines.build.number += 1
      self.report("servers now start with build \(machines.build.number)")
    }
    switch step {
    case .powerCut:
      try await machines.cutPower(of: number)
      self.images[number] = try machines.image(of: number)
    case .powerCutInWrite: try await self.cutPowerInWrite(of: number, after: random.draw(1...12))
    case .powerCutOfAll: try await machines.cutPowerOfAll()
    case .isolation: machines.isolate(number)
    case .pause:
      machines.pause(number)
      for load in self.loads { load.notePause(at: self.cluster.address(number)) }
    case .cutLinks: self.cutLinks(&random)
    case .lostResponses: machines.network.withLock { $0.isLossy = true }
    case .fullDisk:
      switch random.pick(self.plan.fillings) {
      case .oneDisk: try self.fillDisk(of: number, leaving: random.draw(0...2000))
      case let filling: try await self.fillDisks(byOwnWrites: filling == .byOwnWrites, &random)
      }
    case .hangingDisk:
      self.cluster.hangDisk(of: number, limit: .milliseconds(100))
      machines.impaired.insert(number)
    case .wrongClock:
      let error = Duration.seconds(random.pick([-86400, -3, 3, 86400]))
      machines.wrongClock.withLock { $0 = [$0.keys.first ?? number: error] }
      for load in self.loads {
        load.state.withLock { $0.mayMeetTimeJump = $0.mayMeetTimeJump || error < .zero }
      }
      self.report("the clock is off: \(machines.wrongClock.withLock { $0 })")
    case .transfer: self.transfer(at: number, &random)
    case .backup:
      await self.loads[0].requestChain(self.accesses[0])
      if random.happens(oneIn: 2) {
        self.report("server \(number) is isolated, and falls behind")
        machines.isolate(number)
        await self.beginRequests(for: random.time(upTo: 3000))
      }
      try self.backUp(at: number, named: "backup-\(random.next())")
    case .addServer:
      self.lastNumber += 1
      machines.recovering.insert(self.lastNumber)
      try await machines.start(self.lastNumber)
    case .newDisk: try await self.replaceDisk(of: number)
    case .oldDisk: try await self.rollBackDisk(of: number)
    case .oldDiskAlone: try await self.startOldDiskAlone(at: number)
    case .oldDiskInElection: try await self.rollBackBeforeElection(at: number)
    case .kills: try await self.meet(.kills(random.draw(1...3)))
    case .trap: try await self.meetTrap(in: random.pick(self.plan.trapTimers))
    case .unsafeRecovery: try await self.recoverUnsafely()
    case .restoredCopy: try await self.runRestoredCopy(from: number)
    case .copiedDisks: try await self.runOnCopiedDisks()
    case .removedFile: try await self.removeFile(of: number, isDatabase: random.happens(oneIn: 2))
    case .badFile: try await self.corruptFile(of: number, &random)
    case .badBlocks: try await self.corruptAllServers(&random)
    case .removeServer: try await self.removeServer(number)
    case .rollingRestart, .upgrade:
      if self.plan.usesSQLite { try await self.deployMigration(&random) }
      try await self.restartAll(upgrading: step == .upgrade)
    }
  }

  // MARK: Faults

  private func cutPowerInWrite(of number: Int, after operations: Int) async throws {
    guard self.machines.running.contains(number) else { return }
    let disk = try self.cluster.disk(number)
    disk.crashBefore(operation: disk.operationCount + operations)
    for _ in 0..<4 where !disk.isHalted { await self.beginRequests(for: .milliseconds(30)) }
    try await self.machines.cutPower(of: number)
  }

  /// Splits the servers in two, or cuts single directions; clients still reach all of them.
  private func cutLinks(_ random: inout SeededGenerator) {
    let (ids, isSplit) = (self.cluster.ids, random.happens(oneIn: 2))
    let side = ids.filter { _ in random.happens(oneIn: 2) }
    for from in ids {
      let targets = ids.filter {
        $0 != from
          && (isSplit ? side.contains($0) != side.contains(from) : random.happens(oneIn: 4))
      }
      for to in targets {
        self.cluster.network.cut(from: from, to: to)
        self.machines.cutLinks.insert([Int(from.rawValue), Int(to.rawValue)])
      }
      if !targets.isEmpty { self.report("server \(from) does not reach \(targets)") }
    }
  }

  func replaceDisk(of number: Int) async throws {
    self.lostIncarnations[number, default: []] += try await self.cluster[number].incarnations()
    try await self.machines.cutPower(of: number)
    try self.machines.erase(number)
    try await self.machines.start(number)
  }

  // MARK: The operator

  /// Moves the leadership of a server, or the replicas of a host's group; faults may prevent that.
  private func transfer(at number: Int, _ random: inout SeededGenerator) {
    let (group, ids) = (
      random.pick(Server.groups), Array(self.cluster.ids.shuffled(using: &random).prefix(3))
    )
    guard let server = try? self.cluster[number] else { return }
    self.commands.append(
      self.cluster.task {
        try? await (server as? RaftHost<Server.Machine>)?.moveGroup(
          group, to: ids, within: .seconds(10))
        try? await server.replica(of: group).transferLeadership(within: .seconds(3))
      })
  }

  func backUp(at number: Int, named name: String) throws {
    guard let server = try? self.cluster[number] else { return }
    let next = Backup(
      path: "\(try self.cluster.directory)/\(name)",
      before: self.loads.map {
        ($0.history.withLock { $0.highestSeen }, $0.state.withLock { $0.keyed })
      })
    self.commands.append(
      self.cluster.task { [backup, loads] in
        guard (try? await server.writeBackup(to: next.path)) != nil else { return }
        var done = next
        done.effectCounts = loads.map { $0.history.withLock { $0.effects.count } }
        try await Server.verifyBackup(at: done.path)
        backup.withLock { [done] in $0 = done }
      })
  }

  /// New servers find the cluster through the first ones, of which two therefore stay.
  private func removeServer(_ number: Int) async throws {
    let others = self.machines.all.filter { $0 != number }
    guard others.count >= 3, others.count(where: { $0 <= self.plan.serverCount }) >= 2 else {
      return self.report("server \(number) is needed, and stays")
    }
    var replica: RaftServer<Server.Machine>?
    do { replica = try await self.cluster[number].replica(of: Server.groups[0]) } catch let error
      as ClusterError where error.kind == .misdirected
    {}
    let events = number == self.plan.witness ? nil : try await replica?.events()
    let hasEnded = Promise<Void>()
    let subscriber = self.cluster.task {
      guard let events else { return hasEnded.fulfill(()) }
      do { for try await _ in events {} } catch { hasEnded.fulfill(()) }
    }
    defer { subscriber.cancel() }
    try await self.cluster[others[0]].remove(NodeID(UInt64(number)))
    try await self.wait(within: .seconds(20)) {
      hasEnded.current == nil ? "silent subscription: its server \(number) is removed" : nil
    }
    try await self.cluster.stop(number, losingDisk: true)
    self.cluster.forget(number)
  }

  private func restartAll(upgrading: Bool) async throws {
    if upgrading { self.version.withLock { $0 = 2 } }
    for number in self.machines.all {
      try await self.cluster.stop(number)
      try await self.awaitHealth()
    }
    guard upgrading else { return }
    let server = try self.cluster[self.machines.all[0]]
    try await (server as? RaftHost<Server.Machine>)?.raiseMachineVersion(within: .seconds(30))
    for load in self.loads { load.state.withLock { $0.version = 2 } }
  }
}
