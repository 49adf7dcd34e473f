package import Raft
import RaftConcurrency

/// The state with which a new cluster begins.
package struct ClusterSeed: Sendable {
  /// Equal for equal states.
  let checksum: UInt64
  package let bootstrap: @Sendable ([Member]) async throws -> Void

  /// Creates a seed, whose function makes this node the first server of a cluster of these voters.
  package init(checksum: UInt64, bootstrap: @escaping @Sendable ([Member]) async throws -> Void) {
    (self.checksum, self.bootstrap) = (checksum, bootstrap)
  }
}

/// Makes a server a member of the one cluster of its peers; ``FormationStep`` has the rules.
package final class Formation<Machine: StateMachine>: Sendable {
  private struct State {
    var member: Member
    /// Whether the server responds to greetings.
    var isRunning = false
    var wasMember = false
    var backup: UInt64?
    var lostMajority: [NodeID]?
    var obstacle: Obstacle?
    /// The last greeting of a member, which may not be among the peers.
    var heard: (greeting: Greeting, at: Instant)?
  }

  private enum Standing {
    case joining, member, removed
  }

  /// The pause between two rounds of greetings.
  private static var pause: Duration { .milliseconds(200) }
  /// How long a greeting may take.
  static var timeout: Duration { .seconds(2) }

  let node: RaftNode<Machine>
  let caller: any ServiceCaller
  /// Kept when the server responds to greetings, or has failed to start.
  let started = Promise<Void>()
  let choice = Guarded(BootstrapChoice())
  let deferred: AsyncStream<[Member]>.Continuation
  private let deferrals: AsyncStream<[Member]>
  private let hadData: Bool
  private let peers: [String]
  private let logger: NodeLogger
  private let state: Guarded<State>

  /// Creates it; without peers it only responds to other servers.
  package init(
    _ node: RaftNode<Machine>, as member: Member, peers: [String], caller: any ServiceCaller,
    logger: NodeLogger, hadData: Bool = false
  ) {
    (self.deferrals, self.deferred) = AsyncStream.makeStream()
    self.hadData = hadData
    (self.node, self.peers, self.caller, self.logger) = (node, peers.sorted(), caller, logger)
    self.state = Guarded(State(member: member))
  }

  /// Why the server is no member of a working cluster, if it knows a reason.
  package var obstacle: String? {
    self.state.withLock { $0.obstacle }.map { "\($0.message): \($0.reason)" }
  }

  /// Adds to the server's description; call it before ``run(seed:)``.
  package func describe(_ metadata: [String: String]) {
    self.state.withLock { $0.member.metadata.merge(metadata) { $1 } }
  }

  /// Keeps the server in its cluster until the node stops or the task is cancelled.
  package func run(seed: ClusterSeed? = nil) async {
    defer { self.started.keep(()) }
    guard (try? await self.node.isInitialized) != nil, let identity = self.node.identity else {
      return
    }
    self.state.withLock { state in
      state.member.incarnation = identity.incarnation
      state.wasMember = identity.wasMember
      (state.isRunning, state.backup) = (true, seed?.checksum)
    }
    self.started.keep(())
    guard !self.peers.isEmpty else {
      return await self.completeBootstraps(self.deferrals, pausing: Self.pause)
    }
    await withDiscardingTaskGroup { group in
      // A server may be added and removed while it waits for a single response.
      group.addTask {
        for await _ in self.node.watch(\.committedMembership) {
          _ = self.standing(in: self.node.metrics)
        }
      }
      group.addTask { await self.announce() }
      await self.maintain(seed)
      group.cancelAll()
    }
  }

  /// What the server is in this state; it also notes whether it has been a member.
  private func standing(in metrics: Metrics) -> Standing {
    let incarnation = self.node.identity?.incarnation
    func isNamed(in logged: LoggedMembership) -> Bool {
      logged.membership?.member(metrics.id).map { $0.incarnation == incarnation } ?? false
    }
    let isCommitted = isNamed(in: metrics.committedMembership)
    let isEffective = isNamed(in: metrics.effectiveMembership)
    let wasMember = self.state.withLock { state in
      state.wasMember = state.wasMember || isCommitted
      return state.wasMember
    }
    if wasMember, !isEffective || metrics.removedAt != nil { return .removed }
    let isVoter = metrics.effectiveMembership.membership?.isVoter(metrics.id) == true
    return isEffective && (isCommitted || isVoter) ? .member : .joining
  }

  private func maintain(_ seed: ClusterSeed?) async {
    var (rounds, hasSeed) = (0, seed != nil)
    var former: FormationStep?
    while !Task.isCancelled, case let metrics = self.node.metrics, metrics.failure == nil {
      let standing = self.standing(in: metrics)
      if standing == .removed {
        self.report(.removed)
      } else if standing == .member {
        await self.watch(metrics)
      } else if let own = await self.greeting() {
        // Until it is committed, a new leader may drop the entry that added this server.
        let step = await FormationStep(own, self.greet(self.peers, own), others: self.others)
        if case .join = step, exchange(&hasSeed, with: false) {
          self.logger.log(.notice, "backup is not restored here", ["reason": "a cluster exists"])
        }
        rounds = exchange(&former, with: step) == step ? rounds + 1 : 1
        if rounds >= step.rounds { await self.take(step, as: own.member, seed) }
      }
      await self.node.clock.sleep(for: Self.pause)
    }
  }

  private func take(_ step: FormationStep, as member: Member, _ seed: ClusterSeed?) async {
    switch step {
    case .wait(let obstacle):
      self.report(obstacle)
    case .abandoned(let bound):
      self.report(.abandoned(bound))
    case .bootstrap(let members):
      do {
        if let seed {
          try await seed.bootstrap(members)
        } else {
          try await self.node.bootstrap(with: members)
        }
        self.logger.log(.notice, "cluster bootstrapped", ["members": members])
        self.report(nil)
      } catch {
        self.report(Obstacle(.error, "bootstrap failed", "\(error)"))
      }
    case .join(let leader):
      let failure = await self.ask(leader, toAdd: member)
      self.report(
        failure.map { Obstacle($0.isTransient ? .info : .error, "not joined yet", $0.message) })
    }
  }

  /// As a member: finds out whether the majority is lost.
  private func watch(_ metrics: Metrics) async {
    guard let own = await self.greeting(), let membership = metrics.effectiveMembership.membership
    else { return }
    var lost: [NodeID]?
    if own.leader == nil {
      let voters = membership.members.filter { membership.isVoter($0.id) && $0.id != metrics.id }
      let replaced = await self.greet(voters.map(\.address), own)
        .compactMap { try? $0.result.get().member }
        .filter { !membership.names($0.incarnation, as: $0.id) }.map(\.id)
      if !membership.isQuorum(where: { !replaced.contains($0) }) { lost = replaced }
    }
    self.state.withLock { $0.lostMajority = lost }
    self.report(lost.map(Obstacle.majority))
  }

  /// As a member: tells the servers that may have lost their disks that the cluster exists.
  ///
  /// If all of their own peers are empty too, nothing else keeps them from a second bootstrap.
  private func announce() async {
    await withDiscardingTaskGroup { group in
      while !Task.isCancelled {
        await self.node.clock.sleep(for: Self.pause)
        let metrics = self.node.metrics
        guard self.standing(in: metrics) == .member, let own = await self.greeting() else {
          continue
        }
        let faulty = metrics.replication.filter { $0.trouble != nil || $0.replacedBy != nil }
        for member in metrics.effectiveMembership.membership?.members ?? []
        where member.id != metrics.id
          && (own.leader == nil || faulty.contains { $0.id == member.id })
        {
          // A server that does not respond must not delay the others.
          group.addTask { _ = await self.greet([member.address], own) }
        }
      }
    }
  }

  func report(_ obstacle: Obstacle?) {
    let former = self.state.withLock { exchange(&$0.obstacle, with: obstacle) }
    guard let obstacle, obstacle != former, !Task.isCancelled else { return }
    self.logger.log(obstacle.level, obstacle.message, ["reason": obstacle.reason])
  }

  // MARK: Greetings

  /// This server's state after all earlier requests; `nil` unless it runs.
  func greeting() async -> Greeting? {
    let state = self.state.withLock { $0 }
    guard state.isRunning, let metrics = try? await self.node.withState({ $0 }) else { return nil }
    let id = self.node.id
    // A bootstrap that a crash interrupted has left a cluster ID that nobody else has seen.
    let isNew = metrics.vote == .initial || metrics.vote.leader == LeaderID(term: 0, node: id)
    let isEmpty = metrics.lastLogID == nil && (isNew || metrics.cluster == nil)
    var greeting = Greeting(member: state.member, peers: self.peers)
    greeting.cluster = isEmpty ? nil : metrics.cluster
    let now = self.node.clock.now()
    greeting.candidate = self.choice.withLock { $0.candidate(at: now) }
    greeting.voters = metrics.effectiveMembership.membership?.voters ?? []
    greeting.hadData = self.hadData
    greeting.hasLog = metrics.lastLogID != nil
    greeting.hasHistory = metrics.lastLogID.nextIndex > 1
    greeting.canBootstrap = isEmpty && isNew && metrics.role == .replica
    greeting.isJoining = self.standing(in: metrics) == .joining
    (greeting.backup, greeting.lostMajority) = (state.backup, state.lostMajority)
    if await self.node.hasLeaderContact { greeting.leader = self.node.leader?.member }
    return greeting
  }

  private var others: [Greeting] {
    guard let (greeting, time) = self.state.withLock({ $0.heard }) else { return [] }
    return self.node.clock.now() - time < .seconds(5) ? [greeting] : []
  }

  /// Greets the servers at these addresses at once; the responses are in the same order.
  func greet(_ addresses: [String], _ own: Greeting, within limit: Duration = Formation.timeout)
    async -> [FormationStep.Response]
  {
    await withTaskGroup(of: (Int, Result<Greeting, TransportError>).self) { group in
      for (place, address) in addresses.enumerated() {
        group.addTask {
          do throws(TransportError) {
            let greeting: Greeting? = try await self.caller.call(
              Greeting.call, with: own, at: address, member: nil, within: limit)
            return (place, greeting.map { .success($0) } ?? .failure(.remote("it is starting")))
          } catch {
            return (place, .failure(error))
          }
        }
      }
      let results = await group.reduce(into: []) { $0.append($1) }
      return results.sorted { $0.0 < $1.0 }.map { (addresses[$0], $1) }
    }
  }

  /// Handles the greeting of another server, or its request to join.
  package func respond(to request: ServiceRequest) async throws -> [UInt8]? {
    guard request.name == Greeting.call else { return try await self.respondToJoin(request) }
    let greeting: Greeting = try request.body.decoded()
    let now = self.node.clock.now()
    if greeting.cluster != nil {
      self.state.withLock { $0.heard = (greeting, now) }
    } else if greeting.candidate == greeting.member.id {
      self.choice.withLock { $0.consider(greeting.member.id, as: self.node.id, at: now) }
    }
    return [UInt8](encoding: await self.greeting())
  }
}
