public import Raft
import RaftCluster
import RaftConcurrency
package import RaftFiles

/// A description of the backup that was made from a ``LogArchive``.
public struct ReplayedBackup: Hashable, Sendable, CustomStringConvertible {
  /// The state of a server, or of one group.
  public struct State: Hashable, Sendable {
    /// The name of the group; `nil` for a server.
    public let group: String?
    /// The index of the last entry that the state includes.
    public let index: LogIndex
    /// The time of that entry.
    public let time: Timestamp
    /// How many timers are pending; after a restore, the overdue ones are held until you resume them.
    public let timerCount: Int
    /// How many effects are pending; after a restore they are held too, and keep their former IDs.
    public let effectCount: Int
  }

  /// The states, sorted by the names of their groups.
  public let states: [State]
  /// The restored groups that were removed after the restore point, if all groups were asked for.
  ///
  /// A group that was only replaced from a backup is not among them.
  public let removedGroups: [String]
  /// The groups whose archived log ends long before that of the others.
  ///
  /// Each has its own last state, so work between it and other groups may be half done.
  public internal(set) var stoppedGroups: [String] = []
  /// The time through which the backup has the writes of all other groups, or `nil` unless the
  /// restore point was the end.
  public internal(set) var completeThrough: Timestamp?

  /// A one-line description for people.
  public var description: String {
    func counted(_ count: Int, _ noun: String) -> String {
      "\(count) \(noun)\(count == 1 ? "" : "s")"
    }
    var text = counted(self.states.count, "group")
    if self.states.count == 1, let state = self.states.first {
      text =
        (state.group.map { "the group '\($0)'" } ?? "the state") + " through entry \(state.index)"
    }
    if let time = self.states.map(\.time).max(), time != .epoch {
      text += ", last changed at \(time.millisecondText)"
    }
    let timers = counted(self.states.reduce(0) { $0 + $1.timerCount }, "timer")
    let effects = counted(self.states.reduce(0) { $0 + $1.effectCount }, "effect")
    return text + ", with \(timers) and \(effects) pending"
      + (self.completeThrough.map { "; the archive is complete through \($0.millisecondText)" }
        ?? "")
      + (self.stoppedGroups.isEmpty
        ? ""
        : "; not of that moment, since their log ends earlier: \(HostBackupError.list(self.stoppedGroups))")
      + (self.removedGroups.isEmpty
        ? "" : "; removed since then: \(HostBackupError.list(self.removedGroups))")
  }
}

extension LogArchive {
  /// How many bytes of the newest events a replay keeps by default.
  ///
  /// The archive does not record the limit that the servers used.
  @usableFromInline package static let eventBytesMax: Int = 256 << 20

  /// Writes an ordinary backup with the state at a point, from the files alone.
  ///
  /// It fires no timer and performs no effect. A state in memory is computed by the operations of
  /// this build, and is checked against the digests that the servers have logged up to the point.
  ///
  /// ```swift
  /// try await LogArchive.replay(
  ///   "/backups", until: RestorePoint("10m ago"), to: "orders.backup"
  /// ) { _ in Orders() }
  /// ```
  ///
  /// - Parameters:
  ///   - path: The directory of a ``BackupSchedule``, or that of one cluster in there.
  ///   - point: The restore point. The backup has exactly the entries up to it. For all groups of a host,
  ///     the end is the last moment that all their logs have; see ``ReplayedBackup/stoppedGroups``.
  ///   - group: The only group of a host that the backup has; by default it has all that existed
  ///     then.
  ///   - output: A path that is not in use; for a host it becomes a directory. Databases are built
  ///     beside it.
  ///   - eventBytesMax: How much of the newest events is kept; 256 MiB by default. The restored
  ///     servers trim them to their own ``ServerOptions/eventBytesMax``.
  ///   - acceptsDifferences: Whether to write a state that contradicts a digest, as it does after an
  ///     operation that is not deterministic.
  ///   - progress: Called with the bytes of the archive that are applied.
  ///   - machine: Returns a state machine in its initial state, as for a ``RaftHost``.
  /// - Throws: `ClusterError` with the restorable ranges if the point cannot be restored;
  ///   ``HostBackupError`` if only some groups cannot, in which case the others are written as an
  ///   incomplete backup; `NodeFailure` if the machine cannot apply an entry, or contradicts a digest;
  ///   `StorageError`; `CancellationError`.
  @discardableResult
  public static func replay<Machine: StateMachine>(
    _ path: String, until point: RestorePoint, group: String? = nil, to output: String,
    eventBytesMax: Int = LogArchive.eventBytesMax, acceptsDifferences: Bool = false,
    progress: (@Sendable (BackupProgress) -> Void)? = nil,
    machine: @escaping @Sendable (HostedReplica) throws -> Machine
  ) async throws -> ReplayedBackup {
    guard eventBytesMax >= 0 else { throw ClusterError(.invalid, "eventBytesMax is negative") }
    return try await Self.replay(
      path, until: point, group: group, to: output, logger: .standardError(level: .warning),
      eventBytesMax: eventBytesMax, acceptsDifferences: acceptsDifferences, progress: progress
    ) { replica, _ in try machine(replica) }
  }

