public import Raft
public import RaftCluster
import RaftFileStore
public import RaftSockets
public import RaftTCPTransport

/// The settings of a ``RaftServer``.
public struct ServerOptions: Sendable {
  /// The `host:port` for messages of other servers; port 0 lets the system choose.
  public var address: String
  /// The `host:port` at which others reach the server, if it is not ``address``.
  ///
  /// It is required if the server listens on all addresses of the machine, as with `0.0.0.0`.
  public var advertisedAddress: String?
  /// The `host:port` of the initial servers' raft ports, the same on all servers.
  ///
  /// With peers, the server forms a cluster, joins it, and rejoins after a loss of its disk by itself.
  public var peers: [String] = []
  /// The name of the cluster that this server is meant for, such as `orders.production`.
  ///
  /// The server joins no cluster with another name or none, and does not run on the data of one with
  /// another name. A running cluster takes the name when all its members have been given it. It has 1 to
  /// 128 bytes without spaces or control characters; letter case matters.
  public var clusterName: String?
  /// A backup from which a new cluster takes its state; a server that has data ignores it.
  ///
  /// For a ``RaftHost`` it is the backup of a host. All its groups then exist from the cluster's first
  /// moment, and their writes wait until they are filled. Keep it set until they are.
  public var restore: String?
  /// Whether a state that this server restores performs its side effects and fires its timers at once.
  ///
  /// By default, a restored state with pending effects or due timers holds both until
  /// ``RaftServer/resumeEffects(queue:within:)``, so that you can compare it with the outside world
  /// first. Give all servers the same value.
  public var resumesAfterRestore: Bool = false
  /// Lets the leader take backups at an interval; give all servers the same value.
  public var backups: BackupSchedule?
  /// The servers that fail together with this one, such as a rack or an availability zone.
  ///
  /// It has up to 128 bytes without control characters. Letter case and surrounding spaces do not matter,
  /// and an empty zone is none. A ``RaftHost`` spreads the replicas of each group over the zones.
  public var zone: String?
  /// Whether the server joins by its ``peers`` as a permanent learner, which has no vote.
  ///
  /// A member keeps its role whatever this says: change that with
  /// ``RaftServer/promoteMember(_:within:)`` and ``RaftServer/demoteMember(_:within:)``.
  public var joinsAsLearner = false
  /// Whether leaderships return to this server when it has worked for five times `electionTimeoutMax`.
  ///
  /// The wait doubles each time that it fails again soon, up to 64 times as long.
  public var isPreferredLeader = false
  /// Makes this server a preferred leader if it is its ``zone``, so that all servers can be given one value.
  public var preferredZone: String?
  /// Lets the leader remove dead members, and replace dead or unfit voters; give all servers the same value.
  public var deadVoters: DeadVoterPolicy?
  /// Whether `raftctl` may operate the server through its raft port; under TLS it needs an operator's
  /// certificate or token.
  public var allowsOperators = false
  /// Whether a ``RaftClient`` may write, query and subscribe through the raft port; under TLS it needs
  /// an application's certificate.
  public var allowsClients = false
  /// Whether clients may send this operation, query or command, such as `{ !($0 is Expire) }`.
  ///
  /// By default they may send all. It is called for each request and must be quick.
  public var clientFilter: @Sendable (any Sendable) -> Bool = { _ in true }
  /// Whether this client may do this in this group, such as `{ $0.application == $0.group }`.
  ///
  /// By default all may do everything that ``clientFilter`` accepts. It is called up to twice for each
  /// request and must be quick. Give all servers the same filter.
  public var clientAccessFilter: @Sendable (ClientAccess) -> Bool = { _ in true }
  /// The highest `workLimit` of a client's command on SQLite; a command with a higher one is `invalid`.
  ///
  /// A client's query may take as long as such a command: a second for each 3 million, and at least 30.
  /// The default is also that of `workLimit`, so a lower value rejects every command that does not set its own.
  public var clientWorkLimit = 100_000_000
  /// Further names of the machine's type under which clients are accepted, such as a former one.
  public var clientMachineNames: Set<String> = []
  /// How long the cluster remembers each idempotency key of this server's writes at least.
  ///
  /// The keys that a ``RaftClient`` generates for its own retries last exactly that long. Give all
  /// servers the same value if it exceeds an hour.
  public var keyLifetime: Duration = .seconds(600)
  /// How long the cluster remembers the idempotency keys that callers choose; default one day.
  ///
  /// Beyond a tenth of ``keyCountMax`` such keys, on a server or in all groups of a host, the oldest
  /// that have outlived ``keyLifetime`` are dropped. A retry with such a key is applied again. Give all
  /// servers the same value.
  public var keyRetention: Duration = .seconds(86_400)
  /// How many idempotency keys a cluster, or each group of a host, keeps: 1 to 100 million.
  ///
  /// While that many are within ``keyLifetime``, writes with new keys are rejected as `overloaded`. A key takes
  /// about 64 bytes and its response. Give all servers the same value.
  public var keyCountMax = 10_000_000
  /// How much memory the newest events of a `RaftApplication` take, on a server or in each group.
  ///
  /// An event counts with its encoding and 64 bytes. A subscriber that falls further behind gets an
  /// error. Snapshots have these events too. The groups of a host also share a limit: see
  /// ``RaftHostOptions/memoryBytesMax``.
  public var eventBytesMax = 4 << 20
  /// How many side effects may be pending or given up before the operations that add to the longest
  /// queues are rejected as `overloaded`, and their timers wait.
  ///
  /// Other queues can take as many again. A long effect counts once more for each 16 KiB.
  public var effectCountMax = 10_000
  /// How many timers may be pending, on a server or in each group, before the operations that set more
  /// are rejected as `overloaded`.
  ///
  /// Timers are in memory, also if the state is in SQLite, and take about 300 bytes each. A long timer
  /// counts once more for each KiB of its operation and ID.
  public var timerCountMax: Int = 5_000_000
  /// How long an operation or query may run before it is logged and reported as slow; more than zero.
  ///
  /// Only its own time counts, and not the wait for a thread, a leader or a commit. See ``CallReport``.
  public var slowCallThreshold: Duration = .seconds(1)
  /// Declares that the machine stores nothing itself although it implements `recover()`.
  ///
  /// Locks and idempotency keys need a machine in memory, or a `DurableStateMachine`.
  public var isStateInMemory = false
  /// How long a server that shuts down keeps working after it reports that it is not ready, so that
  /// load balancers notice.
  public var shutdownDelay: Duration = .zero
  /// How long a shutdown waits for the application's work, and again for locks and writes in flight.
  ///
  /// A transfer of the leadership waits about as long for running attempts of side effects.
  public var drainTimeout: Duration = .seconds(10)
  /// What clients and operators need to know of the server, such as an address for clients.
  ///
  /// With ``peers``, the membership takes over the values of each start; keys that are left out stay.
  public var metadata: [String: String] = [:]
  /// The node's timeouts, limits and policies.
  ///
  /// The default timeouts also suit servers on different continents: elections start after 1 to 2 s
  /// without a leader, and reads and appends may take 1 s. They also apply to a `Configuration` that you
  /// assign, unless you have set its election timeouts.
  public var configuration = Configuration().forServers {
    didSet { self.configuration.adoptServerTimeouts() }
  }
  /// The encryption and the limits of TCP connections between servers.
  public var transport = TCPTransport.Configuration()
  /// Whether the server may listen at other addresses than loopback without TLS; `false` by default.
  ///
  /// Anybody who reaches such a port can join the cluster, and read and change all its data. The value is
  /// part of ``transport``.
  public var allowsPlainText: Bool {
    get { self.transport.allowsPlainText }
    set { self.transport.allowsPlainText = newValue }
  }
  /// Creates another transport than TCP; all servers need the same kind.
  ///
  /// The server closes it when it stops, and rejects any change of ``transport``. Addresses keep the
  /// form `host:port`. Encryption, and who may send messages and calls, are up to that transport.
  public var makeTransport: (@Sendable () throws -> any ServerTransport)?
  /// Wraps the transport, for example to count messages or to inject faults.
  public var wrapTransport: @Sendable (any Transport) -> any Transport = { $0 }
  /// The source of time for all of the server's timeouts and pauses, for example a test's own.
  public var clock: any NodeClock = SystemClock()
  /// New addresses of the members, which the server uses until the membership has them.
  public var relocation: Relocation?
  /// Called when the membership has the addresses of ``relocation``, which is then obsolete.
  public var onRelocated: @Sendable () -> Void = {}
  /// Receives the node's events, corruption that was found, and failed connections.
  public var logger = NodeLogger.standardError()
  /// Whether the server replaces corrupt entries and snapshots of its file store with the copies of
  /// other members.
  ///
  /// At its start it waits for them, and ``RaftServer/readiness`` says why. It supplies the other
  /// members in either case. With `false`, a server with peers does not replace its directory either.
  public var repairsCorruption = true
  /// Whether the server stops with `NodeFailure.storage` as soon as it finds corruption that it does
  /// not repair, so that a ``Rebuilder`` can replace the data; otherwise it only logs an error.
  ///
  /// It first gives up its vote, and so keeps running while the other voters are no working majority.
  /// A file that has been missing for 15 seconds counts as such corruption.
  public var stopsOnCorruption = false
  /// Whether the server raises the process's limit of open files to the hard limit.
  public var raisesDescriptorLimit = true
  /// Whether the server is empty only because its corrupt data was moved aside.
  var isRebuilding = false

