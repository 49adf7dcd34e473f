import Raft
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftServing

/// Responds to the requests of clients and operators.
///
/// The outcome of a known request is `{"Ok":…}` or `{"Err":…}` with status 200. A body that is not
/// a valid request is rejected with 400, an unknown route with 404.
struct API: Sendable {
  /// The longest time for a request to the leader on behalf of a follower read.
  private static let leaderTimeout: Duration = .seconds(3)
  /// The longest time that a follower read waits until this server has caught up with the leader.
  private static let applyTimeout: Duration = .seconds(5)
  /// The longest wait for a new server to catch up; shorter than the time limit of a request.
  private static let catchUpTimeout: Duration = .seconds(50)
  /// A server that lacks at most this number of entries has caught up.
  private static let catchUpLag = 1000

  /// This server as a member, with the addresses that other servers and clients use.
  let member: Member
  let server: RaftServer<KVReplica>
  let node: RaftNode<KVReplica>
  let http: HTTPClient
  /// How long a forwarded write is retried; `nil` if clients are redirected to the leader instead.
  let forwardTimeout: Duration?
  let quota: Int?
  let size: MapSize
  /// Whether the server gets into a cluster without `/init`.
  let formsCluster: Bool
  let bootstrap: PendingBootstrap
  /// The counters of the port for clients; `nil` if it is closed.
  let portStatistics: @Sendable () async -> HTTPServer.Statistics?
  /// When a watch last confirmed that this server is current; all watches share it.
  let currentAt = Guarded<Instant?>(nil)
  let longWrites = WriteQueue()

  var versions: MemberVersions { MemberVersions(node: self.node, http: self.http) }

  /// Responds to one request.
  func respond(_ request: HTTPRequest) async -> HTTPResponse {
    guard request.body.count > WriteQueue.freeBytes, Self.right(for: request) == .write else {
      return await self.route(request)
    }
    return await self.longWrites.withRoom(for: request.body.count) { await self.route(request) }
  }

  private func route(_ request: HTTPRequest) async -> HTTPResponse {
    switch (request.method, String(request.path)) {
    // The routes are compared in this order: the frequent ones come first.
    case (.post, "/write"):
      if self.forwardTimeout == nil, self.quota == nil, !Self.hasOptions(request) {
        await Self.reply(to: request, self.write) { $0.data.textBytes }
      } else {
        await self.respondToWrite(request)
      }
    case (.post, "/read"):
      await Self.reply(to: request, self.currentRead)
    case (.post, "/local_read"):
      await Self.reply(to: request, self.localRead)
    case (.post, "/linearizable_read"):
      await Self.reply(to: request, self.linearizableRead)
    case (.post, "/lease_read"):
      await Self.reply(to: request, self.leaseRead)
    case (.post, "/follower_read"):
      await Self.reply(to: request, self.followerRead)
    case (.post, "/init"):
      await Self.reply(to: request, self.found)
    case (.post, "/add-learner"):
      await Self.reply(to: request, self.addLearner)
    case (.post, "/join"):
      await Self.reply(to: request, self.join)
    case (.post, "/leave"):
      await Self.reply(to: request, self.leave)
    case (.post, "/change-membership"):
      await Self.reply(to: request, self.changeMembership)
    case (.post, "/transfer-leader"):
      await Self.reply(to: request, self.transferLeader)
    case (.post, "/allow-log-reversion"):
      await Self.reply(to: request, self.allowLogReversion)
    case (.post, "/write_many"):
      await self.respondToWriteMany(request)
    case (.post, "/list"):
      await Self.reply(to: request, self.list)
    case (.post, "/watch"):
      await Self.reply(to: request, self.watch)
    case (.get, "/commands"):
      Self.response(Envelope<_, JSON>.success(self.versions.ownCommands))
    case (.get, "/metrics"):
      await self.metricsResponse(to: request)
    case (.get, "/list-nodes"):
      Self.response(
        Envelope<_, JSON>.success(
          NodeList(self.node.metrics.effectiveMembership.membership?.members ?? [])))
    case (.get, "/get_linearizer"):
      await self.linearizerResponse()
    case (.post, "/backup"):
      await self.backup(request)
    case (.get, "/flight-recording"):
      self.flightRecording()
    default:
      await self.respondToSteering(request) ?? .text("not found", .notFound)
    }
  }

  // MARK: Operators

  private func metricsResponse(to request: HTTPRequest) async -> HTTPResponse {
    var response =
      await PrometheusText.isWanted(by: request.headers["Accept"] ?? "")
      ? self.prometheusResponse() : Self.response(Envelope<_, JSON>.success(self.metrics()))
    response.headers["Vary"] = "Accept"
    return response
  }

  private func metrics() async -> MetricsReport {
    let standing = await self.node.standing
    var report = MetricsReport(standing.metrics, at: standing.now)
    if !standing.hasLeaderContact, report.state != .leader { report.leader = nil }
    report.storageTrouble =
      report.storageTrouble ?? self.node.problem(withholding: .requests)?.description
      ?? self.node.repairObstacle
    return report
  }

