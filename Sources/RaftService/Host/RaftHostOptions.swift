public import Raft
import RaftCluster
public import RaftFileStore
public import RaftFiles
import RaftPlatform
import RaftTCPTransport

/// The settings of a ``RaftHost``.
public struct RaftHostOptions: Sendable {
  /// The port, encryption, logger and shutdown of the host.
  ///
  /// Its `configuration` is that of the registry of groups. The timeouts of elections, heartbeats, reads
  /// and appends that you set in either configuration also apply to the other, unless you set both.
  public var server: ServerOptions
  /// The timeouts, limits and policies of each group.
  ///
  /// They are a server's, except that heartbeats and commit notices take 250 ms, or a quarter of a shorter
  /// `electionTimeoutMin`, 16 entries are kept
  /// before a snapshot, and a group has 1 MiB of recent entries in memory and 4 MiB in flight to a peer.
  /// Another server counts as failed if it does not respond within `electionTimeoutMax`.
  /// Change single fields: a new `Configuration` gets only a server's timeouts, and none of these defaults.
  public var configuration: Configuration {
    didSet { self.configuration.adoptServerTimeouts() }
  }
  /// How many replicas a new group gets.
  ///
  /// Unless you set it, that is 3, or as many as the cluster has peers or servers if that is less.
  public var replicaCount: Int {
    didSet { self.hasChosenReplicaCount = true }
  }
  private(set) var hasChosenReplicaCount = false
  /// The memory for the waiting writes and recent entries of all groups; default 256 MiB, at least four
  /// times `writeBytesMax`.
  ///
  /// A group can take at most two thirds of what the others leave. Further writes fail as `overloaded`.
  ///
  /// In addition, the events of all groups take up to half this size, or one group's `eventBytesMax` if
  /// that is more. Beyond that, the oldest events of the host are dropped. Their timers and side effects take
  /// up to three times this size, and operations that add to those then fail as `overloaded`.
  public var memoryBytesMax = 256 << 20
  /// The log of all groups is compacted when its complete segments exceed this size, and twice that
  /// of the entries that are still needed; default 64 MiB.
  ///
  /// While the groups need more than half of it, those with more than an equal share build snapshots,
  /// and keep no entries before them unless a peer is catching up. A start reads the whole log.
  public var logBytesMax = 64 << 20
  /// How many SQLite databases of groups are open at once; at least 16.
  ///
  /// The others sleep until they are needed, which costs a write three syncs. The default, from 32 to
  /// 4,096, follows from the limits of the process: one for each 15 descriptors beyond 1,024, and for each
  /// 8 MiB of memory. Up to 32 more are open while they run long commands.
  public var openDatabasesMax: Int {
    get {
      self.chosenDatabasesMax
        ?? DatabaseBudget.slotCount(
          descriptors: Int(clamping: raft_descriptor_limit()), memoryBytes: Self.memoryLimit)
    }
    set { self.chosenDatabasesMax = newValue }
  }
  private var chosenDatabasesMax: Int?
  /// The segments, reserve and scrubbing of that log; by default 8 MiB, 16 MiB and 128 KiB a second.
  public var store = FileStoreConfiguration(
    segmentSize: 8 << 20, reserveSize: 16 << 20, scrubRate: 128 << 10)
  /// The settings of the registry's own log.
  package var registryStore = FileStoreConfiguration()
  /// The file system of that log and of the registry's, for example one that fails in tests.
  public var fileSystem: any FileSystem = SystemFileSystem()
  /// Whether the server transfers leaderships to servers that have fewer; default `true`.
  public var balancesLeaders = true

