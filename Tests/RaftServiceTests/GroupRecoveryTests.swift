import RaftCluster
import RaftFiles
import RaftStoreTesting
import TestPace
import Testing

@testable import RaftService

@Suite("Groups that lose replicas", .realTime, .serialized, .timeLimit(.minutes(5)))
struct GroupRecoveryTests {
  /// Repeats the examination while servers start or their absence is not noticed yet.
  private static func examine(_ hosts: Hosts, at id: Int, lost: [NodeID] = []) async throws
    -> GroupRecovery
  {
    var found: GroupRecovery?
    try await hosts.wait {
      found = try? await hosts[id].examineGroup("a", lostServers: lost)
      return found != nil
    }
    return try #require(found)
  }

  private static func expectRejection(
    _ text: String, in hosts: Hosts, line: Int = #line,
    _ body: () async throws -> GroupRecovery
  ) async throws {
    try await hosts.wait(line: line) {
      do { _ = try await body() } catch { return "\(error)".contains(text) }
      return false
    }
  }

  private static func recover(_ hosts: Hosts, at id: Int, lost: [NodeID] = []) async throws {
    let last = try await Self.examine(hosts, at: id, lost: lost).lastLogID
    try await hosts[id].recoverGroup(
      "a", lostServers: lost, acknowledging: .everythingAfterMayBeLost(last), reason: "Ann")
  }

  @Test("The survivor's unapplied entries and keys are kept, and a local backup counts them")
  func survivor() async throws {
    try await Hosts.with(5) {
      $0.balancesLeaders = false
    } body: { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 3])
      try await hosts.write(1, to: "a", at: 1, key: "one")
      try await Self.expectRejection("has a majority", in: hosts) {
        try await hosts[4].examineGroup("a")
      }
      let server = try await hosts[1].group("a")
      try await server.transferLeadership(to: 1)
      // The digest of the write follows it.
      try await hosts.advance(by: .seconds(2))
      try await hosts.untilWellAndQuiescent()
      // The leader logs one more entry, which only it has.
      for id in [2, 3] { try await hosts[id].group("a").shutdown() }
      let end = server.node.metrics.lastLogID
      let write = hosts.task { try await server.node.write(2) }
      try await hosts.wait { server.node.metrics.lastLogID != end }
      let path = try "\(hosts.directory)/backup"
      let info = try await server.backUp(to: path, consistency: .local)
      #expect(info.unappliedCount == 1 && "\(info)".contains("it lacks 1 entry"))
      #expect(hosts.count(ofMessage: "backup is incomplete") == 1)
      let download = try await Backup.download(to: path, consistency: .local) {
        try await server.respondToBackup($0)
      }
      #expect(download.unappliedCount == 1)