  private func found(_ request: InitRequest) async throws(BootstrapError) -> JSON {
    guard !self.formsCluster else {
      throw .notAllowed(last: self.node.metrics.lastLogID, vote: self.node.metrics.vote)
    }
    try await self.bootstrap.begin(
      with: request.members.isEmpty ? [self.member] : request.members, on: self.server)
    return .null
  }

  private func addLearner(
    _ request: AddLearnerRequest
  ) async throws(AdmissionError) -> ClientWriteResponse<KVResponse> {
    let receipt = try await self.server.admit(request.member) {
      () async throws(MembershipChangeError) in
      try await self.versions.admit(voters: [])
      return try await self.node.addLearner(
        request.member,
        admission: .whenCaughtUp(lag: Self.catchUpLag, within: Self.catchUpTimeout))
    }
    return Self.response(to: receipt)
  }

  private func join(
    _ request: AddLearnerRequest
  ) async throws(AdmissionError) -> ClientWriteResponse<KVResponse> {
    // A wrong address takes a voter out as a removal does.
    if case let id = request.member.id, id != self.node.id, self.node.voterIDs.contains(id),
      self.node.member(id)?.address != request.member.address
    {
      try await self.server.requireMajority(without: id)
    }
    let receipt = try await self.server.admit(request.member) {
      () async throws(MembershipChangeError) in
      try await self.versions.admit(voters: [request.member])
      return try await self.node.addVoter(request.member, within: Self.catchUpTimeout)
    }
    return Self.response(to: receipt)
  }

  private func leave(
    _ request: ServerRequest
  ) async throws(AdmissionError) -> ClientWriteResponse<KVResponse> {
    Self.response(to: try await self.server.release(request.id, within: Self.catchUpTimeout))
  }

  private func changeMembership(
    _ request: VotersRequest
  ) async throws(MembershipChangeError) -> ClientWriteResponse<KVResponse> {
    let promoted = self.node.learnerIDs.filter(request.ids.contains)
    try await self.versions.admit(voters: promoted.compactMap(self.node.member(_:)))
    return Self.response(to: try await self.node.changeMembership(.replaceVoters(request.ids)))
  }

  /// Succeeds also if the server that shall lead leads already: a repeated request does no harm.
  private func transferLeader(
    _ request: TransferLeaderRequest
  ) async throws(TransferError) -> NodeID {
    do {
      return try await self.node.transferLeadership(to: request.target)
    } catch .alreadyLeads {
      return self.node.id
    }
  }

  private func allowLogReversion(
    _ request: ServerRequest
  ) async throws(LogReversionError) -> JSON {
    try await self.node.allowLogReversion(of: request.id)
    return .null
  }

  private static func response(
    to receipt: MembershipReceipt
  ) -> ClientWriteResponse<KVResponse> {
    ClientWriteResponse(
      logID: receipt.logID, data: KVResponse(value: nil), membership: receipt.membership)
  }

  private func backup(_ request: HTTPRequest) async -> HTTPResponse {
    guard request.body.count <= Self.operatorBytesMax,
      let body = try? await self.server.respondToBackup(request.body)
    else { return .text("the body is not a request of 'raft-kv backup'\n", .badRequest) }
    return HTTPResponse(headers: ["Content-Type": "application/octet-stream"], body: body)
  }

  private func flightRecording() -> HTTPResponse {
    do {
      return HTTPResponse(
        headers: ["Content-Type": "application/octet-stream"],
        body: try self.node.flightRecording())
    } catch {
      return .text("\(error)\n", .serviceUnavailable)
    }
  }

  // MARK: Data

  /// Rejects a read of this server's map while the cluster has not filled it, or it is wrong.
  ///
  /// A server without peers that belongs to no cluster reads its empty map, as that of openraft does.
  func requireFilled() throws(ReadError) {
    try self.node.require(.state)
    guard !self.node.hasClusterState, self.node.canReceiveState,
      self.formsCluster || self.node.metrics.cluster != nil
    else { return }
    throw .notLeader(self.node.leader.flatMap { $0.id == self.node.id ? nil : $0 })
  }

  /// Reads on any replica, as soon as it has applied every write that was acknowledged before.
  private func currentRead(_ key: String) async throws(ReadError) -> KVResponse {
    try await self.node.reach(.linearizable)
    return try await self.read(key)
  }

  private func localRead(_ key: String) async throws(ReadError) -> KVResponse {
    try self.requireFilled()
    return try await self.read(key)
  }

  private func read(_ key: String) async throws(ReadError) -> KVResponse {
    switch try await self.node.inspect({ $0.read(Key(key)) }) {
    case .success(let response): return response
    case .failure(let error): throw .stopped(.storage(error))
    }
  }

  private func linearizableRead(
    _ key: String
  ) async throws(LinearizableReadError) -> KVResponse {
    try await self.read(key, .readIndex)
  }

  /// Linearizable as well; needs no message while the lease holds, but relies on the bound on clock
  /// drift.
  private func leaseRead(_ key: String) async throws(LinearizableReadError) -> KVResponse {
    try await self.read(key, .lease)
  }

