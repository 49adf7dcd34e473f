import Raft
import RaftConcurrency
import RaftMemoryStore
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService

/// The clock of a machine that can be paused.
private final class PausingClock: ExecutingClock {
  private let base: any ExecutingClock
  private let lost = Guarded(Duration.zero)

  init(_ base: any NodeClock) throws { self.base = try #require(base.executing) }

  var executor: any TaskExecutor { self.base.executor }

  func now() -> Instant { self.base.now() + (.zero - self.lost.withLock { $0 }) }
  func timestamp() -> Timestamp { .epoch }
  func sleep(until deadline: Instant) async {
    await self.base.sleep(until: deadline + self.lost.withLock { $0 })
  }

  func attend<Value: Sendable>(_ call: @Sendable () async -> Value) async -> Value {
    await self.base.attend(call)
  }

  func pause(for duration: Duration) async {
    await self.base.sleep(for: duration)
    self.lost.withLock { $0 += duration }
  }
}

@Suite("A client takes neither silence nor its own clock as evidence")
struct ClientEvidenceTests {
  @Test(
    "A witness speaks neither for replicas that are down, nor for a balancer",
    arguments: [true, false])
  func witness(allowsClients: Bool) async throws {
    try await TestCluster.stage(Entries()) { cluster in
      cluster.isCheckedAtEnd = false
      for id in 1...3 {
        try await cluster.start(id) {
          if id == 3 { ($0.configuration.role, $0.allowsClients) = (.witness, allowsClients) }
        }
      }
      try await cluster[1].write(1)
      let (first, usual) = (Guarded([cluster.address(3)]), Guarded(cluster.address(1)))
      let balancer = ScriptedCaller(in: cluster) { _, _, send throws(TransportError) in
        try await send(first.withLock { $0.popLast() } ?? usual.withLock { $0 })
      }
      let client = try RaftClient<Entries>(["balancer:1"], over: balancer, clock: cluster.clock)
      try await client.write(2)
      for id in 1...2 { try await cluster.stop(id) }
      await expectError(.unavailable) { try await cluster.client().write(3) }
      usual.withLock { $0 = cluster.address(3) }
      await expectError(.unavailable) { try await client.write(3) }
      let stranger = try RaftClient<Entries>(["balancer:1"], over: balancer, clock: cluster.clock)
      await expectError(.unavailable) { try await stranger.write(3) }
    }
  }

  // MARK: Copies

  @Test("A copy of release 0.5.0 with another name is recognized by its words")
  func olderCopy() {
    let rejection = ClusterError(.unsupported, "the server's cluster has no name, not 'live'")
    #expect(rejection.cause == .otherCluster)
  }

  @Test("A request that has met only a copy when its time ends is unavailable")
  func lateCopy() {
    var request = ClientRouter.Request(
      .write(key: nil), [], until: SystemClock().deadline(in: .zero))
    request.note(.init(.otherCluster, from: "balancer:1"), after: .seconds(1))
    #expect(request.timeout.kind == .unavailable)
  }

  @Test("It waits while a balancer leads to a copy, also if it knows no member")
  func copyBehindBalancer() async throws {
    let servers = Guarded(Greeting(1, ""))
    try await TestCluster.run(Entries(), servers: 1) { cluster in
      let network = ScriptedCaller(in: cluster) { _, request, _ throws(TransportError) in
        let greeting: Greeting = servers.withLock { $0 }
        let payload: [UInt8] =
          request.action == .greet ? [UInt8](encoding: greeting) : [UInt8](encoding: 0)
        return ClientMessage(header: ClientReply(), payload: payload).bytes
      }
      let client = try RaftClient<Entries>(["f:1"], over: network, clock: cluster.clock)
      try await client.write(1)
      servers.withLock { $0 = Greeting(2, "d") }
      try await cluster.advance(by: .seconds(31))
      await expectError(.unavailable) { try await client.write(2) }
    }
  }

