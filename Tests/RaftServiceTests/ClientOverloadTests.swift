import RaftConcurrency
import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

/// Servers that take a fixed time for each request, and reject those that would wait for a second.
///
/// Each server has its own queue of queries. All writes share one queue, as they share a leader.
private final class QueueingServers: ServiceCaller {
  /// What is wrong with the last server.
  enum Fault: CaseIterable { case none, refusing, hanging }

  static let addresses: [String] = ["a:1", "b:1", "c:1"]
  static let cost: Duration = .milliseconds(100)

  /// The servers that have run a request.
  let served = Guarded<Set<String>>([])
  private let clock: any NodeClock
  private let fault: Fault
  /// When each queue will be empty.
  private let queueEnds = Guarded<[String: Instant]>([:])

  init(_ fault: Fault, on clock: any NodeClock) { (self.fault, self.clock) = (fault, clock) }

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    if address == Self.addresses.last, self.fault != .none {
      guard self.fault == .hanging else { throw .unreachable("connection refused") }
      await self.clock.sleep(for: limit)
      throw .timedOut
    }
    await self.clock.sleep(for: .milliseconds(1))
    switch try? ClientMessage<ClientRequest>(body).header.action {
    case .write: return await self.serve(in: "leader", at: address)
    case .query: return await self.serve(in: address, at: address)
    default:
      let greeting = ClientGreeting(
        cluster: "one", servers: Self.addresses, now: self.clock.now().nanoseconds,
        keyLifetime: Duration.seconds(600).nanoseconds)
      return ClientMessage(header: ClientReply(), payload: [UInt8](encoding: greeting)).bytes
    }
  }

  private func serve(in queue: String, at address: String) async -> [UInt8] {
    let now: Instant = self.clock.now()
    let end: Instant? = self.queueEnds.withLock { ends in
      let start: Instant = max(ends[queue] ?? now, now)
      guard start < now + .seconds(1) else { return nil }
      ends[queue] = start + Self.cost
      return ends[queue]
    }
    guard let end else {
      return ClientMessage(header: ClientReply(error: .busy(with: "requests"))).bytes
    }
    await self.clock.sleep(until: end)
    self.served.withLock { _ = $0.insert(address) }
    return ClientMessage(header: ClientReply()).bytes
  }
}

/// The state of a cluster that only lends its clock.
private struct Idle: ReplicatedState {
  static let operations: Operations<Idle> = [:]
}

@Suite("A client of an overloaded cluster", .timeLimit(.minutes(30)))
private struct ClientOverloadTests {
  /// The requests that have ended in the last ten seconds of a load.
  private struct Tally {
    var successCount: Int = 0
    var rejectionTimes: [Duration] = []
  }

  private static let query = ClientRouter.Job.read(.query(name: "look", isLocal: false))

  private static func withRouter(
    _ fault: QueueingServers.Fault,
    _ body: @escaping @Sendable (ClientRouter, QueueingServers) async throws -> Void
  ) async throws {
    try await TestCluster.run(Idle(), servers: 1) { cluster in
      let servers = QueueingServers(fault, on: cluster.clock)
      let router = ClientRouter(
        ClientRequest.Target(),
        ClientResources(QueueingServers.addresses, caller: servers, clock: cluster.clock))
      try await cluster.wait(
        for: cluster.task { try await body(router, servers) }, within: .seconds(120))
    }
  }

  /// Offers a hundred requests a second for 25 s, which is ten times what one queue serves.
  private static func overload(_ router: ClientRouter, with job: ClientRouter.Job) async -> Tally {
    let tally = Guarded(Tally())
    let clock: any NodeClock = router.clock
    let late: Range<Instant> = clock.now() + .seconds(15)..<clock.now() + .seconds(25)
    await withDiscardingTaskGroup { callers in
      while case let start = clock.now(), start < late.upperBound {
        callers.addTask {
          let isServed: Bool = (try? await router.perform(job, within: .seconds(10))) != nil
          guard case let end = clock.now(), late.contains(end) else { return }
          tally.withLock {
            if isServed { $0.successCount += 1 } else { $0.rejectionTimes.append(end - start) }
          }
        }
        await clock.sleep(for: .milliseconds(10))
      }
    }
    return tally.withLock { $0 }
  }

  @Test(
    "All working servers stay busy, and the excess is rejected at once",
    arguments: QueueingServers.Fault.allCases, [false, true])
  func capacity(fault: QueueingServers.Fault, writes: Bool) async throws {
    try await Self.withRouter(fault) { router, _ in
      let tally: Tally = await Self.overload(router, with: writes ? .write(key: nil) : Self.query)
      let queueCount: Int = writes ? 1 : fault == .none ? 3 : 2
      #expect(tally.successCount >= 90 * queueCount)
      #expect(tally.rejectionTimes.count { $0 > .seconds(1) } <= tally.rejectionTimes.count / 100)
    }
  }

  @Test("After the overload, queries go to one server again")
  func aftermath() async throws {
    try await Self.withRouter(.none) { router, servers in
      _ = await Self.overload(router, with: Self.query)
      await router.clock.sleep(for: .seconds(10))
      servers.served.withLock { $0 = [] }
      try await withThrowingDiscardingTaskGroup { callers in
        for _ in 0..<3 {
          callers.addTask { _ = try await router.perform(Self.query, within: .seconds(10)) }
        }
      }
      #expect(servers.served.withLock(\.count) == 1)
    }
  }
}
