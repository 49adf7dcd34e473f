import Raft
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftServing

/// A client of the cluster: finds the leader, follows it, and retries until the time limit.
final class KVClient: Sendable {
  /// The time limits of a client.
  struct Timeouts: Sendable {
    /// The limit for one request with all its attempts.
    var total: Duration = .seconds(15)
    /// The timeout for the response of one server.
    var attempt: Duration = .seconds(5)
    /// The longest pause between two attempts.
    var pause: Duration = .milliseconds(400)
  }

  /// A write that took effect.
  struct Receipt: Sendable {
    /// The position of the entry.
    let logID: LogID
    /// The value of the key after the write; `nil` if a compare-and-set met another version.
    let value: VersionedValue?
    /// Whether the write was sent again after an attempt with an unknown outcome.
    let isRepeated: Bool
  }

  /// A response, and whether an earlier attempt may have taken effect too.
  struct Reply<Value> {
    let value: Value
    let isRepeated: Bool
  }

  /// The known servers.
  let route: Route
  private let http: HTTPClient
  private let timeout: Timeouts

  /// A client of the cluster that these servers belong to.
  init(_ cluster: [SocketAddress], http: HTTPClient, timeout: Timeouts = Timeouts()) {
    self.route = Route(cluster)
    self.http = http
    self.timeout = timeout
  }

  /// Writes; returns when the entry is committed and the leader has applied it.
  ///
  /// A command whose outcome is unknown is sent again if a repetition does no harm.
  func write(_ command: KVCommand) async throws(ClientError) -> Receipt {
    let isRepeatable =
      switch command {
      case .set, .expire: true
      case .compareAndSet: false
      case .transaction(let transaction): transaction.conditions.isEmpty
      }
    let response: Reply<ClientWriteResponse<KVResponse>> = try await self.ask(
      "/write", command.bytes, isRepeatable: isRepeatable
    ) { (failure: WriteFailure) in
      let error = failure.error
      return switch error {
      case .storageFull where failure.quota != nil: .reject(failure.message ?? error.description)
      case .notLeader(let hint): .askLeader(hint)
      case .outcomeUnknown: .unknown(error.description)
      case .overloaded: .wait(error.description)
      case .noQuorum, .transferring, .storageFull, .stopped: .retry(error.description)
      default: .reject(error.description)
      }
    }
    return Receipt(
      logID: response.value.logID, value: response.value.data.value, isRepeated: response.isRepeated
    )
  }

  /// The current value of the key: reflects every write that was acknowledged before the call.
  func read(_ key: Key) async throws(ClientError) -> VersionedValue? {
    let response: Reply<KVResponse> = try await self.ask(
      "/linearizable_read", key.text.jsonBytes(), isRepeatable: true
    ) { (error: ReadError) in
      if case .notLeader(let hint) = error { .askLeader(hint) } else { .retry(error.description) }
    }
    return response.value.value
  }

  /// Adds a server without a vote, and waits until it has caught up.
  func addLearner(
    _ id: NodeID, api: SocketAddress, raft: SocketAddress
  ) async throws(ClientError) {
    try await self.administer("/add-learner", Self.description(of: id, api: api, raft: raft))
  }

  /// Makes a server a voter, and waits until it is one.
  func join(
    _ id: NodeID, api: SocketAddress, raft: SocketAddress, as role: Member.Role = .replica
  ) async throws(ClientError) {
    try await self.administer("/join", Self.description(of: id, api: api, raft: raft, as: role))
  }

  /// Makes a server a voter, with this description, and waits until it is one.
  func join(_ member: Member) async throws(ClientError) {
    try await self.administer("/join", AddLearnerRequest(member).jsonBytes())
  }

  /// Removes a server from the cluster.
  func leave(_ id: NodeID) async throws(ClientError) {
    try await self.administer("/leave", ServerRequest(id).jsonBytes())
  }

  private static func description(
    of id: NodeID, api: SocketAddress, raft: SocketAddress, as role: Member.Role = .replica
  ) -> [UInt8] {
    AddLearnerRequest(
      Member(
        id: id, address: String(describing: raft),
        metadata: [NodeInfo.apiKey: String(describing: api)], role: role)
    ).jsonBytes()
  }

  /// Transfers leadership to this server, or to one that the leader chooses; returns the new
  /// leader.
  ///
  /// Without a target, a transfer of unknown outcome is not repeated: the next leader would
  /// transfer leadership again.
  func transferLeadership(to target: NodeID?) async throws(ClientError) -> NodeID {
    let response: Reply<NodeID> = try await self.ask(
      "/transfer-leader", TransferLeaderRequest(to: target).jsonBytes(),
      isRepeatable: target != nil, attempt: self.timeout.total
    ) { (error: TransferError) in
      switch error {
      case .notLeader(let hint): .askLeader(hint)
      case .outcomeUnknown: .unknown(error.description)
      // Each further attempt would hold up writes again.
      case .givenUp, .replaced: .giveUp(error.description)
      case .noneHeard, .stopped: .retry(error.description)
      default: .reject(error.description)
      }
    }
    return response.value
  }

