import RaftConcurrency
import RaftFiles
import RaftService
import RaftTesting

#if SQLite
import RaftSQLite
#endif

// Restores points of the archived log, while the cluster goes on writing it.
extension Deployment {
  /// Takes the shared volume of the backups, or the bucket, away for the time of the body.
  func withoutArchive(_ body: () async throws -> Void) async throws {
    let (files, path) = (SystemFileSystem(), try self.machines.archiveDirectory)
    self.report("the volume of the backups is missing")
    try files.renameDirectory(path, to: path + "-unmounted")
    try await body()
    try files.removeAll(path)
    try files.renameDirectory(path + "-unmounted", to: path)
  }

  /// Restores some points that an archive offers, also that of a former cluster.
  func restoreRandomPoints(_ random: inout SeededGenerator) async throws {
    let archives = try await self.archives()
    guard !archives.isEmpty, case let archive = random.pick(archives),
      case let ranges = archive.ranges.filter({ Server.groups.contains($0.group ?? "") }),
      !ranges.isEmpty
    else { return }
    for range in [random.pick(ranges), ranges[ranges.count - 1], ranges[0]] {
      let samples = self.audit.samples(in: range.entries)
      var points: [RestorePoint] = [
        .index(samples.isEmpty ? range.entries.upperBound : random.pick(samples).index)
      ]
      if let times = range.times {
        let share = (times.upperBound - times.lowerBound) * random.draw(0...1000) / 1000
        let exact = samples.map(\.time).filter(times.contains)
        let choices = [
          times.lowerBound, times.upperBound, min(times.lowerBound + share, times.upperBound),
        ]
        points.append(.time(random.pick(choices + (exact.isEmpty ? [] : [random.pick(exact)]))))
      }
      for point in points {
        do { try await self.restore(point, of: range.group, from: archive.directory) } catch let
          error as ClusterError
        {
          // Its files may have been deleted as too old.
          let ranges = try await LogArchive.verify(archive.directory)[0].ranges
          guard
            ranges.contains(where: {
              $0.group == range.group && $0.entries.lowerBound == range.entries.lowerBound
            })
          else { continue }
          throw Violation("restore fails: \(point) in \(range): \(error)")
        }
      }
    }
  }

  /// On a healthy cluster, the present must soon be a point that can be restored, whatever gaps came before.
  func requireArchive() async throws {
    guard let cluster = try self.cluster[self.machines.all[0]].metrics.cluster else { return }
    let directory = "\(try self.machines.archiveDirectory)/\(cluster)"
    self.machines.bucket.endFaults()
    try await self.wait {
      let time = self.cluster.now
      await self.cluster.clock.sleep(for: .seconds(6))
      do {
        for point in [.time(time), RestorePoint.end] {
          try await self.restore(point, of: nil, from: directory)
        }
        return nil
      } catch  where !(error is Violation) {
        return "archive behind: \(error)"
      }
    }
    if let violation = self.audit.violation ?? self.machines.bucket.violation {
      throw Violation(violation)
    }
    try await self.requireNoGap(in: directory)
    let (restored, compared) = self.audit.counts
    self.report("\(restored) points are restored, and \(compared) of them compared")
  }

  /// The guarantees allow a gap on a nearly full disk, and where an entry is skipped, which SQLite never needs.
  private func requireNoGap(in directory: String) async throws {
    let skipsEntry: Bool = self.plan.steps.contains(.trap) && !self.plan.usesSQLite
    guard self.plan.uses(.keptLog), !self.plan.steps.contains(.fullDisk), !skipsEntry else {
      return
    }
    try await self.wait {
      let archive: LogArchive = try await LogArchive.verify(directory)[0]
      // A recovery or a restore begins a history of its own.
      for ranges in archive.rangesOfHistories
      where ranges.count > 1 && Server.groups.contains(ranges[0].group ?? "") {
        let gap: String = "gap in the archive: \(ranges)"
        // The newest backup is a range of its own until the next round has archived the entries before it.
        guard ranges.count == 2, ranges[1].entries.lowerBound == ranges[1].entries.upperBound else {
          throw Violation(gap)
        }
        return gap
      }
      return nil
    }
  }

  /// A backup from the archive with the same entries as that of a server; `nil` if the archive lacks them.
  func replayedCopy(of backup: String) async throws -> String? {
    guard self.plan.uses(.archive), !self.plan.uses(.hosts) else { return nil }
    let info = try await BackupInfo.verify(backup)
    let directory = "\(try self.machines.archiveDirectory)/\(info.cluster?.description ?? "")"
    return try? await self.replay(.index(info.lastLogID.index), of: nil, from: directory).path
  }

  private func archives() async throws -> [LogArchive] {
    guard let archives = try? await LogArchive.verify(self.machines.archiveDirectory) else {
      return []
    }
    if let fault = archives.map(\.faults).joined().first(where: { !$0.contains("follows a gap") }) {
      throw Violation("faulty archive: \(fault)")
    }
    return archives
  }

  private func replay(_ point: RestorePoint, of group: String?, from directory: String) async throws
    -> (path: String, backup: ReplayedBackup)
  {
    let path = "\(try self.cluster.directory)/replayed-\(UInt64.random(in: 0 ... .max))"
    #if SQLite
    if self.plan.usesSQLite {
      return (
        path, try await LogArchive.replayDatabase(directory, until: point, group: group, to: path)
      )
    }
    #endif
    let backup = try await LogArchive.replay(
      directory, until: point, group: group, to: path, logger: NodeLogger { _ in }
    ) {
      replica, _ in Server.Machine.make(in: replica.directory)
    }
    return (path, backup)
  }

  /// Makes a backup, and notes the states that a machine gets from it.
  private func restore(_ point: RestorePoint, of group: String?, from directory: String)
    async throws
  {
    let (path, backup) = try await self.replay(point, of: group, from: directory)
    guard backup.states.map({ $0.group ?? "" }) == group.map({ [$0] }) ?? Server.groups else {
      throw Violation("wrong restore: \(point) gives \(backup)")
    }
    for state in backup.states {
      let file =
        if let group = state.group { try await HostBackupInfo.file(of: group, in: path) } else {
          path
        }
      let machine = Server.Machine.make(in: path + "-machine")
      let sample = try await ArchiveReplay.run(machine, from: file, logger: NodeLogger { _ in }) {
        replay in
        try await replay.offline.withMachine { ArchiveAudit.Sample($0, $1, $2, replay.application) }
      }
      guard let sample, sample.index == state.index,
        let cluster = try await BackupInfo.verify(file).cluster
      else {
        throw Violation("wrong restore: the file of \(backup) has \(sample as Any)")
      }
      self.audit.note(sample, of: cluster, at: point)
      try SystemFileSystem().removeAll(path + "-machine")
    }
    try Server.groups == [""] ? SystemFileSystem().remove(path) : SystemFileSystem().removeAll(path)
  }
}