  /// The default settings for a server that listens at this `host:port`.
  public init(address: String) {
    self.address = address
  }

  /// The settings of a server that is created from a directory.
  @usableFromInline
  init(
    _ address: String, _ directory: String, _ advertised: String?, _ metadata: [String: String],
    _ configuration: Configuration, _ security: ConnectionSecurity?,
    log: (@Sendable (String) -> Void)? = nil, logger: NodeLogger? = nil
  ) {
    self.init(address: address)
    self.advertisedAddress = advertised
    self.metadata = metadata
    self.configuration = configuration.forServers
    self.transport.security = security
    self.transport.log = log
    self.logger = logger ?? .standardError(level: .warning)
    if let log { self.logger = NodeLogger(level: .warning) { log($0.description) } }
    self.complete(for: directory)
  }

  /// The settings of a server that is created from a directory and peers.
  init(
    _ address: String, _ directory: String, peers: [String],
    _ configure: (inout ServerOptions) throws -> Void
  ) throws {
    self.init(address: address)
    self.peers = peers
    self.logger = .standardError(level: .notice)
    try configure(&self)
    guard try !self.peerAddresses().isEmpty else {
      throw TCPTransportError("no peers are given: list the address of each initial server")
    }
    self.complete(for: directory)
  }

  mutating func complete(for directory: String) {
    self.configuration.applyMarker = self.configuration.applyMarker ?? "\(directory)/APPLYING"
    // Room for long commands in Base64, but for none whose frame a server with the default limit
    // would reject.
    let limit = TCPTransport.Configuration().messageBytesMax
    if self.makeTransport == nil, self.configuration.writeBytesMax > limit / 2,
      self.transport.messageBytesMax == limit
    {
      self.transport.messageBytesMax = limit / 3 * 4
    }
  }

