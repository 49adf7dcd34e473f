import RaftCluster
import RaftConcurrency
import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

@Suite("Replacing a group")
struct ReplacementTests {
  /// A machine that cannot decode the state of ``Entries``, nor the other way round.
  private struct Stranger: SynchronousStateMachine, Codable {
    var numbers: String = ""

    mutating func apply(_ text: String, in context: ApplyContext) { self.numbers += text }
  }

  @Test(
    "Callers that create the group lazily see the old state and then the restored one",
    arguments: [ReadConsistency.linearizable, .local])
  func requestsGoOn(consistency: ReadConsistency) async throws {
    try await ReplacementSite.run { site in
      let cluster: ReplacementSite.Cluster = site.cluster
      try await cluster.advance(by: .seconds(1))
      let seen = Guarded<[[Int]]>([])
      let isDone = Guarded(false)
      let users: [Task<Void, any Error>] = cluster.ids.map { id in
        cluster.task {
          while !isDone.withLock({ $0 }) {
            #expect(try await !cluster[id].createGroup("a"))
            #expect(try await cluster[id].groupNames() == ["a", "b"])
            do {
              let numbers: [Int] = try await cluster[id].group("a").read(consistency) { $0.numbers }
              seen.withLock { $0.append(numbers) }
            } catch let error as ClusterError {
              #expect(error.kind == .unavailable, "\(error)")
            }
            await cluster.clock.sleep(for: .milliseconds(7))
          }
        }
      }
      try await cluster[2].replaceGroup("a", restoring: site.backup)
      await cluster.clock.sleep(for: .milliseconds(300))
      isDone.withLock { $0 = true }
      for user in users { try await cluster.wait(for: user) }
      let states: [[Int]] = seen.withLock { $0 }
      #expect(states.first == [1, 2] && Set(states.drop { $0 == [1, 2] }) == [[1]])
      try await site.expectNoLeftovers()
    }
  }

  @Test("A client goes on writing, and each repetition goes back to the backup", arguments: [1, 3])
  func repetition(replicaCount: Int) async throws {
    try await ReplacementSite.run(on: Array([3, 2, 1].prefix(replicaCount))) { site in
      let client: RaftClient<Entries> = site.cluster.client(group: "a")
      let servers: [Member] = try await site.cluster[1].servers(of: "a")
      #expect(try await client.write(3) == 3)
      for path in [site.backup, try await HostBackupInfo.file(of: "a", in: site.backup)] {
        try await site.cluster[1].replaceGroup("a", restoring: path)
        #expect(try await client.write(4) == 2)
        #expect(try await site.numbers() == [1, 4])
      }
      #expect(try await site.cluster[1].servers(of: "a") == servers)
      try await site.expectNoLeftovers()
    }
  }

  @Test("Fencing tokens grow with each replacement")
  func tokens() async throws {
    try await ReplacementSite.run { site in
      var last: UInt64 = 0
      for _ in 0..<3 {
        let token: UInt64 = try await site.cluster[1].group("a").withLock("l") { $0.token }
        #expect(token > last)
        last = token
        try await site.cluster[1].replaceGroup("a", restoring: site.backup)
      }
    }
  }

  @Test("Hooks run for the restored state only when the old one has stopped, also after restarts")
  func hooks() async throws {
    let prepared = Guarded<[[Int]]>([])
    let prepare: @Sendable (RaftHost<Entries>) -> Void = { host in
      host.prepareEachReplica { name, server in
        let numbers: [Int] = try await server.read { $0.numbers }
        if name == "a" { prepared.withLock { $0.append(numbers) } }
      }
    }
    try await ReplacementSite.run(prepare: prepare) { site in
      try await site.cluster.advance(by: .seconds(1))
      prepared.withLock { $0 = [] }
      let successor: GroupRegistry.Group = try await site.abandon()
      for id in site.cluster.ids { try await site.cluster.crash(id) }
      for id in site.cluster.ids { try await site.cluster.restart(id) }
      for id in site.cluster.ids {
        #expect(try await site.cluster[id].group("a").read { $0.numbers } == [1, 2])
      }
      #expect(prepared.withLock { exchange(&$0, with: []) } == [[1, 2], [1, 2], [1, 2]])
      try await site.cluster[1].registry.write(.swap("a", number: successor.number))
      try await site.cluster.wait { prepared.withLock { $0.count } == 3 }
      #expect(prepared.withLock { $0 } == [[1], [1], [1]])
    }
  }

