public import Raft
public import RaftCluster

/// Asks a server about its readiness, its contacts, or the groups that it leads.
///
/// Group number 0 is the server's own cluster, which on a host is the registry.
struct Survey: Hashable, Sendable, Codable {
  struct Response: Hashable, Sendable, Codable {
    /// Whether the server is ready; set only if the request names neither groups nor servers.
    var isReady: Bool?
    /// Why replicas are not migrated or prepared, by group; it is set together with `isReady`.
    var unprepared: [UInt64: String]?
    /// The servers that a host has contact with.
    ///
    /// For a request without groups, it lists those of the `available` servers that respond.
    var present: [NodeID] = []
    /// The requested groups that the server leads with quorum contact.
    var led: [UInt64] = []
    /// For each group in `led`, the index after the last entry that its state machine has applied.
    var applied: [UInt64] = []
    /// The groups in `led` that would have no majority with only the `available` servers.
    var atRisk: [UInt64] = []
    /// Whether all groups keep working without the `stopping` server; if not, `obstacle` says why.
    var mayStop: Bool?
    var obstacle: String?
  }

  let cluster: ClusterID?
  let receiver: NodeID
  let groups: [UInt64]
  let available: [NodeID]?
  var stopping: NodeID?
  /// Whether the sender reads ``Response/unprepared``.
  ///
  /// Release 0.5.0 does not, and is told instead that a server with such replicas is not ready.
  var readsUnprepared: Bool? = true

  /// Adds a group to the response, if this node leads it.
  func describe<Machine>(
    _ node: RaftNode<Machine>, as group: UInt64, in response: inout Response
  ) {
    guard let redundancy = Redundancy(of: node) else { return }
    response.led.append(group)
    response.applied.append(node.metrics.applied.nextIndex.rawValue)
    if let available, !redundancy.works(on: available) { response.atRisk.append(group) }
  }
}

extension RaftServer {
  /// How many more voters may fail before the cluster stops; `nil` unless this server leads it.
  ///
  /// Only voters that respond, are current and have room for writes count. It is also the gauge
  /// `raft_failures_tolerated`.
  public var failuresTolerated: Int? {
    [Redundancy(of: self.node)?.failuresTolerated, self.host?.groupFailuresTolerated]
      .compactMap { $0 }.min()
  }

  /// Passes if the cluster keeps a majority of ready voters without this member; call it on any
  /// server.
  ///
  /// The members are asked now, also whether they reach each other. A replica that is not migrated or
  /// prepared does not count, unless this member's is not either. The result holds only until
  /// another server fails or is stopped, so let one process at a time stop servers.
  ///
  /// - Throws: `ClusterError`, of the kind `notFound` if there is no such member, and `unavailable`
  ///   if no leader confirms the membership in time.
  public func canStop(_ id: NodeID, within limit: Duration = .seconds(10))
    async throws(ClusterError) -> ProbeResult
  {
    guard case .standalone = self.role else {
      throw ClusterError(.invalid, "a server stops with all its groups: call RaftHost.canStop")
    }
    try await self.confirmMembership(within: limit)
    let members = self.node.metrics.effectiveMembership.membership?.members ?? []
    guard members.contains(where: { $0.id == id }) else {
      throw ClusterError(.notFound, "server \(id) is not a member")
    }
    let time = self.surveyLimit
    let states = await self.survey(members, of: [], within: time)
    // An older release cannot report its readiness, so the leader's view of it has to suffice.
    let ready = states.filter { $0.key != id && $0.value?.isReady != false }.keys.sorted()
    let linked = await self.fullyConnectedMembers(
      members.filter { ready.contains($0.id) }, within: time)
    let groups = [(0, "the cluster", self.node.voterIDs)] + (await self.host?.groups(on: id) ?? [])
    let unprepared = states.compactMapValues { $0?.unprepared }
    // Skip groups that the stopping server does not serve either. It must be allowed to stop, so
    // that it can get another build.
    for (number, name, servers) in groups where states[id] != nil && unprepared[id]?[number] == nil
    {
      let prepared = linked.filter { unprepared[$0]?[number] == nil }
      guard let other = servers.first(where: { unprepared[$0]?[number] != nil }),
        !Redundancy(of: servers, where: prepared.contains).works()
      else { continue }
      return ProbeResult(
        failure: "without server \(id), \(name) has no majority of prepared replicas; on server "
          + "\(other), \(unprepared[other]?[number] ?? "")")
    }
    let responses = await self.survey(
      members.filter { states[$0.id] != nil }, of: groups.map(\.0), available: linked, within: time)
    let led = Set(responses.values.flatMap { $0?.led ?? [] })
    let atRisk = Set(responses.values.flatMap { $0?.atRisk ?? [] })
    if let (_, name, _) = groups.first(where: { atRisk.contains($0.0) }) {
      let unready = members.map(\.id).filter { $0 != id && !ready.contains($0) }
      let apart = ready.filter { !linked.contains($0) }
      let disk = self.disk
      let full = ready.filter { $0 == self.node.id ? disk.isLow : disk.isLow(at: $0) }
      let cause =
        (unready.isEmpty ? "" : "; the servers \(unready) are not ready")
        + (apart.isEmpty ? "" : "; the servers \(apart) do not reach all others")
        + (full.isEmpty ? "" : "; the disks of the servers \(full) are full")
      return ProbeResult(
        failure: "without server \(id), \(name) has no majority of current voters\(cause)")
    }
    guard let (_, name, _) = groups.first(where: { !led.contains($0.0) }) else {
      return ProbeResult(failure: nil)
    }
    guard !responses.values.contains(nil) else {
      throw ClusterError(.unsupported, "\(name) may be led by an older release, which cannot tell")
    }
    return ProbeResult(failure: "\(name) has no leader")
  }

