import RaftCluster

/// When and where a cluster takes backups by itself; see ``ServerOptions/backups``.
///
/// The leader writes each backup to `DIRECTORY/CLUSTER/NUMBER-TIME-nodeID.backup`, with the
/// cluster's ID and the seconds since 1970, and verifies it. An optional ``upload`` then copies it
/// elsewhere, for example to a bucket.
///
/// ```swift
/// options.backups = BackupSchedule(in: "/var/backups", logEvery: .seconds(10)) { file in
///   try await bucket.put(file.name, from: file.path)
/// }
/// ```
public struct BackupSchedule: Hashable, Sendable {
  /// The directory of the backups; it is not created, so that a missing volume is noticed.
  ///
  /// The servers may share it, also with other clusters, or have one each.
  public var directory: String
  /// The time from the beginning of one backup to that of the next; at least a second.
  public var interval: Duration
  /// How many of the newest backups are kept; at least 1.
  ///
  /// Older ones are deleted after a backup has succeeded, unless ``logRetention`` or
  /// ``dailyRetention`` keeps them. Without an ``upload``, each directory keeps this many.
  /// Incomplete backups of hosts are counted separately, and the next complete one replaces them.
  public var keptCount: Int
  /// How often the applied log entries are archived next to the backups; by default `nil`, for
  /// never.
  ///
  /// ``LogArchive`` then restores any point for which the log is kept, and a lost cluster loses
  /// only about this much time. It needs an ``upload``, or a directory that all servers share. It
  /// is at least 100 ms, and at most ``interval``.
  public var logInterval: Duration?
  /// For how long any point in time stays restorable; it needs a ``logInterval``.
  ///
  /// The log is kept for at least this long, with the first backup of each day. By default it is
  /// `nil`, and the log is kept only as long as the ``keptCount`` newest backups.
  public var logRetention: Duration?
  /// For how long the first backup of each day is kept, even after its log has expired; a week by
  /// default, and `nil` for no daily backups.
  ///
  /// Days begin at midnight in UTC.
  public var dailyRetention: Duration? = .seconds(7 * 86_400)
  /// Copies each finished file to other storage; default `nil`.
  ///
  /// With an upload, a backup or a part of the log counts only once it is uploaded. Retention still
  /// deletes files only in the ``directory``.
  public var upload: BackupUpload?

  /// Creates a schedule.
  public init(
    in directory: String, every interval: Duration = .seconds(3600), keeping count: Int = 24
  ) {
    self.directory = directory
    self.interval = interval
    self.keptCount = count
  }

  /// Creates a schedule that also archives the log; see ``logInterval``.
  public init(
    in directory: String, every interval: Duration = .seconds(3600), keeping count: Int = 24,
    logEvery logInterval: Duration?
  ) {
    self.init(in: directory, every: interval, keeping: count)
    self.logInterval = logInterval
  }

  /// Creates a schedule with a closure that uploads each finished file; see ``BackupUpload``.
  public init(
    in directory: String, every interval: Duration = .seconds(3600), keeping count: Int = 24,
    logEvery logInterval: Duration? = nil,
    upload: @escaping @Sendable (BackupUpload.File) async throws -> Void
  ) {
    self.init(in: directory, every: interval, keeping: count, logEvery: logInterval)
    self.upload = BackupUpload(upload)
  }

  /// Throws if a setting is outside its range.
  func validate() throws(ClusterError) {
    func require(_ condition: Bool, _ rule: String) throws(ClusterError) {
      guard condition else { throw ClusterError(.invalid, rule) }
    }
    let intervals: ClosedRange<Duration> = .seconds(1) ... .seconds(366 * 86400)
    try require(
      !self.directory.isEmpty && self.keptCount >= 1 && intervals.contains(self.interval),
      "backups need a directory, an interval of a second to a year, and a keptCount of at least 1")
    try require(
      self.logInterval.map { .milliseconds(100) <= $0 && $0 <= self.interval } ?? true,
      "the log is archived at most every 100 ms, and at least once for each backup")
    try require(
      self.logRetention == nil || self.logInterval != nil,
      "a retention of the log needs an interval at which the log is archived")
    let retentions: ClosedRange<Duration> = .seconds(1) ... .seconds(100 * 366 * 86400)
    try require(
      [self.logRetention, self.dailyRetention].allSatisfy { $0.map(retentions.contains) ?? true },
      "a retention of backups is between a second and 100 years")
  }
}
