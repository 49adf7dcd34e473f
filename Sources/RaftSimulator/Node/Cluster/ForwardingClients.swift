import Raft
import RaftCluster
import RaftCoordination

/// Clients that write at any server: plainly, with idempotency keys, and under fences.
final class ForwardingClients: @unchecked Sendable {
  private let simulation: NodeRun
  var shallEnd = false
  private(set) var running = 0
  /// The servers that have acknowledged a write.
  var served: Set<NodeID> = []
  /// The fencing tokens that clients got.
  private var tokens: [UInt64] = []
  /// The value before each value in a call with several commands.
  private var predecessors: [UInt64: UInt64] = [:]
  /// The token of each fenced write, and the greatest that was granted when it began.
  private var fences: [UInt64: (token: UInt64, newest: UInt64)] = [:]

  static let lock = "job"
  private var world: NodeWorld { self.simulation.world }
  private var hasChanges: Bool { self.world.scenario.kind == .effects }

  init(_ simulation: NodeRun) {
    self.simulation = simulation
  }

  func start() {
    for client in 1...self.world.profile.clientCount {
      self.spawn { await self.run(client) }
    }
  }

  private func spawn(_ body: @escaping @Sendable () async -> Void) {
    self.running += 1
    Task {
      await body()
      self.running -= 1
    }
  }

  private func run(_ client: Int) async {
    for number in stride(from: client, to: .max, by: self.world.profile.clientCount) {
      var random = Random(seed: self.world.scenario.seed, .request, number)
      await self.world.sleep(for: random.draw(0...(self.hasChanges ? 50 : 100) * milliseconds))
      guard !self.shallEnd else { return }
      if self.world.isChaotic {
        self.world.pieces[.request] = max(self.world.pieces[.request], number)
        guard self.world.scenario.requests.admits(number) else { continue }
      }
      guard let process = self.server(&random) else { continue }
      switch random.below(self.hasChanges ? 13 : 10) {
      case 10, 11: await self.writeAtLeader(by: client, count: random.number(in: 1...3))
      case 12: await self.writeUnderLock(by: client, at: process, seed: random.next())
      case 0..<4:
        // Concurrent writes share a batch.
        for seed in (0..<random.below(3)).map({ _ in random.next() }) {
          self.spawn { await self.write(by: client, at: process, seed: seed) }
        }
        await self.write(by: client, at: process, seed: random.next())
      case 4..<8: await self.write(by: client, at: process, isKeyed: true, seed: random.next())
      case 8: await self.writeUnderLock(by: client, at: process, seed: random.next())
      default:
        // A former holder that has not noticed the end of its lease.
        guard let token = self.tokens.suffix(random.number(in: 1...2)).first else { continue }
        await self.write(
          by: client, at: process, isKeyed: random.isHeads(), token: token, seed: random.next())
      }
    }
  }

  private func server(_ random: inout Random) -> NodeProcess? {
    let running = self.simulation.cluster.running
    return running.isEmpty ? nil : random.pick(running).process
  }

  private func writeUnderLock(by client: Int, at process: NodeProcess, seed: UInt64) async {
    try? await process.server?.replica.forwarding.coordination.withLock(
      Self.lock, lease: .milliseconds(400), within: .milliseconds(500)
    ) { token in
      self.world.coverage.permitsHeld += 1
      self.tokens.append(token)
      await self.write(by: client, at: process, token: token, seed: seed)
      guard self.hasChanges else { return }
      // This one reaches the leader at about the time of the release.
      self.spawn {
        await self.world.sleep(for: self.world.draw(0...5 * milliseconds))
        await self.write(by: client, at: process, token: token, seed: ~seed)
      }
    }
  }

  /// Writes at a node that believes to lead, without forwarding.
  private func writeAtLeader(by client: Int, count: Int) async {
    let nodes = self.simulation.cluster.running.compactMap { $0.process?.node }
    guard let node = self.world.pick(nodes.filter(\.isLeader)) else { return }
    let commands = (0..<count).map { _ in
      self.simulation.lastValue += 1
      return SimulatedCommand(value: self.simulation.lastValue, key: count, expected: nil)
    }
    let history = self.simulation.history
    let call = history.begin(.write(commands), by: client, at: node.id)
    do throws(WriteError) {
      let responses = try await node.write(contentsOf: commands)
      history.end(call, responses.contains(.skipped) ? .rejected(.noQuorum) : .written(responses))
    } catch {
      history.end(call, error == .outcomeUnknown ? .unknown : .rejected(error))
    }
  }