  @Test("Two servers of a copy with another name do not outvote one that is down")
  func namedCopy() async throws {
    try await TestCluster.stage(Entries(), peers: 2) { cluster in
      for id in 1...2 { try await cluster.start(id) { $0.clusterName = "drill" } }
      try await cluster.waitUntilReady()
      let network = ScriptedCaller(in: cluster) { address, _, send throws(TransportError) in
        try await send(address)
      }
      let client = try RaftClient<Entries>(
        (1...3).map(cluster.address), clusterName: "live", over: network, clock: cluster.clock)
      await expectError(.unavailable) { try await client.write(1) }
    }
  }

  @Test(
    "It waits for its cluster while a copy runs at a former peer",
    arguments: TestDepth.cases([1, 3], sample: [1]),
    [("live", "drill"), ("live", "live"), (nil, nil)] as [(String?, String?)])
  func copy(servers: Int, names: (String?, String?)) async throws {
    try await TestCluster.stage(Entries(), peers: servers) { cluster in
      cluster.isCheckedAtEnd = false
      for id in 1...servers { try await cluster.start(id) { $0.clusterName = names.0 } }
      let (other, path) = (cluster.address(4), try cluster.directory + "/backup")
      let network = ScriptedCaller(in: cluster) { address, _, send throws(TransportError) in
        try await send(address)
      }
      let client = try RaftClient<Entries>(
        (1...4).map(cluster.address), over: network, clock: cluster.clock)
      try await client.write(1)
      try await cluster[1].backUp(to: path)
      try await cluster.start(4) {
        ($0.peers, $0.restore, $0.clusterName) = ([other], path, names.1)
      }
      for id in 1...servers { try await cluster.stop(id) }
      await expectError(.unavailable) { try await client.write(2, within: .seconds(30)) }
      for id in 1...servers { try await cluster.start(id) { $0.clusterName = names.0 } }
      try await client.write(3)
      #expect(try await cluster[1].read { $0.numbers } == [1, 3])
      #expect(try await cluster[4].read { $0.numbers } == [1])
    }
  }

  @Test(
    "It follows hosts that are restored under their name, and no others",
    arguments: ["live", "drill"])
  func hosts(name: String) async throws {
    try await Hosts.stageHosts(peers: 3) { _ in
      Entries()
    } configure: {
      $1.replicaCount = 1
    } body: { hosts in
      hosts.isCheckedAtEnd = false
      for id in 1...3 { try await hosts.start(id) { $0.clusterName = "live" } }
      try await hosts.waitUntilReady()
      try await hosts[1].createGroup("a")
      let (client, path) = (hosts.client(group: "a"), try hosts.directory + "/backup")
      try await client.write(1)
      try await hosts[1].backUp(to: path)
      try await client.write(2)
      for id in 1...3 { try await hosts.stop(id, losingDisk: true) }
      for id in 1...3 { try await hosts.start(id) { ($0.restore, $0.clusterName) = (path, name) } }
      try await hosts.waitUntilReady()
      #expect(await (try? client.write(3, within: .seconds(60))) == (name == "live" ? 2 : nil))
    }
  }

  /// A greeting that can lack what older releases omit; an address is a letter.
  struct Greeting: Codable {
    var cluster: String
    var servers: [String]
    var now = 0
    var keyLifetime = 600_000_000_000
    var name: String?
    var voters: [String]?
    var generation: Int?

    init(
      _ id: Int, _ servers: String, voters: String? = nil, name: String? = "", generation: Int = 0
    ) {
      (self.cluster, self.servers) = ("0123456789abcdef\(id)", servers.map { "\($0):1" })
      guard let name else { return }
      (self.name, self.generation) = (name, generation)
      self.voters = (voters ?? servers).map { "\($0):1" }
    }
  }

  /// Which cluster responds at which addresses.
  typealias Layout = [String: Greeting]

