import RaftStoreTesting
import Testing

@testable import Raft

@Suite("Leaders whose storage has a fault hand over", .timeLimit(.minutes(30)))
struct StorageFaultTests {
  private static var configuration: Configuration {
    var configuration = TestCluster.configuration
    configuration.diskStallLimit = .milliseconds(500)
    return configuration
  }

  private static let stalled = WaitCondition("the disk hangs") { metrics in
    if case .stalled = metrics.storageTrouble { return true }
    return metrics.failure != nil
  }
  private static let healthy = WaitCondition("no fault") { $0.storageTrouble == nil }

  @Test("A leader whose disk hangs is followed by another; nothing acknowledged is lost")
  func stall() async throws {
    try await withLeader(of: [1, 2, 3], Self.configuration) { cluster, old in
      for number in 0..<5 { _ = try await old.write([UInt8(number)]) }
      cluster.disk(of: old.id).hold()
      let heldFrom = cluster.now
      // A quorum of the others still commits it.
      _ = try await old.write([5])
      let new = try await cluster.leader(among: others(than: old.id))
      let took = heldFrom.nanoseconds(to: cluster.now)
      #expect(took < 500_000_000 + 2_000_000_000, "took \(took) ns")
      _ = try await new.write([6])
      let metrics = try await old.until(Self.stalled)
      #expect(metrics.failure == nil && metrics.state != .leader)
      #expect(metrics.description.contains("the log store reports no write since"))
      #expect(new.metrics.storageTrouble == nil)

      cluster.disk(of: old.id).release()
      let back = try await old.until(.applied(atLeast: new.metrics.lastLogID!.index))
      #expect(back.leader == new.id)
      try await old.until(Self.healthy)
      #expect(try await old.lines().map(\.command) == (0...6).map { [UInt8($0)] })
      #expect(try await new.transferLeadership(to: old.id) == old.id)
    }
  }

  @Test("Two of three disks hang: the third cannot lead without them, and does when one is back")
  func twoStalls() async throws {
    try await withLeader(of: [1, 2, 3], Self.configuration) { cluster, old in
      _ = try await old.write([0])
      let rest = others(than: old.id)
      for id in [old.id, rest[0]] { cluster.disk(of: id).hold() }
      let write = outcome { () async throws(WriteError) in try await old.write([1]) }
      try await old.until(Self.stalled)
      #expect(await write.value == .failure(.outcomeUnknown))
      cluster.disk(of: rest[0]).release()
      let new = try await cluster.leader(among: rest)
      _ = try await new.write([2])
      #expect(old.metrics.state != .leader)
      cluster.disk(of: old.id).release()
      try await old.until(.applied(atLeast: new.metrics.lastLogID!.index))
      #expect(try await old.lines().first?.command == [0])
      #expect(try await old.lines().last?.command == [2])
    }
  }

  @Test("Watchers are notified that a disk hangs, since when, and when it goes on")
  func events() async throws {
    var configuration = SoloNode.configuration
    configuration.diskStallLimit = .milliseconds(100)
    try await withSoloLeader(SoloNode(configuration)) { solo, _ in
      let before = solo.node.core.timestamp(of: solo.node.core.clock.now())
      let stream = solo.node.events()
      solo.log.hold()
      let write = outcome { () async throws(WriteError) in try await solo.node.write([1]) }
      var reported: [StorageTrouble?] = []
      for await event in stream {
        guard case .storage(let fault) = event.change else { continue }
        reported.append(fault)
        if fault == nil { break }
        #expect(solo.node.metrics.storageTrouble == fault || solo.node.metrics.failure != nil)
        // A leader whom nobody could follow leads on.
        #expect(solo.node.metrics.state == .leader)
        solo.log.release()
      }
      #expect(await write.value.failure == nil)
      guard case .stalled(let since)?? = reported.first else {
        Issue.record("told \(reported)")
        return
      }
      #expect(since >= before && reported.count == 2)
    }
  }

  @Test("A leader without space hands over to one that has some, and not to one that has none")
  func shortage() async throws {
    try await withLeader(of: [1, 2, 3]) { cluster, old in
      _ = try await old.write([0])
      let rest = others(than: old.id)
      let error = StorageError(.full, "nearly full")
      for id in [old.id, rest[0]] { cluster.disk(of: id).setShortage(error) }
      let new = try await cluster.leader(among: [rest[1]])
      _ = try await cluster.node(rest[1]).until(.servingLeader)
      #expect(old.metrics.storageTrouble == .short(error))
      #expect(old.metrics.description.hasSuffix("; nearly full"))
      await #expect(throws: WriteError.storageFull) { try await new.write([1]) }
      cluster.disk(of: old.id).setShortage(nil)
      // The responses to a read tell the leader of the room.
      while new.room.forGrowth == 0 { try await new.linearizableRead() }
      _ = try await new.write([1])
      try await old.until(Self.healthy)
      await #expect(throws: TransferError.self) { try await new.transferLeadership(to: rest[0]) }
      #expect(try await new.transferLeadership(to: old.id) == old.id)
    }
  }

  @Test("When all disks are nearly full somebody leads all the same, and reads go on")
  func allShort() async throws {
    try await withLeader(of: [1, 2, 3]) { cluster, old in
      _ = try await old.write([0])
      for id in [1, 2, 3] as [NodeID] {
        cluster.disk(of: id).setShortage(StorageError(.full, "nearly full"))
      }
      await cluster.stop(old.id)
      let new = try await cluster.leader(among: others(than: old.id))
      try await new.linearizableRead()
      #expect(try await new.lines().map(\.command) == [[0]])
      await #expect(throws: WriteError.storageFull) { try await new.write([1]) }
    }
  }
}
