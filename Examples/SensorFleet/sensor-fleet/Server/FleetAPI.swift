import Raft
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftService
import SensorFleetModel

/// Responds to the requests of clients, operators and other servers.
struct FleetAPI: Sendable {
  /// How long a new server may take to catch up; less than the time limit of a request.
  static let joinTimeout: Duration = .seconds(40)

  let fleet: FleetNode
  let server: RaftServer<FleetMachine>
  /// Whether requests may cut connections to other servers.
  let allowsCuts: Bool
  let workload: Workload

  /// The response to a request for which there is no memory now.
  static var busy: HTTPResponse {
    var response = HTTPServer.LoadLimits().refusal
    response.headers["Retry-After"] = "1"
    return response
  }

  /// The response to a request that needs shards, before there are any.
  static let notFounded = HTTPResponse.text(
    "the fleet has no shards yet: 'sensor-fleet found'\n", .serviceUnavailable)

  /// The routes whose responses depend on the configuration of this server.
  private static let configured: Set<Substring> = [
    "/ingest", "/write", "/api/v2/write", "/query", "/devices", "/fleet", "/configuration",
    "/leave", "/abandon",
  ]

  /// Responds to one request.
  func respond(_ request: HTTPRequest) async -> HTTPResponse {
    // Until the log has the start of this process, it may have shards that are not applied yet.
    let isStarting = self.fleet.host.state.withLock {
      $0.configuration.shards.isEmpty && !$0.hasBegun(self.fleet.id)
    }
    let response =
      isStarting && Self.configured.contains(request.path)
      ? .text("this server has not caught up with its fleet yet\n", .serviceUnavailable)
      : await self.route(request)
    return InfluxRoute(request)?.translated(response) ?? response
  }

  private func route(_ request: HTTPRequest) async -> HTTPResponse {
    switch (request.method, String(request.path)) {
    case (.get, "/"):
      FleetPage.response
    case (.post, "/ingest"), (.post, "/write"), (.post, "/api/v2/write"):
      await self.ingest(request)
    case (.get, "/ping"):
      HTTPResponse(.noContent)
    case (.post, "/query"):
      InfluxRoute.response(toStatement: request)
    case (.post, "/api/v3/write_lp"):
      .text("write to /api/v2/write\n", .methodNotAllowed)
    case (.get, "/query"):
      await self.query(request)
    case (.get, "/devices"):
      await self.devices(request)
    case (.get, "/status"):
      Self.response { self.status(&$0, request.query == "brief" ? .brief : .whole) }
    case (.get, "/fleet"):
      await self.fleetStatus()
    case (.get, "/configuration"):
      Self.response { $0.write(self.fleet.host.configuration) }
    case (.get, "/metrics"):
      await HTTPResponse(
        headers: ["Content-Type": PrometheusText.contentType],
        body: Array(self.server.prometheusText.utf8))
    case (.post, "/found"):
      await self.found(request)
    case (.post, "/leave"):
      await self.leave(request)
    case (.post, "/keep"):
      await self.keep(request)
    case (.post, "/abandon"):
      await self.forwardToLeader(request, "/abandon", self.abandonHere)
    case (.post, "/join"):
      await self.forwardToLeader(request, "/leader/join", self.joinHere)
    case (.post, "/part"):
      await self.forwardToLeader(request, "/leader/part", self.partHere)
    case (.post, "/replicate"):
      await self.replicate(request)
    case (.post, "/shard/ingest"):
      await self.ingestHere(request)
    case (.post, "/leader/propose"):
      await self.propose(request)
    case (.post, "/leader/renew"):
      await self.renew(request)
    case (.post, "/leader/join"):
      await self.joinHere(request)
    case (.post, "/leader/part"):
      await self.partHere(request)
    case (.post, "/claim"):
      self.claim(request)
    case (.post, "/cut") where self.allowsCuts:
      self.cut(request)
    default:
      .text("not found\n", .notFound)
    }
  }

  // MARK: Operators

  private func found(_ request: HTTPRequest) async -> HTTPResponse {
    do {
      let root = try Self.root(of: request)
      let command = FleetCommand.found(
        shardCount: try root["shards"].int(), try PlacementParameters(json: root))
      return Self.response(to: try await self.fleet.propose(command))
    } catch let error as LeaderError {
      return .text("\(error)\n", .serviceUnavailable)
    } catch {
      return .text("\(error)\n", .badRequest)
    }
  }

