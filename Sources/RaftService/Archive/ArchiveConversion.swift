import Raft
import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFiles

/// Signals that a file that a replay needs is corrupt or gone.
///
/// The caller then checks all files, and repeats the replay without the faulty ones.
struct UnreadableArchive: Error {}

/// Turns a log archive into an ordinary backup with the state at a restore point.
///
/// An archive has backups and runs of log entries, possibly with gaps. For each log, the conversion
/// picks a `Plan`: the last backup before the point, and the entries that lead from there to the
/// point. An `ArchiveReplay` loads that backup into a new state machine and applies those entries,
/// and the resulting state is written as a backup.
///
/// The archive of a host has one log for each group, and a name may have belonged to several groups
/// over time. The conversion therefore replays the registry first, to learn which groups existed at
/// the point. It then converts those in batches that bound the memory for sections. A group that
/// cannot be restored makes the backup incomplete, but does not stop the others.
///
/// A state in the output has exactly the entries up to the point; the conversion fails instead of
/// substituting an earlier state. One value makes one attempt. If it meets a corrupt file before
/// the archive was checked, it throws `UnreadableArchive`.
struct ArchiveConversion<Machine: StateMachine>: Sendable {
  typealias Plan = ArchivedHistory.Plan
  /// The sections to replay for each log, with the paths of their files.
  typealias Pieces = [ClusterID: [ArchiveReplay<Machine>.Piece]]

  let archive: LogArchive
  let point: RestorePoint
  /// The directory in which databases are built.
  let scratch: String
  /// Whether all files were verified, so that `archive` already omits the faulty ones.
  let isChecked: Bool
  let logger: NodeLogger
  let progress: (@Sendable (BackupProgress) -> Void)?
  /// Creates an empty state machine, given its replica and the name of the archived machine's type.
  let machine: @Sendable (HostedReplica, String) throws -> Machine
  /// How many bytes of the newest events each replayed state keeps.
  var eventBytesMax: Int = LogArchive.eventBytesMax
  /// Whether a state may contradict the digests in its log.
  var acceptsDifferences: Bool = false
  /// The numbers of the logs that go to their own ends instead of to the point; see ``JointEnd``.
  var stoppedLogs: Set<UInt64> = []
  /// The maximum number of sections in memory at once, unless a single log has more.
  var sectionsMax = 250_000
  /// The bytes of the archive that have been applied, and the expected total, for progress reports.
  let bytes = Guarded((done: 0, total: 0))

  /// The time of the restore point, or `nil` if the point is an index or the end.
  private var time: Timestamp? { self.point.time }

  private func point(ofLog number: UInt64) -> RestorePoint {
    self.stoppedLogs.contains(number) ? .end : self.point
  }

  /// Returns the time through which all plans are complete, or `nil` unless the point is the end.
  private func reach(of plans: [Plan]) -> Timestamp? {
    self.point == .end ? plans.map(\.reach).min() : nil
  }

  /// Writes the backup to `output`, and describes what it contains.
  ///
  /// - Parameter group: The only group of a host to include, or `nil` for all groups and for a
  ///   standalone server.
  func write(_ group: String?, to output: String) async throws -> ReplayedBackup {
    try self.archive.require(group)
    var named: [ArchivedHistory] = self.archive.histories.filter { $0.name == group ?? "" }
    // Exclude a staged successor. Its log covers times from when it was filled, which is before it
    // took over the name.
    if let group, self.time != nil,
      let successor = try await self.archive.registry(at: self.point)?.successor(of: group)
    {
      named.removeAll { $0.number == successor.number }
    }
    if self.point == .end, named.isEmpty, let names = self.archive.newestGroups {
      return try await self.writeWithoutRegistry(names, to: output)
    }
    if self.archive.isOfHost, group == nil, case .index = self.point {
      throw ClusterError(.invalid, "each group has indexes of its own: name a group, or a time")
    }
    let plan: Plan =
      try await self.archive.emptyPlan(of: group, at: self.point)
      ?? self.plan(for: group, among: named)
    guard self.archive.isOfHost else {
      let state = try await self.backUp(plan, self.pieces(for: [plan]).pieces, to: output).1
      return ReplayedBackup(
        states: [state], removedGroups: [], completeThrough: self.reach(of: [plan]))
    }
    guard group == nil else {
      let states = try await self.write([plan], failures: [:], to: output)
      return ReplayedBackup(
        states: states, removedGroups: [], completeThrough: self.reach(of: [plan]))
    }
    let registry = try await self.registry(by: plan)
    let histories = Dictionary(grouping: self.archive.histories, by: \.number)
    var plans: [Plan] = []
    var failures: [String: String] = [:]
    var numbers = Dictionary(registry.groups.filter { !$1.isBeingRemoved }.map { ($0, $1.number) })
    { $1 }
    // The registry's archived log may end before a group was created or replaced, so add the groups
    // that only their own logs show.
    for history in self.archive.histories where self.point(ofLog: 0) == .end {
      // A successor is archived only after it has taken over the name, so its log proves the swap.
      let isSuccessor: Bool = registry.successor(of: history.name)?.number == history.number
      if isSuccessor || history.number > registry.lastNumber {
        numbers[history.name] = history.number
      }
    }
    for (name, number) in numbers.sorted(by: <) {
      let own = histories[number] ?? []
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
      // Compare lineages, not numbers: a replaced group has a new number, but was not removed.
      removed = plans.map(\.history.name).filter {
        (try? latest.group($0))?.lineage != registry.groups[$0]?.lineage
      }
    }
    let states = try await self.write(
      plans, failures: failures, to: output, version: registry.machineVersion)
    let stopped: [String] = plans.map(\.history).filter { self.stoppedLogs.contains($0.number) }
      .map(\.name)
    return ReplayedBackup(
      states: states, removedGroups: removed, stoppedGroups: stopped,
      completeThrough: self.reach(of: plans + [plan]))
  }

