import RaftConcurrency
import RaftTCPTransport
import TestNodes
import TestPace
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

/// A host whose group 1 is slow and whose group 2 rejects; it lacks the shared call if it is old.
private struct Leader: ServiceCaller {
  let isOld: Bool
  let slow = Promise<Void>()
  let sizes = Guarded<[NodeID: [Int]]>([:])

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    self.sizes.withLock {
      $0[member ?? 0, default: []].append((try? SharedParts(body).parts.count) ?? 0)
    }
    guard !self.isOld else { throw .unsupported("the call") }
    var table = ServiceTable()
    table.handle(Calls.write) { request in
      if request.group == 1 { await self.slow.wait() }
      let reply: ForwardedBatch.Reply = request.group == 2 ? .rejected(.keyReused) : .accepted
      return reply.bytes
    }
    let receiver = SharedForwarding(caller: self, clock: SystemClock(), on: nil, timeout: limit)
    do {
      return try await receiver.respond(to: ServiceRequest(name: name, body: body), by: table)
    } catch {
      throw .remote("\(error)")
    }
  }
}

@Suite("The groups of a host share forwarded calls", .realTime, .timeLimit(.minutes(5)))
struct SharedForwardingTests {
  /// Makes a batch of each group due in one turn of the loop, and returns their outcomes.
  private static func send(
    _ leaders: [UInt64: NodeID], by shared: SharedForwarding, on loop: any TaskExecutor
  ) async -> [UInt64: SharedForwarding.Outcome] {
    let outcomes = leaders.mapValues { _ in Promise<SharedForwarding.Outcome?>() }
    await withTaskExecutorPreference(loop) {
      for (group, leader) in leaders {
        shared.add {
          .init(leader: Member(id: leader, address: ""), part: .init(group: group, bytes: [7])) {
            outcomes[group]?.fulfill($0)
          }
        }
      }
    }
    var results: [UInt64: SharedForwarding.Outcome] = [:]
    for (group, outcome) in outcomes { results[group] = await outcome.wait() }
    return results
  }

  @Test("Each leader gets one call, and a slow group does not hold back the replies of others")
  func replies() async throws {
    let (leader, transport) = (Leader(isOld: false), try TCPTransport(for: Entries.self))
    let loop = transport.executor
    let shared = SharedForwarding(caller: leader, clock: SystemClock(), on: loop, timeout: .zero)
    let outcomes = await Self.send([1: 1, 2: 1, 3: 2, 4: 2, 5: 3], by: shared, on: loop)
    #expect(outcomes[1] == .success(.notLeading) && outcomes[2] == .success(.rejected(.keyReused)))
    #expect(outcomes[3] == .success(.accepted) || outcomes[4] == .success(.accepted))
    #expect(outcomes[5] == nil && leader.sizes.withLock { $0 } == [1: [2], 2: [2]])
    leader.slow.fulfill(())
    await transport.close()
  }

  @Test("A host of an older release gets no further shared calls")
  func olderRelease() async throws {
    let (leader, transport) = (Leader(isOld: true), try TCPTransport(for: Entries.self))
    let loop = transport.executor
    let shared = SharedForwarding(
      caller: leader, clock: ManualClock(), on: loop, timeout: .zero)
    let refusal = SharedForwarding.Outcome.failure(.unsupported("the call"))
    #expect(await Self.send([3: 1, 4: 1], by: shared, on: loop) == [3: refusal, 4: refusal])
    #expect(await Self.send([3: 1, 4: 1], by: shared, on: loop).isEmpty)
    await transport.close()
  }

  @Test("Concurrent writes to many groups take effect once, also while their leaders change")
  func hosts() async throws {
    try await Hosts.with { hosts in
      let names = (0..<TestDepth.count(9, sample: 3)).map { "g\($0)" }
      for name in names { try await hosts[1].createGroup(name) }
      let (host, limit) = (try hosts[1], LoopbackSite.limit)
      try await withThrowingDiscardingTaskGroup { tasks in
        for name in names {
          tasks.addTask {
            let group = try await host.group(name, within: limit)
            for number in 1...40 {
              async let _ = number == 20 ? group.transferLeadership(to: 2, within: limit) : ()
              #expect(try await group.write(number, within: limit) == number)
            }
          }
        }
      }
    }
  }

  @Test("The layout of the call")
  func layout() throws {
    let parts = SharedParts([.init(group: 258, bytes: [9]), .init(group: 1, bytes: [])])
    let bytes: [UInt8] = [
      2, 1, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 9, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
    ]
    #expect(try parts.bytes == bytes && SharedParts(bytes) == parts)
    #expect(throws: (any Error).self) { try SharedParts([UInt8](repeating: 0, count: 12 * 129)) }
  }
}
