import Raft
import RaftConcurrency
import TestPace
import Testing

@testable import RaftSimulator

@Suite("A simulated log store", .longRun, .serialized, .simulatesNodes)
struct SimulatedStoreTests {
  @Test(
    "A failed flush is reported to the write behind it, if nobody waits for what it covers",
    .exitsProcess)
  func failedFlush() async {
    await #expect(processExitsWith: .success) {
      SimulatedExecutor.install()
      let executor = SimulatedExecutor(seed: 1)
      let world = NodeWorld(
        executor: executor, trace: NodeTrace(nil), scenario: Scenario(seed: 1, of: .nodes),
        profile: NodeProfile(), guests: nil)
      let server = NodeServer(id: 1, world: world)
      server.disk.latency = 1000...1000
      server.disk.failsNextFlush = true
      let store = SimulatedLogStore(server)
      let reports = Guarded<[StorageError?]>([])
      let vote = Vote(leader: LeaderID(term: 1, node: 1), isCommitted: false)
      let completion = IOCompletion(io: IOID(sequence: 1, vote: vote, logID: nil)) { _, error in
        reports.withLock { $0.append(error) }
      }
      store.note(committed: LogID(term: 1, node: 1, index: 0))
      _ = store.save(vote, completion: completion)
      withExtendedLifetime(server) { executor.advance(for: 1_000_000, probe: {}) }
      #expect(reports.withLock { $0.map { $0?.kind } } == [.io])
    }
  }
}
