import Raft
import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFiles

/// A file that a replay needs is corrupt or gone.
struct UnreadableArchive: Error {}

/// One attempt to turn an archive into a backup.
struct ArchiveConversion<Machine: StateMachine>: Sendable {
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
  var eventBytesMax: Int = LogArchive.eventBytesMax
  /// How many sections are kept in memory, unless one log has more.
  var sectionsMax = 250_000
  let bytes = Guarded((done: 0, total: 0))

  private var time: Timestamp? { self.point.time }

  private func reach(of plans: [Plan]) -> Timestamp? {
    self.point == .end ? plans.map(\.reach).min() : nil
  }

  func write(_ group: String?, to output: String) async throws -> ReplayedBackup {
    try self.archive.require(group)
    guard self.point != .end || self.archive.faults.isEmpty else {
      throw ClusterError(
        .invalid,
        "the end is unknown while a file is faulty: move that aside, or name a point; "
          + self.archive.advice(on: group))
    }
    var named: [ArchivedHistory] = self.archive.histories.filter { $0.name == group ?? "" }
    // The range of a successor begins when it is filled, and so before it has the name.
    if let group, self.time != nil,
      let successor = try await self.archive.registry(at: self.point)?.successor(of: group)
    {
      named.removeAll { $0.number == successor.number }
    }
    if self.point == .end, named.isEmpty, let names = self.archive.newestGroups {
      return try await self.writeWithoutRegistry(names, to: output)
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
    if case .index = self.point {
      throw ClusterError(.invalid, "each group has indexes of its own: name a group, or a time")
    }
    let registry = try await self.registry(by: plan)
    let histories = Dictionary(grouping: self.archive.histories, by: \.number)
    var (plans, failures) = ([Plan](), [String: String]())
    var numbers = Dictionary(registry.groups.filter { !$1.isBeingRemoved }.map { ($0, $1.number) })
    { $1 }
    // The log of the registry may end before that of a new group begins.
    for history in self.archive.histories where self.point == .end {
      // A successor is archived only after it has got the name.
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
      // A replaced group has another number, but lives on.
      removed = plans.map(\.history.name).filter {
        (try? latest.group($0))?.lineage != registry.groups[$0]?.lineage
      }
    }
    let states = try await self.write(
      plans, failures: failures, to: output, version: registry.machineVersion)
    return ReplayedBackup(
      states: states, removedGroups: removed, completeThrough: self.reach(of: plans + [plan]))
  }

  /// Writes the end of a host that archives no log, and so no registry, with the groups of its newest backup.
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

  /// Chooses among the histories of one name.
  private func plan(for group: String?, among histories: [ArchivedHistory]) throws(ClusterError)
    -> Plan
  {
    let plans = histories.map { $0.plan(for: self.point) }
    // A later group of the same name has the same indexes, and a recovered one may have the same times.
    let found = plans.compactMap(\.self)
    let chosen =
      self.point == .end ? plans.last ?? nil : self.time == nil ? found.last : found.first
    if let chosen { return chosen }
    let cause =
      self.point == .end && !histories.isEmpty
      ? "the end follows a gap" : "\(self.point) is not in the archive"
    throw ClusterError(.notFound, "\(cause); " + self.archive.advice(on: group))
  }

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
      let (failures, fault) = (Guarded(failures), Promise<any Error>())
      var rest = plans[...]
      while !rest.isEmpty {
        let (count, pieces) = try await self.pieces(for: Array(rest))
        let batch = Array(rest.prefix(count))
        rest = rest.dropFirst(count)
        await batch.forEach(atOnce: 4) { plan in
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
      }
      let groups = done.withLock { $0.map(\.0) }.sorted { $0.name < $1.name }
      return (
        groups, failures.withLock { $0.isEmpty ? nil : HostBackupError(groups: $0, untried: []) }
      )
    }
    return done.withLock { $0 }.sorted { $0.0.name < $1.0.name }.map(\.1)
  }

  /// Returns the sections that the first so many plans need.
  ///
  /// Those are all plans, unless their sections would take much memory.
  private func pieces(for plans: [Plan]) async throws -> (count: Int, pieces: Pieces) {
    let numbers = Dictionary(zip(plans.map(\.history.cluster), plans.indices)) { $1 }
    var (pieces, count, sectionCount) = (Pieces(), plans.count, 0)
    var total = plans.reduce(0) { $0 + ($1.base?.byteCount ?? 0) }
    for file in self.archive.logFiles {
      try Task.checkCancellation()
      // The replay notices if the entries of a file are missing.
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

  func registry(by plan: Plan) async throws -> GroupRegistry {
    let (pieces, ignore) = (try await self.pieces(for: [plan]).pieces, { (_: Int) in })
    return try await self.replay(GroupRegistry(), plan, pieces, report: ignore) {
      try await $0.offline.withMachine { registry, _, _ in registry }
    }
  }

  private func backUp(_ plan: Plan, _ pieces: Pieces, to path: String) async throws
    -> (BackupInfo, ReplayedBackup.State)
  {
    let (name, type) = (plan.history.name, self.archive.machine)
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
    let group: String? = plan.history.number == 0 ? nil : plan.history.name
    let logger: NodeLogger = self.logger.of(group: group)
    var isRead = false
    do {
      return try await ArchiveReplay.run(
        machine, from: plan.base?.path, logger: logger, eventBytesMax: self.eventBytesMax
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

  private func report(_ count: Int) {
    guard count > 0 else { return }
    self.bytes.withLock { bytes in
      bytes.done += count
      self.progress?(
        BackupProgress(byteCount: UInt64(bytes.done), totalByteCount: UInt64(bytes.total)))
    }
  }
}
