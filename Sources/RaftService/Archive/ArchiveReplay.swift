import Raft
import RaftCluster
import RaftConcurrency

/// Brings a machine to a point of an archived log.
package struct ArchiveReplay<Machine: StateMachine>: Sendable {
  /// A section, and the path of its file.
  typealias Piece = (path: String, section: ArchiveSection)

  package let offline: OfflineReplay<Machine>
  private let forwarding: Forwarding<Machine>

  package var application: ApplicationService? { self.forwarding.application }

  /// Runs the body with the state of a backup, or with an empty machine.
  package static func run<Value>(
    _ machine: Machine, from backup: String?, logger: NodeLogger,
    eventBytesMax: Int = LogArchive.eventBytesMax, checksDigests: Bool = false,
    _ body: (Self) async throws -> Value
  ) async throws -> Value {
    let file = if let backup { try await BackupFile(verifying: backup) } else { BackupFile?.none }
    // The machine runs on threads that a virtual clock does not know.
    let time = TestThread.time
    time?.hold()
    defer { time?.release() }
    let offline = try OfflineReplay(machine, transport: Unconnected(), checksDigests: checksDigests)
    offline.node.reportWarnings(to: logger)
    // The other limits only admit writes, and that of the idempotency keys is in the log.
    var limits = ApplicationLimits()
    limits.eventBytesMax = eventBytesMax
    let forwarding = Forwarding(offline.node, caller: Unconnected(), limits: limits)
    let replay = Self(offline: offline, forwarding: forwarding)
    do {
      try await offline.start(from: file)
      let value = try await body(replay)
      await offline.close()
      return value
    } catch {
      await offline.close()
      throw error
    }
  }

  /// Applies the entries of a plan, and reports the bytes that it has read.
  ///
  /// - Throws: `StorageError` unless the pieces continue the base, and each other, up to the point.
  func apply(
    _ pieces: [Piece], by plan: ArchivedHistory.Plan, on volume: BackupVolume, report: (Int) -> Void
  )
    async throws
  {
    var (reached, batch, size) = (plan.base?.mark, [EntrySlice](), 0)
    var isLate = false
    self.offline.skip(Set(pieces.lazy.flatMap(\.section.skipped)))
    var next: LogIndex { reached?.logID.index.next ?? 0 }
    for (path, whole) in pieces.sorted(by: { $0.section.start < $1.section.start }) {
      var section = whole
      func link(_ mark: ArchiveMark?) throws(StorageError) {
        guard let reached, let mark, mark.logID.index == reached.logID.index, !mark.matches(reached)
        else { return }
        throw StorageError(
          .foreign, "\(path) has another entry \(mark.logID.index) than the files before it")
      }
      try link(section.previous)
      while !isLate, section.start <= next, next < min(section.end, plan.end) {
        let (slices, rest) = try await volume.run { [section] files in
          var rest = section
          return (try files.reading(path) { try rest.takeChunk(of: path, read: $1) }, rest)
        }
        let count = section.bytes.count - rest.bytes.count
        (section, size) = (rest, size + count)
        report(count)
        for slice in slices where slice.last.next >= next {
          if slice.first < next { try link(next.previous.map(slice.mark)) }
          isLate = slice.chunk.run.timestamp > plan.time
          guard !isLate, let last = plan.end.previous else { break }
          guard let new = slice.clamped(from: next, through: last) else { continue }
          batch.append(new)
          reached = new.mark(at: new.last)
        }
        guard size >= 1 << 20 else { continue }
        try Task.checkCancellation()
        try await self.offline.add(exchange(&batch, with: []))
        size = 0
      }
      report(section.bytes.count)
    }
    guard isLate || next == plan.end else {
      throw StorageError(.missing, "the file with entry \(next) is gone")
    }
    try await self.offline.add(batch)
    try await self.offline.add([])
    let applied = try await self.offline.withMachine { _, applied, _ in applied }
    precondition(
      applied == reached?.logID, "a replay has ended at \(applied as Any), not at \(reached as Any)"
    )
  }

  /// Writes the state as a backup of the machine with this name.
  func backUp(to path: String, as machine: String, of group: String?, at time: Timestamp?)
    async throws
    -> (BackupInfo, ReplayedBackup.State)
  {
    let snapshot = try await self.offline.snapshot()
    let (meta, counts) = (snapshot.meta, self.application?.eventualCounts)
    let header = BackupHeader(
      isLocal: false, node: meta.lastLogID.leader.node, createdAt: time ?? meta.timestamp,
      machine: machine)
    var source = try await BackupSource(snapshot, header)
    let info = try await Backup.write(to: path, progress: nil) { _ in
      (try await source.next(), source.byteCount)
    }
    let state = ReplayedBackup.State(
      group: group, index: meta.lastLogID.index, time: meta.timestamp,
      timerCount: counts?.timers ?? 0,
      effectCount: counts?.effects ?? 0)
    return (info, state)
  }
}
