import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON

/// Asks servers, one attempt at a time: what became of each is part of the history.
final class ServerClient: Sendable {
  /// What became of an attempt.
  enum Outcome<Value: Sendable>: Sendable {
    case done(Value)
    /// It certainly had no effect.
    case rejected(String)
    /// It may have had its effect, and may still.
    case unknown(String)
  }

  /// What a key holds: a text and the log position that wrote it.
  struct StoredValue: Equatable, Sendable {
    let value: String
    let version: UInt64
  }

  private static let headers: HTTPHeaders = ["Content-Type": "application/json"]
  private static let lookLimit: Duration = .seconds(2)

  private struct State {
    var addresses: [SocketAddress] = []
    var leader: SocketAddress?
  }

  private let http: HTTPClient
  private let limit: Duration
  /// Whether all servers take writes.
  let writesAnywhere: Bool
  private let state = Guarded(State())

  init(http: HTTPClient, writesAnywhere: Bool) {
    self.http = http
    self.writesAnywhere = writesAnywhere
    // Longer than a server retries a forwarded write, so that its outcome arrives.
    self.limit = .seconds(writesAnywhere ? 5 : 2)
  }

  /// A client for another cluster.
  var withoutServers: ServerClient {
    ServerClient(http: self.http, writesAnywhere: self.writesAnywhere)
  }

  /// The server for the next write.
  var writer: SocketAddress { self.writesAnywhere ? self.anybody : self.likelyLeader }

  /// These are the servers.
  func setServers(_ addresses: [SocketAddress]) {
    self.state.withLock { state in
      state.addresses = addresses
      state.leader = state.leader.flatMap { addresses.contains($0) ? $0 : nil }
    }
  }

  /// The server that was said to lead, or any.
  var likelyLeader: SocketAddress {
    self.state.withLock { state in
      state.leader ?? state.addresses.randomElement() ?? .loopback(port: 1)
    }
  }

  /// Any server.
  var anybody: SocketAddress {
    self.state.withLock { $0.addresses.randomElement() ?? .loopback(port: 1) }
  }

  // MARK: Data

  /// Sets a key; returns the version that this gave to it.
  func set(
    _ key: String, _ value: String, at address: SocketAddress
  ) async -> Outcome<UInt64> {
    let body = JSON.object(["Set": ["key": .string(key), "value": .string(value)]]).text()
    let outcome: Outcome<ClientWriteResponse<ReadResponseBody>> = await self.change(
      body, at: address)
    return outcome.map { $0.logID.index.rawValue }
  }

  /// Sets a key that has a certain version; returns the new one, or `nil` if it had another.
  func compareAndSet(
    _ key: String, expecting version: UInt64, _ value: String, at address: SocketAddress
  ) async -> Outcome<UInt64?> {
    let body = JSON.object([
      "CompareAndSet": [
        "key": .string(key), "expected_version": .number(JSONNumber(version)),
        "value": .string(value),
      ]
    ]).text()
    let outcome: Outcome<ClientWriteResponse<ReadResponseBody>> = await self.change(
      body, at: address)
    return outcome.map { response in
      response.data.found == nil ? nil : response.logID.index.rawValue
    }
  }

  func change<Response: JSONShape & Sendable>(
    _ body: String, at address: SocketAddress
  ) async -> Outcome<Response> {
    await self.ask("/write", body, at: address, within: self.limit) {
      (error: WriteError) -> (text: String, hasEffect: Bool, hint: LeaderHint?) in
      switch error {
      case .notLeader(let hint): (error.description, false, hint)
      case .outcomeUnknown: (error.description, true, nil)
      default: (error.description, false, nil)
      }
    }
  }

  /// How a key is read.
  enum ReadMode: String, CaseIterable, Sendable {
    /// At the leader, linearizably.
    case linearizable = "/linearizable_read"
    /// At the leader, linearizably as long as the others keep their promises to it.
    case lease = "/lease_read"
    /// At any server, linearizably.
    case follower = "/follower_read"
    /// At one server, as it is there.
    case local = "/local_read"
  }

  /// What a key holds.
  func read(
    _ key: String, _ reading: ReadMode, at address: SocketAddress
  ) async -> Outcome<StoredValue?> {
    let body = JSON.string(key).text()
    guard reading == .linearizable || reading == .lease else {
      // Whatever the reason is: nothing was read.
      return await self.ask(reading.rawValue, body, at: address, within: self.limit) {
        (error: JSON) in ("\(error)", false, nil)
      }.map { (shape: ReadResponseBody) in shape.found }
    }
    return await self.ask(reading.rawValue, body, at: address, within: self.limit, Self.meaning)
      .map { (shape: ReadResponseBody) in shape.found }
  }

  /// Interprets a failed read: it has no effect, and may name the leader.
  static func meaning(of error: ReadError) -> (text: String, hasEffect: Bool, hint: LeaderHint?) {
    guard case .notLeader(let hint) = error else { return (error.description, false, nil) }
    return (error.description, false, hint)
  }