  /// The node ID of a server that was given none.
  ///
  /// A directory keeps its ID, whatever becomes of the list. A new one gets the server's position in
  /// ``peers``, from 1, and a further server a number that depends only on its address.
  package func nodeID(in directory: String? = nil) throws(TCPTransportError) -> NodeID {
    let own = "\(try self.announcedAddress())".lowercased()
    let position = try self.peerAddresses().firstIndex(of: own)
    return directory.flatMap { FileStore.node(in: $0) } ?? position.map { NodeID(UInt64($0 + 1)) }
      ?? NodeID(derivedFrom: own)
  }

  package func checkClusterName() throws(ClusterError) {
    guard let name = self.clusterName else { return }
    guard (1...128).contains(name.utf8.count),
      !name.unicodeScalars.contains(where: {
        $0.properties.isWhitespace || $0.properties.generalCategory == .control
      })
    else {
      throw ClusterError(
        .invalid, "a cluster name has 1 to 128 bytes, and no spaces or control characters")
    }
  }

  func checkSlowCallThreshold() throws(ClusterError) {
    guard self.slowCallThreshold <= .zero else { return }
    throw ClusterError(.invalid, "ServerOptions.slowCallThreshold must be more than zero")
  }

  /// The metadata with what the library records about the server.
  func memberMetadata() throws(ClusterError) -> [String: String] {
    let (zone, preferred) = try (Self.zone(self.zone), Self.zone(self.preferredZone))
    if let policy = self.deadVoters,
      policy.minimumVoters < 3 || policy.timeout < self.configuration.electionTimeoutMax * 2
    {
      throw ClusterError(
        .invalid,
        "dead voters need a minimum of at least 3, and a timeout of at least twice electionTimeoutMax"
      )
    }
    guard !self.joinsAsLearner || !self.peers.isEmpty else {
      throw ClusterError(.invalid, "a server joins as a learner by its peers, and none are given")
    }
    guard preferred == nil || zone != nil else {
      throw ClusterError(.invalid, "a preferred zone is given, but this server has no zone")
    }
    var metadata = self.metadata
    metadata[Member.zoneKey] = zone
    if self.joinsAsLearner { metadata[Member.learnerKey] = "1" }
    if self.isPreferredLeader || preferred != nil && preferred == zone {
      metadata[Member.preferredLeaderKey] = "1"
    }
    return metadata
  }

