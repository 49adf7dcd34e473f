import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles
import RaftStoreTesting
import TestNodes
import TestPace
import Testing

@testable import RaftService

/// The real files, whose opening can hang, or fail for lack of space.
final class UnreliableFiles: ForwardingFileSystem {
  let base: any FileSystem = SystemFileSystem()
  let isFull = Guarded(false)
  let waitingCount = Guarded(0)
  private let isHanging = Monitor(false)

  func setHanging(_ hangs: Bool) {
    self.isHanging.withLock { $0 = hangs }
    self.isHanging.wake()
  }

  func open(_ path: String, _ mode: FileMode) throws(FileError) -> any File {
    self.waitingCount.withLock { $0 += 1 }
    while self.isHanging.wait(atMost: 50_000_000, for: { $0 ? nil : true }) == nil {}
    self.waitingCount.withLock { $0 -= 1 }
    guard !self.isFull.withLock({ $0 }) else { throw FileError(.write, path, .noSpace) }
    return try self.base.open(path, mode)
  }
}

@Suite("Backups and restores beside faults", .realTime, .timeLimit(.minutes(5)))
struct BackupFaultTests {
  private static let limit = LoopbackSite.limit
  private static let files = SystemFileSystem()

  @Test(
    "A hanging volume outlasts neither its limit nor a cancellation, and keeps one thread",
    arguments: [false, true])
  func hangingVolume(isCancelled: Bool) async throws {
    try await LoopbackSite.with { site in
      let server = try await site.cluster(Entries(), in: "data", of: 1)[0]
      let (files, clock) = (UnreliableFiles(), ManualClock(ending: .whenDue))
      let volume = BackupVolume(
        directory: FilePath.parent(of: site.file), limit: .seconds(isCancelled ? 1 << 30 : 60),
        clock: clock, files: files)
      files.setHanging(true)
      defer { files.setHanging(false) }
      let failure = Promise<StorageError?>()
      let task = Task { [path = site.file] in
        do { _ = try await server.backUp(to: path, on: volume) } catch {
          failure.fulfill(error as? StorageError)
        }
      }
      try await LoopbackSite.until { files.waitingCount.withLock { $0 } == 1 }
      if isCancelled { task.cancel() }
      try await LoopbackSite.until {
        clock.advance(by: .seconds(30))
        return failure.current != nil
      }
      #expect(failure.current??.message.contains("does not respond") == true)
      for _ in 1...3 {
        await #expect(throws: StorageError.self) { try await server.backUp(to: site.file) }
      }
      #expect(files.waitingCount.withLock { $0 } == 1)
      files.setHanging(false)
      try await LoopbackSite.until { (try? await server.backUp(to: site.file)) != nil }
    }
  }

  @Test("An archive whose volume hangs holds up neither writes nor its end, and keeps one thread")
  func hangingArchive() async throws {
    try await LoopbackSite.with { site in
      let (server, files) = (
        try await site.cluster(Entries(), in: "data", of: 1)[0], UnreliableFiles()
      )
      let schedule = BackupSchedule(in: site.directory, logEvery: .milliseconds(100))
      let archiver = try #require(try BackupScheduler(schedule, files: files).archiver)
      files.setHanging(true)
      defer { files.setHanging(false) }
      let task = Task { await archiver.run(on: server) }
      try await LoopbackSite.until { files.waitingCount.withLock { $0 } == 1 }
      for number in 1...20 { try await server.write(number, within: Self.limit) }
      task.cancel()
      await task.value
      #expect(files.waitingCount.withLock { $0 } == 1)
    }
  }