  // MARK: Operators

  /// Founds the cluster.
  func found(_ members: [UInt8], at address: SocketAddress) async throws(Failure) {
    let outcome: Outcome<JSON> = await self.ask(
      "/init", String(decoding: members, as: UTF8.self), at: address,
      within: ChaosCluster.stepTimeout
    ) { (error: JSON) in ("\(error)", false, nil) }
    guard case .done = outcome else {
      throw Failure(.failed, "the cluster could not be bootstrapped: \(outcome)")
    }
  }

  /// Asks the leader for a change of the cluster, following it until the time is up.
  ///
  /// - Returns: Whether it was done; if not, it may have been or may yet be.
  func administer(_ path: String, _ body: JSON, within limit: Duration) async -> Bool {
    let clock = ContinuousClock()
    let deadline = clock.now.advanced(by: limit)
    while !Task.isCancelled, case let rest = clock.now.duration(to: deadline), rest > .zero {
      let outcome: Outcome<JSON> = await self.ask(
        path, body.text(), at: self.likelyLeader, within: rest
      ) { (error: MembershipChangeError) in
        if case .notLeader(let hint) = error {
          (error.description, false, hint)
        } else {
          (error.description, true, nil)
        }
      }
      if case .done = outcome { return true }
      try? await clock.sleep(for: .milliseconds(100))
    }
    return false
  }

  /// Whether a server passes its readiness probe.
  func isReady(_ address: SocketAddress) async -> Bool {
    let request = HTTPRequest(.get, "/readyz")
    return (try? await self.http.send(request, to: address, within: Self.lookLimit))?.status == .ok
  }

  /// A server's metrics; `nil` if it does not respond.
  func metrics(of address: SocketAddress) async -> MetricsReport? {
    guard
      let response = try? await self.http.send(
        HTTPRequest(.get, "/metrics"), to: address, within: Self.lookLimit),
      response.status == .ok, let document = try? JSONDocument(response.body)
    else { return nil }
    return try? MetricsReport(json: document.root["Ok"])
  }

  // MARK: Attempts

  func ask<Value: JSONShape & Sendable, Rejection: JSONShape>(
    _ path: String, _ body: String, at address: SocketAddress, within limit: Duration,
    _ meaning: (Rejection) -> (text: String, hasEffect: Bool, hint: LeaderHint?)
  ) async -> Outcome<Value> {
    let request = HTTPRequest(
      .post, path, headers: Self.headers, body: Array(body.utf8), repetition: .harmful)
    let response: HTTPResponse
    do throws(HTTPClientError) {
      response = try await self.http.send(request, to: address, within: limit)
    } catch {
      self.leave(address)
      return error.delivery == .unknown
        ? .unknown(error.description) : .rejected(error.description)
    }
    guard response.status == .ok else {
      self.leave(address)
      return .unknown("\(response.status): \(response.text)")
    }
    do throws(JSONError) {
      switch try Envelope<Value, Rejection>(json: JSONDocument(response.body).root) {
      case .success(let value):
        return .done(value)
      case .failure(let rejection):
        let (text, hasEffect, hint) = meaning(rejection)
        self.follow(hint, from: address)
        return hasEffect ? .unknown(text) : .rejected(text)
      }
    } catch {
      return .unknown("the response cannot be parsed: \(error)")
    }
  }

  private func follow(_ hint: LeaderHint?, from address: SocketAddress) {
    let leader = hint?.member?.metadata[NodeInfo.apiKey].flatMap { try? SocketAddress(parsing: $0) }
    self.state.withLock { state in
      if let leader {
        state.leader = leader
      } else if state.leader == address {
        state.leader = nil
      }
    }
  }

  private func leave(_ address: SocketAddress) {
    self.state.withLock { if $0.leader == address { $0.leader = nil } }
  }
}

extension ServerClient.Outcome {
  func map<Other: Sendable>(
    _ body: (Value) -> Other
  ) -> ServerClient.Outcome<Other> {
    switch self {
    case .done(let value): .done(body(value))
    case .rejected(let reason): .rejected(reason)
    case .unknown(let reason): .unknown(reason)
    }
  }
}

extension ServerClient.StoredValue: JSONShape {
  init(json: JSONNode) throws(JSONError) {
    self.init(value: try json["value"].string(), version: try json["version"].uint64())
  }

  func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("value", self.value)
      writer.member("version", self.version)
    }
  }
}

/// `{"value":{"value":"…","version":3}}` or `{"value":null}`.
struct ReadResponseBody: JSONShape, Sendable {
  let found: ServerClient.StoredValue?

  init(json: JSONNode) throws(JSONError) {
    self.found = try json.optional("value", as: ServerClient.StoredValue.self)
  }

  func write(to writer: inout JSONWriter) {
    writer.object { $0.member("value", self.found) }
  }
}
