import Raft

/// One client: asks one node after the other, one call at a time.
struct NodeClient {
  let number: Int
  let simulation: NodeRun

  private var world: NodeWorld { self.simulation.world }
  private var history: CallHistory { self.simulation.history }

  /// Calls until the run stops its clients.
  ///
  /// Each turn has a number and a generator of its own, so that leaving it out changes no other
  /// turn.
  func run() async {
    let own = self.world.guests?.client(self.number, of: self.simulation)
    var turn = 0
    while !self.simulation.clientsShallEnd {
      let number = turn * self.world.profile.clientCount + self.number
      turn += 1
      var random = Random(seed: self.world.scenario.seed, .request, number)
      await self.world.sleep(for: random.draw(0...60_000_000))
      if self.world.isChaotic {
        self.world.pieces[.request] = max(self.world.pieces[.request], number)
        guard self.world.scenario.requests.admits(number) else { continue }
      }
      if let own { await own.turn(&random) } else { await self.call(&random) }
    }
    await own?.finish()
  }

  private func call(_ random: inout Random) async {
    let cluster = self.simulation.cluster
    let wanted = random.happens(perMille: 750) ? cluster.leader : nil
    let running = cluster.running
    let chosen = running.isEmpty ? nil : random.pick(running)
    guard let server = wanted ?? chosen, let process = server.process else { return }
    await server.untilAwake()
    switch random.below(100) {
    case 0..<45: await self.write(count: 1, at: process, &random)
    case 45..<55: await self.write(count: random.number(in: 2...5), at: process, &random)
    case 55..<75: await self.compareAndSet(at: process, &random)
    case 75..<84: await self.read(key: self.key(&random), at: process)
    case 84..<88: await self.readBehindBarrier(key: self.key(&random), at: process)
    case let index:
      let running = cluster.running
      guard !running.isEmpty, let other = random.pick(running).process else { return }
      if index < 92 {
        await self.read(key: self.key(&random), at: other, barrierFrom: process)
      } else {
        await self.readCurrent(key: self.key(&random), at: other)
      }
    }
  }

  private func key(_ random: inout Random) -> Int { random.below(SimulatedMachine.keyCount) }

  private func command(expected: UInt64? = nil, key: Int, _ random: inout Random)
    -> SimulatedCommand
  {
    self.simulation.lastValue += 1
    let guest = self.world.guests?.command(Chance(seed: random.next())) ?? []
    var version = self.world.guests?.version(of: guest) ?? 1
    // Now and then a command needs the next version.
    if self.simulation.lastValue.isMultiple(of: 20), self.world.isChaotic {
      version =
        self.world.profile.mixesVersions
        ? self.world.deployments.inForce + 1 : self.world.guests?.version ?? 1
    }
    return SimulatedCommand(
      value: self.simulation.lastValue, key: key, expected: expected, guest: guest, version: version
    )
  }

  // MARK: Writes

  private func write(count: Int, at process: NodeProcess, _ random: inout Random) async {
    var commands: [SimulatedCommand] = []
    for _ in 0..<count { commands.append(self.command(key: self.key(&random), &random)) }
    await self.write(commands, at: process, random.pick(WriteMethod.allCases))
  }

  private func compareAndSet(at process: NodeProcess, _ random: inout Random) async {
    let key = self.key(&random)
    // What the node shows without asking a quorum is often right, and sometimes not.
    guard let expected = try? await process.node.inspect({ $0.registers[key] }) else { return }
    await self.write([self.command(expected: expected, key: key, &random)], at: process)
  }

  /// How a single command is written.
  private enum WriteMethod: CaseIterable {
    case written
    /// Only under the leadership that the node knows of.
    case bound
    case submitted
  }

  /// Writes a command for the user machine alone; returns its index.
  func write(_ guest: [UInt8], at process: NodeProcess) async throws(WriteError) -> LogIndex {
    self.simulation.lastValue += 1
    let command = SimulatedCommand(
      value: self.simulation.lastValue, key: self.number % SimulatedMachine.keyCount, expected: nil,
      guest: guest)
    switch await self.write([command], at: process) {
    case .written(let responses): return responses[0].index
    case .rejected(let error): throw error
    default: throw .outcomeUnknown
    }
  }