  @Test("A backup that is corrupt or of another machine leaves the group as it was")
  func unusableBackups() async throws {
    let other = try ArchiveSite()
    let foreign: String = other.newPath()
    try await TestCluster.runHosts(
      machine: { _ in Stranger() }, servers: 1,
      body: { cluster in
        try await cluster[1].createGroup("a")
        try await cluster.leader(of: "a").write("text")
        try await cluster[1].backUp(to: foreign)
      })
    try await ReplacementSite.run { site in
      let host: RaftHost<Entries> = try site.cluster[1]
      let error = await #expect(throws: ClusterError.self) {
        try await host.replaceGroup("a", restoring: foreign)
      }
      #expect(
        error?.kind == .invalid && error?.message.contains("Stranger") == true, "\(error as Any)")
      let file: String = try await HostBackupInfo.file(of: "a", in: site.backup)
      try other.files.replaceFile(at: file, with: other.files.readFile(at: file).dropLast())
      await #expect(throws: StorageError.self) {
        try await host.replaceGroup("a", restoring: site.backup)
      }
      #expect(try await site.numbers() == [1, 2])
      try await site.expectNoLeftovers()
    }
  }

  @Test("A group that was removed, before or meanwhile, does not return")
  func removed() async throws {
    try await ReplacementSite.run { site in
      for _ in 0..<2 {
        let error = await #expect(throws: ClusterError.self) {
          try await site.replace { if $0 == .fill { try await site.cluster[2].removeGroup("a") } }
        }
        #expect(error?.kind == .notFound)
      }
      #expect(try await site.cluster[1].groupNames() == ["b"])
      try await site.expectNoLeftovers()
    }
  }

  @Test(
    "Of two replacements at once the later wins", arguments: [ReplacementSite.Step.stage, .fill])
  func concurrent(step: ReplacementSite.Step) async throws {
    try await ReplacementSite.run { site in
      let other: String = try await HostBackupInfo.file(of: "b", in: site.backup)
      let error = await #expect(throws: ClusterError.self) {
        try await site.replace { if $0 == step { try await site.replace(at: 2, from: other) } }
      }
      #expect(error?.message.contains("a later replacement") == true, "\(error as Any)")
      #expect(try await site.numbers() == [7])
      try await site.expectNoLeftovers()
    }
  }

  @Test("A group that is moved meanwhile is replaced on its new servers")
  func moved() async throws {
    try await ReplacementSite.run(servers: 4) { site in
      try await site.replace {
        if $0 == .fill { try await site.cluster[1].moveGroup("a", to: [2, 3, 4]) }
      }
      #expect(try await site.cluster[4].group("a").read { $0.numbers } == [1])
      try await site.expectNoLeftovers()
    }
  }

  @Test("A replacement is rejected while a host has an older registry")
  func olderHost() async throws {
    try await TestCluster.runHosts(
      machine: { _ in Entries() },
      configure: { if $0 == 3 { $1.server.configuration.machineVersionMax = 2 } },
      body: { cluster in
        let site = try ArchiveSite()
        let path: String = site.newPath()
        try await cluster[1].createGroup("a")
        try await cluster[1].backUp(to: path)
        let error = await #expect(throws: ClusterError.self) {
          try await cluster[1].replaceGroup("a", restoring: path)
        }
        #expect(error?.kind == .unsupported && error?.message.contains("upgrade") == true)
        try await cluster.upgrade(3, machine: { _ in Entries() })
        try await cluster[1].replaceGroup("a", restoring: path)
        withExtendedLifetime(site) {}
      })
  }

  @Test(
    "A replay lists a replaced group as removed only if it was that too", arguments: [false, true])
  func removedSince(isRecreated: Bool) async throws {
    try await ReplacementSite.run(isArchiving: true) { site in
      let before: Timestamp = site.cluster.now + .seconds(3)
      try await site.cluster.advance(by: .seconds(8))
      try await site.replace()
      if isRecreated {
        try await site.cluster[1].removeGroup("a")
        try await site.cluster[1].createGroup("a")
      }
      try await site.replace()
      try await site.cluster.advance(by: .seconds(8))
      let backup: ReplayedBackup = try await LogArchive.replay(
        site.archive.root, until: .time(before), to: site.archive.newPath()
      ) { _ in Entries() }
      #expect(backup.removedGroups == (isRecreated ? ["a"] : []))
    }
  }

  @Test("A subscriber learns that events are lost, also if its position has a new event")
  func subscriber() async throws {
    let site = try ArchiveSite()
    try await TestCluster.runHosts(
      machine: { _ in Alarms() },
      body: { cluster in
        let path: String = site.newPath()
        let client: RaftClient<Alarms> = cluster.client(group: "a")
        try await cluster[1].createGroup("a")
        try await client.write(Alarms.Ring("kept"))
        try await cluster[1].backUp(to: path)
        var events = try await client.events().makeAsyncIterator()
        try await client.write(Alarms.Ring("undone"))
        #expect(try await events.next()?.event == "undone")
        try await cluster[1].replaceGroup("a", restoring: path)
        for name in ["new", "newer"] { try await client.write(Alarms.Ring(name)) }
        let error = await #expect(throws: ClusterError.self) { try await events.next() }
        #expect(error?.kind == .eventsLost)
        let fresh: EventSequence<String> = try await client.events()
        try await client.write(Alarms.Ring("next"))
        #expect(try await fresh.take(1).map(\.event) == ["next"])
      })
    withExtendedLifetime(site) {}
  }

  @Test("Backups and the archive ignore a successor, and both histories stay restorable")
  func archive() async throws {
    try await ReplacementSite.run(isArchiving: true) { site in
      let cluster: ReplacementSite.Cluster = site.cluster
      try await site.abandon()
      let before: Timestamp = cluster.now + .seconds(3)
      try await cluster.advance(by: .seconds(8))
      #expect(try await site.archive.numbers(until: .end, group: "a") == [1, 2])
      for consistency in [ReadConsistency.linearizable, .local] {
        let path: String = site.archive.newPath()
        try await cluster[1].backUp(to: path, consistency: consistency)
        let file: String = try await HostBackupInfo.file(of: "a", in: path)
        #expect(try await ArchiveSite.load(Entries(), from: file).numbers == [1, 2])
      }
      try await site.replace()
      try await cluster.advance(by: .seconds(3))
      try await cluster.leader(of: "a").write(4)
      let after: Timestamp = cluster.now + .seconds(1)
      try await cluster.advance(by: .seconds(6))
      #expect(try await site.archive.numbers(until: .time(before), group: "a") == [1, 2])
      #expect(try await site.archive.numbers(until: .time(after), group: "a") == [1, 4])
      for (point, numbers) in [(RestorePoint.time(before), [1, 2]), (.end, [1, 4])] {
        let path: String = site.archive.newPath()
        let backup: ReplayedBackup = try await LogArchive.replay(
          site.archive.root, until: point, to: path
        ) { _ in Entries() }
        #expect(backup.removedGroups == [])
        let file: String = try await HostBackupInfo.file(of: "a", in: path)
        #expect(try await ArchiveSite.load(Entries(), from: file).numbers == numbers)
      }
    }
  }
}
