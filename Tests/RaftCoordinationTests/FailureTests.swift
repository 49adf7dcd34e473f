import Raft
import RaftConcurrency
import RaftMemoryStore
import RaftSessions
import TestNodes
import TestPace
import Testing

@testable import RaftCoordination

@Suite("Locks and watches say when they fail", .realTime, .timeLimit(.minutes(5)))
struct FailureTests {
  private static func client(
    _ clock: ManualClock, read: @escaping CoordinationClient.Read
  ) -> CoordinationClient {
    CoordinationClient(
      askingEvery: .zero, clock: clock, write: { _, _ in .holds(claim: 1, token: 2) }, read: read)
  }

  @Test("Work that ends after its lease is reported before any timer", arguments: [false, true])
  func suspendedHolder(fails: Bool) async throws {
    let clock = ManualClock(ending: .never)
    await #expect(throws: CoordinationError.leaseLost) {
      try await Self.client(clock) { _ in .holders([]) }.withLock("a", lease: .seconds(1)) { _ in
        clock.advance(by: .seconds(2))
        if fails { throw CoordinationError.notHeld }
      }
    }
  }

  @Test("A watch on a server that is cut off throws")
  func cutOff() async throws {
    try await InProcessCluster.with(SessionMachine(Coordination())) { cluster in
      cluster.network.isolate(3)
      let clock = ManualClock(ending: .whenDue)
      let client = Self.client(clock) { query in
        clock.advance(by: .seconds(3))
        return try await cluster.node(3).read(query.consistency) { $0.machine.answer(query) }
      }
      await #expect(throws: ReadError.self) {
        for try await _ in client.watch("", since: 0) {}
      }
    }
  }

  @Test("A watch of quiet keys outlasts the history and single errors, but no hanging server")
  func quietKeys() async throws {
    let clock = ManualClock(ending: .whenDue)
    let trial = Guarded(CoordinationFixture())
    let client = Self.client(clock) { query in
      let index = trial.withLock { $0.index }
      clock.advance(by: .seconds(index > 90 ? 11 : 1))
      if index > 90 { await clock.sleep(for: .seconds(1)) }
      return try trial.withLock { trial in
        let change = Coordination.Change.put(index == 90 ? "quiet" : "busy", [])
        try trial.apply(.commit(.init(Array(repeating: change, count: 128))))
        if index % 2 == 1 { throw ReadError.notLeader(nil) }
        return trial.coordination.answer(query)
      }
    }
    var watch = client.watch("quiet", since: 0).makeAsyncIterator()
    let changes = Array(repeating: Coordination.Change.put("quiet", []), count: 128)
    #expect(try await watch.next() == .commit(.init(revision: 91, changes: changes)))
    await #expect(throws: CoordinationError.watchTimedOut) { try await watch.next() }
  }

  @Test("After a restore tokens grow, and a watcher of lost changes is notified")
  func restore() throws {
    var live = CoordinationFixture()
    try live.apply(.commit(.init([.put("k", [0])])))
    let backup = live
    for second: UInt64 in [1_800_000_000, 1_800_000_001] {
      try live.apply(.commit(.init([.put("k", [1])])))
      let lost = Coordination.Query.changes(under: "k", since: live.coordination.revision)
      let token = try #require(try live.acquire("a").token)
      live = backup
      live.index =
        UnsafeRecovery.index(after: 1, at: Timestamp(nanoseconds: second * 1_000_000_000)).rawValue
      #expect(live.coordination.answer(lost) == .changes(.tooFarBehind(revision: 1)))
      #expect(try #require(try live.acquire("b").token) > token)
      try live.apply(.commit(.init([.put("k", [2])])))
      try live.restart()
      #expect(live.coordination.answer(lost) == .changes(.tooFarBehind(revision: live.index)))
      #expect(
        live.coordination.changes(under: "k", since: 1)
          == .commits([.init(revision: live.index, changes: [.put("k", [2])])], through: live.index)
      )
    }
  }

  @Test("Names and owners are limited in bytes, and ended claims make room")
  func claimBytes() throws {
    var table = LockTable()
    func fill() -> Int {
      let request = Coordination.Acquisition("name", by: "owner!", lease: .seconds(1))
      return (0..<20).count { _ in table.acquire(request, bytesMax: 100) != .refused(.full) }
    }
    #expect(fill() == 10)
    var writer = PayloadWriter()
    writer.encode(table)
    var reader = PayloadReader(writer.bytes)
    table = try reader.decode()
    #expect(table.release("name", 1) == .released)
    #expect(fill() == 1)
    table.advance(
      to: ApplyContext(
        logID: LogID(term: 1, node: 1, index: 50), timestamp: Timestamp(nanoseconds: 1 << 40)))
    #expect(fill() == 10)
  }
}
