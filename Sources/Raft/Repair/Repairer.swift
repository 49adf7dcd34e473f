import RaftConcurrency

/// Repairs the corrupt entries and snapshots of a node, and supplies those of its peers.
///
/// It works beside the engine, and needs no leader. A starting node repairs first, and takes no part
/// in consensus until then. A running node keeps its part, since the engine knows all log IDs.
final class Repairer: Sendable {
  struct State {
    /// What the log store had at the start; `nil` until it is loaded.
    var stored: StoredLog?
    var isRunning = false
    /// Whether the task that repairs a running node exists, and whether it must look again.
    var (isActive, hasNews) = (false, false)
    /// How often that task has finished its work.
    var completions = 0
    var lastFinding: StorageError?
    /// The newest snapshot that was found corrupt, until another one reaches as far.
    var corruptSnapshot: LogID?
    /// That of the newest snapshot that was set aside; the log may name no peer.
    var setAsideMembership: Membership?
    var obstacle: String?
    /// The rounds since the last progress, and the last consecutive ones that had a leader.
    var (rounds, roundsWithLeader) = (0, 0)
    /// The peer that supplied something last, which is asked first.
    var supplier: NodeID?
    var transfers: [NodeID: SnapshotTransfer] = [:]
  }

  /// The pause between two rounds of requests.
  static let pause = Duration.milliseconds(250)
  /// After so many rounds a node gives up if the cluster works, and can therefore rebuild it.
  static let roundsWithLeaderMax = 60

  /// The node releases its repairer when it stops.
  let core: RaftCore
  let options: RepairOptions
  /// `nil` if the node only supplies its peers.
  let store: (any RepairableLogStore)?
  let state = Guarded(State())
  /// Set when the node has started, has failed to, or waits for a repair.
  let startSettled = Promise<Void>()
  let stopping = Promise<NodeFailure>()

  init(_ core: RaftCore, _ options: RepairOptions) {
    (self.core, self.options) = (core, options)
    self.store = options.isEnabled ? core.logStore as? any RepairableLogStore : nil
    self.store?.allowRepairs { [weak self] in self?.note($0) }
    if options.isEnabled { self.machineState?.allowRepairs(with: self.machinePeers) }
  }

  func close(_ failure: NodeFailure) {
    self.stopping.fulfill(failure)
    self.setObstacle(nil)
    self.startSettled.fulfill(())
  }

  // MARK: Reporting

  func note(_ finding: CorruptionFinding) {
    switch finding {
    case .corrected(let error):
      self.log(error)
      self.didRepair("a part of a file", by: "restored from its own disk")
    case .gap(let error):
      self.log(error)
      self.activate()
    case .snapshot(let logID, let error):
      self.log(error)
      self.state.withLock { $0.corruptSnapshot = max($0.corruptSnapshot ?? logID, logID) }
      self.activate()
    case .unrepairable(let error):
      self.log(error)
      self.options.onFailure(error)
    }
  }

  func log(_ corruption: StorageError) {
    guard self.state.withLock({ exchange(&$0.lastFinding, with: corruption) }) != corruption else {
      return
    }
    self.core.log(.error, "corruption found", ["reason": corruption])
  }

  func didRepair(_ what: String, by method: String, byteCount: Int = 0) {
    self.state.withLock { ($0.rounds, $0.roundsWithLeader) = (0, 0) }
    self.options.history.note(what, by: method, byteCount: byteCount)
    self.core.log(.warning, "repaired", ["what": what, "how": method, "bytes": byteCount])
  }

  /// Returns whether the obstacle has changed.
  @discardableResult
  func setObstacle(_ text: String?) -> Bool {
    let (former, obstacle) = self.state.withLock { state in
      let obstacle = self.stopping.current == nil ? text : nil
      return (exchange(&state.obstacle, with: obstacle), obstacle)
    }
    self.options.history.state.withLock {
      $0.waitingCount += (obstacle == nil ? 0 : 1) - (former == nil ? 0 : 1)
    }
    return former != obstacle
  }

  /// Says why nothing was repaired in this round, and waits for the next one.
  ///
  /// - Throws: The corruption, if the node gives up.
  func wait(for what: String, after survey: GapSurvey) async throws(StorageError) {
    let hasLeader = survey.hasLeader || self.core.board.latest.hasQuorumContact
    let rounds = self.state.withLock { state in
      state.rounds += 1
      state.roundsWithLeader = hasLeader ? state.roundsWithLeader + 1 : 0
      return state.roundsWithLeader
    }
    guard !survey.isHopeless, rounds <= Self.roundsWithLeaderMax else {
      let isAlone = survey.responses.isEmpty && survey.failures.isEmpty
      throw self.failure(toRepair: isAlone ? "\(what): the intact data names none" : what)
    }
    self.report("the server waits for an intact copy of \(what), corrupt here: \(survey)")
    try await self.sleep()
  }

