import RaftConcurrency
import RaftTCPTransport
import TestPace
import Testing

@testable import RaftService

/// Notes by their names, with an event for each.
struct Noticeboard: ReplicatedState {
  typealias Event = String

  enum Problem: Error, Codable, Equatable {
    case taken(String)
    case missing
  }

  struct Pin: ReplicatedOperation {
    var name: String

    func apply(to state: inout Noticeboard, in step: Step<Noticeboard>) throws(Problem) -> Int {
      guard !state.names.contains(self.name) else { throw .taken(self.name) }
      state.names.append(self.name)
      step.publish(self.name)
      return state.names.count
    }
  }

  struct Clear: ReplicatedOperation {
    func apply(to state: inout Noticeboard, in step: Step<Noticeboard>) { state.names = [] }
  }

  struct Find: ReplicatedQuery {
    var name: String

    func run(on state: Noticeboard) throws(Problem) -> Int {
      guard let index = state.names.firstIndex(of: self.name) else { throw .missing }
      return index
    }
  }

  static let operations: Operations<Self> = [
    "pin": Pin.self, "clear": Clear.self, "find": Find.self,
  ]

  var names: [String] = []
}

/// Another build of the application, with a further field and further operations.
private enum Newer {
  struct Noticeboard: ReplicatedState {
    struct Pin: ReplicatedOperation {
      var name = "new", colour = "red"

      func apply(to state: inout Noticeboard, in step: Step<Noticeboard>) {}
    }

    struct FindAsWrite: ReplicatedOperation {
      var name = "a"

      func apply(to state: inout Noticeboard, in step: Step<Noticeboard>) {}
    }

    struct ClearAsQuery: ReplicatedQuery {
      func run(on state: Noticeboard) -> Int { 0 }
    }

    static let operations: Operations<Self> = [
      "pin": Pin.self, "find": FindAsWrite.self, "clear": ClearAsQuery.self,
    ]
  }
}

/// Passes each call to a function, together with a transport over TCP.
private struct Interceptor: ServiceCaller {
  typealias Send = @Sendable () async throws(TransportError) -> [UInt8]

  let transport: TCPTransport
  let intercept: @Sendable (ClientRequest.Action?, Send) async -> Result<[UInt8], TransportError>

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    let action = try? ClientMessage<ClientRequest>(body).header.action
    return try await self.intercept(action) { () throws(TransportError) in
      try await self.transport.call(name, body, at: address, member: member, within: limit)
    }.get()
  }
}

@Suite("Clients that are no members", .realTime, .timeLimit(.minutes(5)))
struct ClientTests {
  private typealias Pin = Noticeboard.Pin
  private static let limit = LoopbackSite.limit