  /// Writes the latest state of a host whose archive has no registry, because it archives no log.
  ///
  /// - Parameter names: The groups in the host's newest backup, which stand in for the registry.
  private func writeWithoutRegistry(_ names: Set<String>, to output: String) async throws
    -> ReplayedBackup
  {
    let histories = Dictionary(grouping: self.archive.histories, by: \.name)
    var plans: [Plan] = []
    var failures: [String: String] = [:]
    for name in names.sorted() {
      do throws(ClusterError) {
        plans.append(try self.plan(for: name, among: histories[name] ?? []))
      } catch {
        failures[name] = error.message
      }
    }
    let states = try await self.write(plans, failures: failures, to: output)
    return ReplayedBackup(states: states, removedGroups: [], completeThrough: self.reach(of: plans))
  }

  /// Chooses the plan for the restore point among the histories that have had one group name.
  ///
  /// - Parameter histories: The candidates, oldest first.
  /// - Throws: `notFound`, with the ranges that can be restored, if none covers the point.
  private func plan(for group: String?, among histories: [ArchivedHistory]) throws(ClusterError)
    -> Plan
  {
    let point: RestorePoint = histories.last.map { self.point(ofLog: $0.number) } ?? self.point
    let plans = histories.map { $0.plan(for: point) }
    // Groups that reuse a name have overlapping indexes, so an index means the newest one. A
    // recovered group may overlap its original in time, so a time means the oldest one.
    let found = plans.compactMap(\.self)
    let chosen =
      point == .end ? plans.last ?? nil : point.time == nil ? found.last : found.first
    if let chosen { return chosen }
    let cause =
      point == .end && !histories.isEmpty
      ? "the end follows a gap" : "\(point) is not in the archive"
    throw ClusterError(.notFound, "\(cause); " + self.archive.advice(on: group))
  }