  /// Forwards the request to the leader, unless this server leads.
  func forwardToLeader(
    _ request: HTTPRequest, _ target: String, _ here: (HTTPRequest) async -> HTTPResponse
  ) async -> HTTPResponse {
    if self.fleet.node.isLeader { return await here(request) }
    do {
      let query = request.query.map { "?\($0)" } ?? ""
      let response = try await self.fleet.askLeader(
        target + query, request.body, within: Self.joinTimeout)
      return HTTPResponse(
        headers: ["Content-Type": "application/json"], body: Array(response.fragment.bytes))
    } catch {
      return .text("\(error)\n", .serviceUnavailable)
    }
  }

  private func cut(_ request: HTTPRequest) -> HTTPResponse {
    let servers = request.queryValue("servers")?.split(separator: ",").map { UInt64($0) } ?? []
    guard let time = request.queryValue("milliseconds").flatMap({ Int64($0) }),
      (0...60_000).contains(time), !servers.contains(nil)
    else { return .text("servers and milliseconds: numbers are expected\n", .badRequest) }
    if request.queryValue("disk") != nil { self.fleet.cuts.fillDisk(for: .milliseconds(time)) }
    if let days = request.queryValue("clock-days").flatMap({ Int16($0) }) {
      InjectedFaults.shiftClock(by: Int64(days) * 86_400_000, for: .milliseconds(time))
    }
    self.fleet.cuts.cut(servers.compactMap { $0.map { ServerID($0) } }, for: .milliseconds(time))
    return .text("done\n")
  }

  // MARK: Other servers

  private func propose(_ request: HTTPRequest) async -> HTTPResponse {
    let command: FleetCommand
    do throws(JSONError) {
      command = try FleetCommand(json: Self.root(of: request))
    } catch {
      return .text("\(error)\n", .badRequest)
    }
    do throws(LeaderError) {
      return Self.response(to: try await self.fleet.proposeHere(command))
    } catch {
      return .text("\(error)\n", .serviceUnavailable)
    }
  }

  private func renew(_ request: HTTPRequest) async -> HTTPResponse {
    guard let id = request.queryValue("server").flatMap({ UInt64($0) }) else {
      return .text("server: a node ID is missing\n", .badRequest)
    }
    do throws(LeaderError) {
      let index = try await self.fleet.freshIndexHere(for: ServerID(id))
      return Self.response { $0.object { $0.member("index", index) } }
    } catch {
      return .text("\(error)\n", .serviceUnavailable)
    }
  }

  private func replicate(_ request: HTTPRequest) async -> HTTPResponse {
    let isFormer = request.queryValue("version") == nil
    guard
      let message = try? isFormer
        ? ReplicationMessage(former: request.body) : ReplicationMessage(request.body),
      message.parts.allSatisfy({ $0.shard.rawValue < FleetConfiguration.shardsMax })
    else { return .text("the body holds no records\n", .badRequest) }
    let name = self.fleet.host.configuration.name
    guard message.fleet == name else {
      return .text(
        "this server belongs to the fleet '\(name)', not '\(String(message.fleet.unicodeScalars.prefix(64)))'\n",
        .conflict)
    }
    guard let response = await self.fleet.host.receive(message) else {
      return .text("the disk of this server has no room for records\n", .serviceUnavailable)
    }
    return HTTPResponse(
      headers: ["Content-Type": "application/octet-stream"], body: response.bytes)
  }

  // MARK: Form

  /// The body as JSON.
  static func root(of request: HTTPRequest) throws(JSONError) -> JSONNode {
    try JSONDocument(request.body).root
  }

  static func response(_ body: (inout JSONWriter) -> Void) -> HTTPResponse {
    var writer = JSONWriter()
    body(&writer)
    return HTTPResponse(headers: ["Content-Type": "application/json"], body: writer.finish())
  }

  static func response(to receipt: FleetReceipt) -> HTTPResponse {
    Self.response { writer in
      writer.object { writer in
        writer.member("index", receipt.index)
        if let starts = receipt.starts { writer.member("starts", starts) }
        if let rejection = receipt.rejection { writer.member("refusal", rejection) }
      }
    }
  }
}