  private static func withServers(
    _ count: Int = 1, _ configure: (inout ServerOptions) -> Void = { _ in },
    body: (LoopbackSite, [RaftServer<Noticeboard>], [String]) async throws -> Void
  ) async throws {
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Noticeboard(), in: "board", of: count) {
        $0.allowsClients = true
        configure(&$0)
      }
      try await body(site, servers, servers.map(\.member.address))
    }
  }

  private func expect(
    _ kind: ClusterError.Kind, _ text: String, sourceLocation: SourceLocation = #_sourceLocation,
    _ body: () async throws -> Void
  ) async {
    let error = await #expect(throws: ClusterError.self, sourceLocation: sourceLocation) {
      try await body()
    }
    #expect(
      error?.kind == kind && error?.message.contains(text) == true, "\(error as Any)",
      sourceLocation: sourceLocation)
  }

  @Test("Operations, keys, queries and events have their types, and outlast a server")
  func typed() async throws {
    try await Self.withServers(3) { site, servers, peers in
      let client = try RaftClient<Noticeboard>([peers[0]])
      var events = try await client.events(within: Self.limit).makeAsyncIterator()
      for _ in 0..<2 {
        #expect(try await client.write(Pin(name: "a"), key: "k", within: Self.limit) == 1)
      }
      await self.expect(.keyReused, "another command") {
        try await client.write(Pin(name: "b"), key: "k", within: Self.limit)
      }
      await #expect(throws: Noticeboard.Problem.taken("a")) {
        try await client.write(Pin(name: "a"), within: Self.limit)
      }
      await #expect(throws: Noticeboard.Problem.missing) {
        try await client.read(Noticeboard.Find(name: "b"), within: Self.limit)
      }
      #expect(try await events.next()?.event == "a")
      async let next = { [events] in
        var events = events
        return try await events.next()?.event
      }()
      try await site.stop(0)
      #expect(try await client.write(Pin(name: "b"), within: Self.limit) == 2)
      #expect(try await next == "b")
      #expect(try await client.read(Noticeboard.Find(name: "b"), within: Self.limit) == 1)
      #expect(try await servers[2].read(Noticeboard.Find(name: "b"), within: Self.limit) == 1)
      try await client.write(Noticeboard.Clear(), within: Self.limit)
      #expect(try await servers[1].read(within: Self.limit) { $0.names }.isEmpty)
    }
  }

  @Test("A write whose responses are lost is applied once")
  func lostResponses() async throws {
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Entries(), in: "data") { $0.allowsClients = true }
      let (transport, count) = (try TCPTransport(for: Entries.self), Guarded(0))
      let lossy = Interceptor(transport: transport) { action, send in
        do throws(TransportError) {
          let response = try await send()
          guard case .writes? = action else { return .success(response) }
          let isLost = count.withLock { count in
            count += 1
            return count % 3 != 0
          }
          return isLost ? .failure(.connectionLost("reset")) : .success(response)
        } catch {
          return .failure(error)
        }
      }
      let client = try RaftClient<Entries>(site.addresses, over: lossy)
      for number in 1...5 { #expect(try await client.write(number, within: Self.limit) == number) }
      #expect(try await servers[0].read(within: Self.limit) { $0.numbers } == [1, 2, 3, 4, 5])
      #expect(count.withLock { $0 } >= 15)
      await transport.close()
    }
  }

  @Test("A server rejects clients unless it allows them")
  func notAllowed() async throws {
    try await Self.withServers(1) {
      $0.allowsClients = false
    } body: { _, _, peers in
      await self.expect(.unsupported, "set ServerOptions.allowsClients") {
        try await RaftClient<Noticeboard>(peers).write(Pin(name: "a"), within: Self.limit)
      }
    }
  }

  @Test("What is meant for other servers, forbidden, unknown or late does not enter the log")
  func rejected() async throws {
    try await Self.withServers(1) {
      ($0.clusterName, $0.clientFilter) = ("board", { !($0 is Noticeboard.Clear) })
    } body: { _, servers, peers in
      let (pin, limit) = (Pin(name: "a"), Self.limit)
      let client = try RaftClient<Noticeboard>(peers, clusterName: "board")
      try await client.write(pin, within: limit)
      await self.expect(.unsupported, "is named 'board', not 'shop'") {
        try await RaftClient<Noticeboard>(peers, clusterName: "shop").write(pin, within: limit)
      }
      await self.expect(.unsupported, "runs Noticeboard, not Entries") {
        try await RaftClient<Entries>(peers).write(1, within: limit)
      }
      await self.expect(.unsupported, "has no groups") {
        try await RaftClient<Noticeboard>(peers, group: "acme").write(pin, within: limit)
      }
      await self.expect(.invalid, "clientFilter") {
        try await client.write(Noticeboard.Clear(), within: limit)
      }
      let newer = try RaftClient<Newer.Noticeboard>(peers)
      await self.expect(.unsupported, "colour") {
        try await newer.write(Newer.Noticeboard.Pin(), within: limit)
      }
      await self.expect(.unsupported, "no operation 'find'") {
        try await newer.write(Newer.Noticeboard.FindAsWrite(), within: limit)
      }
      await self.expect(.invalid, "clientFilter") {
        _ = try await newer.read(Newer.Noticeboard.ClearAsQuery(), within: limit)
      }

      func error(_ target: ClientRequest.Target = .init(), age: Int, keyLifetime: Int = 600)
        async throws -> String?
      {
        let action = ClientRequest.Action.write(
          key: nil, sentAt: (servers[0].node.clock.now() + .seconds(-age)).nanoseconds,
          keyLifetime: Duration.seconds(keyLifetime).nanoseconds)
        let request = ClientRequest(target: target, action: action, nanoseconds: 100_000_000_000)
        let payload = [UInt8](encoding: AnyOperation(Pin(name: "late")))
        let reply = await servers[0].respond(
          toClient: ClientMessage(header: request, payload: payload).bytes)
        return try ClientMessage<ClientReply>(reply).header.error?.message
      }
      #expect(try await error(age: 101)?.contains("too late") == true)
      #expect(try await error(age: -1000)?.contains("restarted") == true)
      #expect(try await error(age: 0, keyLifetime: 601)?.contains("restarted") == true)
      #expect(try await error(.init(cluster: "1"), age: 0)?.contains("another cluster") == true)
      #expect(try await servers[0].read(within: limit) { $0.names } == ["a"])
      #expect(try await error(age: 0) == nil)
    }
  }

  @Test("A server validates a command itself, and accepts a former name of its machine")
  func validation() async throws {
    struct Lenient: SynchronousStateMachine, Codable {
      func apply(_ number: Int, in context: ApplyContext) -> Int { 0 }
    }
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Entries(), in: "entries", of: 1) {
        ($0.allowsClients, $0.clientMachineNames, $0.keyLifetime) = (true, ["Lenient"], .zero)
      }
      let client = try RaftClient<Lenient>([servers[0].member.address])
      await self.expect(.invalid, "") { try await client.write(-1, within: Self.limit) }
      #expect(try await client.write(5, within: Self.limit) == 1)
    }
  }

  @Test("Waiting subscribers share a request, and hold up neither writes nor a shutdown")
  func subscribers() async throws {
    try await Self.withServers(1) {
      $0.transport.connectionsMax = 64
    } body: { site, servers, peers in
      guard case .standalone(let lifecycle) = servers[0].role else { throw CancellationError() }
      let client = try RaftClient<Noticeboard>(peers)
      @Sendable func next(after position: EventPosition) async throws -> String? {
        var events = client.events(after: position).makeAsyncIterator()
        return try await events.next()?.event
      }
      try await withThrowingTaskGroup(of: String?.self) { group in
        for _ in 0..<500 { group.addTask { try await next(after: .start) } }
        try await LoopbackSite.until {
          let frontend = lifecycle.clients.withLock {
            $0 as? ClientFrontend<Noticeboard, Noticeboard>
          }
          return frontend?.callCounts.withLock { $0.pollCount } == 1
        }
        #expect(try await client.write(Pin(name: "a"), within: Self.limit) == 1)
        for try await event in group { #expect(event == "a") }
      }

      // These requests would wait for four minutes.
      let position = try await client.eventPosition(within: Self.limit)
      let request = ClientRequest(
        target: .init(), action: .events(after: position), nanoseconds: .max)
      try await withThrowingTaskGroup(of: ClusterError.Kind?.self) { group in
        for _ in 0..<33 {
          group.addTask {
            let reply = await servers[0].respond(toClient: ClientMessage(header: request).bytes)
            return try ClientMessage<ClientReply>(reply).header.error?.kind
          }
        }
        #expect(try await group.next() == .overloaded)
        try await site.stop(0)
        for try await kind in group { #expect(kind == .unavailable) }
      }
      async let waiting = next(after: position)
      await client.close()
      let result: Result<String?, any Error>
      do { result = .success(try await waiting) } catch { result = .failure(error) }
      await self.expect(.unavailable, "closed") { _ = try result.get() }
    }
  }
}