  /// Replays the plans of several groups, and writes them as the backup of a host.
  ///
  /// - Parameters:
  ///   - failures: The reasons for the groups that are already known to be unrestorable, by name.
  ///   - version: The state machine version with which the registry starts new groups.
  /// - Returns: The states, sorted by the names of their groups.
  /// - Throws: `HostBackupError` after writing an incomplete backup, if some groups have failed.
  private func write(
    _ plans: [Plan], failures: [String: String], to output: String,
    version: Int? = nil
  ) async throws -> [ReplayedBackup.State] {
    let done = Guarded<[(HostBackupInfo.Group, ReplayedBackup.State)]>([])
    let info = HostBackupInfo(
      cluster: self.archive.cluster, node: 0,
      createdAt: self.time ?? plans.map(\.reach).max() ?? .epoch,
      machineVersion: version ?? 1, groups: [])
    _ = try await info.write(to: output, on: .of(output)) { directory in
      let failures = Guarded(failures)
      let fault = Promise<any Error>()
      var rest = plans[...]
      while !rest.isEmpty {
        let (count, pieces) = try await self.pieces(for: Array(rest))
        let batch = Array(rest.prefix(count))
        rest = rest.dropFirst(count)
        await batch.forEach(atOnce: 4) { plan in
          guard fault.current == nil else { return }
          let name = plan.history.name
          let number = plan.history.number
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
      }
      let groups = done.withLock { $0.map(\.0) }.sorted { $0.name < $1.name }
      return (
        groups, failures.withLock { $0.isEmpty ? nil : HostBackupError(groups: $0, untried: []) }
      )
    }
    return done.withLock { $0 }.sorted { $0.0.name < $1.0.name }.map(\.1)
  }

  /// Collects the sections for as many plans as fit within `sectionsMax`, and for at least one.
  ///
  /// - Returns: The number of plans that are covered, counted from the first, and their sections.
  private func pieces(for plans: [Plan]) async throws -> (count: Int, pieces: Pieces) {
    let numbers = Dictionary(zip(plans.map(\.history.cluster), plans.indices)) { $1 }
    var pieces = Pieces()
    var count = plans.count
    var sectionCount = 0
    var total = plans.reduce(0) { $0 + ($1.base?.byteCount ?? 0) }
    for file in self.archive.logFiles {
      try Task.checkCancellation()
      // Skip an unreadable file here. The replay fails if it needs the entries.
      for section in (try? await self.archive.sections(of: file)) ?? [] {
        guard let number = numbers[section.cluster], plans[number].needs(section) else { continue }
        total += section.bytes.count
        guard number < count else { continue }
        pieces[section.cluster, default: []].append((file.path, section))
        sectionCount += 1
      }
      while sectionCount > self.sectionsMax, count > 1 {
        count -= 1
        sectionCount -= pieces.removeValue(forKey: plans[count].history.cluster)?.count ?? 0
      }
    }
    self.bytes.withLock { [total] in $0.total = $0.done + total }
    return (count, pieces)
  }

  /// Replays the registry of a host according to a plan, and returns its state.
  func registry(by plan: Plan) async throws -> GroupRegistry {
    let pieces = try await self.pieces(for: [plan]).pieces
    let ignore = { (_: Int) in }
    return try await self.replay(GroupRegistry(), plan, pieces, report: ignore) {
      try await $0.offline.withMachine { registry, _, _ in registry }
    }
  }

  /// Replays one log in a scratch directory, and writes its state as a backup file at `path`.
  private func backUp(_ plan: Plan, _ pieces: Pieces, to path: String) async throws
    -> (BackupInfo, ReplayedBackup.State)
  {
    let name = plan.history.name
    let type = self.archive.machine
    let directory = Backup.draft(of: FilePath.joining(self.scratch, "\(plan.history.number)"))
    let machine = try self.machine(HostedReplica(group: name, directory: directory), type)
    let result = try await self.replay(machine, plan, pieces, report: self.report) {
      try await $0.backUp(to: path, as: type, of: self.archive.isOfHost ? name : nil, at: self.time)
    }
    await BackupVolume.of(directory).cleanUp { try $0.removeAll(directory) }
    return result
  }

  /// Brings `machine` to the state that a plan describes, and then runs `body` with the replay.
  ///
  /// - Parameter report: Called with the number of bytes that were read since the last call.
  /// - Throws: `UnreadableArchive` if a file cannot be read and the archive is not checked yet, or
  ///   `notFound` if it is.
  private func replay<Other: StateMachine, Value>(
    _ machine: Other, _ plan: Plan, _ pieces: Pieces, report: (Int) -> Void,
    then body: (ArchiveReplay<Other>) async throws -> Value
  ) async throws -> Value {
    let group: String? = plan.history.number == 0 ? nil : plan.history.name
    let logger: NodeLogger = self.logger.of(group: group)
    var isRead = false
    do {
      return try await ArchiveReplay.run(
        machine, from: plan.base?.path, logger: logger, eventBytesMax: self.eventBytesMax,
        checksDigests: !self.acceptsDifferences
      ) { replay in
        report(plan.base?.byteCount ?? 0)
        try await replay.apply(
          pieces[plan.history.cluster] ?? [], by: plan, on: self.archive.volume, report: report)
        isRead = true
        return try await body(replay)
      }
    } catch let error as StorageError where !isRead && !Task.isCancelled {
      guard self.isChecked else { throw UnreadableArchive() }
      throw ClusterError(.notFound, "\(error.message); " + self.archive.advice(on: group))
    }
  }

  /// Adds `count` bytes to the progress, and notifies the caller.
  private func report(_ count: Int) {
    guard count > 0 else { return }
    self.bytes.withLock { bytes in
      bytes.done += count
      self.progress?(
        BackupProgress(byteCount: UInt64(bytes.done), totalByteCount: UInt64(bytes.total)))
    }
  }
}
