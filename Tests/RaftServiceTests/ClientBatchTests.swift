import RaftConcurrency
import TestNodes
import TestPace
import Testing

@testable import RaftService
@testable import RaftTCPTransport

/// Notes where each batch goes, and cannot reach one address.
private struct Recorder: ServiceCaller {
  let transport: TCPTransport
  let connections = ConnectionChoice()
  var unreachable: String?
  var losesRests = false
  let longestReply = Guarded(0)
  let batches = Guarded<[(address: String, count: Int)]>([])
  let greeted = Guarded<Set<String>>([])

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    let call = try? ClientMessage<ClientRequest>(body)
    if let call, case .writes = call.header.action {
      let count = (try? ClientBatch(call.payload).parts.count) ?? 0
      self.batches.withLock { $0.append((address, count)) }
    } else {
      self.greeted.withLock { _ = $0.insert(address) }
    }
    guard address != self.unreachable else { throw .unreachable("no route") }
    let reply = try await self.transport.callOverFrames(
      body, at: address, by: self.connections, within: limit)
    self.longestReply.withLock { $0 = max($0, reply.count) }
    if self.losesRests, case .rest? = call?.header.action { throw .timedOut }
    return reply
  }
}

/// Responds with a text of the length that the command gives.
private struct Printer: StateMachine, Codable {
  var count = 0

  mutating func apply(_ length: Int, in context: ApplyContext) -> String {
    self.count += 1
    return String(repeating: "x", count: length)
  }
}

@Suite("A client sends its writes in batches", .realTime, .timeLimit(.minutes(5)))
struct ClientBatchTests {
  private static let limit = LoopbackSite.limit