  /// Makes a write in each layout, and returns `+` for each that succeeds and `-` for the others.
  private func writes(of peers: String, in layouts: Layout...) async throws -> String {
    try await TestCluster.run(Entries(), servers: 1) { cluster in
      let layout = Guarded<Layout>([:])
      let network = ScriptedCaller(in: cluster) { address, request, _ throws(TransportError) in
        let letter = address.prefix(1)
        guard let greeting = layout.withLock({ $0.first { $0.key.contains(letter) }?.value })
        else { throw .unreachable("down") }
        guard request.action != .greet else {
          return ClientMessage(header: ClientReply(), payload: [UInt8](encoding: greeting)).bytes
        }
        guard request.target.cluster == greeting.cluster else {
          return ClientMessage(header: ClientReply(error: .otherCluster)).bytes
        }
        return ClientMessage(header: ClientReply(), payload: [UInt8](encoding: 0)).bytes
      }
      let client = try RaftClient<Entries>(
        peers.map { "\($0):1" }, over: network, clock: cluster.clock)
      var results = ""
      for next in layouts {
        layout.withLock { $0 = next }
        results += await (try? client.write(1, within: .seconds(20))) == nil ? "-" : "+"
        try await cluster.advance(by: .seconds(31))
      }
      return results
    }
  }

  @Test(
    "A restore has most of the voters' addresses, whichever release runs", arguments: ["", nil])
  func majority(name: String?) async throws {
    let own = ["abc": Greeting(1, "abc", name: name)]
    let (restore, copy) = (Greeting(2, "abx", name: name), Greeting(3, "d", name: name))
    #expect(try await self.writes(of: "a", in: own, ["abx": restore], own) == "++-")
    #expect(try await self.writes(of: "abcd", in: own, ["abx": restore, "d": copy]) == "++")
    // The members that a copy lists prove nothing.
    for addresses in ["c", "cd", "d"] {
      let other = [addresses: Greeting(2, "abcd", name: name)]
      #expect(try await self.writes(of: "abcd", in: own, other, own) == "+-+")
    }
  }

  @Test("A copy on the machines of learners, or under another name, is no restore")
  func otherEvidence() async throws {
    let own = ["abc": Greeting(1, "abc", voters: "a", name: "live")]
    for other in [
      ["bc": Greeting(2, "bc", name: "live")], ["a": Greeting(2, "a", name: "drill")],
      ["a": Greeting(2, "a")],
    ] {
      #expect(try await self.writes(of: "abc", in: own, other, own) == "+-+")
    }
    #expect(
      try await self.writes(of: "abc", in: own, ["a": Greeting(2, "a", name: "live")]) == "++")
  }

  @Test("Behind a balancer, a restore lists the voters' addresses, and a former cluster stays left")
  func balancer() async throws {
    let (own, restore) = (["f": Greeting(1, "abc")], Greeting(2, "abc"))
    #expect(try await self.writes(of: "f", in: own, ["f": restore], own) == "++-")
    #expect(try await self.writes(of: "f", in: own, ["f": Greeting(2, "cde")], own) == "+-+")
    #expect(try await self.writes(of: "fg", in: own, ["g": restore], own) == "+-+")
  }

