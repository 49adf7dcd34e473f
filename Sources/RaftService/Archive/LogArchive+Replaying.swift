public import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles

/// What a backup that was made from a ``LogArchive`` has.
public struct ReplayedBackup: Hashable, Sendable, CustomStringConvertible {
  /// The state of a server, or of one group.
  public struct State: Hashable, Sendable {
    /// The name of the group; `nil` for a server.
    public let group: String?
    /// The last entry whose effect it has.
    public let index: LogIndex
    /// The time of that entry.
    public let time: Timestamp
    /// How many timers are pending; after a restore, the overdue ones fire at once.
    public let timerCount: Int
    /// How many effects are pending; after a restore they are performed, with their former IDs.
    public let effectCount: Int
  }

  /// The states, sorted by the names of their groups.
  public let states: [State]
  /// The groups among them that were removed after the point, if all groups were asked for.
  public let removedGroups: [String]

  /// One line for people.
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
      + (self.removedGroups.isEmpty
        ? "" : "; removed since then: \(HostBackupError.list(self.removedGroups))")
  }
}

extension LogArchive {
  /// Writes an ordinary backup with the state at a point, from the files alone.
  ///
  /// It fires no timer and performs no effect. A state in memory is computed by the operations of this
  /// build, which must do what they did when the entries were written.
  ///
  /// ```swift
  /// try await LogArchive.replay("/backups", until: RestorePoint("10m ago"), to: "orders.backup") { _ in Orders() }
  /// ```
  ///
  /// - Parameters:
  ///   - path: The directory of a ``BackupSchedule``, or that of one cluster in there.
  ///   - point: The backup has exactly the entries up to it.
  ///   - group: The only group of a host that the backup has; by default it has all that existed then.
  ///   - output: A path that is not in use; for a host it becomes a directory. Databases are built beside it.
  ///   - progress: Called with the bytes of the archive that are applied.
  ///   - machine: Returns a state machine in its initial state, as for a ``RaftHost``.
  /// - Throws: `ClusterError` that names what can be restored, if the point cannot; ``HostBackupError`` if
  ///   that concerns only some groups, whose others are written as an incomplete backup; `NodeFailure` if
  ///   the machine cannot apply an entry; `StorageError`; `CancellationError`.
  @discardableResult
  public static func replay<Machine: StateMachine>(
    _ path: String, until point: RestorePoint, group: String? = nil, to output: String,
    progress: (@Sendable (BackupProgress) -> Void)? = nil,
    machine: @escaping @Sendable (HostedReplica) throws -> Machine
  ) async throws -> ReplayedBackup {
    try await Self.replay(
      path, until: point, group: group, to: output, logger: .standardError(level: .warning),
      progress: progress
    ) { replica, _ in try machine(replica) }
  }

  /// The same with a closure that also learns the name of the archived machine's type.
  package static func replay<Machine: StateMachine>(
    _ path: String, until point: RestorePoint, group: String?, to output: String,
    logger: NodeLogger,
    progress: (@Sendable (BackupProgress) -> Void)? = nil,
    machine: @escaping @Sendable (HostedReplica, _ type: String) throws -> Machine
  ) async throws -> ReplayedBackup {
    let directories = try await Self.directories(at: path)
    guard directories.count == 1 else {
      var choices = ""
      for directory in directories {
        choices +=
          "\n\(directory): "
          + (try await LogArchive(directory, group: group ?? "", isChecking: false).advice(
            on: group))
      }
      throw ClusterError(
        .invalid,
        "\(path) has several clusters, as after a restore: give the directory of one" + choices)
    }
    let (volume, target) = (
      BackupVolume.of(output), try await Backup.unusedPath(output, on: .of(output))
    )
    let scratch = Backup.draft(of: target)
    try await Backup.createDirectory(scratch, on: volume)
    func attempt(isChecking: Bool) async throws -> ReplayedBackup {
      let archive = try await LogArchive(directories[0], group: group, isChecking: isChecking)
      return try await ArchiveConversion(
        archive: archive, point: point, scratch: scratch, isChecked: isChecking, logger: logger,
        progress: progress, machine: machine
      ).write(group, to: target)
    }
    let result: Result<ReplayedBackup, any Error>
    do {
      // Only the files that are needed are checked. If one is corrupt, others may have its entries.
      do { result = .success(try await attempt(isChecking: false)) } catch is UnreadableArchive {
        result = .success(try await attempt(isChecking: true))
      }
    } catch {
      result = .failure(error)
    }
    await volume.cleanUp { try $0.removeAll(scratch) }
    return try result.get()
  }
}