  /// Lets the leader send this server its log again, once, although it lost confirmed entries.
  ///
  /// A request of unknown outcome is not repeated: the second one would find that nothing is lost.
  func allowLogReversion(of id: NodeID) async throws(ClientError) {
    let _: Reply<JSON> = try await self.ask(
      "/allow-log-reversion", ServerRequest(id).jsonBytes(), isRepeatable: false
    ) { (error: LogReversionError) in
      switch error {
      case .notLeader(let hint): .askLeader(hint)
      case .stopped: .retry(error.description)
      default: .reject(error.description)
      }
    }
  }

  /// Sends a request to one server, and returns its response.
  ///
  /// Asks no other server and does not retry. A request without a body is a GET.
  func report(
    _ path: String, _ body: [UInt8]? = nil, at address: SocketAddress
  ) async throws(ClientError) -> String {
    let request =
      body.map { HTTPRequest(.post, path, headers: Self.headers, body: $0) }
      ?? HTTPRequest(.get, path)
    let reply = await self.send(request, to: address, within: self.timeout.total)
    guard case .success(let response) = reply else { throw .rejected(Self.text(of: reply)) }
    guard response.status == .ok else {
      throw .rejected("\(address): \(response.status): \(response.text)")
    }
    return response.text
  }

  /// The members of the cluster, as known to the first server that responds.
  func members() async throws(ClientError) -> [Member] {
    var last = ClientError.cancelled
    for _ in self.route.all {
      let address = self.route.current
      do throws(ClientError) {
        let text = try await self.report("/list-nodes", at: address)
        if let document = try? JSONDocument(Array(text.utf8)),
          case .success(let list)? = try? Envelope<NodeList, JSON>(json: document.root),
          !list.members.isEmpty
        {
          return list.members
        }
        last = .rejected("\(address) knows no members")
      } catch {
        last = error
      }
      self.route.leave(address)
    }
    throw last
  }

  /// The metrics of one server; asks no other server and does not retry.
  func metrics(of address: SocketAddress) async throws(ClientError) -> MetricsReport {
    let reply = await self.send(
      HTTPRequest(.get, "/metrics"), to: address, within: self.timeout.attempt)
    guard case .success(let response) = reply else { throw .rejected(Self.text(of: reply)) }
    guard response.status == .ok,
      let document = try? JSONDocument(response.body),
      let report = try? MetricsReport(json: document.root["Ok"])
    else { throw .rejected("\(address) sent no metrics: \(response.status)") }
    return report
  }

  private func administer(_ path: String, _ body: [UInt8]) async throws(ClientError) {
    // These requests name the desired membership, so a repetition does no harm.
    let _: Reply<ClientWriteResponse<JSON>> = try await self.ask(
      path, body, isRepeatable: true, attempt: self.timeout.total
    ) { (error: AdmissionError) in
      switch error.error {
      case _ where error.reason != nil: .reject(error.description)
      case .notLeader(let hint): .askLeader(hint)
      case .outcomeUnknown, .stopped, .notCaughtUp: .unknown(error.description)
      case .noQuorum, .transferring, .inProgress: .retry(error.description)
      default: .reject(error.description)
      }
    }
  }

  // MARK: Attempts

  /// The next step after an attempt that did not succeed.
  enum RetryAction {
    case askLeader(LeaderHint?)
    case retry(String)
    /// The leader has too much to do.
    case wait(String)
    case unknown(String)
    /// The outcome is unknown, and the request is not repeated.
    case giveUp(String)
    case reject(String)
  }

  private static let headers: HTTPHeaders = ["Content-Type": "application/json"]
  /// With less time left, an attempt would only leave its outcome unknown.
  private static let shortestAttempt: Duration = .milliseconds(50)
  /// The number of hints that are followed in a row without a pause; hints may go in circles.
  private static let hintsInARow = 3

