import RaftConcurrency
import RaftMemoryStore
import Synchronization
import TestPace
import Testing

@testable import RaftService
@testable import RaftTCPTransport

private struct Tally: ReplicatedState {
  typealias Event = Int

  struct Add: ReplicatedOperation {
    var amount: Int

    func apply(to tally: inout Tally, in step: Step<Tally>) -> Int {
      tally.total += self.amount
      step.publish(tally.total)
      return tally.total
    }
  }

  struct Total: ReplicatedQuery {
    func run(on tally: Tally) -> Int { tally.total }
  }

  static let operations: Operations<Tally> = ["add": Add.self, "total": Total.self]
  var total: Int = 0
}

/// Counts the greetings of a client.
private struct GreetingCounter: ServiceCaller {
  let base: any ServiceCaller
  let count: Guarded<Int> = Guarded(0)

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    if (try? ClientMessage<ClientRequest>(body))?.header.action == .greet {
      self.count.withLock { $0 += 1 }
    }
    return try await self.base.call(name, body, at: address, member: member, within: limit)
  }
}

/// Lets the calls to one address wait for their whole time, and counts them.
private struct HangingCaller: ServiceCaller {
  let base: any ServiceCaller
  let clock: any NodeClock
  let hanging: Guarded<String?> = Guarded(nil)
  let count: Guarded<Int> = Guarded(0)

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    guard address == self.hanging.withLock({ $0 }) else {
      return try await self.base.call(name, body, at: address, member: member, within: limit)
    }
    self.count.withLock { $0 += 1 }
    await self.clock.sleep(for: limit)
    throw .timedOut
  }
}

@Suite("The clients of groups share one client of the hosts", .timeLimit(.minutes(30)))
struct GroupClientTests {
  private typealias Cluster = TestCluster<RaftHost<Tally>>

  private static func withHosts(_ body: @Sendable (Cluster) async throws -> Void) async throws {
    try await Cluster.runHosts(machine: { _ in Tally() }, body: body)
  }