      try await Self.expectRejection("does not report", in: hosts) {
        try await hosts[1].examineGroup("a", lostServers: [2, 3])
      }
      // A leader that still trusts its majority would log the removal of the lost replicas.
      try await hosts.wait { !server.node.metrics.hasQuorumContact }
      for id in [2, 3] { try await hosts.stop(id, losingDisk: true) }
      try await hosts.start(2)
      try await Self.expectRejection("server 3 does not respond", in: hosts) {
        try await hosts[1].examineGroup("a")
      }
      try await hosts.start(3)
      for id in [2, 3] { try await hosts[id].waitUntilReady() }
      let found = try await Self.examine(hosts, at: 4)
      #expect(found.survivor.id == 1 && found.leftBehind == [2, 3])
      #expect(found.unappliedCount == 1)
      for (id, last, reason, text) in [
        (4, found.lastLogID, "Ann", "recover there"), (1, end, "Ann", "not what was acknowledged"),
        (1, found.lastLogID, "", "a reason"),
      ] {
        try await Self.expectRejection(text, in: hosts) {
          try await hosts[id].recoverGroup(
            "a", acknowledging: .everythingAfterMayBeLost(last), reason: reason)
        }
      }
      try await Self.recover(hosts, at: 1)
      _ = try? await hosts.wait(for: write)
      try await hosts.untilWellAndQuiescent()
      #expect(try await hosts.write(1, to: "a", at: 3, key: "one") == 1)
      #expect(try await hosts.read("a", at: 2) == [1, 2])
      #expect(try await hosts[2].group("a").node.voterIDs == [1, 2, 3])
    }
  }

  @Test("The latest of several survivors is chosen, and former replicas are replaced")
  func fencing() async throws {
    try await Hosts.with(5) { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 3, 4])
      try await hosts.write(1, to: "a", at: 2)
      try await hosts[2].group("a").shutdown()
      try await hosts.write(2, to: "a", at: 1)
      for id in [2, 3, 4] { try await hosts.stop(id) }
      try await hosts.start(2)
      #expect(try await Self.examine(hosts, at: 5, lost: [3, 4]).survivor.id == 1)
      try await Self.recover(hosts, at: 1, lost: [3, 4])
      try await hosts.write(3, to: "a", at: 1)
      for id in [3, 4] { try await hosts.start(id) }
      try await hosts.untilWellAndQuiescent()
      for id in 1...4 { #expect(try await hosts.read("a", at: id) == [1, 2, 3]) }
    }
  }

  @Test("After a recovery of the directory, the other hosts keep the writes that only they have")
  func registry() async throws {
    try await Hosts.with(4) { hosts in
      let groups: [String: [NodeID]] = ["a": [2, 3, 4], "b": [1, 2, 3]]
      for (name, servers) in groups {
        try await hosts[1].createGroup(name, on: servers)
        try await hosts.write(1, to: name, at: 2)
      }
      try await hosts.untilWellAndQuiescent()
      try await hosts.stop(1)
      try await hosts[4].group("a").shutdown()
      for name in groups.keys { try await hosts.write(2, to: name, at: 2) }
      for id in 2...4 { try await hosts.stop(id, losingDisk: id > 2) }

      try await hosts.recoverFirst(in: hosts.directory(1) + "/directory")
      let former = try "\(hosts.directory)/2/directory"
      try hosts.disk(2).renameDirectory(former, to: former + ".old")
      for id in 1...4 { try await hosts.start(id) }
      for id in 1...4 { try await hosts[id].waitUntilReady() }
      try await Self.recover(hosts, at: 2)
      try await hosts.untilWellAndQuiescent()
      for name in groups.keys { #expect(try await hosts.read(name, at: 3) == [1, 2]) }
    }
  }

  @Test("A host that a recovery left behind is not ready, although its own groups work")
  func leftBehind() async throws {
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("a", on: [2])
      try await hosts.write(1, to: "a", at: 2)
      for id in [1, 3] { try await hosts.stop(id) }
      try await hosts.recoverFirst(in: hosts.directory(1) + "/directory")
      try await hosts.start(1)
      try await hosts.wait { try await hosts[2].readiness.description.contains("left behind") }
    }
  }

  @Test("A removed host that returns with its groups alone names the remedy, and stays no member")
  func removedHost() async throws {
    try await Hosts.with(4) { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 4])
      try await hosts.write(1, to: "a", at: 4)
      try await hosts.stop(4)
      try await hosts[1].moveGroup("a", to: [1, 2, 3])
      try await hosts.wait { (try? await hosts[1].removeServer(4)) != nil }
      try hosts.disk(4).removeAll(hosts.directory(4) + "/directory")
      try await hosts.start(4)
      try await hosts.wait {
        try hosts[4].liveness.description.contains("move its whole directory aside")
      }
      try await hosts.wait { try hosts[1].registry.node.member(4) == nil }
      await #expect(throws: NodeFailure.self) { try await hosts.stop(4) }
      try hosts.erase(4)
      try await hosts.start(4)
      try await hosts.untilWellAndQuiescent()
    }
  }

  @Test(
    "Corrupt replicas stay without a majority, and both remedies work", arguments: [true, false])
  func corruptMajority(recovers: Bool) async throws {
    try await Hosts.with(3) {
      $0.server.repairsCorruption = false
    } body: { hosts in
      let path = try "\(hosts.directory)/backup"
      try await hosts[1].createGroup("a")
      try await hosts.write(1, to: "a", at: 1, key: "to be corrupted")
      try await hosts[1].group("a").backUp(to: path)
      for id in [2, 3] { _ = try await hosts.read("a", at: id) }
      for id in [2, 3] { try await hosts.stop(id) }
      for id in [2, 3] { try hosts.corrupt("to be corrupted", at: id) }
      for id in [2, 3] { try await hosts.start(id) }
      try await hosts.wait { hosts.count(ofMessage: "waiting for a majority") == 2 }
      #expect(hosts.count(ofMessage: "rebuilding after corruption") == 0)
      if recovers {
        try await Self.recover(hosts, at: 1)
      } else {
        try await hosts[1].removeGroup("a")
        try await hosts[1].createGroup("a", restoring: path)
      }
      try await hosts.untilWellAndQuiescent()
      for id in 1...3 { #expect(try await hosts.read("a", at: id) == [1]) }
    }
  }

  @Test("Neither a move nor a removal costs a majority, and the server stays ready")
  func guards() async throws {
    try await Hosts.with(4) { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 3])
      try await hosts.write(1, to: "a", at: 1)
      try await hosts[1].removeServer(4)
      try await hosts.stop(4)
      try await hosts.stop(3)
      await expectError(.outcomeUnknown) {
        try await hosts[1].moveGroup("a", to: [1, 3], within: .seconds(3))
      }
      #expect(try await hosts.write(2, to: "a", at: 2) == 2)
      try await hosts[1].moveGroup("a", to: [1])
      await expectError(.unavailable) { try await hosts[1].removeServer(2, within: .seconds(3)) }
      #expect(try await hosts[1].createGroup("b", on: [2]))
      try await hosts[2].waitUntilReady()
    }
  }
}
