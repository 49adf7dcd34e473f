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
    let hazard = Hazard(
      kind,
      servers: { [cluster] in
        Machines<Server>.originals(in: cluster.running).map {
          ($0, (try? Machines.markerPaths(of: $0, in: cluster)) ?? [])
        }
      }, cutOff: { [cluster] in try? cluster.cutOff($0) })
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
    if case .trap = kind, !self.plan.uses(.sqlite) { try await self.skipWhenPaused(by: hazard) }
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

  private func skipWhenPaused(by hazard: Hazard) async throws {
    let (group, transport) = (self.loads[0].group, self.machines.outsider())
    try await self.wait {
      _ = try await self.restartServers(endedBy: hazard)
      var pauses: [(address: String, text: String?)] = []
      for number in self.machines.running where number != self.plan.witness {
        guard let replica = try? await self.cluster[number].replica(of: group) else { continue }
        pauses.append((replica.member.address, replica.node.problems[.paused]?.description))
      }
      guard pauses.allSatisfy({ $0.text != nil }), case (let address, let text?)? = pauses.first,
        let index = text.split(separator: " ").drop(while: { $0 != "skip" }).dropFirst().first(
          where: {
            $0.allSatisfy(\.isNumber)
          })
      else { return "no pause: the replicas say \(pauses.map(\.text))" }
      self.report("skipping entry \(index)")
      let client = OperatorClient(of: address, timeout: .seconds(5)) {
        name, body, limit throws(TransportError) in
        try await transport.call(name, body, at: address, member: nil, within: limit)
      }
      do { try await client.skip(String(index), in: group.isEmpty ? nil : group) } catch {
        return "not healthy: a skip fails: \(error)"
      }
      return nil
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
