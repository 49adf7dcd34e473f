import RaftCommandLine
import RaftJSON
import RaftServing

/// What `raft-bench cluster` measures.
struct ClusterOptions: Sendable {
  /// How clients reach etcd.
  enum EtcdAPI: String, CaseIterable, Sendable {
    case grpc
    case gateway
  }

  /// How many servers each cluster has.
  var servers = 3
  /// The numbers of clients, one after the other.
  var clients = [1, 16, 64, 256]
  /// How often each of them is measured.
  var rounds = 3
  /// How long once.
  var seconds = 3
  var valueBytes = 256
  var keys = 100_000
  /// How many of a hundred requests are linearizable reads.
  var reads = 0
  /// The round trips between the servers in milliseconds, ascending; empty for direct connections.
  var roundTrips: [Int] = []
  var jitter = 0
  /// The longest pause of a client after a response, in milliseconds.
  var pause = 0
  /// `nil` for gRPC if h2load is installed.
  var etcdAPI: EtcdAPI?
  var systems: [ServerSystem] = [.raftKV, .followers, .encrypted, .etcd]
  /// The server program; `nil` for the one beside this program.
  var program: String?
  /// The options of each raft-kv, besides its addresses and its directory.
  var serverOptions: [String] = []
  /// Where the servers' directories are made; they are removed afterwards.
  var directory = "."
  var format = OutputFormat.text
  /// For how many seconds ten times as many clients write; `nil` if that is not measured.
  var overload: Int?
  /// Where the plot goes.
  var plot: String?
  let ports: ServerPorts

  init(_ arguments: Arguments) throws {
    self.ports = try ServerPorts(arguments)
    self.servers = try arguments.magnitude("servers", in: 1...9) ?? self.servers
    self.rounds = try arguments.magnitude("rounds", in: 1...1000) ?? self.rounds
    self.seconds = try arguments.magnitude("seconds", in: 1...3600) ?? self.seconds
    self.valueBytes = try arguments.magnitude("value-bytes", in: 0...500_000) ?? self.valueBytes
    if let roundTrips = try Self.list("round-trip", of: arguments, in: LinkDelay.roundTrips) {
      self.roundTrips = Set(roundTrips).sorted()
      (self.systems, self.keys) = ([.raftKV, .etcd], 1000)
    }
    self.jitter = try LinkDelay.jitter(in: arguments)
    self.pause = try arguments.number("pause", in: 0...10_000) ?? self.pause
    self.keys = try arguments.magnitude("keys", in: 1...100_000_000) ?? self.keys
    self.reads = try arguments.magnitude("reads", in: 0...100) ?? self.reads
    self.overload = try arguments.magnitude("overload", in: 1...3600)
    self.format = try arguments.choice("format") ?? .text
    self.program = arguments.value("server")
    self.serverOptions =
      arguments.value("server-options")?.split(separator: " ").map(String.init) ?? []
    self.directory = arguments.value("directory") ?? self.directory
    self.plot = arguments.value("plot")
    if let names = arguments.value("only")?.split(separator: ",", omittingEmptySubsequences: false)
    {
      self.systems = try names.map { try arguments.choice(String($0), for: "only") }
    }
    if self.overload != nil { (self.systems, self.clients) = ([.raftKV], [256]) }
    self.clients = try Self.list("clients", of: arguments, in: 1...100_000) ?? self.clients
    guard self.overload == nil || (self.roundTrips.count <= 1 && self.pause == 0) else {
      throw arguments.error("--overload takes one round trip at most, and no --pause")
    }
    self.etcdAPI = try arguments.choice("etcd-api")
    if self.pause > 0 || (1..<100).contains(self.reads) {
      guard self.etcdAPI != .grpc else {
        throw arguments.error("--etcd-api grpc can neither pause nor mix reads and writes")
      }
      self.etcdAPI = .gateway
    }
  }

  static func list(
    _ name: String, of arguments: Arguments, in range: ClosedRange<Int>
  ) throws -> [Int]? {
    try arguments.value(name)?.split(separator: ",", omittingEmptySubsequences: false).map {
      try Magnitude.number(String($0), of: "--\(name)", in: range)
    }
  }

  /// One line or one JSON object for each row.
  func report(_ rows: [(system: String, figures: Figures)]) -> Report {
    let lines = rows.map { system, figures in
      guard self.format == .json else { return "\(system): \(figures.text)" }
      return JSONWriter.line { writer in
        writer.member("system", system)
        for (name, value) in figures { writer.member(name, Figure(value)) }
      }
    }
    return Report(output: lines.joined())
  }
}