  @Test("Each reaches its own group wherever that is, and a missing group fails alone")
  func routes() async throws {
    try await Self.withHosts { cluster in
      let hosts: RaftClient<Tally> = cluster.client()
      for id in cluster.ids { try await cluster[id].createGroup("\(id)", on: [id]) }
      for id in cluster.ids {
        try await hosts.group("\(id)").write(Tally.Add(amount: Int(id.rawValue)))
      }
      try await cluster[1].moveGroup("1", to: [3])
      try await cluster[1].removeGroup("2")
      let error: ClusterError? = await #expect(throws: ClusterError.self) {
        try await hosts.group("2").read(Tally.Total())
      }
      #expect(error?.kind == .notFound)
      #expect(try await hosts.group("1").read(Tally.Total()) == 1)
      #expect(try await hosts.group("1").group("3").read(Tally.Total()) == 3)
      try await cluster[1].createGroup("2", on: [1])
      #expect(try await hosts.group("2").write(Tally.Add(amount: 7)) == 7)
    }
  }

  @Test("Closing the client of a group ends only that, and closing the owner ends all")
  func closing() async throws {
    try await Self.withHosts { cluster in
      try await cluster[1].createGroup("a")
      let hosts: RaftClient<Tally> = cluster.client()
      let closed: RaftClient<Tally> = hosts.group("a")
      let open: RaftClient<Tally> = hosts.group("a")
      let position: EventPosition = try await open.eventPosition()
      let subscriptions: [Task<Int?, any Error>] = [closed, open].map { client in
        Task {
          for try await (total, _) in client.events(after: position) { return total }
          return nil
        }
      }
      await closed.close()
      await #expect(throws: ClusterError.clientClosed) { try await subscriptions[0].value }
      await #expect(throws: ClusterError.clientClosed) { try await closed.read(Tally.Total()) }
      try await open.write(Tally.Add(amount: 2))
      #expect(try await cluster.clock.attending { try await subscriptions[1].value } == 2)
      await hosts.close()
      for client in [open, hosts.group("b")] {
        await #expect(throws: ClusterError.clientClosed) { try await client.read(Tally.Total()) }
      }
    }
  }

  @Test("The client of a group keeps its owner open, and both are released together")
  func lifetime() async throws {
    try await Self.withHosts { cluster in
      try await cluster[1].createGroup("a")
      var hosts: RaftClient<Tally>? = cluster.client()
      weak let owner: RaftClient<Tally>? = hosts
      var group: RaftClient<Tally>? = hosts?.group("a")
      hosts = nil
      #expect(try await group?.write(Tally.Add(amount: 1)) == 1)
      group = nil
      #expect(owner == nil)
    }
  }

  @Test("An idle client greets once in an interval, however many groups it has used")
  func oneFollower() async throws {
    try await Self.withHosts { cluster in
      let counter = GreetingCounter(
        base: cluster.network.makeTransport(
          on: cluster.clock.taskExecutor ?? globalConcurrentExecutor))
      let hosts = RaftClient<Tally>(
        ofAnyMachineAt: [cluster.address(1)], group: nil, over: counter, clock: cluster.clock)
      for number in 1...20 {
        try await cluster[1].createGroup("\(number)")
        // The second client of a name needs no greeting of its own.
        try await hosts.group("\(number)").write(Tally.Add(amount: 1))
        try await hosts.group("\(number)").write(Tally.Add(amount: 1))
      }
      #expect(counter.count.withLock { exchange(&$0, with: 0) } < 40)
      await cluster.clock.sleep(for: ServerList.idleInterval * 6)
      #expect((4...7).contains(counter.count.withLock { $0 }))
      await hosts.close()
    }
  }

  @Test(
    "Only one group waits for a host that hangs, and a group that needs the host finds it again")
  func hangingHost() async throws {
    try await Self.withHosts { cluster in
      let caller = HangingCaller(
        base: cluster.network.makeTransport(
          on: cluster.clock.taskExecutor ?? globalConcurrentExecutor), clock: cluster.clock)
      let hosts = RaftClient<Tally>(
        ofAnyMachineAt: [cluster.address(1)], group: nil, over: caller, clock: cluster.clock)
      try await cluster[1].createGroup("alone", on: [1])
      let names: [String] = (1...20).map { "\($0)" }
      for name in names {
        try await cluster[1].createGroup(name)
        #expect(try await hosts.group(name).read(Tally.Total()) == 0)
      }
      await cluster.clock.sleep(for: .seconds(4))
      caller.hanging.withLock { $0 = cluster.address(1) }
      for name in names { #expect(try await hosts.group(name).read(Tally.Total()) == 0) }
      // The question for the members may have met the host too.
      #expect((1...2).contains(caller.count.withLock { $0 }))
      caller.hanging.withLock { $0 = nil }
      #expect(try await hosts.group("alone").write(Tally.Add(amount: 1)) == 1)
      await hosts.close()
    }
  }

  @Test("A silent peer that may be a balancer is tried last only by new groups")
  func silentBalancer() {
    var list = ServerList(["a:1", "b:1"])
    list.noteSilence(of: "a:1")
    #expect(list.members.addresses == ["b:1", "a:1"])
    #expect(list.silent.isEmpty)
  }

  @Test("A new group finds hosts that have replaced all peers, although the used one is removed")
  func replacedHosts() async throws {
    try await Self.withHosts { cluster in
      let hosts: RaftClient<Tally> = cluster.client()
      try await cluster[1].createGroup("former")
      try await hosts.group("former").write(Tally.Add(amount: 1))
      try await cluster[1].removeGroup("former")
      var newest: NodeID = 1
      for id in cluster.ids {
        newest = try await cluster.add()
        await cluster.clock.sleep(for: .seconds(12))
        try await cluster[newest].removeServer(id)
        try await cluster.stop(id)
      }
      try await cluster[newest].createGroup("new")
      #expect(try await hosts.group("new").write(Tally.Add(amount: 5)) == 5)
    }
  }

  @Test("The routers of groups that come and go are dropped, and that of a busy group is kept")
  func boundedRouters() async throws {
    let transport = try TCPTransport(for: Tally.self)
    let shared = ClientResources(["127.0.0.1:1"], caller: transport, clock: SystemClock())
    let routers = GroupRouters(ClientRequest.Target(), shared, generationSize: 10)
    let busy: ClientRouter = routers.router(of: "busy")
    var lookups: [() -> ClientRouter?] = []
    for number in 1...1000 {
      let router: ClientRouter = routers.router(of: "\(number)")
      lookups.append { [weak router] in router }
      #expect(routers.router(of: "busy") === busy)
    }
    #expect((9...20).contains(lookups.count { $0() != nil }))
    extendLifetime(routers)
    await transport.close()
  }
}

