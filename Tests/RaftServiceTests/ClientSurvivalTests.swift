import RaftConcurrency
import RaftMemoryStore
import RaftTCPTransport
import RaftTesting
import TestNodes
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService

private struct Till: ReplicatedState {
  enum Event: Codable, Equatable { case sale, refund }

  struct Pay: ReplicatedOperation {
    enum Failure: Error, Codable { case tooSmall, overLimit }
    var amount: Int

    func apply(to till: inout Till, in step: Step<Till>) throws(Failure) -> Int {
      guard self.amount <= 1000 else { throw .overLimit }
      step.publish(self.amount < 0 ? .refund : .sale)
      till.total += self.amount
      return till.total
    }
  }

  struct Total: ReplicatedQuery {
    var padding = 0

    func run(on till: Till) -> String {
      "\(till.total)" + String(repeating: " ", count: self.padding)
    }
  }

  static let operations: Operations<Till> = ["pay": Pay.self, "total": Total.self]
  var total = 0
}

/// The types of a client that lacks an error and an event.
private struct OldTill: ReplicatedState {
  enum Event: Codable { case sale }

  struct Pay: ReplicatedOperation {
    enum Failure: Error, Codable { case tooSmall }
    var amount: Int

    func apply(to till: inout OldTill, in step: Step<OldTill>) throws(Failure) -> Int { 0 }
  }

  static let operations: Operations<OldTill> = ["pay": Pay.self]
}

/// Passes each call to the address that the function returns; without one, no response comes.
private struct Route: ServiceCaller {
  let base: any ServiceCaller
  let clock: any NodeClock
  let address: @Sendable (String, ClientRequest.Action?) async throws(TransportError) -> String?

  init<Server>(
    in cluster: TestCluster<Server>,
    _ address:
      @escaping @Sendable (String, ClientRequest.Action?) async throws(TransportError) -> String?
  ) {
    self.base = cluster.network.makeTransport(
      on: cluster.clock.taskExecutor ?? globalConcurrentExecutor)
    (self.clock, self.address) = (cluster.clock, address)
  }

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    let action = try? ClientMessage<ClientRequest>(body).header.action
    guard let address = try await self.address(address, action) else {
      await self.clock.sleep(for: limit)
      throw .timedOut
    }
    return try await self.base.call(name, body, at: address, member: member, within: limit)
  }
}

@Suite("A client survives balancers, restores and new builds")
struct ClientSurvivalTests {
  @Test("Behind a balancer no write fails, although the servers' own addresses do not respond")
  func balancer() async throws {
    try await TestCluster.run(Till()) { cluster in
      let count = Guarded(0)
      let route = Route(in: cluster) { address, _ in
        let number = count.withLock { count in
          count += 1
          return count % 3 + 1
        }
        return address == "front:1" ? cluster.address(number) : nil
      }
      let client = try RaftClient<Till>(["front:1"], over: route, clock: cluster.clock)
      for id in cluster.ids {
        try await cluster.stop(id)
        for _ in 0..<3 { try await client.write(Till.Pay(amount: 1), within: .seconds(4)) }
        try await cluster.restart(id)
      }
      #expect(try await client.read(Till.Total()) == "9")
    }
  }

  @Test("Callers that cancel their slow calls leave a server that hangs")
  func cancelling() async throws {
    try await TestCluster.run(Till()) { cluster in
      let peers = (1...3).map(cluster.address)
      let route = Route(in: cluster) { address, _ in address == peers[0] ? nil : address }
      let client = try RaftClient<Till>(peers, over: route, clock: cluster.clock)
      var total: Int?
      for _ in 0..<6 where total == nil {
        let write = cluster.task { try await client.write(Till.Pay(amount: 1)) }
        try await cluster.advance(by: .milliseconds(500))
        write.cancel()
        total = try? await write.value
      }
      #expect(total == 1)
    }
  }

