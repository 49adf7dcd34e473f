import Raft
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftService

/// Requests of operators that concern one server alone: triggers and switches.
extension API {
  /// Responds to a request about this server alone; `nil` for any other request.
  func respondToSteering(_ request: HTTPRequest) async -> HTTPResponse? {
    switch (request.method, String(request.path)) {
    case (.post, "/trigger/elect"):
      return await Self.reply(to: request) { (options: ElectionRequest) in
        self.node.triggers.startElection(options.start)
        return .null
      }
    case (.post, "/trigger/heartbeat"):
      self.node.triggers.heartbeat()
    case (.post, "/trigger/snapshot"):
      self.node.triggers.buildSnapshot()
    case (.post, "/trigger/purge"):
      return await Self.reply(to: request) { (options: PurgeRequest) in
        self.node.triggers.purgeLog(through: options.last)
        return .null
      }
    case (.get, "/switches"):
      return Self.response(Envelope<_, JSON>.success(SwitchesReport(self.node.switches)))
    case (.post, "/switches"):
      return await Self.reply(to: request) { (options: SwitchesReport) in
        options.set(self.node.switches)
        return SwitchesReport(self.node.switches)
      }
    case (.get, "/metrics/text"):
      return await self.prometheusResponse()
    default:
      return nil
    }
    return Self.response(Envelope<JSON, JSON>.success(.null))
  }

  /// The metrics of the server, its map and its port for clients.
  func prometheusResponse() async -> HTTPResponse {
    var page = PrometheusText()
    if let port = await self.portStatistics() {
      page.counter("raft_api_refused_total", port.overloads, "Requests rejected for overload.")
      page.gauge("raft_api_connections", port.connectionsOpen, "Open connections of clients.")
    }
    page.gauge("raft_kv_size_bytes", self.size.bytes, "The size of the map.")
    page.gauge("raft_kv_quota_bytes", self.quota, "The size beyond which growth is rejected.")
    return HTTPResponse(
      headers: ["Content-Type": PrometheusText.contentType],
      body: Array(await (self.server.prometheusText + page.text).utf8))
  }

  private static func reply<Request: JSONShape>(
    to request: HTTPRequest, _ body: (Request) -> JSON
  ) async -> HTTPResponse {
    await Self.reply(to: request) { (options: Request) throws(ReadError) in body(options) }
  }

  private static func reply<Request: JSONShape>(
    to request: HTTPRequest, _ body: (Request) -> SwitchesReport
  ) async -> HTTPResponse {
    await Self.reply(to: request) { (options: Request) throws(ReadError) in body(options) }
  }
}

/// The request to start an election: `{}`, or `{"at_once":true}` to skip the pre-vote.
struct ElectionRequest: JSONShape, Sendable {
  let start: Triggers.ElectionStart

  init(_ start: Triggers.ElectionStart) {
    self.start = start
  }

  init(json: JSONNode) throws(JSONError) {
    try RequestNames.steering.check(json, takes: ["at_once"])
    let isAtOnce = try json.optional("at_once")?.bool() ?? false
    self.start = isAtOnce ? .atOnce : .whenPromising
  }

  func write(to writer: inout JSONWriter) {
    writer.object { $0.member("at_once", self.start == .atOnce) }
  }
}

/// The request to purge entries from a server's log: `{"through":12}`.
struct PurgeRequest: JSONShape, Sendable {
  let last: LogIndex

  init(through last: LogIndex) {
    self.last = last
  }

  init(json: JSONNode) throws(JSONError) {
    try RequestNames.steering.check(json, takes: ["through"])
    self.last = LogIndex(try json.member("through", as: UInt64.self))
  }

  func write(to writer: inout JSONWriter) {
    writer.object { $0.member("through", self.last.rawValue) }
  }
}

/// The switches of a server: what it does without being asked.
///
/// `{"tick":true,"heartbeat":true,"elect":true,"pre_vote":true}`; in a request, a switch that is
/// left out keeps its value.
struct SwitchesReport: JSONShape, Sendable {
  private(set) var values: [String: Bool] = [:]

  init(_ values: [String: Bool]) {
    self.values = values
  }

  init(_ switches: Switches) {
    self.values = [
      "tick": switches.isTickEnabled, "heartbeat": switches.isHeartbeatEnabled,
      "elect": switches.isElectionEnabled, "pre_vote": switches.isPreVoteEnabled,
    ]
  }

  init(json: JSONNode) throws(JSONError) {
    try RequestNames.steering.check(json, takes: Self.all)
    for name in Self.all { self.values[name] = try json.optional(name)?.bool() }
  }

  /// The names, in the order in which they are written.
  static let all = ["tick", "heartbeat", "elect", "pre_vote"]

  /// Sets the switches that have a value here.
  func set(_ switches: Switches) {
    if let isOn = self.values["tick"] { switches.isTickEnabled = isOn }
    if let isOn = self.values["heartbeat"] { switches.isHeartbeatEnabled = isOn }
    if let isOn = self.values["elect"] { switches.isElectionEnabled = isOn }
    if let isOn = self.values["pre_vote"] { switches.isPreVoteEnabled = isOn }
  }

  func write(to writer: inout JSONWriter) {
    writer.object { writer in
      for name in Self.all {
        if let isOn = self.values[name] { writer.member(name, isOn) }
      }
    }
  }
}
