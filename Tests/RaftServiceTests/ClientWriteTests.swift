import RaftConcurrency
import Testing

@testable import RaftService

private struct Orders: ReplicatedState {
  enum Problem: Error, Codable { case soldOut }

  struct Place: ReplicatedOperation {
    var item: String, count: Int
    var requiredVersion: Int { self.item == "future" ? 9 : 1 }

    func validate() throws { if self.count < 0 { throw Problem.soldOut } }

    func apply(to orders: inout Orders, in step: Step<Orders>) throws(Problem) -> Int {
      guard self.item != "gold" else { throw .soldOut }
      orders.items.append(self.item)
      return orders.items.count
    }
  }

  static let operations: Operations<Orders> = ["place": Place.self]
  var items: [String] = []
}

/// Another build, which encodes the same operation in another order.
private struct Reordered: ReplicatedState {
  struct Place: ReplicatedOperation {
    var count: Int, item: String

    func apply(to orders: inout Reordered, in step: Step<Reordered>) -> Int {
      orders.items.append(self.item)
      return orders.items.count
    }
  }

  static let operations: Operations<Reordered> = ["place": Place.self]
  var items: [String] = []
}

extension ClientBatch.Part {
  fileprivate init<Operation: ReplicatedOperation>(_ operation: Operation, key: String) {
    var writer = PayloadWriter()
    Operation.State.encode(AnyOperation(operation), into: &writer)
    self.init(key: key, payload: writer.bytes)
  }
}

extension RaftServer {
  /// Serves the writes as one batch, and returns each response, or the error or its kind.
  fileprivate func serve(_ writes: [ClientBatch.Part]) async throws -> [String] {
    let request = ClientRequest(
      target: .init(), action: .writes(sentAt: 0, keyLifetime: self.keyLifetimeForClients),
      nanoseconds: 5_000_000_000, departure: .init(run: 0, time: self.forwarding.now))
    let call = ClientMessage(header: request, payload: ClientBatch(parts: writes).bytes)
    let reply = try ClientMessage<ClientReply>(await self.respond(toClient: call.bytes))
    return try ClientBatch.Reply(reply.payload).results.map { result in
      do {
        var reader = PayloadReader(try result.get())
        return "\(try reader.decode(OperationResult.self).get(as: Orders.Place.self))"
      } catch {
        return (error as? ClusterError).map { "\($0.kind)" } ?? "\(error)"
      }
    }
  }
}

@Suite("What a server does with the writes of a client")
struct ClientWriteTests {
  private typealias Place = Orders.Place

  @Test("A rejected write fails no other of its batch", arguments: [true, false])
  func rejections(isAtLeader: Bool) async throws {
    try await TestCluster.run(Orders()) { _, options in
      options.clientFilter = { ($0 as? Place)?.item != "secret" }
    } body: { cluster in
      let server = try await isAtLeader ? cluster.leader : cluster.follower
      try await server.write(Place(item: "first", count: 1), key: "taken")
      let results = try await server.serve([
        .init(Place(item: "a", count: 1), key: "1"),
        .init(key: "2", payload: [1, 2, 3]),
        .init(Place(item: "secret", count: 1), key: "3"),
        .init(Place(item: "negative", count: -1), key: "4"),
        .init(Place(item: "no key", count: 1), key: ""),
        .init(Place(item: "future", count: 1), key: "6"),
        .init(Place(item: "other", count: 1), key: "taken"),
        .init(Place(item: "gold", count: 1), key: "8"),
        .init(Place(item: "b", count: 1), key: "9"),
        .init(Place(item: "a", count: 1), key: "1"),
      ])
      #expect(
        results == [
          "2", "unsupported", "invalid", "invalid", "invalid", "unsupported", "keyReused",
          "soldOut", "3", "2",
        ])
      #expect(try await server.read { $0.items } == ["first", "a", "b"])
    }
  }

  @Test("A retry is recognized if another build of the client sends it, or a server")
  func otherClient() async throws {
    try await TestCluster.run(Orders(), servers: 1) { cluster in
      let server = try await cluster.leader
      #expect(
        try await server.serve([.init(Reordered.Place(count: 1, item: "a"), key: "k")]) == ["1"])
      #expect(try await server.serve([.init(Place(item: "a", count: 1), key: "k")]) == ["1"])
      #expect(try await server.write(Place(item: "a", count: 1), key: "k") == 1)
      #expect(try await server.read { $0.items } == ["a"])
    }
  }

  @Test("A retry is recognized after an upgrade of the server")
  func otherServer() async throws {
    try await TestCluster.run(Orders(), servers: 1) { cluster in
      let write = ClientBatch.Part(Place(item: "a", count: 1), key: "k")
      #expect(try await cluster.leader.serve([write]) == ["1"])
      let server = try await cluster.upgrade(1, to: Reordered()).leader
      let other = ClientBatch.Part(Place(item: "b", count: 1), key: "k")
      #expect(try await server.serve([write, other]) == ["1", "keyReused"])
      #expect(try await server.read { $0.items } == ["a"])
    }
  }

  @Test("A batch that waits for two others leaves with the first response")
  func delayedBatch() async throws {
    try await TestCluster.run(Orders(), servers: 1) { cluster in
      let (outbox, start) = (ClientOutbox(clock: cluster.clock, on: nil), cluster.clock.now())
      let (responses, sent) = ((0..<3).map { _ in Promise<Void>() }, Guarded<[String]>([]))
      for address in ["0", "1", "2"] {
        let attempt = ClientOutbox.Attempt(
          address: address, sentAt: 0, keyLifetime: 0, start: start, limit: .seconds(1))
        _ = outbox.add(.init(key: nil, payload: []), to: attempt) { attempt, _ in
          sent.withLock { $0.append(attempt.address) }
          await responses[Int(attempt.address) ?? 0].wait()
          return .success(.init(first: []))
        }
      }
      try await cluster.wait { sent.withLock { $0 } == ["0", "1"] }
      responses[0].fulfill(())
      try await cluster.wait { sent.withLock { $0 } == ["0", "1", "2"] }
      #expect(cluster.clock.now() == start)
      for response in responses { response.fulfill(()) }
    }
  }
}