  /// Writes a backup with the state at a point, choosing the state machine by the archived type.
  ///
  /// The closure `machine` also receives the name of the type that wrote the archive.
  package static func replay<Machine: StateMachine>(
    _ path: String, until point: RestorePoint, group: String?, to output: String,
    logger: NodeLogger, eventBytesMax: Int = LogArchive.eventBytesMax,
    acceptsDifferences: Bool = false, files: any FileSystem = SystemFileSystem(),
    progress: (@Sendable (BackupProgress) -> Void)? = nil,
    machine: @escaping @Sendable (HostedReplica, _ type: String) throws -> Machine
  ) async throws -> ReplayedBackup {
    let directory: String = try await Self.onlyDirectory(at: path, group: group, files: files)
    let volume = BackupVolume.of(output)
    let target: String = try await Backup.unusedPath(output, on: volume)
    let scratch = Backup.draft(of: target + ".replay")
    try await Backup.createDirectory(scratch, on: volume)
    func attempt(isChecking: Bool) async throws -> ReplayedBackup {
      let reader = try await ArchiveReader(directory, isChecking: isChecking, files: files)
      func archive(for point: RestorePoint, isWhole: Bool) async throws -> LogArchive {
        let search = ArchiveSearch(reader: reader)
        if !isWhole, let proven = try await search.archive(for: point, group: group) {
          return proven
        }
        try await reader.readAll(of: group)
        return reader.archive()
      }
      var found: LogArchive = try await archive(for: point, isWhole: isChecking)
      if point == .end { try found.requireKnownEnd(of: group) }
      var joint: JointEnd?
      if point == .end, group == nil, found.isOfHost {
        joint = JointEnd(of: try await found.findLiveHistories(), in: reader.contents)
      }
      if let joint {
        found = try await archive(
          for: .time(joint.time), isWhole: isChecking || !joint.stoppedLogs.isEmpty)
      }
      var backup: ReplayedBackup = try await ArchiveConversion(
        archive: found, point: joint.map { .time($0.time) } ?? point, scratch: scratch,
        isChecked: isChecking, logger: logger, progress: progress, machine: machine,
        eventBytesMax: eventBytesMax, acceptsDifferences: acceptsDifferences,
        stoppedLogs: joint?.stoppedLogs ?? []
      ).write(group, to: target)
      backup.completeThrough = joint?.time ?? backup.completeThrough
      return backup
    }
    let result: Result<ReplayedBackup, any Error>
    do {
      // The first attempt checks only the files that it needs. If one is corrupt, the second checks
      // all, since other files may have the same entries.
      do { result = .success(try await attempt(isChecking: false)) } catch is UnreadableArchive {
        result = .success(try await attempt(isChecking: true))
      }
    } catch {
      result = .failure(error)
    }
    await volume.cleanUp { try $0.removeAll(scratch) }
    let backup: ReplayedBackup = try result.get()
    for path in [target, target + ".replay"] { await Backup.removeDrafts(of: path) }
    return backup
  }
}