  private func command(_ random: inout Random) -> SimulatedCommand {
    self.simulation.lastValue += 1
    return SimulatedCommand(
      value: self.simulation.lastValue, key: random.below(SimulatedMachine.keyCount), expected: nil)
  }

  /// Writes commands in one call; the history has a call for each, since others may come between.
  private func write(
    _ commands: [SimulatedCommand], by client: Int, at process: NodeProcess, _ milliseconds: Int
  ) async {
    guard let forwarding = process.server?.replica.forwarding else { return }
    let id = process.host.id
    let calls = commands.map { self.simulation.history.begin(.write([$0]), by: client, at: id) }
    for (before, command) in zip(commands, commands.dropFirst()) {
      self.predecessors[command.value] = before.value
    }
    do {
      let responses = try await forwarding.write(
        contentsOf: commands, within: .milliseconds(milliseconds))
      for (index, call) in calls.enumerated() {
        self.simulation.history.end(call, .written([responses[index]]))
      }
      self.served.insert(id)
    } catch {
      for call in calls {
        self.simulation.history.end(
          call, error.mayHaveTakenEffect ? .unknown : .rejected(.noQuorum))
      }
    }
  }

  /// Writes one command, or now and then several; with a key, it is sent to several servers, even after a success.
  private func write(
    by client: Int, at first: NodeProcess, isKeyed: Bool = false, token: UInt64? = nil, seed: UInt64
  ) async {
    var random = Random(seed: seed)
    if !isKeyed, token == nil, seed.isMultiple(of: 4) {
      let commands = (0..<random.number(in: 2...4)).map { _ in self.command(&random) }
      return await self.write(commands, by: client, at: first, random.pick([10, 100, 500, 2000]))
    }
    let command = self.command(&random)
    if let token { self.fences[command.value] = (token, self.tokens.max() ?? 0) }
    self.world.fencingTokens[command.value] = token
    let call = self.simulation.history.begin(.write([command]), by: client, at: first.host.id)
    var (response, isUncertain): (SimulatedMachine.Response?, Bool) = (nil, false)
    for attempt in 0..<(isKeyed ? random.number(in: 1...3) : 1) {
      guard let process = attempt == 0 ? first : self.server(&random), let server = process.server
      else {
        continue
      }
      if attempt > 0 { self.world.coverage.requestsDoubled += 1 }
      do throws(ClusterError) {
        let new = try await server.replica.forwarding.write(
          command, key: isKeyed ? "key \(command.value)" : nil,
          fence: token.map { .init(name: Self.lock, token: $0) },
          within: .milliseconds(random.pick([10, 100, 500, 2000])))
        if let response, response != new {
          self.world.fail(.clientOracle, "\(command) returns \(response), and its retry \(new)")
        }
        if new == .skipped {
          self.world.fail(.clientOracle, "\(command) was forwarded, and logged after the base")
        }
        response = new
        self.served.insert(process.host.id)
      } catch {
        isUncertain = isUncertain || error.mayHaveTakenEffect
        switch error.kind {
        case .unavailable, .overloaded, .tooLarge, .outcomeUnknown: break
        case .storageFull where self.hasChanges || process.host.disk.hasBeenFull: break
        case .lockLost where token != nil && response == nil: self.world.coverage.tokensRefused += 1
        default: self.world.fail(.clientOracle, "\(command) at node \(process.host.id): \(error)")
        }
      }
    }
    self.simulation.history.end(
      call, response.map { .written([$0]) } ?? (isUncertain ? .unknown : .rejected(.noQuorum)))
  }

  /// Checks all calls against the commands that were applied.
  func violation(in lines: [SimulatedMachine.Line]) -> Finding? {
    var (greatest, applied): (UInt64, Set<UInt64>) = (0, [])
    for line in lines {
      applied.insert(line.command.value)
      if let before = self.predecessors[line.command.value], !applied.contains(before) {
        return Finding(
          .invariant, "\(line.command) was applied without the one before it in its call")
      }
      guard let (token, newest) = self.fences[line.command.value] else { continue }
      greatest = max(greatest, newest, token)
      guard token < greatest else { continue }
      return Finding(
        .invariant, "\(line.command) with token \(token) was applied after the grant of \(greatest)"
      )
    }
    return NodeChecks(lines: lines, calls: self.simulation.history.calls).violation()
  }
}