  @Test("Queries leave connections to subscriptions, and keep their limits while they wait")
  func manyQueries() async throws {
    try await TestCluster.run(Till()) { cluster in
      let count = Guarded(0)
      let route = Route(in: cluster) { address, action throws(TransportError) in
        if case .queries? = action { throw .unsupported("batches") }
        guard case .query(_, isLocal: false)? = action else { return address }
        count.withLock { $0 += 1 }
        await cluster.clock.sleep(for: .seconds(3))
        return address
      }
      let client = try RaftClient<Till>([cluster.address(1)], over: route, clock: cluster.clock)
      let tasks = (0..<100).map { _ in cluster.task { try await client.read(Till.Total()) } }
      try await cluster.advance(by: .seconds(1))
      await expectError(.unavailable) {
        _ = try await client.read(Till.Total(), within: .seconds(1))
      }
      #expect(count.withLock { $0 } == 48)
      #expect(
        try await client.read(Till.Total(), consistency: .local, within: .milliseconds(100)) == "0")
      for task in tasks { #expect(try await task.value == "0") }
    }
  }

  @Test("A busy reader learns of a new server within seconds")
  func newServer() async throws {
    try await TestCluster.stage(Till(), peers: 1) { cluster in
      try await cluster.start(1)
      let isGone = Guarded(false)
      let route = Route(in: cluster) { address, _ in
        isGone.withLock { $0 } && address == cluster.address(1) ? nil : address
      }
      let client = try RaftClient<Till>([cluster.address(1)], over: route, clock: cluster.clock)
      for count in 0..<80 {
        _ = try await client.read(Till.Total())
        if count == 0 { try await cluster.start(2) }
        await cluster.clock.attending { await cluster.clock.sleep(for: .milliseconds(100)) }
      }
      isGone.withLock { $0 = true }
      try await cluster.advance(by: .seconds(1))
      #expect(try await client.read(Till.Total()) == "0")
    }
  }

  @Test("A long request gets time to travel", arguments: [(100, 2), (200_000, 4), (1 << 24, 6)])
  func longRequest(byteCount: Int, seconds: Int) {
    let clock = ManualClock()
    let request = ClientRouter.Request(
      .write(key: nil), Array(repeating: 0, count: byteCount),
      until: clock.deadline(in: .seconds(10)))
    #expect(request.limit(at: clock.now()).components.seconds == seconds)
  }

  @Test("Concurrent requests share a greeting")
  func burst() async throws {
    try await TestCluster.run(Till()) { cluster in
      let greetings = Guarded(0)
      let route = Route(in: cluster) { address, action in
        guard action == .greet else { return address }
        greetings.withLock { $0 += 1 }
        await cluster.clock.sleep(for: .milliseconds(1))
        return address
      }
      let client = try RaftClient<Till>([cluster.address(1)], over: route, clock: cluster.clock)
      try await withThrowingTaskGroup(of: String.self) { group in
        for _ in 0..<50 { group.addTask { try await client.read(Till.Total()) } }
        for try await total in group { #expect(total == "0") }
      }
      #expect(greetings.withLock { $0 } == 1)
    }
  }

  @Test("The wait for a lock keeps its limit when the majority is lost")
  func lockLimit() async throws {
    try await TestCluster.run(Till()) { cluster in
      let server = try await cluster.leader
      _ = try await server.withLock("job", lease: .seconds(60)) { _ in
        let waiter = cluster.task {
          let start = cluster.clock.now()
          try? await server.withLock("job", lease: .seconds(60), within: .seconds(1)) { _ in }
          return cluster.clock.now() - start
        }
        try await cluster.advance(by: .milliseconds(200))
        try await cluster.isolate(server.node.id)
        try await cluster.advance(by: .seconds(7))
        #expect(try await waiter.value < .seconds(2))
        try await cluster.heal()
      }
    }
  }

  @Test("A lock that is granted after its caller has given up is released")
  func lateGrant() async throws {
    try await TestCluster.run(Till()) { cluster in
      let server = try await cluster.leader
      try await server.withLock("job") { _ in }
      try await cluster.isolate(server.node.id)
      await #expect(throws: (any Error).self) {
        try await server.withLock("job", lease: .seconds(60), within: .milliseconds(50)) { _ in }
      }
      try await cluster.heal()
      #expect(try await server.withLock("job", within: .seconds(10)) { _ in true })
    }
  }

