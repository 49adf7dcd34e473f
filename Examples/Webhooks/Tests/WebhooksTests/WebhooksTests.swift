import RaftHTTP
import RaftSQLite
import RaftTesting
import Synchronization
import Testing

@testable import webhooks

@Test func messagesEndAndAreForgotten() async throws {
  try await TestCluster.run { directory in
    Webhooks.Machine(in: directory)
  } alongside: { server in
    try await server.performEffects { message, _, attempt in
      if message.receiver == "localhost:1" || attempt < 3 { throw WebhookError("503") }
    }
  } body: { cluster in
    try await cluster.leader.write(Start())
    for port in [1, 1, 2] { _ = try await cluster.leader.call(.post, "/?to=localhost:\(port)") }
    #expect(try await cluster.leader.call(.delete, "/2") == "200 ")
    try await cluster.crash(.leader)

    try await cluster.advance(by: .seconds(2 * 86400))
    #expect(try await cluster.leader.call(.get, "/1") == "200 failed (503) in attempt 32\n")
    #expect(try await cluster.leader.call(.get, "/2") == "200 cancelled\n")
    #expect(try await cluster.leader.call(.get, "/3") == "200 delivered in attempt 3\n")
    #expect(try await cluster.leader.pendingEffects().map(\.name) == ["1"])
    try await cluster.advance(by: .seconds(31 * 86400))
    #expect(try await cluster.leader.call(.get, "/1") == "404 ")
    #expect(try await cluster.leader.pendingEffects().isEmpty)
  }
}

@Test func aFailedMessageIsSentAgainUnderItsKey() async throws {
  let keys = Mutex<[String]>([])
  try await TestCluster.run { directory in
    Webhooks.Machine(in: directory)
  } alongside: { server in
    try await server.performEffects { _, id, attempt in
      keys.withLock { $0.append(id) }
      if attempt == 1 { throw EffectFailure.giveUp("410") }
    }
  } body: { cluster in
    let server = try await cluster.follower
    #expect(try await server.call(.post, "/?to=https://localhost/a") == "200 1\n")
    try await cluster.wait { try await server.call(.get, "/1").contains("failed (410)") }
    #expect(try await server.call(.delete, "/1") == "409 not pending\n")
    #expect(try await server.call(.post, "/1/retry") == "200 ")
    try await cluster.wait { try await server.call(.get, "/1") == "200 delivered in attempt 2\n" }
    #expect(try await server.call(.post, "/1/retry") == "409 not kept as failed\n")
  }
  #expect(keys.withLock { $0.count == 2 && $0[0] == $0[1] })
}

@Test func onlyMessagesForAllowedReceiversAreTaken() async throws {
  try await TestCluster.run { directory in
    Webhooks.Machine(in: directory)
  } body: { cluster in
    let server = try await cluster.leader
    #expect(
      try await server.call(.post, "/?to=https://127.0.0.2/")
        == "403 127.0.0.2:443 is not in ALLOWED_RECEIVERS\n")
    #expect(try await server.call(.post, "/?to=https://a@localhost/").hasPrefix("400"))
    let headers: HTTPHeaders = ["Content-Type": "a/b", "Content-Encoding": "br"]
    _ = try await server.call(.post, "/?to=https://localhost/secret", headers, body: [0xfc])
    let pending: [PendingEffect<Webhooks.Effect>] = try await server.pendingEffects()
    #expect(pending.map(\.queue) == ["localhost:443"])
    let request: Webhooks.Request = try #require(pending.first?.effect?.request)
    #expect(request.url == "https://localhost/secret" && request.body == [0xfc])
    #expect(request.contentType == "a/b" && request.contentEncoding == "br")
  }
}

@Test func onlyUnorderedMessagesOvertakeOneThatFails() async throws {
  try await TestCluster.run { directory in
    Webhooks.Machine(in: directory)
  } alongside: { server in
    try await server.performEffects { message, _ in
      if message.request?.body == [0] { throw WebhookError("503") }
    }
  } body: { cluster in
    let server = try await cluster.leader
    #expect(try await server.call(.post, "/?to=localhost:1&order=some").hasPrefix("400"))
    for target in ["/?to=localhost:1", "/?to=localhost:1&order=any"] {
      for byte: UInt8 in [0, 1] { _ = try await server.call(.post, target, body: [byte]) }
    }
    try await cluster.wait { try await server.call(.get, "/4") == "200 delivered in attempt 1\n" }
    let queues: [String?] = try await server.pendingEffects().map(\.queue)
    #expect(queues == ["localhost:1", "localhost:1", "localhost:1/unordered"])
  }
}

@Test func requestsAndMessagesOfVersion1SurviveAnUpgrade() async throws {
  try await TestCluster.run { directory in
    Version1.Machine(in: directory)
  } body: { cluster in
    try await cluster.leader.write(Version1.Send(receiver: "localhost:1", body: "a"), key: "k")
    let upgraded = try await cluster.upgrade(1, machine: { Webhooks.Machine(in: $0) })
    let server = try upgraded[1]
    #expect(try await server.call(.post, "/?to=localhost:1", body: [0x62]) == "200 2\n")
    #expect(try await server.call(.post, "/?to=localhost:1", body: [0xfc]).hasPrefix("501"))
    #expect(try await server.call(.post, "/?to=https://localhost/").hasPrefix("501"))
    #expect(try await cluster[2].pendingEffects().map(\.effect?.body) == ["a", "b"])

    for id: NodeID in [2, 3] {
      try await cluster.upgrade(id, machine: { Webhooks.Machine(in: $0) })
    }
    try await cluster.wait {
      try await server.call(.post, "/?to=localhost:1", body: [0xfc]) == "200 3\n"
    }
    let key: HTTPHeaders = ["Idempotency-Key": "k"]
    #expect(try await server.call(.post, "/?to=localhost:1", key, body: [0x61]) == "200 1\n")
    #expect(try await server.call(.post, "/?to=localhost:1", key, body: [0x62]).hasPrefix("422"))
    let pending: [PendingEffect<Webhooks.Effect>] = try await server.pendingEffects()
    #expect(pending.map(\.effect?.body) == ["a", "b", ""])
    #expect(pending.allSatisfy { $0.queue == "localhost:1" })
  }
}

/// The types with which version 1 has stored messages.
private enum Version1: SQLiteApplication {
  struct Effect: Codable {
    var receiver: String
    var body: String
  }

  struct Send: SQLiteOperation {
    var receiver: String
    var body: String

    func apply(to database: SQLiteDatabase, in step: Step<Version1>) throws -> Int64 {
      step.perform(
        Effect(receiver: self.receiver, body: self.body),
        queue: EffectQueue(self.receiver, concurrency: 1))
      return try database.execute("INSERT INTO messages (receiver) VALUES (\(self.receiver))")
        .lastInsertedRowID
    }
  }

  static let operations: Operations<Version1> = ["send": Send.self]
  static let migrations: SQLiteMigrations = Webhooks.migrations
}

extension RaftServer<Webhooks.Machine> {
  /// Calls the API without a network, and returns the status and the text of its response.
  fileprivate func call(
    _ method: HTTPMethod, _ target: String, _ headers: HTTPHeaders = [:], body: [UInt8] = []
  ) async throws -> String {
    let allowed = try AllowedReceivers(["localhost", "localhost:1", "localhost:2"])
    let request = HTTPRequest(method, target, headers: headers, body: body)
    let response: HTTPResponse = await API(server: self, allowed: allowed).respond(to: request)
    return "\(response.status.code) \(response.text)"
  }
}
