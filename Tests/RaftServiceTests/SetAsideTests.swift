import RaftCluster
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import TestPace
import Testing

@testable import RaftService

@Suite("Replicas that the registry does not know")
struct SetAsideTests {
  private static let offer = "set-aside replica can be restored or discarded"

  private static func copies(_ hosts: Hosts, at id: Int) throws -> [String] {
    let path = try hosts.directory(id) + "/set-aside"
    return ((try? hosts.disk(id).names(in: path)) ?? []).sorted().map { "\(path)/\($0)" }
  }

  /// Makes changes without host 1, and recovers the registry from it; host 2 stays down.
  private static func lose(
    in hosts: Hosts, losingDisk: Bool = true, _ changes: () async throws -> Void
  ) async throws {
    try await hosts.untilWellAndQuiescent()
    try await hosts.stop(1)
    try await changes()
    for id in [2, 3] { try await hosts.stop(id, losingDisk: losingDisk && id == 3) }
    try await hosts.recoverFirst(in: hosts.directory(1) + "/directory")
    for id in [2, 3] { try hosts.disk(id).removeAll(hosts.directory(id) + "/directory") }
    for id in [1, 3] { try await hosts.start(id) }
    for id in [1, 3] { try await hosts[id].waitUntilReady() }
  }

  @Test(
    "A group is restored with its keys and its whole log, also beside a newer group",
    arguments: [false, true])
  func created(hasNewerGroup: Bool) async throws {
    let started = Guarded<[String]>([])
    try await Hosts.with {
      ($0.configuration.snapshotAfter, $0.configuration.entriesKept) = (6, 0)
      $0.balancesLeaders = false
    } prepare: { host in
      host.runOnEachReplica { name, _ in started.withLock { $0.append(name) } }
    } body: { hosts in
      try await Self.lose(in: hosts) {
        try await hosts[2].createGroup("a", on: [2, 3])
        for number in 1...9 { try await hosts.write(number, to: "a", at: 2, key: "\(number)") }
        let server = try await hosts[2].group("a")
        try await server.transferLeadership(to: 2)
        try await server.read { _ in }
        try await hosts[3].group("a").shutdown()
        await expectError(.outcomeUnknown) { try await server.write(10) }
      }
      if hasNewerGroup { try await hosts[1].createGroup("b", on: [2]) }
      started.withLock { $0 = [] }
      try await hosts.start(2)
      try await hosts.wait { hosts.count(ofMessage: Self.offer) == 1 }
      if hasNewerGroup { #expect(try await hosts.read("b", at: 2) == []) }
      try await hosts.crash(2)
      try await hosts.restart(2)
      try await hosts.wait { hosts.count(ofMessage: Self.offer) == 2 }
      #expect(!started.withLock { $0 }.contains("a"))
      let copy = try #require(try Self.copies(hosts, at: 2).first)
      // The files that FORMATS.md describes.
      let node = try hosts[2].registry.node
      let source = try "\(#require(node.metrics.cluster)) \(#require(node.identity).incarnation)\n"
      #expect(
        try hosts.disk(2).readFile(at: hosts.directory(2) + "/groups/REGISTRY")
          == Array(source.utf8))
      #expect(try copy.hasSuffix("/1-1") && hosts.disk(2).readFile(at: copy + "/GROUP") == [0x61])
      try await hosts[2].restore(from: copy + "/backup")
      #expect(try await hosts.write(8, to: "a", at: 1, key: "8") == 8)

      try hosts.disk(2).removeAll(copy)
      try await hosts.stop(2)
      try await hosts.restart(2)
      #expect(try await hosts.read("a", at: 2) == Array(1...10))
      #expect(
        hosts.count(ofMessage: Self.offer) == 2 && hosts.count(ofMessage: "replica set aside") == 1)
    }
  }

  @Test(
    "A forgotten move is set aside, and what is removed or moved afterwards is erased",
    arguments: TestDepth.cases([false, true], sample: [true]))
  func moved(isFromRelease: Bool) async throws {
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("a", on: [3])
      try await hosts[1].createGroup("b")
      try await Self.lose(in: hosts) {
        try await hosts[2].moveGroup("a", to: [2])
        try await hosts.write(1, to: "a", at: 2)
      }
      if isFromRelease { try hosts.disk(2).remove(hosts.directory(2) + "/groups/REGISTRY") }
      // The removal ends only when host 2 is back.
      await expectError(.outcomeUnknown) {
        try await hosts[1].removeGroup("b", within: .seconds(2))
      }
      try await hosts.start(2)
      try await hosts.wait { hosts.count(ofMessage: Self.offer) == 1 }
      try await hosts[1].removeGroup("a")
      try await hosts[2].createGroup("a", restoring: Self.copies(hosts, at: 2)[0] + "/backup")
      #expect(try await hosts.read("a", at: 1) == [1])

      try await hosts[1].createGroup("c")
      try await hosts.untilWellAndQuiescent()
      try await hosts.stop(2)
      try await hosts[1].moveGroup("a", to: [1, 3])
      try await hosts[1].removeGroup("c")
      try await hosts.start(2)
      try await hosts.wait { try hosts[2].store.groups.isEmpty }
      #expect(try Self.copies(hosts, at: 2).count == 1)
    }
  }

  @Test(
    "A late host does not take its old replica for one of a new group", arguments: [false, true])
  func createdAgain(isRemoved: Bool) async throws {
    try await Hosts.with { hosts in
      try await Self.lose(in: hosts) {
        try await hosts[2].createGroup("a", on: [1, 2, 3])
        for number in 1...3 { try await hosts.write(number, to: "a", at: 2) }
      }
      try await hosts[1].createGroup("a", on: [1, 2, 3])
      try await hosts.write(9, to: "a", at: 1)
      if isRemoved { try await hosts[1].removeGroup("a") }
      try await hosts.start(2)
      try await hosts.wait { hosts.count(ofMessage: Self.offer) == 1 }
      if !isRemoved { #expect(try await hosts.read("a", at: 2) == [9]) }
    }
  }

  @Test("A group does not begin again after a forgotten move, and its removal spares the real copy")
  func foundedAgain() async throws {
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("a", on: [3])
      try await hosts.write(1, to: "a", at: 3)
      try await Self.lose(in: hosts, losingDisk: false) {
        try await hosts[2].moveGroup("a", to: [2])
        try await hosts.wait { try hosts[3].store.groups.isEmpty }
      }
      await expectError(.unavailable) { _ = try await hosts[3].group("a").read { $0.numbers } }
      try await hosts[1].removeGroup("a")
      try await hosts.start(2)
      try await hosts.wait { hosts.count(ofMessage: Self.offer) == 1 }
      try await hosts[2].restore(from: Self.copies(hosts, at: 2)[0] + "/backup")
      #expect(try await hosts.read("a", at: 1) == [1])
    }
  }

  /// Leaves a stopped single host with the group "a", and a registry from before its creation.
  private static func rollBack(_ hosts: Hosts) async throws {
    let path = try hosts.directory(1) + "/directory"
    try await hosts.stop(1)
    try hosts.disk(1).copy(path, to: path + ".old")
    try await hosts.start(1)
    try await hosts[1].createGroup("a")
    try await hosts.write(1, to: "a", at: 1)
    try await hosts.write(2, to: "a", at: 1, key: "to be corrupted")
    try await hosts.stopWithoutSnapshot(1)
    try hosts.disk(1).removeAll(path)
    try hosts.disk(1).renameDirectory(path + ".old", to: path)
  }

  @Test("After a rollback of the registry, a replica stays until it can be copied")
  func failedCopy() async throws {
    try await Hosts.with(1) { hosts in
      try await Self.rollBack(hosts)
      let obstacle = try hosts.directory(1) + "/set-aside"
      try hosts.disk(1).replaceFile(at: obstacle, with: [])
      try await hosts.start(1)
      try await hosts.wait { hosts.count(ofMessage: "replica cannot be set aside") == 2 }
      #expect(try await !hosts[1].readiness.passes)
      try await hosts.stop(1)
      try await hosts.start(1)
      try await hosts.wait { hosts.count(ofMessage: "replica cannot be set aside") == 3 }
      try hosts.disk(1).remove(obstacle)
      try await hosts.wait { hosts.count(ofMessage: Self.offer) == 1 }
      try await hosts[1].restore(from: Self.copies(hosts, at: 1)[0] + "/backup")
      #expect(try await hosts.read("a", at: 1) == [1, 2])
    }
  }

  @Test("A replica without a working machine is kept, and gets its backup at a later start")
  func failedMachine() async throws {
    try await Hosts.with(1) { hosts in
      try await Self.rollBack(hosts)
      try await hosts.upgrade(1, machine: { _ -> Entries in throw CancellationError() })
      try await hosts.wait { hosts.count(ofMessage: "set-aside replica has no backup") == 1 }
      try await hosts.crash(1)
      try await hosts.upgrade(1, machine: { _ in Entries() })
      try await hosts.wait { hosts.count(ofMessage: Self.offer) == 1 }
      try await hosts[1].restore(from: Self.copies(hosts, at: 1)[0] + "/backup")
      #expect(try await hosts.read("a", at: 1) == [1, 2])
    }
  }

  @Test("A corrupt log is kept up to its corruption")
  func corruptLog() async throws {
    try await Hosts.with(1) { hosts in
      try await Self.rollBack(hosts)
      try hosts.corrupt("to be corrupted", at: 1)
      try hosts.corrupt("be corrupted", at: 1)
      try await hosts.start(1)
      try await hosts.wait { hosts.count(ofMessage: Self.offer) == 1 }
      #expect(hosts.logRecords.contains { $0.line(.text).contains("its log is incomplete") })
      try await hosts[1].restore(from: Self.copies(hosts, at: 1)[0] + "/backup")
      #expect(try await hosts.read("a", at: 1) == [1])
    }
  }

  @Test("A completed removal counts only in a history without a break")
  func history() throws {
    var registry = GroupRegistry()
    func apply(_ command: GroupRegistry.Command) {
      _ = registry.apply(
        command, in: ApplyContext(logID: LogID(term: 1, node: 1, index: 1), timestamp: .epoch))
    }
    for id: NodeID in [1, 2] { apply(.register(id, store: id.rawValue)) }
    apply(.create("a", on: [2], count: 1, avoiding: [], isRestored: false))
    let early = registry
    apply(.move("a", to: [1]))
    let group = try registry.group("a")
    func isUnknown(to registry: GroupRegistry, isContinuous: Bool) -> Bool {
      registry.unknownReplicas(
        among: [(1, ("a", group.assignments[0].incarnation))], of: 1, in: Incarnation(1),
        isContinuous: isContinuous) == [1]
    }
    #expect(
      isUnknown(to: early, isContinuous: true) && !isUnknown(to: registry, isContinuous: false))
    apply(.remove("a", number: nil))
    for assignment in group.assignments + group.leaving { apply(.leave("a", assignment)) }
    #expect(isUnknown(to: registry, isContinuous: false))
    registry.continueAfterRecovery(at: LogIndex(1 << 50))
    for name in 0..<2100 {
      apply(.create("\(name)", on: [2], count: 1, avoiding: [], isRestored: false))
    }
    #expect(
      isUnknown(to: registry, isContinuous: false) && !isUnknown(to: registry, isContinuous: true))
  }
}