  private func read(
    _ key: String, _ policy: ReadPolicy
  ) async throws(LinearizableReadError) -> KVResponse {
    do {
      try await self.node.linearizableRead(policy)
      return try await self.read(key)
    } catch {
      throw self.rejection(error)
    }
  }

  private func linearizer() async throws(LinearizableReadError) -> Linearizer {
    do {
      let barrier = try await self.node.readBarrier()
      return Linearizer(node: self.node.id, barrier: barrier, applied: self.node.metrics.applied)
    } catch {
      throw self.rejection(error)
    }
  }

  private func linearizerResponse() async -> HTTPResponse {
    let envelope: Envelope<Linearizer, LinearizableReadError>
    do {
      envelope = .success(try await self.linearizer())
    } catch {
      envelope = .failure(error)
    }
    return Self.response(envelope)
  }

  func rejection(_ error: ReadError) -> LinearizableReadError {
    LinearizableReadError(error, in: self.node.metrics.effectiveMembership.membership)
  }

  /// Reads the latest state on this server, whoever leads.
  ///
  /// A leader of an earlier version does not serve such reads, so the second attempt asks at its
  /// API. It also has more time, and says what is wrong.
  private func followerRead(_ key: String) async throws(FollowerReadError) -> KVResponse {
    if self.node.metrics.leader != nil,
      let response = try? await self.node.read(.linearizable, { $0.read(Key(key)) }).get()
    {
      return response
    }
    let linearizer = try await self.leadersLinearizer()
    do {
      try await self.node.wait(
        for: .applied(atLeast: linearizer.barrier.index), within: Self.applyTimeout)
      return try await self.read(key)
    } catch let error as WaitError {
      throw FollowerReadError("this server has not caught up with the leader: \(error)")
    } catch {
      throw FollowerReadError(String(describing: error))
    }
  }

  func leadersLinearizer() async throws(FollowerReadError) -> Linearizer {
    let metrics = self.node.metrics
    if let problem = metrics.problems.withholding(.subscribers) {
      throw FollowerReadError(problem.description)
    }
    guard let leader = metrics.leader else {
      throw FollowerReadError("no leader is known here: try again")
    }
    guard leader != self.node.id else {
      do {
        return try await self.linearizer()
      } catch {
        throw FollowerReadError("this server leads, but cannot serve the read: \(error.error)")
      }
    }
    guard
      let text = metrics.effectiveMembership.membership?.member(leader)?
        .metadata[NodeInfo.apiKey],
      let address = try? SocketAddress(parsing: text)
    else {
      throw FollowerReadError("the API address of leader \(leader) is not known here")
    }
    do {
      let response = try await self.http.send(
        HTTPRequest(.get, "/get_linearizer"), to: address, within: Self.leaderTimeout)
      let root = try JSONDocument(response.body).root
      switch try Envelope<Linearizer, LinearizableReadError>(json: root) {
      case .success(let linearizer): return linearizer
      case .failure(let rejection):
        throw FollowerReadError("leader \(leader) at \(address) rejected it: \(rejection.error)")
      }
    } catch let error as FollowerReadError {
      throw error
    } catch {
      throw FollowerReadError("leader \(leader) at \(address) did not respond: \(error)")
    }
  }

  // MARK: Form

  /// How many names and values a request may have; a long value is one.
  private static let entriesMax = 1 << 16
  /// The longest body of an operator's request; members are copied into all metrics and snapshots.
  private static let operatorBytesMax = 64 << 10

  /// Decodes the request, runs `body`, and puts the outcome into an envelope.
  ///
  /// `size` estimates the text of a value: a buffer that has to grow takes up to three times as much.
  static func reply<Request: JSONShape, Value: JSONShape, Rejection: JSONShape & Error>(
    to request: HTTPRequest, _ body: (Request) async throws(Rejection) -> Value,
    size: (Value) -> Int = { _ in 0 }
  ) async -> HTTPResponse {
    if let name = request.query.flatMap(RequestNames.parameter(inQuery:)) {
      let part = name.lowercased().hasPrefix("idem") ? "a header" : "the body"
      return .text("\"\(name)\" belongs in \(part), not in the query\n", .badRequest)
    }
    let input: Request
    do throws(JSONError) {
      let document = try JSONDocument(request.body, sealing: [], entriesMax: Self.entriesMax)
      if request.body.count > Self.operatorBytesMax, Self.right(for: request) == .operate {
        return .text("the body exceeds \(Self.operatorBytesMax) bytes\n", .contentTooLarge)
      }
      input = try Request(json: document.root)
    } catch {
      return .text("the body is not a valid request: \(error)\n", .badRequest)
    }
    do throws(Rejection) {
      let value = try await body(input)
      return Self.response(Envelope<Value, Rejection>.success(value), size: size(value))
    } catch {
      return Self.response(Envelope<Value, Rejection>.failure(error))
    }
  }

  static func response(_ value: some JSONShape, size: Int = 0) -> HTTPResponse {
    var writer = JSONWriter(capacity: 512 + size)
    writer.write(value)
    return HTTPResponse(headers: Self.jsonHeaders, body: writer.finish())
  }

  private static let jsonHeaders: HTTPHeaders = ["Content-Type": "application/json"]
}