private struct UnreadableArchive: Error {}

/// One attempt to turn an archive into a backup.
private struct ArchiveConversion<Machine: StateMachine>: Sendable {
  typealias Plan = ArchivedHistory.Plan
  typealias Pieces = [ClusterID: [ArchiveReplay<Machine>.Piece]]

  let archive: LogArchive
  let point: RestorePoint
  let scratch: String
  /// Whether the faulty files of the archive are known.
  let isChecked: Bool
  let logger: NodeLogger
  let progress: (@Sendable (BackupProgress) -> Void)?
  let machine: @Sendable (HostedReplica, String) throws -> Machine
  let bytes = Guarded((done: 0, total: 0))

  private var time: Timestamp? { if case .time(let time) = self.point { time } else { nil } }

  func write(_ group: String?, to output: String) async throws -> ReplayedBackup {
    guard self.archive.isOfHost || group == nil else {
      throw ClusterError(.invalid, "\(self.archive.directory) has a single state, and no groups")
    }
    if let group, self.archive.histories.isEmpty {
      throw ClusterError(.notFound, "\(self.archive.directory) has no group '\(group)'")
    }
    guard self.point != .end || self.archive.faults.isEmpty else {
      throw ClusterError(
        .invalid,
        "the end is unknown while a file is faulty: move that aside, or name a point; "
          + self.archive.advice(on: group))
    }
    let plan = try self.plan(
      for: group, among: self.archive.histories.filter { $0.name == group ?? "" })
    guard self.archive.isOfHost else {
      let state = try await self.backUp(plan, self.pieces(for: [plan]), to: output).1
      return ReplayedBackup(states: [state], removedGroups: [])
    }
    guard group == nil else {
      return try await self.write([plan], failures: [:], removed: [], to: output)
    }
    if case .index = self.point {
      throw ClusterError(.invalid, "each group has indexes of its own: name a group, or a time")
    }
    let registry = try await self.registry(by: plan)
    let histories = Dictionary(grouping: self.archive.histories, by: \.number)
    var (plans, failures) = ([Plan](), [String: String]())
    for (name, group) in registry.groups where !group.isBeingRemoved {
      let own = histories[group.number] ?? []
      do throws(ClusterError) {
        if let empty = self.time.flatMap({ own.first?.emptyPlan(at: $0) }) {
          plans.append(empty)
        } else {
          plans.append(try self.plan(for: name, among: own))
        }
      } catch {
        failures[name] = error.message
      }
    }
    var removed: [String] = []
    if self.point != .end, let end = plan.history.plan(for: .end),
      let latest = try? await self.registry(by: end)
    {
      removed = plans.map(\.history).filter { (try? latest.group($0.name))?.number != $0.number }
        .map(\.name)
    }
    return try await self.write(
      plans, failures: failures, removed: removed, to: output, version: registry.machineVersion)
  }

  /// Chooses among the histories of one name.
  private func plan(for group: String?, among histories: [ArchivedHistory]) throws(ClusterError)
    -> Plan
  {
    let plans = histories.map { $0.plan(for: self.point) }
    if let plan = self.point == .end ? plans.last ?? nil : plans.compactMap(\.self).last {
      return plan
    }
    let cause =
      self.point == .end && !histories.isEmpty
      ? "the end follows a gap" : "\(self.point) is not in the archive"
    throw ClusterError(.notFound, "\(cause); " + self.archive.advice(on: group))
  }

