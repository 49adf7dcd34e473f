import Raft
import RaftCommandLine
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftServing

/// A subcommand that concerns one server alone.
struct SteeringSubcommand: Equatable, Sendable {
  /// The triggers.
  enum Action: String, CaseIterable, Sendable {
    case elect
    case electAtOnce = "elect-at-once"
    case heartbeat
    case snapshot
    case purge
  }

  /// The request to the server.
  enum AdminRequest: Equatable, Sendable {
    case trigger(Action, through: UInt64?)
    case turn(String, on: Bool)
    case measures
  }

  let action: AdminRequest
  let address: SocketAddress
  let options: ClientOptions

  init(_ arguments: Arguments) throws(UsageError) {
    let operands = arguments.operands
    self.address = try arguments.address(operands[operands.count - 1], of: "API_ADDR")
    self.options = try ClientOptions(arguments, server: self.address)
    switch arguments.subcommand {
    case "trigger": self.action = try Self.trigger(operands[0], arguments)
    case "switch": self.action = try Self.turn(operands[0], operands[1], arguments)
    default: self.action = .measures
    }
  }

  private static func trigger(_ word: String, _ arguments: Arguments) throws(UsageError)
    -> AdminRequest
  {
    guard let action = Action(rawValue: word) else {
      let names = Action.allCases.map(\.rawValue).joined(separator: ", ")
      throw arguments.error("ACTION must be one of \(names), not '\(word)'")
    }
    let last = try arguments.number("through", in: 0...UInt64.max)
    if action == .purge, last == nil { throw arguments.error("--through is missing") }
    if action != .purge, last != nil { throw arguments.error("--through is for purge only") }
    return .trigger(action, through: last)
  }

  private static func turn(
    _ name: String, _ state: String, _ arguments: Arguments
  ) throws(UsageError) -> AdminRequest {
    let names = SwitchesReport.all.map { $0 == "pre_vote" ? "pre-vote" : $0 }
    guard let index = names.firstIndex(of: name) else {
      throw arguments.error("NAME must be one of \(names.joined(separator: ", ")), not '\(name)'")
    }
    guard ["on", "off"].contains(state) else {
      throw arguments.error("STATE must be on or off, not '\(state)'")
    }
    return .turn(SwitchesReport.all[index], on: state == "on")
  }

  /// Sends the request, and reports the response.
  func perform(with client: KVClient) async throws(ClientError) -> Report {
    switch self.action {
    case .trigger(let action, let last):
      let (path, body) = Self.request(action, through: last)
      _ = try await client.report(path, body, at: self.address)
      return Report(output: "sent \(action.rawValue) to \(self.address)\n")
    case .turn(let name, let isOn):
      let text = try await client.report(
        "/switches", SwitchesReport([name: isOn]).jsonBytes(), at: self.address)
      return Report(output: try Self.text(ofSwitches: text))
    case .measures:
      return Report(output: try await client.report("/metrics/text", at: self.address))
    }
  }

  private static func request(_ action: Action, through last: UInt64?) -> (String, [UInt8]) {
    switch action {
    case .elect: ("/trigger/elect", ElectionRequest(.whenPromising).jsonBytes())
    case .electAtOnce: ("/trigger/elect", ElectionRequest(.atOnce).jsonBytes())
    case .heartbeat: ("/trigger/heartbeat", [])
    case .snapshot: ("/trigger/snapshot", [])
    case .purge: ("/trigger/purge", PurgeRequest(through: LogIndex(last ?? 0)).jsonBytes())
    }
  }

  private static func text(ofSwitches response: String) throws(ClientError) -> String {
    guard let document = try? JSONDocument(Array(response.utf8)),
      let report = try? SwitchesReport(json: document.root["Ok"])
    else { throw .rejected("the response cannot be parsed: \(response)") }
    return SwitchesReport.all.map { name in
      "\(name == "pre_vote" ? "pre-vote" : name) \(report.values[name] == true ? "on" : "off")\n"
    }.joined()
  }
}
