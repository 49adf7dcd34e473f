import Raft

/// What is wrong with a server and how fast it is; on a host, this includes all groups.
public struct ServerHealth: Hashable, Sendable, Codable {
  /// Something that an operator should know.
  public struct Problem: Hashable, Sendable, Codable {
    /// A fixed name, such as `disk_full`; it labels the gauge `raft_server_problem`.
    public let kind: String
    /// Whether writes fail or are slow because of it, at least at this server.
    public let affectsWrites: Bool
    /// What is wrong.
    public let description: String
    /// What to do.
    public let remedy: String
  }

  /// How long the batches of writes took in one stage.
  public struct Latency: Hashable, Sendable, Codable {
    /// The number of batches since the server's start.
    public let count: Int
    /// Their total time in seconds.
    public let seconds: Double
    /// The seconds that half of the batches of the last half minute stayed within; `nil` without any.
    public let median: Double?
    /// The seconds that 99 % of them stayed within.
    public let percentile99: Double?

    init(_ times: WriteMonitor.Times) {
      (self.count, self.seconds) = (times.total.count, times.total.seconds)
      (self.median, self.percentile99) = (times.recent.quantile(0.5), times.recent.quantile(0.99))
    }
  }

  /// The problems; those that affect writes come first.
  public let problems: [Problem]
  /// From giving a batch to the log store until it is durable here.
  public let sync: Latency
  /// On a leader, from appending a batch until a majority has it.
  public let commit: Latency
  /// From the commit of a batch until the machine has applied it here.
  public let apply: Latency
  /// How many commands this server has committed as a leader since its start.
  public let writeCount: Int
  /// How many writes have failed here since its start, without those that were invalid.
  public let failedWriteCount: Int
  /// When the cluster's last scheduled backup began, in seconds since 1970; `nil` if none is known.
  public let lastBackup: Int?
  /// The seconds between scheduled backups; `nil` without a schedule.
  public let backupInterval: Int?
  /// Whether the server is a ``RaftHost``.
  public let isHost: Bool
  /// The bytes in the data directory, counted every few seconds; `nil` with a store of the application.
  public let dataBytes: Int?
  /// The free bytes on its disk, without the reserve; `nil` if they are unknown.
  public let freeBytes: Int?
  /// How many seconds ago the archived log ends, on a host for the oldest group; `nil` without an archive.
  public internal(set) var archiveAge: Int?
}
