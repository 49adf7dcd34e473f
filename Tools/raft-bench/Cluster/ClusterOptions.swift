import RaftCommandLine

/// What `raft-bench cluster` measures.
struct ClusterOptions: Sendable {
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
  var systems: [ServerSystem] = [.raftKV, .followers, .encrypted, .etcd]
  /// The server program; `nil` for the one beside this program.
  var program: String?
  /// What each raft-kv is told beside its addresses and its folder.
  var serverOptions: [String] = []
  /// Where the servers' folders are made; they are removed afterwards.
  var directory = "."
  var format = OutputFormat.text
  /// For how many seconds ten times as many clients write; `nil` if that is not measured.
  var overload: Int?
  /// Where the plot goes.
  var plot: String?

  init(_ arguments: Arguments) throws {
    self.servers = try arguments.magnitude("servers", in: 1...9) ?? self.servers
    self.rounds = try arguments.magnitude("rounds", in: 1...1000) ?? self.rounds
    self.seconds = try arguments.magnitude("seconds", in: 1...3600) ?? self.seconds
    self.valueBytes = try arguments.magnitude("value-bytes", in: 0...500_000) ?? self.valueBytes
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
    if let counts = arguments.value("clients")?.split(
      separator: ",", omittingEmptySubsequences: false)
    {
      self.clients = try counts.map {
        try Magnitude.number(String($0), of: "--clients", in: 1...100_000)
      }
    }
  }
}
