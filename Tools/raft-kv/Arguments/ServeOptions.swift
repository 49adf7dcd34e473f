import Raft
import RaftCommandLine
import RaftFileStore
import RaftHTTP
import RaftService
import RaftServing

#if RocksDB
import RaftRocksDBStore
#endif

/// The options of a server.
struct ServeOptions: Equatable, HostOptions {
  /// Where log and snapshots are kept.
  enum Store: String, CaseIterable, Sendable {
    case file
    case memory
    case rocksdb
    case sqlite

    /// Whether the log is that of the file store.
    var hasFiles: Bool { self == .file || self == .sqlite }
  }

  /// The server's number.
  var id: NodeID
  /// The port for clients.
  var api: ServedAddress
  /// The port for the other servers.
  var raft: ServedAddress
  /// The directory of its log and snapshots; `nil` for memory.
  var data: String?
  /// The kind of store.
  var store: Store
  /// The settings of the file store.
  var files = FileStoreConfiguration()
  /// The API addresses of servers that are asked to add this one again if its data is corrupt;
  /// without any, the server stops at corruption.
  var rebuildFrom: [SocketAddress] = []
  /// Whether corrupt entries and snapshots are fetched from other members.
  var repairsCorruption = true
  /// The raft addresses of the initial servers.
  var peers: [SocketAddress] = []
  /// The name of the cluster that the server is meant for.
  var clusterName: String?
  /// Whether any replica takes writes.
  var forwardsWrites = false
  /// The backup from which a new cluster takes its state.
  var restore: String?
  /// What the cluster does by itself.
  var autopilot = AutopilotOptions()
  /// Whether `raftctl` may operate the server through its raft port.
  var allowsOperators = false
  /// The size of the map beyond which growth is rejected.
  var quota: Int?
  var shutdownDelay = Duration.zero
  /// The form of the messages between servers.
  var transport = WireFormat.tcp
  /// The limit for snapshots that are sent, in bytes a second; `nil` for no limit.
  var snapshotRate: Int?
  /// How the ports are protected.
  var security = SecurityOptions()
  var log = LogOptions()
  /// How many writes clients may have under way.
  var writesMax = 1024
  /// Timeouts and policies.
  var configuration: Configuration
  /// The parent process: the server ends when it ends.
  var parent: Int32?

  /// A server with the default timeouts.
  init(id: NodeID, api: ServedAddress, raft: ServedAddress, data: String? = nil) {
    self.id = id
    self.api = api
    self.raft = raft
    self.data = data
    self.store = data == nil ? .memory : .file
    self.configuration = Self.configuration
  }

  /// The defaults of the options: timeouts for servers on shared disks and machines.
  static let configuration: Configuration = {
    var configuration = Configuration()
    configuration.heartbeatInterval = .milliseconds(100)
    configuration.electionTimeoutMin = .milliseconds(1500)
    configuration.electionTimeoutMax = .milliseconds(3000)
    configuration.readTimeout = .milliseconds(1500)
    configuration.appendTimeout = .milliseconds(1500)
    return configuration
  }()

  /// The longest heartbeat interval that can follow from another option.
  private static let heartbeatIntervalMax = Duration.milliseconds(500)

  init(_ arguments: Arguments) throws(UsageError) {
    self.init(
      id: try Self.id(arguments),
      api: try arguments.servedAddress("api"), raft: try arguments.servedAddress("raft"))
    if self.api.listening == self.raft.listening, self.api.listening.port != 0 {
      throw arguments.error("--api-addr and --raft-addr must be two addresses")
    }
    try self.takeStore(arguments)
    try self.takeCluster(arguments)
    try self.takeRecording(arguments)
    self.configuration.role = try arguments.role()
    try self.takeSettings(arguments)
    if self.store == .rocksdb { self.configuration.machineVersionMax = 1 }
    self.transport = try arguments.choice("transport", of: WireFormat.self) ?? .tcp
    if let rate = try arguments.magnitude("snapshot-rate", in: 0...(1 << 40)) {
      self.snapshotRate = rate > 0 ? rate : nil
    }
    self.security = try SecurityOptions(arguments)
    self.log = try LogOptions(arguments)
    self.writesMax = try arguments.number("writes-max", in: 1...100_000) ?? self.writesMax
    self.parent = try arguments.number("parent", in: 1...Int32.max)
    guard arguments.has("data") || arguments.has("store") else {
      throw arguments.error(
        "--data is missing: give a directory, or --store memory to lose all data at each stop")
    }
  }

  private static func id(_ arguments: Arguments) throws(UsageError) -> NodeID {
    if !arguments.has("id"), let peers = try arguments.addresses("peers") {
      let raft = try arguments.servedAddress("raft")
      let own = raft.announced(from: raft.listening.port)
      guard own.port != 0 else { throw arguments.error("--id is required if the raft port is 0") }
      var options = ServerOptions(address: "\(own)")
      options.peers = peers.map { "\($0)" }
      #if RocksDB
      if let id = arguments.value("data").flatMap(RocksDBStore.node(in:)) { return id }
      #endif
      do { return try options.nodeID(in: arguments.value("data")) } catch {
        throw arguments.error("--peers: \(error)")
      }
    }
    let text = try arguments.required("id")
    guard let id = UInt64(text) else {
      throw arguments.error("--id must be a number from 0 to \(UInt64.max), not '\(text)'")
    }
    return NodeID(id)
  }

