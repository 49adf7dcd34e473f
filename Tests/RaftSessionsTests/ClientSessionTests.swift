import Raft
import RaftConcurrency
import RaftSessions
import RaftStoreTesting
import TestNodes
import TestPace
import Testing

@Suite("Clients that repeat their writes", .realTime, .timeLimit(.minutes(5)))
struct ClientSessionTests {
  @Test("Messages are lost and doubled, leaders cut off: each write takes effect once")
  func exactlyOnce() async throws {
    try await InProcessCluster.with(SessionMachine(Sum())) { cluster in
      let count = try await withThrowingTaskGroup(of: Int.self) { clients in
        for _ in 0..<8 {
          clients.addTask { try await Self.write(TestDepth.count(60, sample: 15), to: cluster) }
        }
        await cluster.cutOffLeaders(TestDepth.count(4, sample: 1))
        return try await clients.reduce(0, +)
      }
      #expect(count == 8 * TestDepth.count(60, sample: 15))
      for node in cluster.nodes {
        #expect(try await Self.sum(at: node, of: cluster) == count)
      }
    }
  }

  /// Reads again if the node does not reach the leader in time.
  private static func sum(
    at node: RaftNode<SessionMachine<Sum>>, of cluster: InProcessCluster<SessionMachine<Sum>>
  ) async throws -> Int {
    let deadline = cluster.clock.now() + .seconds(60)
    while true {
      do throws(ReadError) {
        return try await node.read(.linearizable) { $0.machine.value }
      } catch {
        guard cluster.clock.now() < deadline else { throw error }
      }
      await cluster.clock.sleep(for: .milliseconds(50))
    }
  }

  /// Writes over a network that loses a fifth of the requests and of the responses, and doubles
  /// others.
  private static func write(
    _ count: Int, to cluster: InProcessCluster<SessionMachine<Sum>>
  ) async throws -> Int {
    let session = ClientSession<Sum>(clock: cluster.clock) { id, command throws(WriteError) in
      let node = cluster.node(preferring: id)
      if Int.random(in: 0..<5) == 0 { throw .outcomeUnknown }
      if Int.random(in: 0..<5) == 0 { Task { try await node.write(command) } }
      let response = try await node.write(command)
      if Int.random(in: 0..<5) == 0 { throw .outcomeUnknown }
      return response
    }
    var last = 0
    for _ in 0..<count {
      let sum = try await session.write(1, within: .seconds(60))
      #expect(sum > last)
      last = sum
    }
    await session.close()
    return count
  }

  @Test("A client that gives up says whether its command may have taken effect")
  func givingUp() async throws {
    let deaf = ClientSession<Sum> { _, command throws(WriteError) in
      if case .open = command { return .opened(SessionID(1)) }
      if case .once(0, _) = command { return .done(0) }
      throw .outcomeUnknown
    }
    // Opens the session, however slow the host is.
    _ = try await deaf.write(0, within: .generous)
    await #expect(throws: SessionError.outcomeUnknown("\(WriteError.outcomeUnknown)")) {
      try await deaf.write(1, within: .milliseconds(50))
    }
    let leaderless = ClientSession<Sum> { _, _ throws(WriteError) in throw .noQuorum }
    let error = await #expect(throws: SessionError.self) {
      try await leaderless.write(1, within: .milliseconds(50))
    }
    guard case .notWritten = error else {
      Issue.record("nothing was written, but the client says: \(error as Any)")
      return
    }
  }

  @Test("Servers that name each other as the leader are not flooded")
  func circularHints() async throws {
    let requests = Guarded(0)
    let session = ClientSession<Sum> { id, _ throws(WriteError) in
      requests.withLock { $0 += 1 }
      throw .notLeader(LeaderHint(id: id == 1 ? 2 : 1, member: nil))
    }
    await #expect(throws: SessionError.self) { try await session.write(1, within: .seconds(1)) }
    #expect(requests.withLock { $0 } < 99)
  }

  @Test("An expired session is replaced, unless its command may have taken effect")
  func expired() async throws {
    let next = Guarded<UInt64>(1)
    let clock = ManualClock(ending: .never)
    let session = ClientSession<Sum>(clock: clock) { _, command throws(WriteError) in
      switch command {
      case .open: return .opened(SessionID(next.withLock { exchange(&$0, with: $0 + 1) }))
      case .once(let step, let location) where location.session == SessionID(2): return .done(step)
      default: return .refused(.unknownSession)
      }
    }
    #expect(try await session.write(7, within: .seconds(5)) == 7)
  }
}
