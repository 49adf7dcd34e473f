#if SQLite
import Raft
import RaftConcurrency
import TestPace
import Testing

@testable import RaftSQLite

@Suite("Looking at a database's disk leaves nothing behind")
struct DiskSpaceTests {
  @Test("The node's handler is called at the same depth of the stack after many writes")
  func handlerDepth() throws {
    let replica = try Replica()
    let store = replica.machine.store
    let address = Guarded(0)
    store.observeDisk(DiskLedger(reserveSize: 0)) { _ in
      address.withLock { $0 = stackAddress() }
      return false
    }
    let addresses: [Int] = (0..<100).map { _ in
      store.layer.space.noteWritten(1 << 20)
      return address.withLock { exchange(&$0, with: 0) }
    }
    #expect(addresses[0] != 0)
    #expect(Set(addresses).count == 1)
    withExtendedLifetime(replica) {}
  }

  @Test("Each server of a process measures its disk after each MiB that its own databases write")
  func measuredPerServer() throws {
    let replicas: [Replica] = try (0..<4).map { _ in try Replica() }
    let ledgers: [DiskLedger] = (0..<2).map { _ in DiskLedger(reserveSize: 0) }
    let counts = Guarded([0, 0])
    for (index, replica) in replicas.enumerated() {
      replica.machine.store.observeDisk(ledgers[index % 2]) { _ in
        counts.withLock { $0[index % 2] += 1 }
        return false
      }
    }
    // Replicas write in step, so a count for the whole process would reach each MiB at one of them.
    for _ in 0..<20 {
      for replica in replicas { replica.machine.store.layer.space.noteWritten(1 << 18) }
    }
    #expect(counts.withLock { $0 } == [10, 10])
  }

  @Test("The free bytes are measured at the same depth of the stack each time")
  func measurementDepth() throws {
    let replica = try Replica()
    let store = replica.machine.store
    store.simulateDisk { stackAddress() }
    let addresses: [Int] = try (0..<100).map { _ in try #require(store.availableBytes) }
    #expect(Set(addresses).count == 1)
    withExtendedLifetime(replica) {}
  }
}
#endif