  /// Sets the obstacle, and logs it if it is new.
  func report(_ obstacle: String) {
    guard self.setObstacle(obstacle) else { return }
    self.core.log(.error, "waiting for a repair", ["reason": obstacle])
  }

  func failure(toRepair what: String) -> StorageError {
    let cause = self.state.withLock { $0.lastFinding }.map { "\($0). " } ?? ""
    return StorageError(.corrupted, "\(cause)No peer supplies \(what)")
  }

  func sleep() async throws(StorageError) {
    await self.core.clock.sleep(for: Self.pause)
    if Task.isCancelled || self.stopping.current != nil { throw .storeClosed }
  }

  // MARK: Asking

  var cluster: ClusterID? {
    self.core.board.latest.cluster ?? self.state.withLock { $0.stored?.cluster }
  }

  var runningMemberships: [Membership] {
    let metrics = self.core.board.latest
    return [metrics.committedMembership, metrics.effectiveMembership].compactMap(\.membership)
  }

  /// The other members of these memberships, at their newest addresses.
  func peers(in memberships: [Membership]) async -> [RepairOptions.Peer] {
    var seen: Set<NodeID> = [self.core.id]
    let peers = await self.options.peers(
      memberships.reversed().flatMap(\.members).filter { seen.insert($0.id).inserted })
    guard let supplier = self.state.withLock({ $0.supplier }) else { return peers }
    return peers.filter { $0.id == supplier } + peers.filter { $0.id != supplier }
  }

  /// Sends one request; by default its timeout grows with each round, since an entry may be large.
  func ask(_ peer: RepairOptions.Peer, for subject: RepairRequest.Subject, within: Duration? = nil)
    async throws(TransportError) -> RepairResponse
  {
    guard let cluster else { throw .unsupported("this node has no cluster ID") }
    let request = RepairRequest(
      cluster: cluster, sender: self.core.id, isWitness: self.core.configuration.role == .witness,
      subject: subject)
    let limit = within ?? .seconds(min(2 + self.state.withLock { $0.rounds }, 20))
    let bytes = try await self.options.caller.call(
      RepairRequest.call, [UInt8](message: request), at: peer.address, member: peer.id,
      within: limit)
    do { return try bytes.decoded() } catch { throw .malformed("\(error)") }
  }

  /// Asks one peer after the other, until `take` has used a response; `nil` in that case.
  func survey(
    _ peers: [RepairOptions.Peer], for subject: RepairRequest.Subject, within: Duration? = nil,
    take: (RepairResponse, RepairOptions.Peer) async throws(StorageError) -> Bool
  ) async throws(StorageError) -> GapSurvey? {
    var survey = GapSurvey()
    for peer in peers {
      let response: RepairResponse
      do { response = try await self.ask(peer, for: subject, within: within) } catch {
        survey.failures.append((peer.id.map { "node \($0)" } ?? peer.address, error))
        continue
      }
      if try await take(response, peer) {
        self.state.withLock { $0.supplier = response.node }
        return nil
      }
      // A copy of a member at another address does not speak for it.
      if response.node != self.core.id,
        !survey.responses.contains(where: { $0.node == response.node }),
        response.node == peer.id || !peers.contains(where: { $0.id == response.node })
      {
        survey.responses.append(response)
      }
    }
    if Task.isCancelled { throw .storeClosed }
    return survey
  }

  /// Fills the beginning of a gap; returns what the peers said if none has it.
  func fetch(_ gap: LogGap, into store: any RepairableLogStore, from peers: [RepairOptions.Peer])
    async throws(StorageError) -> GapSurvey?
  {
    try await self.survey(peers, for: .entries(gap)) { (response, _) throws(StorageError) in
      let slices = response.entries
      guard let last = slices.last?.last else { return false }
      try await store.repair(with: slices)
      guard store.gap(at: gap.first) == nil else { return false }
      self.didRepair(
        "\(LogGap(leader: gap.leader, first: gap.first, last: last))",
        by: "fetched from node \(response.node)", byteCount: slices.reduce(0) { $0 + $1.byteCount })
      return true
    }
  }
}

extension RepairableLogStore {
  /// The log ID at an index, also in a gap; `nil` after the end, and before the purged position.
  func logID(at index: LogIndex) async throws(StorageError) -> LogID? {
    if let purged = self.bounds.purged, purged.index == index { return purged }
    do {
      return try await self.entries(from: index, through: index, byteLimit: 0).first?.lastLogID
    } catch {
      if let gap = self.gap(at: index) { return LogID(leader: gap.leader, index: index) }
      guard error.kind == .missing else { throw error }
      return nil
    }
  }

  func gap(at index: LogIndex) -> LogGap? {
    self.gaps.first { $0.first <= index && index <= $0.last }
  }
}