  private mutating func takeCluster(_ arguments: Arguments) throws(UsageError) {
    self.peers = try arguments.addresses("peers") ?? []
    if let peer = self.peers.first(where: { $0.isUnspecified || $0.port == 0 }) {
      throw arguments.error("--peers: \(peer) is not an address at which a server is reached")
    }
    var named = ServerOptions(address: "")
    named.clusterName = arguments.value("cluster-name")
    do { try named.checkClusterName() } catch {
      throw arguments.error("--cluster-name: \(error.message)")
    }
    self.clusterName = named.clusterName
    self.restore = arguments.value("restore")
    if self.restore == "" { throw arguments.error("--restore is empty: give a file") }
    self.autopilot = try AutopilotOptions(arguments)
    self.forwardsWrites = arguments.has("forward-writes")
    self.allowsOperators = arguments.has("allow-operators")
    self.shutdownDelay = try arguments.shutdownDelay()
    self.quota = try arguments.magnitude("quota-size", in: 0...(1 << 50)).flatMap {
      $0 > 0 ? $0 : nil
    }
    if self.quota != nil, self.store == .rocksdb {
      throw arguments.error(
        "--quota-size is not supported by RocksDB: use --store file, sqlite or memory")
    }
  }

  private mutating func takeStore(_ arguments: Arguments) throws(UsageError) {
    var data = arguments.value("data")
    if data == "" { throw arguments.error("--data is empty: give a directory") }
    // Other paths are formed by appending to this one.
    while let path = data, path.count > 1, path.hasSuffix("/") { data?.removeLast() }
    let store = try arguments.choice("store", of: Store.self)
    switch store {
    case .file where data == nil, .rocksdb where data == nil, .sqlite where data == nil:
      throw arguments.error("--store \(store?.rawValue ?? "") needs a directory: --data DIR")
    case .memory where data != nil:
      throw arguments.error("--store memory keeps nothing in a directory: leave out --data")
    default:
      self.data = data
      self.store = store ?? (data == nil ? .memory : .file)
    }
    let fileOptions = ["segment-size", "reserve-size", "scrub-rate", "rebuild-from"]
    if !self.store.hasFiles, let option = fileOptions.first(where: arguments.has) {
      throw arguments.error("--\(option) needs a file store: --data DIR --store file")
    }
    if let size = try arguments.magnitude("segment-size", in: 4096...(1 << 40)) {
      self.files.segmentSize = size
    }
    if let size = try arguments.magnitude("reserve-size", in: 0...(1 << 40)) {
      self.files.reserveSize = size
    }
    if let rate = try arguments.magnitude("scrub-rate", in: 0...(1 << 40)) {
      self.files.scrubRate = rate > 0 ? rate : nil
    }
    self.rebuildFrom = try arguments.addresses("rebuild-from") ?? []
    self.repairsCorruption =
      try arguments.choice("repair", of: Setting.OnOrOff.self).map { $0 == .on }
      ?? self.rebuildFrom.isEmpty
    self.files.correctsIdentity = self.repairsCorruption
  }

  /// By default the recording lies in the data directory, so that it outlives the process.
  private mutating func takeRecording(_ arguments: Arguments) throws(UsageError) {
    switch arguments.value("flight-recording") {
    case "": throw arguments.error("--flight-recording is empty: give a file, or none")
    case "none": self.configuration.flightRecording = nil
    case .some(let path): self.configuration.flightRecording = path
    case nil: self.configuration.flightRecording = self.data.map { "\($0)/flight-recording" }
    }
    switch arguments.value("apply-marker") {
    case "": throw arguments.error("--apply-marker is empty: give a file, or none")
    case "none": self.configuration.applyMarker = nil
    case let path:
      self.configuration.applyMarker =
        path ?? self.configuration.flightRecording.map { "\($0).applying" }
    }
  }

  /// Takes the fields of the configuration, and checks that they fit together.
  private mutating func takeSettings(_ arguments: Arguments) throws(UsageError) {
    for setting in Setting.all { try setting.take(arguments, &self.configuration) }
    if arguments.has("election-timeout-min") {
      let time = self.configuration.electionTimeoutMin
      if !arguments.has("read-timeout") { self.configuration.readTimeout = time }
      if !arguments.has("append-timeout") { self.configuration.appendTimeout = time }
    }
    if !arguments.has("heartbeat-interval") {
      // A commit notice waits for one heartbeat at most: a longer delay needs a longer interval.
      let delay = min(self.configuration.commitNoticeDelay, Self.heartbeatIntervalMax)
      self.configuration.heartbeatInterval = max(self.configuration.heartbeatInterval, delay)
    }
    do {
      try self.configuration.validate()
    } catch {
      throw arguments.error(Self.inOptions("\(error.field) must be \(error.rule)"))
    }
  }

  /// The sentence with names of options instead of fields.
  private static func inOptions(_ sentence: String) -> String {
    let fields = Set(Setting.all.map(\.field) + ["role", "flightRecording"])
    return sentence.split(separator: " ").map { word in
      fields.contains(String(word)) ? "--\(Setting.optionName(of: String(word)))" : String(word)
    }.joined(separator: " ")
  }
}

extension Arguments {
  /// The roles as words of the command line.
  private enum RoleWord: String, CaseIterable {
    case replica
    case witness
  }

  /// The role of the server; a replica by default.
  func role() throws(UsageError) -> Member.Role {
    try self.choice("role", of: RoleWord.self) == .witness ? .witness : .replica
  }
}
