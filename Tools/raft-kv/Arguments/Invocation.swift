import Raft
import RaftCommandLine
import RaftHTTP
import RaftServing

/// A parsed command line.
enum Invocation: Command {
  case serve(ServeOptions)
  case put(key: String, value: String, ClientOptions)
  case get(key: String, ClientOptions)
  case compareAndSet(key: String, expectedVersion: UInt64, value: String, ClientOptions)
  case map(MapSubcommand, ClientOptions)
  case status(ClientOptions)
  case join(NodeID, api: SocketAddress, raft: SocketAddress, as: Member.Role, ClientOptions)
  case leave(NodeID, ClientOptions)
  case transfer(to: NodeID?, ClientOptions)
  case refill(NodeID, ClientOptions)
  case backup(BackupSubcommand)
  case replay(ReplaySubcommand)
  case recover(DirectoryRecovery)
  case relocate(RelocateSubcommand)
  case steer(SteeringSubcommand)
  case load(path: String, concurrency: Int, ClientOptions)
  case demo(DemoSubcommand)

  static let program = Main.program
  static let help = Help.program
  static let subcommands: [Subcommand<Self>] = [
    .init("serve", .serve) { try .serve(ServeOptions($0)) },
    .init("put", .put) {
      let (key, value, options) = ($0.operands[0], $0.operands[1], try ClientOptions($0))
      guard let seconds: UInt64 = try $0.number("ttl", in: 1...(1 << 32)) else {
        return .put(key: key, value: value, options)
      }
      return .map(.put(key: key, value: value, seconds: seconds), options)
    },
    .init("get", .get) { try .get(key: $0.operands[0], ClientOptions($0)) },
    .init("cas", .cas) {
      guard let version = UInt64($0.operands[1]) else {
        throw UsageError("EXPECTED_VERSION must be a number, not '\($0.operands[1])'")
      }
      return try .compareAndSet(
        key: $0.operands[0], expectedVersion: version, value: $0.operands[2], ClientOptions($0))
    },
    .init("delete", .delete) { try .map(.delete(key: $0.operands[0]), ClientOptions($0)) },
    .init("list", .list) { try .map(.list(prefix: $0.operands[0]), ClientOptions($0)) },
    .init("watch", .watch) {
      let revision = try $0.number("since", in: 0...UInt64.max)
      return try .map(.watch(prefix: $0.operands[0], since: revision), ClientOptions($0))
    },
    .init("status", .status) { try .status(ClientOptions($0)) },
    .init("join", .join) {
      try .join(
        $0.nodeID($0.operands[0]), api: $0.address($0.operands[1], of: "API_ADDR"),
        raft: $0.address($0.operands[2], of: "RAFT_ADDR"), as: $0.role(), ClientOptions($0))
    },
    .init("leave", .leave) { try .leave($0.nodeID($0.operands[0]), ClientOptions($0)) },
    .init("transfer", .transfer) {
      let target = UInt64($0.operands[0]).map { NodeID($0) }
      guard target != nil || $0.operands[0] == "any" else {
        throw UsageError("SERVER must be a node ID or 'any', not '\($0.operands[0])'")
      }
      return try .transfer(to: target, ClientOptions($0))
    },
    .init("refill", .refill) { try .refill($0.nodeID($0.operands[0]), ClientOptions($0)) },
    .init("backup replay", .replay) { try .replay(ReplaySubcommand($0)) },
    .init("backup", .backup) { try .backup(BackupSubcommand($0)) },
    .init("recover", .recover) {
      try .recover(DirectoryRecovery($0, of: Self.program, format: $0.choice("format") ?? .text))
    },
    .init("relocate", .relocate(of: program)) { try .relocate(RelocateSubcommand($0)) },
    .init("trigger", .trigger) { try .steer(SteeringSubcommand($0)) },
    .init("switch", .switch) { try .steer(SteeringSubcommand($0)) },
    .init("metrics", .metrics) { try .steer(SteeringSubcommand($0)) },
    .init("load", .load) {
      let concurrency = try $0.number("concurrency", in: 1...1024) ?? 64
      return try .load(path: $0.operands[0], concurrency: concurrency, ClientOptions($0))
    },
    .init("demo", .demo) {
      .demo(
        DemoSubcommand(
          load: $0.value("load"), isDataKept: $0.has("keep"), hasDashboard: $0.has("dashboard")))
    },
  ]
}

extension Arguments {
  /// Reads a server's number.
  func nodeID(_ text: String) throws(UsageError) -> NodeID {
    guard let number = UInt64(text) else { throw self.error("ID must be a number, not '\(text)'") }
    return NodeID(number)
  }
}
