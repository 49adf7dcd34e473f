import RaftConcurrency
import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

@Suite("An archive around the replacement of a group")
struct ArchiveReplacementTests {
  /// The archive of hosts that have stopped; "a" has had `[1, 2, 3]`, and then `[1, 4]`.
  private struct Recording: Sendable {
    let site: ArchiveSite
    let start: Timestamp
    /// A time at which the successor has been filled for long, but lacks the name.
    let staged: Timestamp
  }

  private static func record(resting rest: Duration = .seconds(10)) async throws -> Recording {
    let recording = Guarded<Recording?>(nil)
    try await ReplacementSite.run(isArchiving: true) { site in
      let cluster: ReplacementSite.Cluster = site.cluster
      try await cluster.advance(by: .seconds(8))
      let start: Timestamp = cluster.now
      let staged = Guarded(Timestamp.epoch)
      try await site.replace { step in
        guard step == .fill else { return }
        await cluster.clock.sleep(for: .seconds(7))
        staged.withLock { $0 = cluster.now }
        await cluster.clock.sleep(for: .seconds(2))
        try await cluster.leader(of: "a").write(3)
        await cluster.clock.sleep(for: .milliseconds(10))
      }
      try await cluster.advance(by: .seconds(2))
      try await cluster.leader(of: "a").write(4)
      try await cluster.advance(by: rest)
      let result = Recording(site: site.archive, start: start, staged: staged.withLock { $0 })
      recording.withLock { $0 = result }
    }
    return try #require(recording.withLock { $0 })
  }

  @Test("The end has the successor, although the archived registry lacks its swap")
  func staleRegistry() async throws {
    // A registry that ended less early would take the groups back to its own end.
    let recording: Recording = try await Self.record(resting: .seconds(150))
    try recording.site.cutLog(0, after: recording.staged)
    #expect(try await recording.site.states(until: .end) == ["a": [1, 4], "b": [7, 8]])
    #expect(try await recording.site.states(until: .end, group: "a") == ["a": [1, 4]])
  }

  @Test(
    "A point before the switch is rejected if the old log lacks it, and never gets the successor")
  func shortPredecessor() async throws {
    let recording: Recording = try await Self.record()
    let histories: [ArchivedHistory] = try await recording.site.archive().histories
    let predecessor: ArchivedHistory = try #require(histories.first { $0.name == "a" })
    try recording.site.cutLog(predecessor.number, after: recording.start)
    let point: RestorePoint = .time(recording.staged + .seconds(1))
    #expect(await recording.site.error(until: point, group: "a").contains("is not in the archive"))
  }

  @Test("A list has the replacement and the successor's writes, and no gap before them")
  func listing() async throws {
    let recording: Recording = try await Self.record()
    for since in [recording.start - .seconds(1), recording.staged] {
      for group in ["a", nil] {
        let (writes, coverage) = try await recording.site.writes(since: since, group: group)
        #expect(writes.map(\.kind) == [.command, .group, .command])
        #expect(writes.map(\.operation) == [nil, "replace", nil])
        #expect(coverage.gaps == [])
      }
    }
  }

  @Test("Each point gives the same states and writes as a reading of all files")
  func sameAsAllFiles() async throws {
    let recording: Recording = try await Self.record()
    let site: ArchiveSite = recording.site
    let whole: LogArchive = try await site.archive()
    let ranges: [ClosedRange<Timestamp>] = whole.ranges.filter { $0.group == "a" }
      .compactMap(\.times)
    try #require(ranges.count == 2)
    #expect(try await site.numbers(until: .time(ranges[0].upperBound), group: "a") == [1, 2, 3])
    let writes: [ArchivedWrite] = try await site.writes(since: .epoch).writes
    var edges: [Timestamp] = [ranges[0].upperBound, ranges[1].lowerBound]
    edges += writes.map(\.time).filter { $0 > recording.start }
    var times: [Timestamp] = edges.flatMap { [$0 - .nanoseconds(1), $0, $0 + .nanoseconds(1)] }
    times += (-1..<17).map { recording.start + .seconds($0) }
    for time in times {
      for group in ["a", nil] {
        let expected: ReplayedBackup = try await ArchiveConversion(
          archive: whole, point: .time(time), scratch: site.newPath(), isChecked: true,
          logger: NodeLogger { _ in }, progress: nil, machine: { _, _ in Entries() }
        ).write(group, to: site.newPath())
        let found: ReplayedBackup = try await LogArchive.replay(
          site.root, until: .time(time), group: group, to: site.newPath()
        ) { _ in Entries() }
        #expect(found == expected, "\(RestorePoint.time(time))")
        let later = try await site.writes(since: time, group: group).writes
        #expect(later == writes.filter { $0.time >= time && $0.group == group ?? $0.group })
      }
    }
  }

  @Test("Without a log, the end has the groups of the newest backup, even of an incomplete one")
  func incompleteBackup() async throws {
    let site = try ArchiveSite()
    let copy: String = site.newPath()
    _ = try await site.fillHost(through: 28) { number, host in
      if number == 2 { try await host.backUp(to: copy) }
      if number == 24 {
        try await host.replaceGroup("a", restoring: copy)
        try await host.removeGroup("removed")
      }
      let groups: [Int: [String]] = [1: ["a", "failed", "removed"], 3: ["a"], 25: ["new"]]
      return groups[number] ?? []
    }
    try site.files.removeAll(try await site.clusterDirectory() + "/log")
    var hasMarked: Bool = false
    for path in try await site.backupPaths() {
      var info: HostBackupInfo = try await HostBackupInfo.read(path)
      guard !info.groups.contains(where: { $0.name == "removed" }),
        info.groups.contains(where: { $0.name == "failed" })
      else { continue }
      info.groups.removeAll { $0.name == "failed" }
      info.missing = ["failed"]
      try site.files.replaceFile(at: path + "/manifest", with: info.manifest)
      let name = try #require(ScheduledBackup(FilePath.lastComponent(of: path)))
      try site.files.renameDirectory(
        path, to: FilePath.joining(FilePath.parent(of: path), name.incomplete.name))
      hasMarked = true
    }
    try #require(hasMarked)
    #expect(try await site.states(until: .end) == ["a": [1], "failed": [1], "new": [25]])
  }
}