  @Test("Each write gets its own response or error, also over HTTP", arguments: [true, false])
  func responses(usesFrames: Bool) async throws {
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Entries(), in: "data", of: 1) {
        ($0.allowsClients, $0.transport.usesFrames) = (true, usesFrames)
        $0.clientFilter = { $0 as? Int != 7 }
      }
      let recorder = Recorder(transport: try TCPTransport(for: Entries.self))
      let client = try RaftClient<Entries>([servers[0].member.address], over: recorder)
      try await client.write(0, within: Self.limit)
      let positions = await withTaskGroup(of: (Int, Int?).self) { group in
        for number in 1...600 {
          group.addTask {
            let position = try? await client.write(number, within: Self.limit)
            return (number, position)
          }
        }
        return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
      }
      let numbers = try await servers[0].read(within: Self.limit) { $0.numbers }
      #expect(numbers.count == 600 && positions.count == 599 && positions[7] == nil)
      #expect(positions.allSatisfy { numbers[$1 - 1] == $0 })
      #expect(recorder.batches.withLock { $0.contains { $0.count > 1 } })
      await recorder.transport.close()
    }
  }

  @Test(
    "Responses beyond the room of a reply are fetched, or else retried", arguments: [false, true])
  func longResponses(losesRests: Bool) async throws {
    try await LoopbackSite.with { site in
      let server = try await site.cluster(Printer(), in: "data", of: 1) { $0.allowsClients = true }[
        0]
      let recorder = Recorder(
        transport: try TCPTransport(for: Printer.self), losesRests: losesRests)
      let client = try RaftClient<Printer>([server.member.address], over: recorder)
      let lengths = [1, 2] + (1...6).map { $0 * 100 << 10 }
      try await withThrowingDiscardingTaskGroup { group in
        for length in lengths {
          group.addTask {
            let text = try await client.write(length, within: Self.limit)
            #expect(text.utf8.count == length)
          }
        }
      }
      #expect(try await server.read(within: Self.limit) { $0.count } == lengths.count)
      #expect(recorder.longestReply.withLock { $0 } < 601 << 10)
      await recorder.transport.close()
    }
  }

  @Test("Replies have all results in their order, and abandoned rests give way to new ones")
  func heldResponses() throws {
    let (held, clock) = (HeldResponses(bytesMax: 2 << 20), ManualClock(ending: .whenDue))
    let lengths = [300, 200, 600, 0, 400, 400].map { $0 << 10 }
    let results = HeldResponses.Results(lengths.map { .success(Array(repeating: 1, count: $0)) })
    let (fetched, oldest) = (
      held.reply(with: results, on: clock), held.reply(with: results, on: clock)
    )
    #expect(held.take(fetched.rest) != nil)
    clock.advance(by: .seconds(1))
    var replies = [held.reply(with: results, on: clock)]
    #expect(held.take(oldest.rest) == nil)
    while let token = replies.last?.rest, token != 0 {
      replies.append(held.reply(with: try #require(held.take(token)), on: clock))
      #expect(held.take(token) == nil)
    }
    let sent = try replies.map { try $0.results.map { try $0.get().count >> 10 } }
    #expect(sent == [[300, 200], [600], [0, 400], [400]])
  }

  @Test("The results of queries that nobody fetches give way to new ones")
  func heldQueryResults() async {
    let held = HeldResponses(bytesMax: 2 << 20)
    let clock = ManualClock(ending: .whenDue)
    let tokens: [UInt64] = (0..<3).map { _ in
      let outcome = Promise<QueryBatch.Outcome>()
      let token: UInt64 = held.hold(outcome, of: nil, on: clock)
      // A query can end after its reply has left.
      outcome.fulfill(.success(Array(repeating: 1, count: 3 << 19)))
      clock.advance(by: .seconds(1))
      return token
    }
    for (token, isHeld) in zip(tokens, [false, true, true]) {
      #expect((await held.takeResult(token) != nil) == isHeld)
    }
  }

  @Test(
    "A running query is stopped if nobody asks for it, or its caller gives up",
    arguments: [false, true])
  func abandonedQuery(isFetched: Bool) async {
    let held = HeldResponses()
    let clock: any NodeClock = isFetched ? ManualClock(ending: .whenDue) : ManualClock()
    let query = Task<Void, Never> { _ = await Promise<Void>().value() }
    let token: UInt64 = held.hold(Promise(), of: query, on: clock)
    if isFetched {
      let fetch = Task { await held.takeResult(token) }
      fetch.cancel()
      #expect(await fetch.value == nil)
    }
    await query.value
    #expect(await held.takeResult(token) == nil)
  }

  @Test("The batches for a group reach its leader among the hosts")
  func hosts() async throws {
    try await LoopbackCluster<RaftHost<Entries>>.run(addresses: 3) { cluster in
      let hosts = try await cluster.startHosts { _ in
        Entries()
      } configure: {
        $0.server.allowsClients = true
      }
      try await hosts[0].createGroup("acme", within: Self.limit)
      let client = try RaftClient<Entries>(cluster.addresses, group: "acme")
      let positions = try await withThrowingTaskGroup(of: Int.self) { group in
        for number in 1...300 {
          group.addTask { try await client.write(number, within: Self.limit) }
        }
        return try await group.reduce(into: Set()) { $0.insert($1) }
      }
      #expect(positions == Set(1...300))
      await client.close()
    }
  }

  @Test("Writes move to the leader only if the client reaches it", arguments: [true, false])
  func leader(isReachable: Bool) async throws {
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Entries(), in: "data") { $0.allowsClients = true }
      try await servers[0].transferLeadership(to: servers[0].member.id, within: Self.limit)
      let (leader, follower) = (servers[0].member.address, servers[1].member.address)
      let recorder = Recorder(
        transport: try TCPTransport(for: Entries.self), unreachable: isReachable ? nil : leader)
      let client = try RaftClient<Entries>([follower], over: recorder)
      try await LoopbackSite.until {
        try await client.write(1, within: Self.limit)
        return isReachable
          ? recorder.batches.withLock { $0.last?.address == leader }
          : recorder.greeted.withLock { $0.contains(leader) }
      }
      for _ in 0..<5 { try await client.write(1, within: Self.limit) }
      #expect(recorder.batches.withLock { $0.contains { $0.address == leader } } == isReachable)
      await recorder.transport.close()
    }
  }

  @Test("A local query sees the client's own write, also after that has moved to the leader")
  func localQuery() async throws {
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Noticeboard(), in: "data") { $0.allowsClients = true }
      try await servers[0].transferLeadership(to: servers[0].member.id, within: Self.limit)
      let recorder = Recorder(transport: try TCPTransport(for: Entries.self))
      let client = try RaftClient<Noticeboard>([servers[1].member.address], over: recorder)
      try await LoopbackSite.until {
        try await client.write(Noticeboard.Clear(), within: Self.limit)
        return recorder.batches.withLock { $0.last?.address == servers[0].member.address }
      }
      for number in 0..<50 {
        try await client.write(Noticeboard.Pin(name: "\(number)"), within: Self.limit)
        let query = Noticeboard.Find(name: "\(number)")
        #expect(try await client.read(query, consistency: .local, within: Self.limit) == number)
      }
      await recorder.transport.close()
    }
  }

  @Test("Idle clients leave room for others")
  func crowd() async throws {
    try await LoopbackSite.with { site in
      let server = try await site.cluster(Entries(), in: "data", of: 1) {
        ($0.allowsClients, $0.transport.connectionsMax) = (true, 16)
      }[0]
      let clients = try (0..<24).map { _ in try RaftClient<Entries>([server.member.address]) }
      for (number, client) in clients.enumerated() {
        #expect(try await client.write(number, within: Self.limit) == number + 1)
      }
      for client in clients { await client.close() }
    }
  }

  @Test("The connection of a client carries no other message")
  func otherMessages() async throws {
    try await LoopbackSite.with { site in
      let server = try await site.cluster(Entries(), in: "data", of: 1)[0]
      let transport = try TCPTransport(for: Entries.self)
      let connection = try #require(transport.frameConnection(to: server.member, as: .client))
      let contact = Contact(group: 0, cluster: nil, sender: 0, receiver: 0)
      let reply = try await connection.call("client", [], contact: contact, within: Self.limit)
      #expect(try ClientMessage<ClientReply>(reply).header.error?.kind == .unsupported)
      let error = await #expect(throws: TransportError.self) {
        try await connection.call("keys", [], contact: contact, within: Self.limit)
      }
      if case .connectionLost? = error {} else { Issue.record("\(error as Any)") }
      await transport.close()
    }
  }

  @Test("A batch and its reply have the bytes of version 1")
  func bytes() throws {
    let batch = ClientBatch(parts: [.init(key: "k", payload: [7]), .init(key: nil, payload: [])])
    let golden = [UInt8](hex: "01 01000000 6b 01000000 07 00 00000000")
    #expect(try batch.bytes == golden && ClientBatch(golden) == batch)
    #expect(throws: (any Error).self) { try ClientBatch(golden.dropLast()) }
    #expect(throws: ClusterError.self) { try ClientBatch(Array(repeating: 0, count: 5 * 257)) }
    let reply = ClientBatch.Reply(
      leader: "a:1", rest: 9,
      results: [.success([7]), .failure(ClusterError(.invalid, "no"))])
    let replied = [UInt8](
      hex: """
        03000000 613a31 0900000000000000 00 01000000 07
        01 01 bf 646b696e64 67696e76616c6964 676d657373616765 626e6f ff
        """)
    #expect(try reply.bytes == replied && ClientBatch.Reply(replied) == reply)
    #expect(
      [UInt8](encoding: ClientRequest.Action.writes(sentAt: -1, keyLifetime: 2))
        == [UInt8](
          hex: "01 bf 66777269746573 bf 6673656e744174 20 6b6b65794c69666574696d65 02 ff ff")
    )
  }
}
