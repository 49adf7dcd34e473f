import RaftConcurrency
import TestPace
import Testing

@testable import RaftService

/// Servers that follow a script, on a clock that jumps over every wait.
private final class ScriptedServers: ServiceCaller, NodeClock {
  enum Step {
    case respond(Int)
    case fail(ClusterError)
    case transport(TransportError)
    /// No response comes until the limit is over.
    case hang
  }

  struct Attempt {
    let address: String
    let key: String?
    let end: Duration
  }

  let attempts = Guarded<[Attempt]>([])
  private let time = Guarded(Duration.zero)
  private let steps: Guarded<[Step]>
  private let greet: @Sendable (String) throws(TransportError) -> ClientGreeting

  /// The last step is repeated.
  init(
    _ steps: [Step],
    greet: @escaping @Sendable (String) throws(TransportError) -> ClientGreeting = { _ in .init() }
  ) {
    (self.steps, self.greet) = (Guarded(steps), greet)
  }

  var elapsed: Duration { self.time.withLock { $0 } }
  var addresses: [String] { self.attempts.withLock { $0.map(\.address) } }

  func client(_ peers: [String] = ["a:1", "b:1", "c:1"]) throws -> RaftClient<Entries> {
    try RaftClient(peers, over: self, clock: self)
  }

  /// The error of a write by a new client.
  func error(within limit: Duration = .seconds(10)) async throws -> ClusterError? {
    let client = try self.client()
    return await #expect(throws: ClusterError.self) { try await client.write(1, within: limit) }
  }

  func now() -> Instant { Instant(nanoseconds: self.elapsed.nanoseconds) }
  func timestamp() -> Timestamp { .epoch }
  func sleep(until deadline: Instant) async {
    // A new address is greeted in another task, whose result cancels this wait.
    if deadline - self.now() == .milliseconds(200) {
      _ = await Promise<Void>().value(within: .generous)
    }
    if !Task.isCancelled { self.advance(to: deadline) }
  }

  private func advance(to deadline: Instant) {
    self.time.withLock { $0 = max($0, .nanoseconds(deadline.nanoseconds)) }
  }

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) throws(TransportError) -> [UInt8] {
    guard case .write(let key, _, _)? = try? ClientMessage<ClientRequest>(body).header.action else {
      let greeting = [UInt8](encoding: try self.greet(address))
      return ClientMessage(header: ClientReply(), payload: greeting).bytes
    }
    let attempt = Attempt(address: address, key: key, end: self.elapsed + limit)
    self.attempts.withLock { $0.append(attempt) }
    switch self.steps.withLock({ $0.count > 1 ? $0.removeFirst() : $0[0] }) {
    case .respond(let number):
      return ClientMessage(header: ClientReply(), payload: [UInt8](encoding: number)).bytes
    case .fail(let error): return ClientMessage(header: ClientReply(error: error)).bytes
    case .transport(let error): throw error
    case .hang:
      self.advance(to: self.now() + limit)
      throw .timedOut
    }
  }
}

extension ClientGreeting {
  fileprivate init(
    cluster: String = "one", servers: [String] = [], keyLifetime: Duration = .seconds(600)
  ) {
    self.init(cluster: cluster, servers: servers, now: 0, keyLifetime: keyLifetime.nanoseconds)
  }
}

@Suite("The retries of a client", .realTime, .timeLimit(.minutes(5)))
struct ClientRetryTests {
  @Test("After a server has run out of time for a query, the next one gets all that is left")
  func slowQuery() async throws {
    let slow = ClusterError(.unavailable, "timeout: the query did not end within 1.5 seconds")
    let servers = ScriptedServers([.fail(slow), .respond(1)])
    #expect(try await servers.client().write(1) == 1)
    #expect(servers.attempts.withLock { $0.map(\.end) } == [.seconds(2), .seconds(10)])
  }

  @Test("One full server does not end a write while the others elect a leader")
  func fullFollower() async throws {
    let full = ClusterError(.storageFull, "this server's disk is full", cause: .ownDisk)
    let round: [ScriptedServers.Step] = [
      .fail(full), .fail(ClusterError(.unavailable, "no leader")),
    ]
    let servers = ScriptedServers((0..<15).flatMap { _ in round } + [.respond(1)])
    #expect(try await servers.client().write(1) == 1)
  }

  @Test("An attempt that comes too late does not hide the error before it")
  func lateAttempt() async throws {
    let servers = ScriptedServers([.fail(ClusterError(.overloaded, "full")), .fail(.tooLate)])
    #expect(try await servers.error()?.kind == .overloaded)
  }

  @Test("The client of a group finds it after a move away from all servers that it has used")
  func movedGroup() async throws {
    try await Hosts.with(3) {
      ($0.server.allowsClients, $0.replicaCount) = (true, 1)
    } body: { hosts in
      try await hosts[1].createGroup("a")
      try await hosts[1].moveGroup("a", to: [1])
      let client = try RaftClient<Entries>(
        [hosts.address(1)], group: "a", over: hosts[3].registry.transport, clock: hosts.clock)
      #expect(try await client.write(1) == 1)
      try await hosts[1].moveGroup("a", to: [2])
      try await hosts.stop(1)
      #expect(try await client.write(2, within: .seconds(600)) == 2)
    }
  }