  @discardableResult
  private func write(
    _ commands: [SimulatedCommand], at process: NodeProcess, _ way: WriteMethod = .written
  ) async -> CallHistory.Outcome {
    let call = self.history.begin(.write(commands), by: self.number, at: process.host.id)
    let outcome: CallHistory.Outcome
    do throws(WriteError) {
      outcome =
        commands.count == 1
        ? .written([try await Self.write(commands[0], on: process, way)])
        : .written(try await process.node.write(contentsOf: commands))
    } catch .outcomeUnknown {
      outcome = .unknown
    } catch {
      outcome = .rejected(error)
    }
    await process.host.untilAwake()
    self.history.end(call, outcome)
    return outcome
  }

  private static func write(
    _ command: SimulatedCommand, on process: NodeProcess, _ way: WriteMethod
  ) async throws(WriteError) -> SimulatedMachine.Response {
    let node = process.node
    switch way {
    case .written: return try await node.write(command)
    case .bound: return try await node.write(command, as: node.metrics.vote.leader)
    case .submitted:
      let result = await withUnsafeContinuation {
        (continuation: UnsafeContinuation<Result<SimulatedMachine.Response, WriteError>, Never>) in
        do throws(WriteError) {
          try node.submit(command) { progress in
            if case .completed(let result) = progress { continuation.resume(returning: result) }
          }
        } catch {
          continuation.resume(returning: .failure(error))
        }
      }
      return try result.get()
    }
  }

  // MARK: Reads

  /// What is applied after an entry of this call's own is what every earlier call left.
  private func readBehindBarrier(key: Int, at process: NodeProcess) async {
    await self.recordRead(key: key, at: process) {
      try await process.node.writeBarrier()
      return try await Self.look(at: key, in: process)
    }
  }

  func read(key: Int, at process: NodeProcess, _ policy: ReadPolicy? = nil) async {
    await self.recordRead(key: key, at: process) {
      try await process.node.linearizableRead(policy ?? self.policy())
      return try await Self.look(at: key, in: process)
    }
  }

  /// Enters a read into the history; one that throws has read nothing.
  private func recordRead(
    key: Int, at process: NodeProcess, _ read: () async throws -> CallHistory.Outcome
  ) async {
    let call = self.history.begin(.read(key: key), by: self.number, at: process.host.id)
    let outcome = (try? await read()) ?? .notRead
    await process.host.untilAwake()
    self.history.end(call, outcome)
  }

  private func policy() -> ReadPolicy {
    switch self.world.draw(0...3) {
    case 0...1: .readIndex
    case 2: .lease
    default:
      .custom(
        ageMax: .milliseconds(self.world.draw(0...200)),
        ifStale: self.world.happens(500) ? .ask : .wait,
        within: .milliseconds(self.world.draw(0...1) * 200))
    }
  }

  /// Reads from any node, with the leader's word on how far it must be.
  private func read(key: Int, at other: NodeProcess, barrierFrom process: NodeProcess) async {
    await self.recordRead(key: key, at: other) {
      let barrier = try await process.node.readBarrier(self.policy())
      // A follower may never get there: it may be removed, or cut off. Nobody waits for ever.
      let isThere = try? await other.node.wait(
        for: .applied(atLeast: barrier.index), within: .milliseconds(400))
      guard isThere != nil else { return .notRead }
      return try await Self.look(at: key, in: other)
    }
  }

  /// Reads from any node, which asks the leader itself.
  private func readCurrent(key: Int, at process: NodeProcess) async {
    await self.recordRead(key: key, at: process) {
      let outcome: CallHistory.Outcome = try await process.node.read(.linearizable(self.policy())) {
        .read($0.registers[key], at: $0.lines.last?.index)
      }
      if process.node.metrics.state != .leader { self.world.coverage.readsOfFollowers += 1 }
      return outcome
    }
  }

  private static func look(
    at key: Int, in process: NodeProcess
  ) async throws(ReadError) -> CallHistory.Outcome {
    try await process.node.inspect { .read($0.registers[key], at: $0.lines.last?.index) }
  }
}
