import Raft
import RaftCommandLine
import RaftHTTP
import RaftServing
import SensorFleetModel

/// The options of a server.
struct ServeOptions: Equatable, HostOptions {
  /// How a server without a cluster gets into one.
  enum JoinMode: Equatable, Sendable {
    /// It already belongs to one, or waits until it is added as a member.
    case known
    case founds
    case joins(SocketAddress)
  }

  var id: ServerID
  /// The port for clients and for readings from other servers.
  var api: ServedAddress
  /// The port for the log's messages.
  var raft: ServedAddress
  var data: String
  var zone: String
  var entrance = JoinMode.known
  /// The form of the log's messages to other servers.
  var transport = WireFormat.tcp
  /// How the ports are protected.
  var security = SecurityOptions()
  var log = LogOptions()
  var configuration = Configuration()
  var shutdownDelay = Duration.zero
  /// How many bytes of new readings wait until they are merged into blocks.
  var recentBytes = 32 << 20
  /// Whether other processes may ask it to cut connections.
  var allowsCuts = false
  /// The parent process; the server ends with it.
  var parent: Int32?

  init(_ arguments: Arguments) throws(UsageError) {
    let text = try arguments.required("id")
    guard let id = UInt64(text) else {
      throw arguments.error("--id must be a number, not '\(text)'")
    }
    self.id = ServerID(id)
    self.api = try arguments.servedAddress("api")
    self.raft = try arguments.servedAddress("raft")
    self.data = try arguments.required("data")
    guard !self.data.isEmpty else { throw arguments.error("--data names no directory") }
    self.zone = arguments.value("zone") ?? "zone-\(id)"
    if arguments.has("found"), arguments.has("join") {
      throw arguments.error("--found makes a new cluster, --join enters one: choose")
    }
    if arguments.has("found") { self.entrance = .founds }
    if let text = arguments.value("join") {
      self.entrance = .joins(try arguments.address(text, of: "--join"))
    }
    self.transport = try arguments.choice("transport", of: WireFormat.self) ?? .tcp
    self.security = try SecurityOptions(arguments)
    self.log = try LogOptions(arguments)
    if let size = try arguments.number("recent-size", in: 0...4096) {
      self.recentBytes = size << 20
    }
    self.shutdownDelay = try arguments.shutdownDelay()
    self.allowsCuts = arguments.has("allow-cuts")
    self.parent = try arguments.number("parent", in: 1...Int32.max)
    try self.takeTimes(arguments)
  }

  private mutating func takeTimes(_ arguments: Arguments) throws(UsageError) {
    let heartbeat = try arguments.number("heartbeat-interval", in: 10...60_000) ?? 100
    let election = try arguments.number("election-timeout", in: 20...600_000) ?? 1000
    self.configuration.heartbeatInterval = .milliseconds(heartbeat)
    self.configuration.electionTimeoutMin = .milliseconds(election)
    self.configuration.electionTimeoutMax = .milliseconds(2 * election)
    self.configuration.readTimeout = .milliseconds(election)
    self.configuration.appendTimeout = .milliseconds(election)
    do {
      try self.configuration.validate()
    } catch {
      throw arguments.error("--heartbeat-interval and --election-timeout do not fit: \(error)")
    }
  }
}
