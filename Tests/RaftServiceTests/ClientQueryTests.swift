import RaftConcurrency
import TestPace
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService
@testable import RaftTCPTransport

private struct Library: ReplicatedState {
  enum Problem: Error, Codable, Equatable {
    case negative(Int)
  }

  /// How often each ``Print`` or ``Wait`` has run, by its `id`.
  static let runCounts = Guarded<[String: Int]>([:])
  /// The `id`s of the ``Wait``s that may end.
  static let released = Monitor<Set<String>>([])

  static let operations: Operations<Self> = [
    "add": Add.self, "count": Count.self, "print": Print.self, "wait": Wait.self,
    "garble": Garble.self,
  ]

  var count: Int = 0

  struct Add: ReplicatedOperation {
    func apply(to state: inout Library, in step: Step<Library>) { state.count += 1 }
  }

  struct Count: ReplicatedQuery {
    func run(on state: Library) -> Int { state.count }
  }

  struct Print: ReplicatedQuery {
    var length: Int
    var id: String = ""

    func run(on state: Library) throws(Problem) -> String {
      Library.runCounts.withLock { $0[self.id, default: 0] += 1 }
      guard self.length >= 0 else { throw .negative(self.length) }
      return String(repeating: "x", count: self.length)
    }
  }

  struct Wait: ReplicatedQuery {
    var id: String

    func run(on state: Library) -> String {
      Library.runCounts.withLock { $0[self.id, default: 0] += 1 }
      _ = Library.released.wait { $0.contains(self.id) ? true : nil }
      return self.id
    }
  }

  struct Garble: ReplicatedQuery {
    /// It cannot read what it writes.
    struct Garbled: Codable {
      init() {}
      init(from decoder: any Decoder) throws { throw Problem.negative(0) }
    }

    func run(on state: Library) -> Garbled { Garbled() }
  }
}

/// Notes the calls of a client and the lengths of their replies, and lets a test change both.
private struct Tap: ServiceCaller {
  typealias Call = ClientMessage<ClientRequest>

  let transport: TCPTransport
  let connections = ConnectionChoice()
  var changeReply: @Sendable (Call, [UInt8]) async -> [UInt8] = { $1 }
  let batchSizes = Guarded<[Int]>([])
  let longestBatchReply = Guarded<Int>(0)
  /// The errors in the replies to calls that fetch a result.
  let errorCount = Guarded<Int>(0)

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    guard let call = try? Call(body) else { throw .malformed("it is no call of a client") }
    // A batch counts even if a busy machine lets its call time out.
    if case .queries = call.header.action {
      let count: Int = (try? ClientBatch(call.payload).parts.count) ?? 0
      self.batchSizes.withLock { $0.append(count) }
    }
    let reply: [UInt8] = try await self.transport.callOverFrames(
      body, at: address, by: self.connections, within: limit)
    if case .queries = call.header.action {
      self.longestBatchReply.withLock { $0 = max($0, reply.count) }
    }
    if case .result = call.header.action,
      (try? ClientMessage<ClientReply>(reply))?.header.error != nil
    {
      self.errorCount.withLock { $0 += 1 }
    }
    return await self.changeReply(call, reply)
  }
}

@Suite("A client sends its queries in batches", .realTime, .timeLimit(.minutes(5)))
struct ClientQueryTests {
  private static let limit: Duration = LoopbackSite.limit

  private func withClient(
    configure: (inout ServerOptions) -> Void = { _ in },
    changeReply: @escaping @Sendable (Tap.Call, [UInt8]) async -> [UInt8] = { $1 },
    body: (RaftClient<Library>, RaftServer<Library>, Tap) async throws -> Void
  ) async throws {
    try await LoopbackSite.with { site in
      let servers = try await site.cluster(Library(), in: "data", of: 1) { options in
        options.allowsClients = true
        configure(&options)
      }
      let tap = Tap(transport: try TCPTransport(for: Library.self), changeReply: changeReply)
      try await body(try RaftClient([servers[0].member.address], over: tap), servers[0], tap)
      await tap.transport.close()
    }
  }

  /// Reads texts of these lengths at once, and checks each.
  private func readTexts(of lengths: [Int], named name: String = "", by client: RaftClient<Library>)
    async throws
  {
    try await withThrowingDiscardingTaskGroup { group in
      for length in lengths {
        group.addTask {
          let query = Library.Print(length: length, id: "\(name)\(length)")
          let text: String = try await client.read(query, within: Self.limit)
          #expect(text.utf8.count == length)
        }
      }
    }
  }

  @Test("Each query gets its own response or error, also over HTTP", arguments: [true, false])
  func responses(usesFrames: Bool) async throws {
    try await self.withClient { options in
      options.transport.usesFrames = usesFrames
      options.clientFilter = { ($0 as? Library.Print)?.length != 7 }
    } body: { client, _, tap in
      await withDiscardingTaskGroup { group in
        for length in -20...600 {
          group.addTask {
            let consistency: ReadConsistency = length % 3 == 0 ? .local : .linearizable
            do {
              let text: String = try await client.read(
                Library.Print(length: length), consistency: consistency, within: Self.limit)
              #expect(text.utf8.count == length && length != 7)
            } catch let error as ClusterError {
              #expect(length == 7 && error.message.contains("clientFilter"), "\(error)")
            } catch {
              #expect(error as? Library.Problem == .negative(length))
            }
          }
        }
      }
      #expect(tap.batchSizes.withLock { $0.contains { $0 > 1 } })
    }
  }