  @Test("A write that was held up is rejected by another server than the greeted one too")
  func heldUp() async throws {
    try await TestCluster.run(Till()) { cluster in
      for (age, passes) in [(100, true), (200, false)] {
        var writer = PayloadWriter()
        Till.encode(AnyOperation(Till.Pay(amount: 1)), into: &writer)
        let request = ClientRequest(
          target: .init(),
          action: .write(key: "\(age)", sentAt: 1 << 60, keyLifetime: 600_000_000_000),
          nanoseconds: 1_000_000_000, departure: .init(run: 0, time: cluster.now - .seconds(age)))
        let reply = try await cluster.leader.respond(
          toClient: ClientMessage(header: request, payload: writer.bytes).bytes)
        #expect(try ClientMessage<ClientReply>(reply).header.error == (passes ? nil : .tooLate))
      }
    }
  }

  @Test(
    "It follows a restore of its own cluster, but writes to no stranger", arguments: [true, false])
  func restore(isOwn: Bool) async throws {
    try await TestCluster.stage(Till(), peers: 1) { cluster in
      try await cluster.start(1)
      let (client, path) = (cluster.client(), try cluster.directory + "/backup")
      try await client.write(Till.Pay(amount: 1))
      try await cluster[1].backUp(to: path)
      try await client.write(Till.Pay(amount: 10))
      try await cluster.stop(1, losingDisk: true)
      try await cluster.start(1) { $0.restore = isOwn ? path : nil }
      try await cluster.waitUntilReady()
      #expect(await (try? client.write(Till.Pay(amount: 100))) == (isOwn ? 101 : nil))
      #expect(try await cluster[1].read { $0.total } == (isOwn ? 101 : 0))
    }
  }

  @Test(
    "A query goes on at another server within three seconds if its own ends or stands still",
    arguments: [false, true], [(false, false), (false, true), (true, false), (true, true)])
  func lostServer(isFrozen: Bool, client kind: (isMapped: Bool, isBatched: Bool)) async throws {
    try await TestCluster.run(Till()) { cluster in
      let (lost, own) = (Guarded<String?>(nil), (1...3).map(cluster.address))
      let peers = kind.isMapped ? ["a:1", "b:1", "c:1"] : own
      let route = Route(in: cluster) { address, action throws(TransportError) in
        guard let index = peers.firstIndex(of: address) else { throw .unreachable("no route") }
        switch action {
        case .queries? where !kind.isBatched: throw .unsupported("batches")
        case .query?, .queries?: lost.withLock { $0 = $0 ?? address }
        default: break
        }
        guard lost.withLock({ $0 }) == address else { return own[index] }
        guard isFrozen else { throw .connectionLost("reset") }
        return nil
      }
      let client = try RaftClient<Till>(peers, over: route, clock: cluster.clock)
      #expect(try await client.read(Till.Total(), within: .seconds(3)) == "0")
      #expect(lost.withLock { $0 } != nil)
    }
  }

