import Raft
import RaftCluster
import RaftCollections

/// Finds the files of an archive that a restore point or a range of time needs, without reading
/// all.
///
/// File names only say where to look. For each log, the search starts at its last backup before the
/// point and reads on in the order of the names, until the contents *prove* that nothing is
/// missing. A log is proven once it has a run of entries without a gap that passes the point, or
/// that ends where the log does. On a host, the registry says which logs are needed.
///
/// The search never guesses. If it finds no proof, as for a point that is not in the archive, it
/// returns `nil` and the caller reads all files. It also gives up near the replacement or removal
/// of a requested group, since the registry does not say exactly when a name passes from one log to
/// another.
///
/// No file can prove that there is no later one. The end of a log is therefore taken to be the
/// latest among the files named after its last backup, and each server's newest files by number and
/// by time.
struct ArchiveSearch {
  /// A test of whether enough of a log is known.
  ///
  /// `isAtEnd` is true once all files after the log's backup have been read.
  private typealias Proof = (ArchivedHistory, _ isAtEnd: Bool) async throws -> Bool

  /// How many seconds a file's name may predate the backup that its entries follow.
  private static let margin: Int = 5

  /// For how long the log of a group may go on after the registry has dropped the group.
  private static let overlapMax: Duration = .seconds(5)

  let reader: ArchiveReader

  /// Returns the logs that a replay to `point` needs, or `nil` if they cannot be proven.
  func archive(for point: RestorePoint, group: String?) async throws -> LogArchive? {
    guard self.reader.isOfHost else {
      guard group == nil, try await self.prove([0], at: point) else { return nil }
      return self.reader.archive(of: [0])
    }
    // An index belongs to the newest group with the name.
    let registryPoint: RestorePoint = point.time == nil ? .end : point
    guard let registry = try await self.steadyRegistry(at: registryPoint, for: group) else {
      return nil
    }
    var numbers: Set<UInt64> = registry.numbers(of: group)
    if registryPoint == .end { numbers.formUnion(self.numbers(after: registry, of: group)) }
    guard group == nil || !numbers.isEmpty,
      try await self.prove(numbers, at: point, allowingEmpty: group == nil)
    else { return nil }
    guard group == nil else { return self.reader.archive(of: numbers) }
    // The end of the registry says which groups were removed since the point.
    guard try await self.prove([0], at: .end) else { return nil }
    return self.reader.archive(of: numbers.union([0]))
  }

  /// Returns the logs with all entries in a range of time, or `nil` if they cannot be proven.
  func archive(for times: ClosedRange<Timestamp>, group: String?) async throws -> LogArchive? {
    let before: RestorePoint = .time(times.lowerBound - .nanoseconds(1))
    let isCovered: Bool = try await self.search([0], from: before, through: times.upperBound) {
      history, isAtEnd in
      history.run(covering: times, isAtEnd: isAtEnd) != nil
    }
    guard isCovered else { return nil }
    guard self.reader.isOfHost else { return self.reader.archive(of: [0]) }
    let root: LogArchive = self.reader.archive(of: [0])
    var last: GroupRegistry? = try await root.registry(at: .time(times.upperBound))
    var numbers: Set<UInt64> = [0]
    if last == nil, let registry = try await self.registry(at: .end) {
      last = registry
      numbers.formUnion(self.numbers(after: registry, of: group))
    }
    guard let last, let first = try await self.steadyRegistry(at: before, for: group) else {
      return nil
    }
    numbers.formUnion(first.numbers(of: group))
    // A group that was both created and removed within the range is in neither registry, so search
    // every number that was assigned in between.
    numbers.formUnion(stride(from: first.lastNumber + 1, through: last.lastNumber, by: 1))
    var present: [Timestamp: Set<UInt64>] = [:]
    let areCovered: Bool = try await self.search(numbers, from: before, through: times.upperBound) {
      history, isAtEnd in
      if history.number == 0 || history.name != group ?? history.name { return true }
      if history.run(covering: times, isAtEnd: isAtEnd) != nil { return true }
      // A removed group's log is sufficient if it is complete through the removal.
      guard (try? last.group(history.name))?.number != history.number, history.hasStatedEnd,
        let run = history.run(covering: times, isAtEnd: true)
      else { return false }
      if present[run.until] == nil {
        present[run.until] = try await root.registry(at: .time(run.until))?.numbers(of: nil)
      }
      return present[run.until]?.contains(history.number) == false
    }
    guard areCovered else { return nil }
    let archive: LogArchive = self.reader.archive(of: numbers)
    return group == nil || archive.histories.contains { $0.name == group } ? archive : nil
  }

  /// The state of a host's registry at a point; `nil` if it is not proven.
  private func registry(at point: RestorePoint) async throws -> GroupRegistry? {
    guard try await self.prove([0], at: point) else { return nil }
    return try await self.reader.archive(of: [0]).registry(at: point)
  }

  /// Returns the registry at a point, unless a requested name was changing hands around that time.
  ///
  /// In that case the registry alone cannot say which log has the name, and the result is `nil`. A
  /// successor gets its number long before its name, and the archived registry may end between the
  /// two. Also, the log of a replaced or removed group continues briefly after the registry's
  /// entry.
  private func steadyRegistry(at point: RestorePoint, for group: String?) async throws
    -> GroupRegistry?
  {
    guard let registry = try await self.registry(at: point) else { return nil }
    var earlier: GroupRegistry? = registry
    if let time = point.time {
      earlier = try await self.registry(at: .time(time - Self.overlapMax))
    }
    guard let earlier, let changes = registry.changes(after: earlier.revision) else { return nil }
    var recent: Set<UInt64> = Set(changes.filter { $0.name == group ?? $0.name }.map(\.number))
    for (name, counterpart) in earlier.allCounterparts where name == group ?? name {
      recent.insert(counterpart.number)
    }
    return recent.isSubset(of: registry.numbers(of: group)) ? registry : nil
  }