  /// Chooses members that all reach each other, so that any of them could lead the rest.
  private func fullyConnectedMembers(_ members: [Member], within limit: Duration) async -> [NodeID]
  {
    let ids = members.map(\.id)
    guard ids.count > 1 else { return ids }
    let responses = await self.survey(members, of: [], available: ids, within: limit * 2)
    // An older release cannot say whom it reaches. Assume everyone, since the others have tested
    // their links to it.
    let reached = responses.mapValues { $0?.present ?? ids }
    let ranked = reached.sorted { ($1.value.count, $0.key) < ($0.value.count, $1.key) }
    return ranked.reduce(into: []) { chosen, next in
      let isLinked = chosen.allSatisfy {
        next.value.contains($0) && reached[$0]?.contains(next.key) == true
      }
      if isLinked { chosen.append(next.key) }
    }
  }

  /// How long to wait for a member's response to a ``Survey``.
  private var surveyLimit: Duration {
    max(.seconds(1), self.node.configuration.electionTimeoutMin)
  }

  /// Makes sure that this server's view of the membership is current, by a linearizable read.
  ///
  /// It does nothing on a witness, or on a paused or diverged replica, which cannot serve that
  /// read.
  func confirmMembership(within limit: Duration) async throws(ClusterError) {
    guard self.member.role == .replica, self.node.metrics.pause == nil,
      self.node.problems[.diverged] == nil
    else { return }
    try await self.read(named: nil, .linearizable, within: limit) { _ in }
  }

  /// Sends a ``Survey`` to these members concurrently, and returns their responses.
  ///
  /// A member that does not respond is left out. One whose release does not know the call maps to
  /// `nil`.
  func survey(
    _ members: [Member], of groups: [UInt64], available: [NodeID]? = nil, within limit: Duration
  ) async -> [NodeID: Survey.Response?] {
    let cluster = self.node.metrics.cluster
    let surveys = members.map { member in
      let survey = Survey(
        cluster: cluster, receiver: member.id, groups: groups, available: available)
      return (NodeID?(member.id), member.address, survey)
    }
    let results = await self.transport.ask(
      Calls.survey, of: surveys, within: limit, own: (self.node.id, { await self.respond(to: $0) }))
    var responses: [NodeID: Survey.Response?] = [:]
    for (member, result) in zip(members, results) {
      if case .success(let response?) = result { responses[member.id] = response }
      if case .failure(.unsupported) = result { responses[member.id] = .some(nil) }
    }
    return responses
  }

  /// Handles a ``Survey``; returns `nil` if it was meant for another server or cluster.
  func respond(to survey: Survey) async -> Survey.Response? {
    guard survey.cluster == self.node.metrics.cluster, survey.receiver == self.node.id else {
      return nil
    }
    if let id = survey.stopping {
      do {
        let result = try await self.canStop(id)
        return .init(mayStop: result.passes, obstacle: result.description)
      } catch {
        return .init(obstacle: "\(error)")
      }
    }
    if survey.groups.isEmpty {
      guard let available = survey.available else {
        let own = self.replica.migrator?.schema.obstacle.map { [UInt64(0): $0] }
        let unprepared = (self.host?.unpreparedReplicas ?? own ?? [:]).mapValues {
          String($0.prefix(200))
        }
        let isReady =
          if let host { await host.readiness.passes } else {
            await self.replica.notReadyReason() == nil
          }
        return .init(
          isReady: isReady && (survey.readsUnprepared == true || unprepared.isEmpty),
          unprepared: unprepared)
      }
      let members = self.node.metrics.effectiveMembership.membership?.members ?? []
      let responses = await self.survey(
        members.filter { available.contains($0.id) }, of: [0], within: self.surveyLimit)
      var response = Survey.Response(present: available)
      self.host?.describeGroups(of: survey, in: &response)
      return .init(present: response.present.filter { responses[$0] != nil })
    }
    var response = Survey.Response()
    if survey.groups.contains(0) { survey.describe(self.node, as: 0, in: &response) }
    self.host?.describeGroups(of: survey, in: &response)
    return response
  }
}
