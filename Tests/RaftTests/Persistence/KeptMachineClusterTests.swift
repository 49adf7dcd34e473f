import Raft
import RaftMemoryStore
import RaftStoreTesting
import Testing

@Suite("Machines that keep their own state, in a cluster")
struct KeptMachineClusterTests {
  /// The log without its end, as a power cut leaves it that no flush of the end came before.
  private static func log(_ log: MemoryLogStore, cutTo length: UInt64) async throws
    -> MemoryLogStore
  {
    let stored = try await log.load()
    let copy = MemoryLogStore(incarnation: stored.incarnation)
    let ignored = IOCompletion(io: IOID(sequence: 1, vote: .initial, logID: nil)) { _, _ in }
    if let cluster = stored.cluster { _ = copy.adopt(cluster, completion: ignored) }
    if let vote = stored.vote { _ = copy.save(vote, completion: ignored) }
    for slice in try await log.entries(from: 0, through: LogIndex(length - 1), byteLimit: .max) {
      _ = copy.append(slice, completion: ignored)
    }
    return copy
  }

  @Test("A leader that applied what its own disk then lost is not given it twice")
  func aheadOfItsLog() async throws {
    let cluster = InProcessCluster<PersistentLedger>()
    cluster.configuration.snapshotAfter = nil
    let disks: [NodeID: LedgerDisk] = [1: LedgerDisk(), 2: LedgerDisk(), 3: LedgerDisk()]
    try await cluster.run {
      for (id, disk) in disks { try cluster.start(id, machine: PersistentLedger(disk: disk)) }
      try await cluster.node(1).bootstrap(with: [1, 2, 3].map(TestCluster.member))
      let leader = try await cluster.leader(among: cluster.ids)
      let disk = try #require(disks[leader.id])
      for number in 1...8 { _ = try await leader.write([UInt8(number)]) }

      await cluster.stop(leader.id)
      #expect(disk.now.lines.map(\.command) == (1...8).map { [$0] })
      let log = try await Self.log(cluster.log(of: leader.id), cutTo: 4)
      let back = try cluster.start(leader.id, machine: PersistentLedger(disk: disk), over: log)
      let new = try await cluster.leader(among: cluster.ids)
      _ = try await new.write([9])
      try await back.waitUntilApplied(through: new.readBarrier())

      #expect(disk.now.lines.map(\.command) == (1...9).map { [$0] })
      #expect(disk.now.lines == disks[new.id]?.now.lines)
    }
  }
}
