import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftService
import RaftTesting

// Operations that end their servers, and the loss of the majority, with the manual's procedures.
extension Deployment {
  /// Writes an operation that ends each server that runs it, and restarts those as a service manager does.
  ///
  /// After kills they must go on by themselves. After traps in memory they must pause until it is skipped.
  func meet(_ kind: Hazard.Kind) async throws {
    let hazard: Hazard = self.makeHazard(kind)
    defer { hazard.remove() }
    let (load, client, hasEnded) = (self.loads[0], self.accesses[0].client, Promise<Void>())
    self.requests.append(
      self.cluster.task {
        var entry = load.plainEntry()
        entry.hazard = hazard.id
        if case .kills = kind {
          await load.write(entry) { try await client.write($0, within: .seconds(30)) }
        } else {
          // A server runs on after its trap, so the operation must leave nothing in any journal.
          entry.isRejected = true
          _ = try? await client.write(Server.Machine.command(entry), within: .seconds(30))
        }
        hasEnded.fulfill(())
      })
    if case .trap = kind, !self.plan.uses(.sqlite) { try await self.skipAsAdvised(after: hazard) }
    try await self.outlast(hazard, untilWritten: hasEnded)
  }

  /// Lets a write trap, or else a timer of this form, which a single skip must then end.
  func meetTrap(in drawn: HazardousTimer.Form?) async throws {
    guard let drawn else { return try await self.meet(.trap) }
    let form: HazardousTimer.Form =
      drawn == .completion && !self.plan.uses(.effects) ? .once : drawn
    self.report("the trap is in a timer: \(form)")
    let hazard: Hazard = self.makeHazard(.trap)
    defer { hazard.remove() }
    let client: RaftClient<Server.Machine> = self.accesses[0].client
    let hasEnded = Promise<Void>()
    self.requests.append(
      self.cluster.task {
        let timer = HazardousTimer(hazard: hazard.id, form: form)
        // The timer may pause the servers before the response arrives.
        _ = try? await client.write(Server.Machine.command(timer), within: .seconds(30))
        hasEnded.fulfill(())
      })
    let skipped: SkippedTimer? = try await self.skipAsAdvised(after: hazard)
    guard let skipped, skipped.isRemoved, skipped.name.hasSuffix("'\(HazardousTimer.name)'") else {
      throw Violation("timer not ended: the skip reports \(skipped?.fate ?? "no timer")")
    }
    try await self.outlast(hazard, untilWritten: hasEnded)
    try await self.wait(within: .seconds(30)) {
      // Only a host with a replica of the group lists its timers.
      for number in self.replicaNumbers {
        let client: OperatorClient = self.operatorClient(of: number)
        guard let list = try? await client.timers(in: self.operatedGroup, limit: 1000) else {
          continue
        }
        return list.timers.contains { $0.name == HazardousTimer.name }
          ? "timer not ended: it is pending after the skip" : nil
      }
      return "timer not ended: the timers cannot be listed after the skip"
    }
  }

  private func makeHazard(_ kind: Hazard.Kind) -> Hazard {
    Hazard(
      kind,
      servers: { [cluster] in
        Machines<Server>.originals(in: cluster.running).map {
          ($0, (try? Machines.markerPaths(of: $0, in: cluster)) ?? [])
        }
      }, cutOff: { [cluster] in try? cluster.cutOff($0) })
  }

  /// Restarts the servers until the write has ended, and the operation ends no more of them.
  private func outlast(_ hazard: Hazard, untilWritten hasEnded: Promise<Void>) async throws {
    // A replica may run it only when it has caught up again.
    var lastEnd = self.cluster.clock.now()
    try await self.wait(within: .seconds(180)) {
      if try await self.restartServers(endedBy: hazard) { lastEnd = self.cluster.clock.now() }
      if hasEnded.current == nil || self.cluster.clock.now() < lastEnd + .seconds(3) {
        return "not healthy: the operation still ends servers"
      }
      return hazard.hasEndedServer ? nil : "no marker: no server has noted the operation"
    }
  }

  /// Returns whether there were any.
  private func restartServers(endedBy hazard: Hazard) async throws -> Bool {
    var hasEnded = false
    while case let ended = hazard.takeEnded(), !ended.isEmpty {
      for (number, markers) in ended.sorted(by: { $0.key < $1.key }) {
        self.report("server \(number) has ended in the operation")
        try await self.cluster.crash(number, .keepAll)
        for (path, bytes) in markers { try SystemFileSystem().replaceFile(at: path, with: bytes) }
        try await self.machines.startUnlessCorrupt(number)
      }
      hasEnded = true
    }
    return hasEnded
  }