  @Test("While the volumes of the leader and of another server hang, the third takes the backups")
  func standIn() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      let roots = try (1...3).map { try "\(cluster.directory)/backups-\($0)" }
      for (id, root) in zip(1...3, roots) {
        try Self.files.createDirectoryDurably(root)
        try await cluster.start(id) { $0.backups = BackupSchedule(in: root, every: .seconds(10)) }
      }
      try await cluster.waitUntilReady()
      try await cluster[1].transferLeadership(to: cluster[2].member.id)
      try await cluster.wait {
        try cluster[2].node.isLeader && cluster.count(ofMessage: "backup taken") > 0
      }
      func count(at id: Int) throws -> Int {
        let directory = try "\(roots[id - 1])/\(#require(cluster[id].node.metrics.cluster))"
        return try ScheduledBackup.all(in: directory, Self.files).count
      }
      // Outside of the cluster's time, which would stand still for the threads.
      let files = UnreliableFiles()
      files.setHanging(true)
      defer { files.setHanging(false) }
      for root in roots.prefix(2) {
        await Task.detached {
          let volume = BackupVolume(directory: root, limit: .zero, files: files)
          _ = try? await volume.run { try $0.open("\(root)/none", .readOnly) }
        }.value
      }
      let before = try (1...3).map(count)
      let end = cluster.clock.deadline(in: .seconds(45))
      try await cluster.wait { end.isOver }
      let added = try zip((1...3).map(count), before).map { $0 - $1 }
      #expect(added.prefix(2) == [0, 0] && (3...5).contains(added[2]))
      #expect(cluster.count(ofMessage: "backup failed") >= 6)
      files.setHanging(false)
      try await cluster.wait { try count(at: 2) > before[1] }
    }
  }

  @Test("A backup keeps the groups that respond, and passes nowhere for a whole one")
  func incomplete() async throws {
    try await Hosts.with { hosts in
      let (path, lost) = (try "\(hosts.directory)/backup", (10..<30).map { "lost \($0)" })
      for name in lost { try await hosts[1].createGroup(name, on: [3]) }
      try await hosts[1].createGroup("well", on: [1])
      try await hosts.write(7, to: "well", at: 1)
      try await hosts.stop(3)
      let error = await #expect(throws: HostBackupError.self) {
        try await hosts[1].backUp(to: path, retryingFor: .zero)
      }
      #expect(error?.groups.keys.sorted() == lost && error?.incompleteBackup == path)
      #expect(error?.description.contains("'lost 10' (server 3") == true)
      #expect(try Self.files.names(in: hosts.directory).count { $0.hasPrefix("backup") } == 1)
      let fault = await #expect(throws: StorageError.self) { try await HostBackupInfo.verify(path) }
      #expect(fault?.message.contains("is incomplete: it lacks 'lost 10', 'lost 11'") == true)
      try await Hosts.with(1) { new in
        let error = await #expect(throws: HostBackupError.self) {
          try await new[1].restore(from: path, retryingFor: Self.limit)
        }
        #expect(error?.groups.keys.sorted() == lost)
        let (names, numbers) = try await (new[1].groupNames(), new.read("well", at: 1))
        #expect(names == ["well"] && numbers == [7])
      }
    }
  }

  @Test("A backup of groups that all fail gives up early, and leaves nothing")
  func silentGroups() async throws {
    try await LoopbackSite.with { site in
      let names = (100..<200).map(String.init)
      let info = HostBackupInfo(
        cluster: nil, node: 1, createdAt: .epoch, machineVersion: 1, groups: [])
      let client = HostBackupClient(limit: .zero) {
        $0 == .list ? .listed(info, names: names) : .failed(ClusterError(.unavailable, "down"))
      }
      let error = await #expect(throws: HostBackupError.self) {
        try await client.backUp(to: site.file)
      }
      #expect(error?.names == names && error?.untried.isEmpty == false)
      let left = try site.backups()
      #expect(error?.incompleteBackup == nil && left.isEmpty)
    }
  }

  @Test("A restore fails for a group that has another backup, and restores the rest")
  func otherBackup() async throws {
    try await Hosts.with(1) { old in
      let (monday, tuesday) = try ("\(old.directory)/monday", "\(old.directory)/tuesday")
      for (path, name) in [(monday, "a"), (tuesday, "b")] {
        try await old[1].createGroup(name)
        try await old.write(1, to: "a", at: 1)
        try await old[1].backUp(to: path)
      }
      try await Hosts.with { new in
        try await new[1].restore(from: monday, retryingFor: Self.limit)
        try await new.stopAll()
        for id in 1...3 { try await new.start(id) }
        let error = await #expect(throws: HostBackupError.self) {
          try await new[2].restore(from: tuesday, retryingFor: Self.limit)
        }
        #expect(error?.names == ["a"] && error?.groups["a"]?.contains("another backup") == true)
        try await new[1].removeGroup("a")
        let kept = try await new[3].restore(from: tuesday, retryingFor: Self.limit)
        let numbers = try await new.read("a", at: 1)
        #expect(kept == ["b"] && numbers == [1, 1])
      }
    }
  }

  @Test("A server that dies during a restore holds up only its own groups, until they are removed")
  func deadServer() async throws {
    try await Hosts.with(1) { old in
      let (path, names) = (try "\(old.directory)/backup", ["a", "b", "c"])
      for name in names {
        try await old[1].createGroup(name)
        try await old.write(7, to: name, at: 1)
      }
      try await old[1].backUp(to: path)
      try await Hosts.with { new in
        for (name, id) in zip(names, [1, 2, 3] as [NodeID]) {
          try await new[1].registry.write(
            .create(name, on: [id], count: 3, avoiding: [], isRestored: true))
        }
        try await new.until { $0.allSatisfy { $0.replicaCount == 3 } }
        try await new.stop(3)
        let error = await #expect(throws: HostBackupError.self) {
          try await new[1].restore(from: path, retryingFor: .seconds(10))
        }
        #expect(error?.names == ["c"] && error?.groups["c"]?.contains("--replace") == true)
        try await new[1].removeGroup("c")
        let kept = try await new[1].restore(from: path, retryingFor: Self.limit)
        #expect(kept == ["a", "b"])
        try await new.start(3)
        for name in names {
          let numbers = try await new.read(name, at: 3)
          #expect(numbers == [7])
        }
      }
    }
  }
}
