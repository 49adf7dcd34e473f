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
  struct State {
    var member: Member
    /// Whether the server responds to discovery messages.
    var isRunning = false
    var wasMember = false
    /// See ``DiscoveryMessage/hasSeenWork``.
    var hasSeenWork = false
    /// Whether the data is an old copy, of an incarnation that another one at this address has
    /// replaced.
    var isSuperseded = false
    var backup: UInt64?
    /// See ``DiscoveryMessage/formerBackups``.
    var formerBackups: String?
    /// The newest version of the state machine that this server and its peers supported, when
    /// those were last asked.
    var commonVersion = 1
    var lostMajority: [NodeID]?
    var waitReason: WaitReason?
    /// Why the last round of questions has not confirmed the stored membership.
    var doubt: WaitReason?
    /// The last discovery message of each of a few clusters, whose members may not be among the
    /// peers.
    var claims: [(message: DiscoveryMessage, at: Instant)] = []
  }

  enum MembershipStatus {
    case joining, member, removed
  }

  /// Returns all addresses of a host name.
  package typealias Resolver = @Sendable (String) async -> [String]

  /// The pause between two rounds of discovery messages.
  static var pause: Duration { .milliseconds(200) }

  let node: RaftNode<Machine>
  let caller: any ServiceCaller
  let identity: ServerIdentity
  let logger: NodeLogger
  let state: Guarded<State>
  /// Kept when the server responds to discovery messages, or has failed to start.
  let started = Promise<Void>()
  let choice = Guarded(BootstrapChoice())
  let deferred: AsyncStream<[Member]>.Continuation
  private let deferrals: AsyncStream<[Member]>
  private let hadData: Bool
  private let resolve: Resolver
  /// Why the node was held at its start.
  private let suspectedCopyReason = Guarded<String?>(nil)

  private var peers: [String] { self.identity.peers }
  var member: Member { self.state.withLock { $0.member } }

  /// Creates it before the node runs; a server without peers neither bootstraps, joins nor heals.
  package init(
    _ node: RaftNode<Machine>, as member: Member, _ identity: ServerIdentity,
    caller: any ServiceCaller, logger: NodeLogger, hadData: Bool = false,
    resolve: @escaping Resolver = { [$0] }
  ) {
    (self.deferrals, self.deferred) = AsyncStream.makeStream()
    (self.hadData, self.resolve) = (hadData, resolve)
    (self.node, self.identity, self.caller, self.logger) = (node, identity, caller, logger)
    var member = member
    if let name = identity.name { member.metadata[Member.clusterNameKey] = name }
    self.state = Guarded(State(member: member))
    var supervision = Supervision(refillsRolledBackPeers: !identity.peers.isEmpty) {
      [suspectedCopyReason, id = node.id] membership, incarnation throws(StorageError) in
      try identity.checkName(of: membership, id, incarnation)
      let reason = identity.suspectedCopyReason(about: membership, id)
      suspectedCopyReason.withLock { $0 = reason }
      return reason.map { WaitReason.copy($0).text }
    }
    supervision.needsConfirmation = { [id = node.id] in MembershipCheck($0, identity, id, $1) != nil
    }
    node.supervise(supervision)
  }

  /// For all calls to members but discovery messages, which a server must not send while it may be
  /// a copy.
  package var memberCaller: any ServiceCaller { GatedCaller(formation: self) }

  /// Why the server is no member of a working cluster, if it knows a reason.
  package var waitReason: String? {
    let own = self.state.withLock { $0.waitReason }.flatMap { $0.isAboutOthers ? nil : $0 }
    return (self.hold ?? own ?? self.doubt)?.text
  }

  var hold: WaitReason? {
    guard let doubt = self.suspectedCopyReason.withLock({ $0 }), self.node.problems[.copy] != nil
    else {
      return nil
    }
    return .copy(doubt)
  }

  /// Adds to the server's description; call it before ``run(seed:formerBackups:)``.
  package func describe(_ metadata: [String: String]) {
    self.state.withLock { $0.member.metadata.merge(metadata) { $1 } }
  }

  /// Keeps the server in its cluster until the node stops or the task is cancelled.
  ///
  /// - Parameters:
  ///   - seed: The state of a cluster that this server bootstraps.
  ///   - formerBackups: A directory with backups that keep all peers from bootstrapping an empty cluster.
  package func run(seed: ClusterSeed? = nil, formerBackups: String? = nil) async {
    defer { self.started.fulfill(()) }
    guard (try? await self.node.isInitialized) != nil, let identity = self.node.identity else {
      return
    }
    self.state.withLock { state in
      state.member.incarnation = identity.incarnation
      state.wasMember = identity.wasMember
      (state.isRunning, state.backup) = (true, seed?.checksum)
      state.formerBackups = formerBackups
    }
    self.started.fulfill(())
    await withDiscardingTaskGroup { group in
      // A server may be added and removed while it waits for a single response.
      group.addTask {
        for await _ in self.node.watch(\.committedMembership) {
          _ = self.membershipStatus(in: self.node.metrics)
        }
      }
      group.addTask { await self.announce() }
      group.addTask { await self.watchRival() }
      if self.hold != nil { group.addTask { await self.reportHold() } }
      if self.node.metrics.isUnconfirmed { group.addTask { await self.confirmMembership() } }
      if self.mayHaveMovedAlone { group.addTask { await self.updateAddress() } }
      if let name = self.identity.name { group.addTask { await self.recordName(name) } }
      group.addTask { await self.updateMetadata() }
      if self.peers.isEmpty {
        await self.completeBootstraps(self.deferrals, pausing: Self.pause)
      } else {
        await self.maintain(seed)
      }
      group.cancelAll()
    }
  }

  /// Describes the server in this state, and notes whether it has been a member.
  func membershipStatus(in metrics: Metrics) -> MembershipStatus {
    let incarnation = self.node.identity?.incarnation
    func isNamed(in logged: LoggedMembership) -> Bool {
      logged.membership?.member(metrics.id).map { $0.incarnation == incarnation } ?? false
    }
    let isCommitted = isNamed(in: metrics.committedMembership)
    let isEffective = isNamed(in: metrics.effectiveMembership)
    let (wasMember, isSuperseded) = self.state.withLock { state in
      state.wasMember = state.wasMember || isCommitted
      if isCommitted, metrics.hasCaughtUp { state.isSuperseded = false }
      return (state.wasMember, state.isSuperseded)
    }
    if isSuperseded { return .joining }
    if wasMember, !isEffective || metrics.removedAt != nil { return .removed }
    let isVoter = metrics.effectiveMembership.membership?.isVoter(metrics.id) == true
    return isEffective && (isCommitted || isVoter) ? .member : .joining
  }

  private func maintain(_ seed: ClusterSeed?) async {
    var (rounds, hasSeed) = (0, seed != nil)
    var former: FormationStep?
    while !Task.isCancelled, case let metrics = self.node.metrics, metrics.failure == nil {
      let standing = self.membershipStatus(in: metrics)
      if standing == .removed {
        if await !self.awaitsItsAddition(in: metrics) { self.report(.removed) }
        await self.returnIfTakenForDead(by: metrics.effectiveMembership.membership)
      } else if standing == .member {
        await self.watch(metrics)
      } else if let own = await self.discoveryMessage() {
        // Until it is committed, a new leader may drop the entry that added this server.
        let step = await self.nextStep(own)
        if case .join = step, exchange(&hasSeed, with: false), Machine.self != GroupRegistry.self {
          self.logger.log(.notice, "backup is not restored here", ["reason": "a cluster exists"])
        }
        rounds = exchange(&former, with: step) == step ? rounds + 1 : 1
        if rounds >= step.rounds { await self.take(step, as: own.member, seed) }
      }
      await self.node.clock.sleep(for: Self.pause)
    }
  }

  /// Whether the server only seems removed, since its snapshot is older than its addition.
  private func awaitsItsAddition(in metrics: Metrics) async -> Bool {
    guard metrics.removedAt == nil, self.state.withLock({ $0.waitReason != .removed }) else {
      return false
    }
    let own = self.member
    let members = metrics.effectiveMembership.membership?.members.map(\.address) ?? []
    // The message of an empty server makes no claim on the others.
    return await self.probePeers(members, DiscoveryMessage(member: own, peers: []))
      .contains { (try? $0.result.get())?.recipient?.incarnation == own.incarnation }
  }

  private func nextStep(_ own: DiscoveryMessage) async -> FormationStep {
    let (responses, claims) = (await self.probePeers(self.peers, own), self.claims)
    let step = FormationStep(own, responses, others: claims)
    let replicas = ([own] + responses.compactMap { try? $0.result.get() })
      .filter { $0.member.role == .replica }
    self.state.withLock { $0.commonVersion = replicas.map { $0.machineVersion ?? 1 }.min() ?? 1 }
    guard case .join(let leader) = step, !self.peers.contains(leader.address.lowercased()) else {
      return step
    }
    // A cluster that began with a copy may still know its leader at the address of the original,
    // whose cluster ID is equal unless one of them was recovered.
    let found = try? await self.probePeers([leader.address], own)[0].result.get()
    let known = responses.compactMap { try? $0.result.get() } + claims
    let hasMoved = known.contains {
      $0.leader == leader && $0.member.id == leader.id && $0.member.address != leader.address
        && $0.member.address != found?.member.address
    }
    let isForeign = found?.cluster != nil && !known.contains { $0.cluster == found?.cluster }
    return hasMoved || isForeign ? .wait(.misplaced(leader)) : step
  }

  private func take(_ step: FormationStep, as member: Member, _ seed: ClusterSeed?) async {
    switch step {
    case .wait(let waitReason):
      self.report(waitReason)
    case .abandoned(let bound):
      self.report(.abandoned(bound))
    case .bootstrap(var members):
      if let name = await self.sharedName() { return self.report(.sharedName(name)) }
      if self.peers.count == 1 { members = members.recording(former: []) }
      do {
        if let seed {
          try await seed.bootstrap(members)
        } else {
          try await self.node.bootstrap(with: members, terms: self.initialTerms)
        }
        self.logger.log(.notice, "cluster bootstrapped", ["members": members])
        self.report(nil)
      } catch {
        self.report(WaitReason(.error, "bootstrap failed", "\(error)"))
      }
    case .join(let leader):
      let failure = await self.requestJoin(leader, toAdd: member)
      self.report(
        failure.map { WaitReason($0.isTransient ? .info : .error, "not joined yet", $0.message) })
    }
  }

  /// The terms of a new cluster, which has no old log that would need the rules of old versions.
  private var initialTerms: Membership.Terms {
    var terms = Membership.Terms()
    // The registry's versions only add commands, and older releases must be able to join it.
    guard Machine.self != GroupRegistry.self else { return terms }
    terms.machineVersion = max(1, self.state.withLock { $0.commonVersion })
    return terms
  }

  /// A peer whose name leads to several servers, each of which could take it for its own.
  private func sharedName() async -> String? {
    guard let own = await self.discoveryMessage() else { return nil }
    for peer in self.peers {
      let addresses = await self.resolve(peer)
      guard addresses.count > 1 else { continue }
      let servers = await self.probePeers(addresses, own).compactMap { try? $0.result.get().member }
      if Set(servers.map(\.incarnation)).count > 1 { return peer }
    }
    return nil
  }

  func report(_ waitReason: WaitReason?) {
    let former = self.state.withLock { exchange(&$0.waitReason, with: waitReason) }
    guard waitReason != former else { return }
    if let kind = former?.problem, kind != waitReason?.problem { self.node.resolve(kind) }
    guard let waitReason, !Task.isCancelled else { return }
    if let kind = waitReason.problem { self.node.report(ReplicaProblem(kind, waitReason.text)) }
    self.logger.log(waitReason.level, waitReason.message, ["reason": waitReason.reason])
  }

  // MARK: Discovery messages

  /// This server's state after all earlier requests; `nil` unless it runs.
  func discoveryMessage() async -> DiscoveryMessage? {
    let state = self.state.withLock { $0 }
    guard state.isRunning, let metrics = try? await self.node.withState({ $0 }) else { return nil }
    let id = self.node.id
    // A bootstrap that a crash interrupted has left a cluster ID that nobody else has seen.
    let isNew = metrics.vote == .initial || metrics.vote.leader == LeaderID(term: 0, node: id)
    let isEmpty = metrics.lastLogID == nil && (isNew || metrics.cluster == nil)
    var discoveryMessage = DiscoveryMessage(member: state.member, peers: self.peers)
    discoveryMessage.cluster = isEmpty ? nil : metrics.cluster
    let now = self.node.clock.now()
    discoveryMessage.candidate = self.choice.withLock { $0.candidate(at: now) }
    discoveryMessage.voters = metrics.effectiveMembership.membership?.voters ?? []
    let membership = metrics.effectiveMembership.membership
    discoveryMessage.name = self.identity.name ?? membership?.name
    discoveryMessage.addresses = membership?.members.map(\.address)
    discoveryMessage.membership = metrics.committedMembership.logID
    discoveryMessage.formerBackups = state.formerBackups
    discoveryMessage.hasSeenWork = state.hasSeenWork
    discoveryMessage.machineVersion = self.node.machineVersionMax
    (discoveryMessage.hadData, discoveryMessage.isHeld) = (self.hadData, metrics.isHeld)
    discoveryMessage.hasLog = metrics.lastLogID != nil
    discoveryMessage.hasHistory = metrics.lastLogID.nextIndex > 1
    discoveryMessage.canBootstrap =
      isEmpty && isNew && metrics.role == .replica && !state.member.staysLearner
    discoveryMessage.isJoining = self.membershipStatus(in: metrics) == .joining
    (discoveryMessage.backup, discoveryMessage.lostMajority) = (state.backup, state.lostMajority)
    if await self.node.hasLeaderContact {
      discoveryMessage.leader = membership.flatMap(self.movedSoleMember) ?? self.node.leader?.member
    }
    return discoveryMessage
  }

  /// The recent discovery messages of members, one for each cluster.
  var claims: [DiscoveryMessage] {
    let now = self.node.clock.now()
    return self.state.withLock { $0.claims }.filter { now - $0.at < .seconds(5) }.map(\.message)
  }

  private func note(claim message: DiscoveryMessage, at now: Instant) {
    let metrics = self.node.metrics
    if metrics.isHeld, message.cluster == metrics.cluster, let called = message.recipient,
      let own = metrics.effectiveMembership.membership?.member(metrics.id),
      called.address == self.identity.located(own).address
    {
      self.node.resolve(.copy)
    }
    guard message.isHeld != true else { return }
    // A cluster that began with a copy of this server knows it at another address.
    if let called = message.recipient, called.id == metrics.id,
      called.address == self.member.address
    {
      self.noteMembership(of: message)
    }
    self.state.withLock { state in
      let former = state.claims.first { $0.message.cluster == message.cluster }
      // A member without a leader, such as a copy, does not speak for a cluster that has one.
      if let former, former.message.leader != nil, message.leader == nil,
        now - former.at < DiscoveryMessage.timeout
      {
        return
      }
      state.claims.removeAll { $0.message.cluster == message.cluster }
      state.claims = state.claims.suffix(7) + [(message, now)]
    }
  }

  /// Sends discovery messages to these addresses concurrently; the responses keep their order.
  func probePeers(
    _ addresses: [String], _ own: DiscoveryMessage,
    within limit: Duration = DiscoveryMessage.timeout
  )
    async -> [FormationStep.Response]
  {
    await own.send(to: addresses, by: self.caller, within: limit)
  }

  func register(in table: inout ServiceTable) {
    table.handle(Calls.hello) { message, _ in await self.respond(to: message) }
    table.handle(Calls.reach) { query, _ in await self.respond(to: query) }
    table.handle(Calls.fitness) { id, _ in Fitness(of: self.node, askedAs: id) }
    for call in [Calls.join, Calls.joinLearner] {
      table.handle(call) { try await self.respond(toJoin: $0, from: $1.sender) }
    }
  }

  private func respond(to message: DiscoveryMessage) async -> DiscoveryMessage? {
    let now = self.node.clock.now()
    if message.cluster != nil {
      self.note(claim: message, at: now)
    } else if message.candidate == message.member.id {
      self.choice.withLock { $0.consider(message.member.id, as: self.node.id, at: now) }
    }
    var response = await self.discoveryMessage()
    if let response { self.checkClaim(message, against: response) }
    response?.recipient = self.node.member(message.member.id)
    let dead = self.node.metrics.effectiveMembership.membership?.deadVoters ?? []
    if dead.contains(where: { $0.matches(message.member) }) { response?.awaitsReturn = true }
    return response
  }
}