  /// The name of a zone in one spelling.
  static func zone(_ text: String?) throws(ClusterError) -> String? {
    let name = (text ?? "").lowercased().split(whereSeparator: \.isWhitespace).joined(
      separator: " ")
    guard name.utf8.count <= 128,
      !name.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
    else { throw ClusterError(.invalid, "a zone has up to 128 bytes, and no control characters") }
    return name.isEmpty ? nil : name
  }

  /// The peers in one spelling, without repetitions.
  func peerAddresses() throws(TCPTransportError) -> [String] {
    var addresses: [String] = []
    for text in self.peers.flatMap({ $0.split { $0.isWhitespace || $0 == "," } }) {
      let address: SocketAddress
      do { address = try SocketAddress(parsing: text.lowercased()) } catch {
        throw TCPTransportError("a peer is not valid: \(error)")
      }
      guard !address.isUnspecified, address.port != 0 else {
        throw TCPTransportError(
          "the peer \(address) is not an address at which a server is reached")
      }
      if !addresses.contains("\(address)") { addresses.append("\(address)") }
    }
    return addresses
  }

  /// The address at which the others reach the server; its port may still be 0.
  func announcedAddress() throws(TCPTransportError) -> SocketAddress {
    let address: SocketAddress
    do throws(SocketAddressError) {
      // The host as it was given: a name may have another address on this machine than elsewhere.
      address = try SocketAddress(parsing: self.advertisedAddress ?? self.address)
    } catch {
      throw TCPTransportError(error)
    }
    guard !address.isUnspecified else {
      throw TCPTransportError(
        "\(address) means all addresses of this machine: pass the host:port at which others "
          + "reach this server as 'advertising', or as ServerOptions.advertisedAddress")
    }
    return address
  }
}

extension Configuration {
  mutating func adoptServerTimeouts() {
    guard !self.choices.hasElectionTimeouts else { return }
    let own = exchange(&self, with: self.forServers)
    if own.choices.hasReadTimeout { self.readTimeout = own.readTimeout }
    if own.choices.hasAppendTimeout { self.appendTimeout = own.appendTimeout }
  }

  /// The same with the timeouts of a server, unless the application has chosen any for elections.
  fileprivate var forServers: Configuration {
    let defaults = Configuration()
    guard self.electionTimeoutMin == defaults.electionTimeoutMin,
      self.electionTimeoutMax == defaults.electionTimeoutMax
    else { return self }
    var server = self
    (server.electionTimeoutMin, server.electionTimeoutMax) = (.seconds(1), .seconds(2))
    if self.readTimeout == defaults.readTimeout { server.readTimeout = .seconds(1) }
    if self.appendTimeout == defaults.appendTimeout { server.appendTimeout = .seconds(1) }
    return server
  }
}
