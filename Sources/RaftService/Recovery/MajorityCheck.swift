import Raft
import RaftCluster
import RaftFileStore
import RaftFiles

/// Asks whether a cluster works without a server whose data is corrupt, and whose node has stopped.
struct MajorityCheck {
  private enum Result {
    case confirmed
    case unconfirmed(String)
    /// The program has not said how other servers are reached, and its data does not tell.
    case impossible
  }

  private let directory: DataDirectory
  private let options: ServerOptions?
  private let node: NodeID?
  private let cluster: ClusterID?
  private let members: [Member]?
  /// Set for a shared log, whose groups each need a majority without this host.
  private let host: NodeID?
  private var leaders: [String] = []
  /// The leader that has claimed a majority in every round since then.
  private var claim: (leader: Member, since: Instant)?

  /// Reads what is intact of the server's identity and of its last membership; blocks.
  init(_ directory: DataDirectory, options: ServerOptions?, host: NodeID? = nil) {
    (self.directory, self.host) = (directory, host)
    let view = try? FileStoreView.open(directory: directory.path, fileSystem: directory.files)
    defer { view?.close() }
    let membership = view?.membership
    (self.options, self.node, self.members) = (options, view?.log.node, membership?.members)
    self.cluster = view?.log.cluster ?? membership?.terms.cluster
  }

  /// Waits for the majority; returns `false` if the task is cancelled or the time is over first.
  ///
  /// - Parameters:
  ///   - further: Finds further raft addresses of the cluster.
  ///   - report: Gets each new reason to wait.
  mutating func wait(
    atMost limit: Duration? = nil, asking further: (@Sendable () async -> [String])? = nil,
    logger: NodeLogger, report: (String) -> Void = { _ in }
  ) async throws -> Bool {
    let (path, deadline) = (self.directory.path, limit.map(self.directory.clock.deadline(in:)))
    var (lock, reported): ((any FileLock)?, String?)
    defer { lock?.release() }
    while !Task.isCancelled, deadline?.isOver != true {
      switch try await self.run(asking: further?()) {
      case .confirmed: return true
      case .impossible:
        let reason =
          "the other servers cannot be asked: call Rebuilder.prepare before the store opens"
        logger.log(.warning, "majority is not confirmed", ["reason": reason])
        return true
      case .unconfirmed(let obstacle):
        // No recovery may begin while this process can still move the data.
        lock = lock ?? (try? self.directory.lock())
        guard exchange(&reported, with: obstacle) != obstacle, !Task.isCancelled else { break }
        let reason = """
          the data in \(path) is corrupt, and stays until the other voters are a working majority \
          (\(obstacle)): start them with their data. If the majority is lost for good, stop all \
          servers, and either begin an unsafe recovery with 'raftctl recover --id ID --data \(path)', \
          or empty all directories and restore a backup
          """
        report(reason)
        logger.log(.error, "waiting for a majority", ["reason": reason])
      }
      await self.directory.clock.sleep(for: .milliseconds(500))
    }
    return false
  }

  /// Asks the peers, the members, and the servers at these further addresses, once.
  private mutating func run(asking further: [String]?) async throws -> Result {
    let own = (try? self.options?.announcedAddress()).map { "\($0)".lowercased() }
    let peers = try self.options?.peerAddresses().filter { $0 != own } ?? []
    guard self.members != nil || further != nil || !peers.isEmpty else { return .impossible }
    let moved = self.options?.relocation?.moves.map(\.to) ?? []
    let others = ((self.members ?? []) + moved).filter { $0.id != self.node }
    let addresses = peers + others.map(\.address) + self.leaders + (further ?? [])
    let transport = try (self.options ?? ServerOptions(address: "")).openTransport(
      for: GroupRegistry.self)
    let survey = await PeerSurvey(
      of: addresses.filter { $0 != own }, as: Member(id: self.node ?? 0, address: own ?? ""),
      by: transport)
    var isForeign = self.options == nil && survey.isUnsupported
    for other in others where self.options == nil && !isForeign && !survey.hasCluster {
      isForeign = await transport.securityProblem(with: other) != nil
    }
    let obstacle = await self.obstacleInGroups(survey, by: transport)
    await transport.close()
    self.leaders = survey.leaders
    if let obstacle { return .unconfirmed(obstacle) }
    return isForeign
      ? .impossible
      : self.judge(
        survey.finding(
          in: self.cluster, named: self.options?.clusterName, without: self.node, peers: peers))
  }

  /// Asks the registry's leader, since a corrupt log need not show all groups.
  private func obstacleInGroups(_ survey: PeerSurvey, by caller: any ServiceCaller) async -> String?
  {
    guard let host, case (let leader, let cluster)? = survey.leading.first else { return nil }
    let request = Survey(
      cluster: cluster, receiver: leader.id, groups: [], available: nil, stopping: host)
    let results = await caller.ask(
      Calls.survey, of: [(leader.id, leader.address, request)], within: .seconds(10))
    guard let response = try? results.first?.get() else { return "\(leader) does not respond" }
    return response.mayStop == true ? nil : response.obstacle ?? "\(leader) is of an older release"
  }

  private mutating func judge(_ finding: PeerSurvey.Finding) -> Result {
    let (former, now) = (self.claim.take(), self.directory.clock.now())
    switch finding {
    case .majority: return .confirmed
    case .noMajority(let reason): return .unconfirmed(reason)
    case .leader(let leader):
      // Not all voters may be known here. A leader without a majority soon stops claiming one.
      let since = former.flatMap { $0.leader == leader ? $0.since : nil } ?? now
      self.claim = (leader, since)
      let limit = max(.seconds(10), (self.options?.configuration.electionTimeoutMax ?? .zero) * 3)
      return since + limit < now ? .confirmed : .unconfirmed("too few follow the leader \(leader)")
    }
  }
}

extension FileStoreView {
  /// The newest membership that can be read.
  var membership: Membership? {
    self.log.membership?.membership
      ?? (try? self.snapshots())?.compactMap(\.meta?.membership.membership).last
  }
}