  private func write(
    _ plans: [Plan], failures: [String: String], removed: [String], to output: String,
    version: Int? = nil
  ) async throws -> ReplayedBackup {
    let pieces = try await self.pieces(for: plans)
    let done = Guarded<[(HostBackupInfo.Group, ReplayedBackup.State)]>([])
    let info = HostBackupInfo(
      cluster: self.archive.origin?.cluster, node: 0,
      createdAt: self.time ?? self.archive.ranges.compactMap(\.times?.upperBound).max() ?? .epoch,
      machineVersion: version ?? 1, groups: [])
    _ = try await info.write(to: output, on: .of(output)) { directory in
      let (failures, fault) = (Guarded(failures), Promise<any Error>())
      await plans.forEach(atOnce: 4) { plan in
        guard fault.current == nil else { return }
        let (name, number) = (plan.history.name, plan.history.number)
        do {
          let path = FilePath.joining(directory, HostBackupInfo.Group.file(number))
          let (backup, state) = try await self.backUp(plan, pieces, to: path)
          done.withLock { $0.append((.init(name: name, backup: backup, number: number), state)) }
        } catch
          where plans.count > 1
          && (error is NodeFailure || (error as? ClusterError)?.kind == .notFound)
        {
          failures.withLock { $0[name] = (error as? ClusterError)?.message ?? "\(error)" }
        } catch {
          fault.fulfill(error)
        }
      }
      if let error = fault.current { throw error }
      let groups = done.withLock { $0.map(\.0) }.sorted { $0.name < $1.name }
      return (
        groups, failures.withLock { $0.isEmpty ? nil : HostBackupError(groups: $0, untried: []) }
      )
    }
    return ReplayedBackup(
      states: done.withLock { $0 }.sorted { $0.0.name < $1.0.name }.map(\.1), removedGroups: removed
    )
  }

  /// Reads the tables again, so that only the sections that are needed are in memory.
  private func pieces(for plans: [Plan]) async throws -> Pieces {
    let plans = Dictionary(plans.map { ($0.history.cluster, $0) }) { $1 }
    var (pieces, total) = (Pieces(), 0)
    for path in self.archive.logFiles {
      try Task.checkCancellation()
      // The replay notices if the entries of a file are missing.
      let table = try? await self.archive.volume.run { try $0.archiveTable(at: path) }
      for section in table?.sections ?? [] where plans[section.cluster]?.needs(section) == true {
        pieces[section.cluster, default: []].append((path, section))
        total += section.bytes.count
      }
    }
    total += plans.values.reduce(0) { $0 + ($1.base?.byteCount ?? 0) }
    self.bytes.withLock { [total] in $0 = (0, total) }
    return pieces
  }

  private func registry(by plan: Plan) async throws -> GroupRegistry {
    try await self.replay(GroupRegistry(), plan, self.pieces(for: [plan]), report: { _ in }) {
      try await $0.offline.withMachine { registry, _, _ in registry }
    }
  }

  private func backUp(_ plan: Plan, _ pieces: Pieces, to path: String) async throws
    -> (BackupInfo, ReplayedBackup.State)
  {
    let (name, type) = (plan.history.name, self.archive.origin?.machine ?? "")
    let directory = Backup.draft(of: FilePath.joining(self.scratch, "\(plan.history.number)"))
    let machine = try self.machine(HostedReplica(group: name, directory: directory), type)
    let result = try await self.replay(machine, plan, pieces, report: self.report) {
      try await $0.backUp(to: path, as: type, of: self.archive.isOfHost ? name : nil, at: self.time)
    }
    await BackupVolume.of(directory).cleanUp { try $0.removeAll(directory) }
    return result
  }

  private func replay<Other: StateMachine, Value>(
    _ machine: Other, _ plan: Plan, _ pieces: Pieces, report: (Int) -> Void,
    then body: (ArchiveReplay<Other>) async throws -> Value
  ) async throws -> Value {
    var isRead = false
    do {
      return try await ArchiveReplay.run(machine, from: plan.base?.path, logger: self.logger) {
        replay in
        report(plan.base?.byteCount ?? 0)
        try await replay.apply(
          pieces[plan.history.cluster] ?? [], by: plan, on: self.archive.volume, report: report)
        isRead = true
        return try await body(replay)
      }
    } catch let error as StorageError where !isRead && !Task.isCancelled {
      guard self.isChecked else { throw UnreadableArchive() }
      let group = plan.history.number == 0 ? nil : plan.history.name
      throw ClusterError(.notFound, "\(error.message); " + self.archive.advice(on: group))
    }
  }

  private func report(_ count: Int) {
    guard count > 0 else { return }
    self.bytes.withLock { bytes in
      bytes.done += count
      self.progress?(
        BackupProgress(byteCount: UInt64(bytes.done), totalByteCount: UInt64(bytes.total)))
    }
  }
}