  /// Restarts the servers until they name something to skip, and skips that.
  ///
  /// In memory all replicas must pause. On SQLite the leader must hold the timer back.
  @discardableResult
  private func skipAsAdvised(after hazard: Hazard) async throws -> SkippedTimer? {
    var skipped: SkippedTimer?
    try await self.wait {
      _ = try await self.restartServers(endedBy: hazard)
      var advice: [(number: Int, item: Substring?)] = []
      for number in self.replicaNumbers {
        guard let replica = try? await self.cluster[number].replica(of: self.loads[0].group) else {
          continue
        }
        let text: String? =
          self.plan.uses(.sqlite)
          ? await self.failingTimers(at: number) : replica.node.problems[.paused]?.description
        let words: [Substring] = text?.split(separator: " ") ?? []
        advice.append((number, words.drop { $0 != "'raftctl" }.dropFirst(2).first))
      }
      guard self.plan.uses(.sqlite) || advice.allSatisfy({ $0.item != nil }),
        case (let number, let item?)? = advice.first(where: { $0.item != nil })
      else { return "no pause: the replicas advise to skip \(advice.map(\.item))" }
      self.report("skipping \(item)")
      do {
        skipped = try await self.operatorClient(of: number)
          .skip(String(item), in: self.operatedGroup)
      } catch {
        return "not healthy: a skip fails: \(error)"
      }
      return nil
    }
    return skipped
  }

  /// What the status of a server says about timers that fail.
  private func failingTimers(at number: Int) async -> String? {
    let status: ServerStatus? = try? await self.operatorClient(of: number).status()
    return status?.health?.problems.first { $0.kind == "timers_failing" }?.description
  }

  /// The running servers but the witness.
  private var replicaNumbers: [Int] { self.machines.running.filter { $0 != self.plan.witness } }

  /// The group of the first journal, as an operator names it.
  private var operatedGroup: String? { self.loads[0].group.isEmpty ? nil : self.loads[0].group }

  private func operatorClient(of number: Int) -> OperatorClient {
    let address: String = self.cluster.address(number)
    let transport = self.machines.outsider()
    return OperatorClient(of: address, timeout: .seconds(5)) {
      name, body, limit throws(TransportError) in
      try await transport.call(name, body, at: address, member: nil, within: limit)
    }
  }

  /// Continues from the server whose log ends last; all are examined, so no acknowledged write is lost.
  ///
  /// Hosts recover their registry, and keep their groups.
  func recoverUnsafely() async throws {
    let machines = self.machines
    var incarnations: [Int: [Incarnation]] = [:]
    for number in machines.all {
      incarnations[number] = try await self.cluster[number].incarnations()
    }
    try await machines.cutPowerOfAll()
    // The manual's first step.
    machines.wrongClock.withLock { $0 = [:] }
    var ends: [Int: LogID] = [:]
    for number in machines.all where number != self.plan.witness {
      do { ends[number] = try await self.withRecovery(of: number) { $0.lastLogID } } catch {
        guard machines.losses[number] == nil else { continue }
        throw Violation("recovery fails: the intact disk of server \(number): \(error)")
      }
    }
    let intact = machines.all.filter { machines.losses[$0] == nil }
    guard ends.count == machines.all.count(where: { $0 != self.plan.witness }),
      let survivor = intact.first(where: { ends[$0] == ends.values.max() })
    else { return self.report("the longest log may be corrupt, so all servers start again") }
    self.report("server \(survivor) survives")
    try await self.withRecovery(of: survivor) { [now = self.cluster.now] in
      _ = try await $0.perform(
        acknowledging: .everythingAfterMayBeLost($0.lastLogID), reason: "a step of the run", at: now
      )
    }
    for number in machines.all where number != survivor {
      guard !self.plan.uses(.hosts) else {
        try self.cluster.disk(number).removeAll(machines.directories(of: number)[0])
        continue
      }
      try machines.erase(number)
      self.lostIncarnations[number, default: []] += incarnations[number] ?? []
    }
    // A disk from before is left behind, and would need the operator.
    (self.images, self.foundersImage, machines.listsCurrentPeers) = ([:], nil, true)
    try await machines.start(survivor)
    try await self.awaitHealth()
  }

  private func withRecovery<Value>(of number: Int, _ body: (UnsafeRecovery) async throws -> Value)
    async throws -> Value
  {
    let id = NodeID(UInt64(number))
    let store = try await FileStore.open(
      directory: self.machines.directories(of: number)[0], node: id,
      fileSystem: self.cluster.disk(number), configuration: self.machines.store)
    do {
      let value = try await body(
        UnsafeRecovery.examine(id, logStore: store.log, snapshotStore: store.snapshots))
      await store.close()
      return value
    } catch {
      await store.close()
      throw error
    }
  }
}