  /// The known groups that were created after the end of the registry's archived log.
  private func numbers(after registry: GroupRegistry, of group: String?) -> [UInt64] {
    let numbers = Set<UInt64>(self.reader.clusters.keys.filter { $0 > registry.lastNumber })
    return self.reader.archive(of: numbers).histories.filter { $0.name == group ?? $0.name }
      .map(\.number)
  }

  /// Reads files until the logs with these numbers are proven at a point, and returns whether they
  /// are.
  private func prove(_ numbers: Set<UInt64>, at point: RestorePoint, allowingEmpty: Bool = false)
    async throws -> Bool
  {
    try await self.search(numbers, from: point) { history, isAtEnd in
      switch point {
      case .time(let time): history.proves(time, allowingEmpty: allowingEmpty)
      case .index: history.plan(for: point) != nil
      case .end: isAtEnd && history.plan(for: point) != nil
      }
    }
  }

  /// Reads on from each log's last backup before a point, and returns whether all logs pass
  /// `isProven`.
  ///
  /// - Parameter last: The end of a range of time that begins at the point.
  private func search(
    _ numbers: Set<UInt64>, from point: RestorePoint, through last: Timestamp? = nil,
    until isProven: Proof
  ) async throws -> Bool {
    let logs: [ArchiveName] = self.reader.contents.logs
    var open: [UInt64: ArchivedHistory.Base.Origin] = [:]
    for number in numbers {
      if let last { try await self.readLastBase(of: number, before: .time(last)) }
      open[number] = try await self.start(of: number, before: point)
    }
    var position: Int = 0
    var readCount: Int = 0
    var isAtEnd: Bool = false
    while self.reader.faults.isEmpty {
      for number in Array(open.keys) {
        guard let history = self.onlyHistory(of: number) else { continue }
        if try await isProven(history, isAtEnd) {
          open[number] = nil
        } else if last != nil, let base = point.time.flatMap(history.lastBase(continuing:)) {
          // If a later backup continues the run, the log was idle until then, so skip ahead to it.
          open[number] = base.origin
        }
      }
      guard let time = open.values.map(\.time).min() else { return true }
      guard !isAtEnd else { return false }
      position = max(position, logs.partitioningIndex { $0.time >= time - Self.margin })
      // Read ever more files per step, so that testing many logs costs little next to the reading.
      let step: Range<Int> = (position..<logs.count).prefix(max(4, readCount / 8))
      try await self.reader.read(logsAt: Array(step))
      position = step.upperBound
      readCount += step.count
      guard position == logs.count else { continue }
      try await self.readNewestDirectories(from: open.values.map(\.number).min() ?? 0)
      isAtEnd = true
    }
    return false
  }

  /// Reads all files that share a backup number of at least `first` with a server's newest files.
  ///
  /// After a clock was set back, a server's last files may have any time in their names.
  private func readNewestDirectories(from first: Int) async throws(StorageError) {
    let logs: [ArchiveName] = self.reader.contents.logs
    let numbers = Set<Int>(ArchiveContents.newest(among: logs).map(\.number).filter { $0 >= first })
    try await self.reader.read(logsAt: logs.indices.filter { numbers.contains(logs[$0].number) })
  }

  /// Returns the history of a group number, or `nil` unless it has exactly one.
  ///
  /// A recovered group has several logs, and choosing among them requires all files.
  private func onlyHistory(of number: UInt64) -> ArchivedHistory? {
    guard let clusters = self.reader.clusters[number], clusters.count == 1 else { return nil }
    return self.reader.history(of: clusters[0])
  }

  /// Returns the backup number and the time from which to read files in order to bring a log to a
  /// point.
  private func start(of number: UInt64, before point: RestorePoint) async throws(StorageError)
    -> ArchivedHistory.Base.Origin
  {
    try await self.readLastBase(of: number, before: point)
    let bases = self.onlyHistory(of: number)?.bases.filter { $0.isAtOrBefore(point) } ?? []
    if let last = bases.latest { return last.origin }
    // A group without a backup was created after the last backup that has only lower group numbers.
    let former: ScheduledBackup? = self.reader.hostBackups.last { backup in
      guard let began = backup.completeAt, began <= point.time ?? began else { return false }
      return number > 0 && backup.clusters?.keys.allSatisfy { $0 < number } == true
    }?.name
    return ArchivedHistory.Base.Origin(number: former?.number ?? 0, time: former?.time ?? 0)
  }

  /// Finds and reads a group's last backup file before a point, by binary search in the host's
  /// backups.
  private func readLastBase(of number: UInt64, before point: RestorePoint)
    async throws(StorageError)
  {
    let backups = self.reader.hostBackups.filter { $0.present.contains(number) }
    var rest: Range<Int> = backups.indices
    // Try the newest first. It is the right one for the end, and for any point of an idle group.
    var position: Int = rest.upperBound - 1
    while !rest.isEmpty {
      // Retention deletes the oldest files, so a missing one counts as before the point.
      let base = try await self.reader.base(of: number, in: backups[position])
      let isBefore: Bool = base?.isAtOrBefore(point) ?? true
      rest = isBefore ? position + 1..<rest.upperBound : rest.lowerBound..<position
      position = rest.lowerBound + rest.count / 2
    }
  }
}

extension GroupRegistry {
  /// Returns the numbers of the groups that are not being removed, or only of the one named `name`.
  func numbers(of name: String?) -> Set<UInt64> {
    Set(self.groups.filter { !$1.isBeingRemoved && $0 == name ?? $0 }.map { $1.number })
  }
}