  /// Sends a request until a server executes it, or the time is over.
  ///
  /// A server may hold the request for `wait`. The time limit then begins with the first failure.
  func ask<Value: JSONShape, Rejection: JSONShape>(
    _ path: String, _ body: [UInt8], isRepeatable: Bool, attempt: Duration? = nil,
    wait: Duration = .zero,
    advice: (Rejection) -> RetryAction
  ) async throws(ClientError) -> Reply<Value> {
    // The HTTP client must not repeat the request: the caller must learn of each repetition.
    var request = HTTPRequest(
      .post, path, headers: Self.headers, body: body, repetition: .harmful)
    let clock = ContinuousClock()
    var deadline = wait == .zero ? clock.now + self.timeout.total : nil
    var last = "none"
    /// Why the server that a hint named as the leader did not respond.
    var lostLeader: String?
    var isUnknown = false
    var backoff = Backoff(upTo: self.timeout.pause)
    var hints = 0
    while true {
      let rest = deadline.map(clock.now.duration) ?? self.timeout.total
      if Task.isCancelled { throw isUnknown ? .outcomeUnknown(last: last) : .cancelled }
      guard rest > min(Self.shortestAttempt, self.timeout.total / 2) else {
        let why = [last, lostLeader].compactMap(\.self).joined(separator: "; ")
        throw isUnknown ? .outcomeUnknown(last: why) : .outOfTime(last: why)
      }
      let address = self.route.current
      let response = await self.send(
        request, to: address, within: wait + min(rest, attempt ?? self.timeout.attempt))
      deadline = deadline ?? clock.now + self.timeout.total
      if hints > 0, case .failure(let error) = response {
        lostLeader = "the leader at \(address) was not reached: \(error)"
      }
      var isBusy = false
      switch Self.outcome(of: response, advice: advice) as Outcome<Value> {
      case .done(let value): return Reply(value: value, isRepeated: isUnknown)
      case .advised(.giveUp(let reason)): throw .outcomeUnknown(last: reason)
      case .advised(.reject(let reason)):
        throw isUnknown ? .outcomeUnknown(last: reason) : .rejected(reason)
      case .advised(.askLeader(let hint)):
        last = "\(address) does not lead"
        if hints < Self.hintsInARow, let leader = hint.flatMap(Self.apiAddress) {
          hints += 1
          self.route.lead(to: leader)
          continue
        }
        self.route.leave(address)
      case .advised(.unknown(let reason)):
        last = reason
        isUnknown = true
        guard isRepeatable else { throw .outcomeUnknown(last: reason) }
        self.route.leave(address)
      case .advised(.retry(let reason)):
        last = reason
        self.route.leave(address)
      case .advised(.wait(let reason)):
        last = reason
        isBusy = true
      }
      hints = 0
      // Several servers may share one address, and a new connection may reach another one. A busy
      // server prefers connections that it has rejected before.
      request.headers["Connection"] = isBusy ? nil : "close"
      try? await clock.sleep(for: backoff.nextWithJitter())
    }
  }

  private enum Outcome<Value> {
    case done(Value)
    case advised(RetryAction)
  }

  private static func outcome<Value: JSONShape, Rejection: JSONShape>(
    of reply: Result<HTTPResponse, HTTPClientError>, advice: (Rejection) -> RetryAction
  ) -> Outcome<Value> {
    switch reply {
    case .failure(let error):
      return .advised(
        error.delivery == .unknown ? .unknown(error.description) : .retry(error.description))
    case .success(let response) where response.status == .ok:
      do {
        switch try Envelope<Value, Rejection>(json: JSONDocument(response.body).root) {
        case .success(let value): return .done(value)
        case .failure(let rejection): return .advised(advice(rejection))
        }
      } catch {
        return .advised(.unknown("the response cannot be parsed: \(error)"))
      }
    case .success(let response) where Self.isFromBusyServer(response):
      return .advised(.wait("\(WriteError.overloaded)"))
    case .success(let response) where response.status.code >= 500:
      return .advised(.unknown("\(response.status): \(response.text)"))
    case .success(let response):
      return .advised(.reject("\(response.status): \(response.text)"))
    }
  }

  /// Whether the server has done nothing because it has too much to do.
  private static func isFromBusyServer(_ response: HTTPResponse) -> Bool {
    guard response.status == .serviceUnavailable, let document = try? JSONDocument(response.body),
      case .failure(.overloaded)? = try? Envelope<JSON, WriteError>(json: document.root)
    else { return false }
    return true
  }

  private func send(
    _ request: HTTPRequest, to address: SocketAddress, within limit: Duration
  ) async -> Result<HTTPResponse, HTTPClientError> {
    do {
      return .success(try await self.http.send(request, to: address, within: limit))
    } catch {
      return .failure(error)
    }
  }

  private static func text(of reply: Result<HTTPResponse, HTTPClientError>) -> String {
    switch reply {
    case .success(let response): response.text
    case .failure(let error): error.description
    }
  }

  private static func apiAddress(of hint: LeaderHint) -> SocketAddress? {
    guard let text = hint.member?.metadata[NodeInfo.apiKey] else { return nil }
    return try? SocketAddress(parsing: text)
  }
}
