public import Raft
import RaftCluster
public import RaftFileStore
public import RaftFiles
import RaftTCPTransport

/// The settings of a ``RaftHost``.
public struct RaftHostOptions: Sendable {
  /// The port, encryption, logger and shutdown of the host.
  ///
  /// Its `configuration` is that of the registry of groups.
  public var server: ServerOptions
  /// The timeouts, limits and policies of each group.
  ///
  /// They are a server's, except that heartbeats and commit notices take 250 ms, or a quarter of a shorter
  /// `electionTimeoutMin`, 16 entries are kept
  /// before a snapshot, and a group has 1 MiB of recent entries in memory and 4 MiB in flight to a peer.
  /// Another server counts as failed if it does not respond within `electionTimeoutMax`.
  public var configuration: Configuration
  /// How many replicas a new group gets; default 3, or the number of peers if that is less.
  public var replicaCount: Int
  /// The memory for the waiting writes and recent entries of all groups; default 256 MiB, at least four
  /// times `writeBytesMax`.
  ///
  /// A group can take at most two thirds of what the others leave. Further writes fail as `overloaded`.
  public var memoryBytesMax = 256 << 20
  /// The log of all groups is compacted when it exceeds this size, and twice that of the entries that are
  /// still needed; default 64 MiB.
  ///
  /// A start reads the whole log.
  public var logBytesMax = 64 << 20
  /// The segments, reserve and scrubbing of that log; by default 8 MiB, 16 MiB and 128 KiB a second.
  public var store = FileStoreConfiguration(
    segmentSize: 8 << 20, reserveSize: 16 << 20, scrubRate: 128 << 10)
  /// The file system of that log, for example one that fails in tests.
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
    try configure(&self)
    for path in [\Self.configuration, \.server.configuration] {
      var chosen = self[keyPath: path]
      if chosen.heartbeatInterval == interval {
        chosen.heartbeatInterval = min(interval, chosen.electionTimeoutMin / 4)
      }
      chosen.heartbeatMinInterval = min(chosen.heartbeatMinInterval, chosen.heartbeatInterval)
      chosen.commitNoticeDelay = min(chosen.commitNoticeDelay, chosen.heartbeatInterval)
      self[keyPath: path] = chosen
    }
    try self.configuration.validate()
    if let validationError { throw ClusterError(.invalid, validationError) }
    guard try !self.server.peerAddresses().isEmpty else {
      throw TCPTransportError("no peers are given: list the address of each initial server")
    }
    self.server.complete(for: directory)
  }

  private var validationError: String? {
    let group = self.configuration
    return if self.replicaCount < 1 || self.logBytesMax < 1 {
      "replicaCount and logBytesMax must be at least 1"
    } else if self.memoryBytesMax / 4 < group.writeBytesMax {
      "memoryBytesMax must be at least four times writeBytesMax"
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

/// The replica for which a host needs a state machine.
public struct HostedReplica: Hashable, Sendable {
  /// The name of the group.
  public let group: String
  /// A directory for a machine that keeps files.
  ///
  /// The machine creates it, and the host removes it together with the replica.
  public let directory: String
}