// No connection is dialed, since none gets a call.
@Suite("Groups choose among the connections of one transport")
struct ConnectionChoiceTests {
  private static let address: String = "127.0.0.1:1"

  @Test("Behind a balancer, a redirected group leaves its connection to the others")
  func balancer() async throws {
    let transport = try TCPTransport(for: Tally.self)
    let hostCount: Int = 5
    let choices: [ConnectionChoice] = (0..<100).map { _ in ConnectionChoice() }
    /// The balancer gives each connection to the next host, and each group is on one host.
    func settle(_ group: Int) throws -> Int {
      for _ in 1...2 * hostCount {
        let connection: ClientConnection = try #require(
          choices[group].connection(to: Self.address, isPoll: false, of: transport))
        guard connection.number % hostCount != group % hostCount else {
          choices[group].noteResult(of: Self.address)
          return connection.number
        }
        choices[group].leaveConnection(to: Self.address)
      }
      throw CancellationError()
    }
    let numbers: [Int] = try choices.indices.map(settle)
    #expect(Set(numbers).count == hostCount)
    #expect(try choices.indices.map(settle) == numbers)
    #expect(transport.clientConnections.withLock { $0.all(to: Self.address).count } == hostCount)
    for choice in choices { choice.keepConnections(to: []) }
    #expect(transport.clientConnections.withLock { $0.all(to: Self.address).isEmpty })
    await transport.close()
  }

  @Test("No group takes a connection that is silent, or has no room for its subscription")
  func admission() async throws {
    let transport = try TCPTransport(for: Tally.self)
    let choices: [ConnectionChoice] = (0...ClientConnection.pollsMax).map { _ in ConnectionChoice()
    }
    let connections: [ClientConnection] = choices.compactMap {
      $0.connection(to: Self.address, isPoll: true, of: transport)
    }
    #expect(
      connections.map(\.number) == Array(repeating: 1, count: ClientConnection.pollsMax) + [2])
    #expect(choices[0].connection(to: Self.address, isPoll: false, of: transport)?.number == 1)
    connections[0].isSilent.store(true, ordering: .relaxed)
    #expect(choices[0].connection(to: Self.address, isPoll: false, of: transport)?.number == 2)
    await transport.close()
  }
}

@Suite("Groups share the connections for calls of their own", .timeLimit(.minutes(30)))
struct ConnectionSharesTests {
  private let shares = ConnectionShares(countMax: 8)

  private static func holder(_ group: String) -> ConnectionShares.Holder {
    ConnectionShares.Holder(group: group, isLocal: false)
  }

  /// How many of so many calls get a connection at once.
  private func take(_ count: Int, for group: String, at address: String = "a") async -> Int {
    var taken: Int = 0
    for _ in 0..<count {
      let isGranted: Bool = await self.shares.acquire(at: address, for: Self.holder(group)) {
        $0.current
      }
      if isGranted { taken += 1 }
    }
    return taken
  }

  @Test("Slow groups leave half of the connections to groups that have none")
  func slowGroups() async {
    #expect(await self.take(100, for: "slow") == 4)
    for group in ["b", "c", "d", "e"] { #expect(await self.take(100, for: group) == 1) }
    #expect(await self.take(1, for: "f") == 0)
    #expect(await self.take(1, for: "f", at: "other") == 1)
  }

  @Test("A free connection goes to the group that has none, although another has waited longer")
  func order() async {
    for group in ["slow", "b", "c", "d", "e"] { _ = await self.take(100, for: group) }
    let slowIsGranted: Bool = await self.shares.acquire(at: "a", for: Self.holder("slow")) { slow in
      let isGranted: Bool = await self.shares.acquire(at: "a", for: Self.holder("new")) { new in
        self.shares.release(at: "a", for: Self.holder("slow"))
        return new.current
      }
      #expect(isGranted)
      return slow.current
    }
    #expect(!slowIsGranted)
  }

  @Test("A turn that comes with the end of a wait is given back")
  func lateTurn() async {
    _ = await self.take(4, for: "slow")
    let isGranted: Bool = await self.shares.acquire(at: "a", for: Self.holder("slow")) { _ in
      self.shares.release(at: "a", for: Self.holder("slow"))
      return nil
    }
    #expect(!isGranted)
    #expect(await self.take(100, for: "slow") == 1)
  }
}
