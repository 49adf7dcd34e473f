import Raft
import RaftCoordination
import RaftSessions
import TestNodes
import TestPace
import Testing

@Suite("Locks and keys of a cluster", .realTime, .timeLimit(.minutes(5)))
struct ClusterTests {
  /// A client that finds the leader, and asks any node.
  private static func client(of cluster: InProcessCluster<SessionMachine<Coordination>>)
    -> CoordinationClient
  {
    let session = ClientSession<Coordination>(clock: cluster.clock) {
      id, command throws(WriteError) in
      try await cluster.node(preferring: id).write(command)
    }
    return CoordinationClient(askingEvery: .milliseconds(20), clock: cluster.clock) {
      command, limit throws(SessionError) in
      try await session.write(command, within: limit)
    } read: { query in
      try await cluster.node(preferring: nil).read(query.consistency) { $0.machine.answer(query) }
    }
  }

  @Test("Leaders are cut off: no token is given twice, and a watch misses no change")
  func cutOffLeaders() async throws {
    try await InProcessCluster.with(SessionMachine(Coordination())) { cluster in
      let rounds = TestDepth.count(20, sample: 5)
      let tokens = try await withThrowingTaskGroup(of: [UInt64].self) { clients in
        for _ in 0..<4 {
          clients.addTask { try await Self.work(rounds, on: Self.client(of: cluster)) }
        }
        clients.addTask {
          try await Self.follow(UInt8(4 * rounds), on: Self.client(of: cluster))
          return []
        }
        await cluster.cutOffLeaders(TestDepth.count(3, sample: 1))
        return try await clients.reduce([], +)
      }
      #expect(tokens.count == 4 * rounds)
      #expect(Set(tokens).count == 4 * rounds)
    }
  }

  /// Adds one to a number, under a lock; returns the tokens.
  private static func work(_ count: Int, on client: CoordinationClient) async throws -> [UInt64] {
    var tokens: [UInt64] = []
    while tokens.count < count {
      do {
        let token = try await client.withLock("number", lease: .seconds(2)) { token in
          let entry = try await client.entry(at: "number")
          // Who has lost the lock changes nothing: the version is another one.
          try await client.commit(
            .init(
              if: [.init("number", version: entry?.version)],
              [.put("number", [(entry?.value[0] ?? 0) + 1])]),
            within: .seconds(30))
          return token
        }
        tokens.append(token)
      } catch CoordinationError.conflict, CoordinationError.leaseLost {
        continue
      } catch is ReadError {
        continue
      }
    }
    return tokens
  }

  /// Reads every change of the number up to this value.
  private static func follow(_ count: UInt8, on client: CoordinationClient) async throws {
    var last: UInt8 = 0
    for try await element in client.watch("number", since: 0) {
      guard case .commit(let commit) = element else {
        Issue.record("\(element) after \(last)")
        return
      }
      #expect(commit.changes == [.put("number", [last + 1])])
      last += 1
      if last >= count { return }
    }
  }
}