  @Test("A query joins no batch that has left, so it sees the writes before its call")
  func linearizable() async throws {
    let hasReplied = Promise<Void>()
    let gate = Promise<Void>()
    try await self.withClient { _ in
    } changeReply: { call, reply in
      guard case .queries = call.header.action, hasReplied.current == nil else { return reply }
      hasReplied.fulfill(())
      await gate.wait()
      return reply
    } body: { client, server, _ in
      async let early: Int = client.read(Library.Count(), within: Self.limit)
      await hasReplied.wait()
      try await server.write(Library.Add(), within: Self.limit)
      let late: Int? = try? await client.read(Library.Count(), within: Self.limit)
      gate.fulfill(())
      #expect(late == 1)
      #expect(try await early <= 1)
    }
  }

  @Test("The reply to a batch does not wait for a slow query, which runs once")
  func slow() async throws {
    try await self.withClient { _, server, _ in
      func call(_ action: ClientRequest.Action, _ payload: [UInt8] = []) async throws
        -> ClientMessage<ClientReply>
      {
        let header = ClientRequest(target: .init(), action: action, nanoseconds: .max)
        let body: [UInt8] = ClientMessage(header: header, payload: payload).bytes
        return try await ClientMessage(server.respond(toClient: body))
      }
      let batch = ClientBatch(parts: [
        .init(key: "unlisted", payload: []),
        .init(key: "wait", payload: [UInt8](encoding: Library.Wait(id: "slow"))),
        .init(key: "print", payload: [UInt8](encoding: Library.Print(length: 1, id: "behind"))),
      ])
      let reply = try? await ClientBatch.Reply(call(.queries(isLocal: false), batch.bytes).payload)
      Library.released.withLock { _ = $0.insert("slow") }
      Library.released.wake()
      #expect(reply?.results == [.failure(.unknownQuery("unlisted", of: Library.self))])
      let fetch = ClientRequest.Action.result(token: try #require(reply?.rest))
      let result = OperationResult(encoded: try await call(fetch).payload)
      #expect(try result.get(as: Library.Wait.self) == "slow")
      #expect(try await call(fetch) == ClientMessage(header: ClientReply()))
      #expect(Library.runCounts.withLock { $0["slow"] == 1 && $0["behind"] == nil })
    }
  }

  @Test("Long results travel alone, and fail no other if they exceed a message")
  func long() async throws {
    try await self.withClient { options in
      options.configuration.writeBytesMax = 64 << 10
      options.transport.messageBytesMax = 2 << 20
    } body: { client, server, tap in
      let tooLong = Library.Print(length: server.options.transport.messageBytesMax)
      async let rejected: String = client.read(tooLong, within: Self.limit)
      let lengths: [Int] = Array(1...50) + (1...30).map { $0 * 20 << 10 }
      try await self.readTexts(of: lengths.shuffled(), by: client)
      do {
        _ = try await rejected
        Issue.record("the result exceeds a message")
      } catch let error as ClusterError {
        #expect(error.kind == .tooLarge)
      }
      #expect(tap.longestBatchReply.withLock { $0 } < HeldResponses.replyBytesMax + 4096)
    }
  }

  @Test("A result that the server no longer holds is read again, which is no failure of the server")
  func lostResult() async throws {
    try await self.withClient { _ in
    } changeReply: { call, reply in
      guard case .queries = call.header.action,
        var message = try? ClientMessage<ClientReply>(reply),
        var batch = try? ClientBatch.Reply(message.payload), batch.rest != 0
      else { return reply }
      batch.rest = ~batch.rest
      message.payload = batch.bytes
      return message.bytes
    } body: { client, _, tap in
      try await self.readTexts(of: [100_000], named: "lost ", by: client)
      #expect(Library.runCounts.withLock { $0["lost 100000", default: 0] } >= 2)
      #expect(tap.errorCount.withLock { $0 } == 0)
    }
  }

  @Test(
    "An older server gets one query in a call, also after a rollback", arguments: [true, false])
  func olderServer(isRollback: Bool) async throws {
    try await self.withClient { _ in
    } changeReply: { call, reply in
      if case .queries = call.header.action {
        let error = ClusterError(.unsupported, "the server cannot decode the request")
        return ClientMessage(header: ClientReply(error: error)).bytes
      }
      guard call.header.action == .greet, !isRollback,
        var message = try? ClientMessage<ClientReply>(reply),
        var greeting: ClientGreeting = try? message.payload.decoded()
      else { return reply }
      greeting.takesQueryBatches = nil
      message.payload = [UInt8](encoding: greeting)
      return message.bytes
    } body: { client, _, tap in
      try await self.readTexts(of: Array(1...100), by: client)
      #expect(tap.batchSizes.withLock { $0.isEmpty } == !isRollback)
    }
  }

  @Test("A response that cannot be read back is reported as the server's fault")
  func unreadable() async throws {
    try await self.withClient { client, _, _ in
      let error: ClusterError? = await #expect(throws: ClusterError.self) {
        try await client.read(Library.Garble(), within: Self.limit)
      }
      #expect(error?.kind == .invalid && error?.message.contains("Garble") == true)
    }
  }

  @Test("A loop of local reads lets other tasks have its thread", arguments: [true, false])
  func loopOfReads(usesNode: Bool) async throws {
    try await self.withClient { _, server, _ in
      let thread = try ThreadPool(named: "test", threadsMax: 1)
      let readCount: Int = try await Task(executorPreference: thread) {
        let hasRun = Promise<Void>()
        Task(executorPreference: thread) { hasRun.fulfill(()) }
        var count: Int = 0
        while hasRun.current == nil, count < 10_000 {
          count +=
            usesNode
            ? try await server.node.read(.local) { _ in 1 }
            : try await server.read(.local) { _ in 1 }
        }
        return count
      }.value
      #expect(readCount <= 64)
    }
  }
}