  @Test("It follows the recovery of a member, but not that of a copied directory")
  func recovery() async throws {
    let own = ["abc": Greeting(1, "abc")]
    let recovered = Greeting(1, "c", generation: 1)
    #expect(try await self.writes(of: "a", in: own, ["c": recovered]) == "++")
    #expect(try await self.writes(of: "f", in: ["f": Greeting(1, "abc")], ["f": recovered]) == "++")
    #expect(try await self.writes(of: "abcd", in: own, ["d": recovered], own) == "+-+")
    #expect(
      try await self.writes(of: "ad", in: own, ["d": Greeting(1, "cd", generation: 1)]) == "++")
    let renamed = ["c": Greeting(1, "c", name: "drill", generation: 1)]
    #expect(try await self.writes(of: "abcd", in: own, renamed, own) == "+-+")
  }

  @Test("It ignores copied directories at other addresses, but follows servers that are replaced")
  func copiedDirectories() async throws {
    let own = ["abc": Greeting(1, "abc")]
    // The second is a host whose group still lists the former members.
    for copy in [Greeting(1, "def"), Greeting(1, "abcd", voters: "d", generation: 1)] {
      #expect(try await self.writes(of: "abcd", in: own, ["def": copy], own) == "+-+")
    }
    #expect(try await self.writes(of: "ad", in: own, ["de": Greeting(1, "cde")]) == "++")
    let (before, after) = (["f": Greeting(1, "abc")], ["f": Greeting(1, "xyz")])
    #expect(try await self.writes(of: "f", in: before, after) == "++")
  }

  @Test("A slow query outlasts greetings that a balancer gives to other servers")
  func slowQuery() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      let turn = Guarded(0)
      let network = ScriptedCaller(in: cluster) { _, request, send throws(TransportError) in
        let number = turn.withLock { turn in
          turn += 1
          return turn % 3
        }
        if request.action != .greet { await cluster.clock.sleep(for: .milliseconds(1500)) }
        return try await send(cluster.address(number + 1))
      }
      let client = try RaftClient<Alarms>(["balancer:1"], over: network, clock: cluster.clock)
      #expect(try await client.read(Alarms.Count()) == 0)
    }
  }

  @Test("It continues at once after a real recovery", arguments: ["live", "drill"])
  func realRecovery(name: String) async throws {
    try await TestCluster.stage(Entries(), peers: 2) { cluster in
      cluster.isCheckedAtEnd = false
      for id in 1...2 { try await cluster.start(id) { $0.clusterName = "live" } }
      try await cluster.waitUntilReady()
      let client = cluster.client()
      try await client.write(1)
      for id in [2, 1] { try await cluster.stop(id) }
      try await cluster.recoverFirst()
      try await cluster.start(1) { ($0.peers, $0.clusterName) = ([cluster.address(1)], name) }
      try await cluster.waitUntilReady()
      #expect(await (try? client.write(2, within: .seconds(1))) == (name == "live" ? 2 : nil))
    }
  }

  // MARK: Clocks

  @Test(
    "A pause after any call does not double a write whose response is lost",
    arguments: [1, 3], [(2, 11), (3, 11), (4, 11), (2, 1)])
  func pause(servers: Int, pause: (call: Int, seconds: Int)) async throws {
    try await TestCluster.stage(Entries(), peers: servers) { cluster in
      for id in 1...servers { try await cluster.start(id) { $0.keyLifetime = .seconds(8) } }
      try await cluster.waitUntilReady()
      let (clock, count) = (try PausingClock(cluster.clock), Guarded(0))
      // The calls are a greeting, the write, another greeting and the retry.
      let network = ScriptedCaller(in: cluster) { address, _, send throws(TransportError) in
        let number = count.withLock { count in
          count += 1
          return count
        }
        let response = try await send(address)
        if number == pause.call { await clock.pause(for: .seconds(pause.seconds)) }
        guard number != 2, number != 4 || pause.call != 4 else { throw .connectionLost("reset") }
        return response
      }
      let client = try RaftClient<Entries>(
        (1...servers).map(cluster.address), over: network, clock: clock)
      if pause.seconds < 4 {
        #expect(try await client.write(1) == 1)
      } else {
        await expectError(.outcomeUnknown) { try await client.write(1) }
      }
      try await client.write(2)
      #expect(try await cluster[1].read { $0.numbers } == [1, 2])
    }
  }

  @Test("A server whose clock is fast or slow does not end the retries", arguments: [-3600, 3600])
  func wrongServer(seconds: Int) async throws {
    try await TestCluster.run(Entries()) { cluster in
      let peers = (1...3).map(cluster.address)
      let network = ScriptedCaller(in: cluster) { address, request, send throws(TransportError) in
        let response = try await send(address)
        guard request.action == .greet else {
          guard address == peers[2] else { throw .connectionLost("reset") }
          return response
        }
        guard address == peers[seconds > 0 ? 1 : 2],
          var greeting: ClientGreeting = try? ClientMessage<ClientReply>(response).payload.decoded()
        else { return response }
        greeting.time = greeting.time.map {
          seconds > 0 ? $0 + .seconds(seconds) : $0 - .seconds(-seconds)
        }
        return ClientMessage(header: ClientReply(), payload: [UInt8](encoding: greeting)).bytes
      }
      let client = try RaftClient<Entries>(peers, over: network, clock: cluster.clock)
      #expect(try await client.write(1) == 1)
    }
  }
}