  init(
    _ address: String, _ directory: String, peers: [String],
    _ configure: (inout RaftHostOptions) throws -> Void
  ) throws {
    self.server = ServerOptions(address: address)
    (self.server.peers, self.server.logger) = (peers, .standardError(level: .notice))
    self.replicaCount = min(3, max(1, try self.server.peerAddresses().count))
    // Host heartbeats detect a dead server sooner than a group's could.
    let interval = Duration.milliseconds(250)
    self.server.configuration.heartbeatInterval = interval
    self.configuration = self.server.configuration
    self.configuration.heartbeatMinInterval = interval
    self.configuration.commitNoticeDelay = interval
    (self.configuration.entriesKept, self.configuration.tailBytesMax) = (16, 1 << 20)
    (self.configuration.inflightBytesMax, self.configuration.flightRecords) = (4 << 20, 1 << 15)
    let defaults = self.configuration
    try configure(&self)
    self.server.configuration.adoptTimeouts(of: self.configuration, replacing: defaults)
    self.configuration.adoptTimeouts(of: self.server.configuration, replacing: defaults)
    self.configuration.fitHeartbeats(default: interval)
    self.server.configuration.fitHeartbeats(default: interval)
    // A recovered registry needs a snapshot to skip the numbers of lost groups.
    self.server.configuration.snapshotAfter =
      self.server.configuration.snapshotAfter ?? defaults.snapshotAfter
    try self.configuration.validate()
    if let validationError { throw ClusterError(.invalid, validationError) }
    guard try !self.server.peerAddresses().isEmpty else {
      throw TCPTransportError("no peers are given: list the address of each initial server")
    }
    self.server.complete(for: directory)
  }

  /// The memory of the computer, or of the container.
  private static let memoryLimit: Int = {
    let limits = ["memory.max", "memory/memory.limit_in_bytes"].compactMap { name in
      let bytes = try? SystemFileSystem().open("/sys/fs/cgroup/" + name, .readOnly)
        .read(upTo: 32, at: 0)
      return bytes.flatMap { Int(String(decoding: $0.dropLast(), as: UTF8.self)) }
    }
    return limits.reduce(sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE)), min)
  }()

  private var validationError: String? {
    let group = self.configuration
    return if self.replicaCount < 1 || self.logBytesMax < 1 {
      "replicaCount and logBytesMax must be at least 1"
    } else if self.memoryBytesMax / 4 < group.writeBytesMax {
      "memoryBytesMax must be at least four times writeBytesMax"
    } else if self.openDatabasesMax < 16 {
      "openDatabasesMax must be at least 16"
    } else if !self.server.transport.usesFrames {
      "a host needs frames"
    } else if group.role != .replica || self.server.configuration.role != .replica {
      "a host cannot be a witness"
    } else if group.flightRecording != nil || group.applyMarker != nil {
      "groups cannot share the file of flightRecording or applyMarker"
    } else {
      nil
    }
  }
}

extension Configuration {
  /// Takes the timeouts that the application has chosen for another configuration, but not for this one.
  fileprivate mutating func adoptTimeouts(
    of other: Configuration, replacing defaults: Configuration
  ) {
    let elections = [\Self.electionTimeoutMin, \.electionTimeoutMax]
    // The other timeouts must fit those of elections.
    let isOwn = elections.contains { self[keyPath: $0] != defaults[keyPath: $0] }
    guard !isOwn || elections.allSatisfy({ self[keyPath: $0] == other[keyPath: $0] }) else {
      return
    }
    var adopted = self
    for path in elections + [\.heartbeatInterval, \.readTimeout, \.appendTimeout]
    where self[keyPath: path] == defaults[keyPath: path] {
      adopted[keyPath: path] = other[keyPath: path]
    }
    // Further settings, such as a lease, may need the former timeouts.
    var trial = adopted
    trial.fitHeartbeats(default: defaults.heartbeatInterval)
    if (try? trial.validate()) != nil { self = adopted }
  }

  /// Shortens the default interval for short elections, and what must not exceed the interval.
  fileprivate mutating func fitHeartbeats(default interval: Duration) {
    if self.heartbeatInterval == interval {
      self.heartbeatInterval = min(interval, self.electionTimeoutMin / 4)
    }
    self.heartbeatMinInterval = min(self.heartbeatMinInterval, self.heartbeatInterval)
    self.commitNoticeDelay = min(self.commitNoticeDelay, self.heartbeatInterval)
  }
}

/// The replica for which a host needs a state machine.
public struct HostedReplica: Hashable, Sendable {
  /// The name of the group.
  public let group: String
  /// A directory for a machine that keeps files.
  ///
  /// The machine creates it, and the host removes it together with the replica.
  public let directory: String
}