  @Test("All attempts of a write have one key, and the client stays with the server that works")
  func oneKey() async throws {
    let servers = ScriptedServers([.hang, .transport(.connectionLost("reset")), .respond(7)])
    let client = try servers.client()
    #expect(try await [client.write(1), client.write(1), client.write(1, key: "k")] == [7, 7, 7])
    #expect(servers.addresses == ["a:1", "b:1", "c:1", "c:1", "c:1"])
    let keys = servers.attempts.withLock { $0.compactMap(\.key) }
    #expect(keys.map { $0 == keys[0] } == [true, true, true, false, false] && keys[4] == "k")
  }

  @Test(
    "After an attempt in doubt, no error says that the write had no effect",
    arguments: [
      ClusterError.Kind.unavailable, .overloaded, .invalid, .unsupported, .keyReused, .notFound,
      .tooLarge, .storageFull,
    ])
  func doubt(kind: ClusterError.Kind) async throws {
    let last = ScriptedServers.Step.fail(ClusterError(kind, "no"))
    let doubtful: [ScriptedServers.Step] = [
      .hang, .transport(.connectionLost("")), .transport(.remote("")), .transport(.malformed("")),
      .fail(ClusterError(.outcomeUnknown, "")),
    ]
    for first in doubtful {
      #expect(try await ScriptedServers([first, last]).error()?.kind == .outcomeUnknown)
    }
    #expect(try await ScriptedServers([.transport(.unreachable("")), last]).error()?.kind == kind)
  }

  @Test("Attempts end within half of the shortest lifetime of keys", arguments: ["a:1", "c:1"])
  func window(short: String) async throws {
    let servers = ScriptedServers([.hang]) { .init(keyLifetime: .seconds($0 == short ? 60 : 600)) }
    #expect(try await servers.error(within: .seconds(3600))?.kind == .outcomeUnknown)
    let attempts = servers.attempts.withLock { $0 }
    #expect(attempts.count == 4 && attempts.allSatisfy { $0.end <= .seconds(30) })
  }

  @Test("No retry goes to a server whose key could expire while an earlier attempt is under way")
  func shorterLifetime() async throws {
    let servers = ScriptedServers([.transport(.connectionLost("")), .respond(1)]) {
      .init(keyLifetime: .seconds($0 == "a:1" ? 600 : 1))
    }
    #expect(try await servers.error()?.kind == .outcomeUnknown)
    #expect(servers.addresses == ["a:1"])
  }

  @Test("Without keys, a write is retried only while it has certainly had no effect")
  func withoutKeys() async throws {
    let servers = ScriptedServers([
      .transport(.unreachable("")), .transport(.timedOut), .respond(1),
    ]) {
      _ in .init(keyLifetime: .zero)
    }
    #expect(try await servers.error()?.kind == .outcomeUnknown)
    #expect(servers.attempts.withLock { $0.map(\.key) } == [nil, nil])
  }

  @Test("Servers that do not return the greeting put no write in doubt")
  func silent() async throws {
    let servers = ScriptedServers([.respond(1)]) { _ throws(TransportError) in throw .timedOut }
    #expect(try await servers.error()?.kind == .unavailable)
    #expect(servers.addresses.isEmpty && servers.elapsed == .seconds(10))
  }

  @Test("Older servers are reported at once, unless a server that is down may be newer")
  func older() async throws {
    for (old, isAtOnce) in [(["a:1", "b:1"], true), (["a:1"], false)] {
      let servers = ScriptedServers([.respond(1)]) { address throws(TransportError) in
        throw old.contains(address) ? .unsupported("the call 'client'") : .unreachable("down")
      }
      let error = try #require(try await servers.error())
      #expect(error.kind == .unsupported && error.message.contains("older release"))
      #expect((servers.elapsed == .zero) == isAtOnce)
    }
  }

  @Test("A retry never goes to a server of another cluster")
  func otherCluster() async throws {
    let servers = ScriptedServers([.hang, .respond(1)]) { .init(cluster: $0 == "b:1" ? "2" : "1") }
    #expect(try await servers.client().write(1) == 1)
    #expect(servers.addresses == ["a:1", "c:1"])
  }

  @Test("A client learns further servers, and follows a redirection")
  func learning() async throws {
    let elsewhere = ClusterError("moved", redirectingTo: [Member(id: 9, address: "z:1")])
    let servers = ScriptedServers([.hang, .fail(elsewhere), .respond(1)]) { _ in
      .init(servers: ["b:1", "c:1", "z:1"])
    }
    #expect(try await servers.client(["a:1"]).write(1) == 1)
    #expect(servers.addresses == ["a:1", "b:1", "z:1"])
  }

  @Test("A closed client, an invalid command and invalid peers reach no server")
  func local() async throws {
    let servers = ScriptedServers([.respond(1)])
    let client = try servers.client()
    #expect(
      await #expect(throws: ClusterError.self) { try await client.write(-1) }?.kind == .invalid)
    await client.close()
    let error = await #expect(throws: ClusterError.self) { try await client.write(1) }
    #expect(error?.description == "no effect: the client is closed" && servers.addresses.isEmpty)
    for peers in [[], ["a"], ["a:0"]] {
      #expect(throws: (any Error).self) { try servers.client(peers) }
    }
  }
}