  @Test("Subscriptions with different limits share a request, and each keeps its own limit")
  func subscriptionLimits() async throws {
    try await TestCluster.run(Till()) { cluster in
      let count = Guarded(0)
      let route = Route(in: cluster) { address, action in
        guard case .events? = action else { return address }
        count.withLock { $0 += 1 }
        return nil
      }
      let client = try RaftClient<Till>([cluster.address(1)], over: route, clock: cluster.clock)
      let tasks = (0..<50).map { number in
        cluster.task {
          await cluster.clock.sleep(for: .milliseconds(50 * number))
          let (start, limit) = (cluster.clock.now(), Duration.milliseconds(4000 + number))
          await expectError(.unavailable) {
            for try await _ in client.events(after: .start, within: limit) {}
          }
          return cluster.clock.now() - start - limit
        }
      }
      await cluster.clock.attending {
        await cluster.clock.sleep(for: .seconds(3))
        #expect(count.withLock { $0 } == 1)
        for task in tasks { #expect((try? await task.value) == .zero) }
      }
    }
  }

  @Test("An idle subscription with a limit outlasts a server that hangs")
  func idleSubscription() async throws {
    try await TestCluster.run(Till()) { cluster in
      let peers = (1...3).map(cluster.address)
      let route = Route(in: cluster) { address, action in
        address == peers[0] && action != .greet ? nil : address
      }
      let client = try RaftClient<Till>(peers, over: route, clock: cluster.clock)
      let next = cluster.task {
        try await client.events(after: .start, within: .seconds(6)).first { _ in true }
      }
      await cluster.clock.attending { await cluster.clock.sleep(for: .seconds(10)) }
      try await cluster.leader.write(Till.Pay(amount: 1))
      #expect(try await cluster.clock.attending { try await next.value }?.event == .sale)
    }
  }

  @Test(
    "A slow query runs once, and a result that is too large is named", arguments: [false, true])
  func slowQuery(isBatched: Bool) async throws {
    try await TestCluster.run(Till()) { cluster in
      let count = Guarded(0)
      let route = Route(in: cluster) { address, action throws(TransportError) in
        switch action {
        case .queries? where !isBatched: throw .unsupported("batches")
        case .query?, .result?: count.withLock { $0 += 1 }
        default: return address
        }
        await cluster.clock.sleep(for: .seconds(7))
        return address
      }
      let client = try RaftClient<Till>([cluster.address(1)], over: route, clock: cluster.clock)
      // The reply to a batch leaves out a long result, as it does that of a slow query.
      let response: String = try await client.read(Till.Total(padding: 100_000))
      #expect(response.utf8.count == 100_001 && count.withLock { $0 } == 1)
      await expectError(.tooLarge) {
        _ = try await cluster.client().read(Till.Total(padding: 64 << 20))
      }
    }
  }

  @Test("A copy beside the cluster is not taken for its restore, and a former cluster stays left")
  func copy() {
    var list = ServerList(["front:1"])
    var now = Instant(nanoseconds: 0)
    func greet(_ name: String, times: Int) -> Bool {
      let greeting = ClientGreeting(
        cluster: "0123456789abcdef" + name, servers: ["a:1"], now: 0, keyLifetime: 0)
      return (0..<times).contains { _ in
        now = now + .seconds(1)
        _ = list.begin(.init(greeting: greeting, receivedAt: now), with: "front:1")
        return list.followRestore(at: now)
      }
    }
    let steps = [("own", 1), ("copy", 7), ("own", 1), ("copy", 7), ("copy", 1), ("own", 20)]
    #expect(steps.map(greet) == [false, false, false, false, true, false])
  }

  @Test("An unknown error is no success, and an unknown event costs only itself")
  func oldClient() async throws {
    try await TestCluster.run(Till()) { cluster in
      let client = RaftClient<OldTill>(
        ofAnyMachineAt: [cluster.address(1)], group: nil,
        over: Route(in: cluster) { address, _ in address },
        clock: cluster.clock)
      let error = await #expect(throws: ClusterError.self) {
        try await client.write(OldTill.Pay(amount: 5000))
      }
      #expect(error == .unknownFailure && error?.mayHaveTakenEffect == false)
      for amount in [1, -1, 1] { try await client.write(OldTill.Pay(amount: amount)) }
      _ = try await cluster[1].eventPosition()
      var events = client.events(after: .start).makeAsyncIterator()
      _ = try await events.next()
      await #expect(throws: ClusterError.self) { try await events.next() }
      #expect(try await events.next()?.position.stamp.number == 3)
      let known = try await client.events(after: .start).skippingUnknown().take(2)
      #expect(known.map(\.position.stamp.number) == [1, 3])
    }
  }
}
