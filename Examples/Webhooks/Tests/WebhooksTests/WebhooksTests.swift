import RaftHTTP
import RaftSQLite
import RaftTesting
import Synchronization
import Testing

@testable import webhooks

@Test func responsesDecideWhatFollows() async throws {
  let keys = Mutex<[String?]>([])
  let loop = try EventLoop.start(named: "test")
  let receiver = try await HTTPServer.bind(to: .loopback(port: 8290), on: loop) { request in
    keys.withLock { $0.append(request.headers["idempotency-key"]) }
    let status = HTTPStatus(Int(request.text) ?? 0)
    return HTTPResponse(status, headers: status == .tooManyRequests ? ["Retry-After": "120"] : [:])
  }
  let client = HTTPClient(on: loop)
  func deliver(_ body: String) async throws {
    try await Main.deliver(.init(receiver: "127.0.0.1:8290", body: body), as: "7", by: client)
  }
  try await deliver("200")
  await #expect(throws: Main.Rejection.self) { try await deliver("503") }
  await #expect(throws: EffectFailure.giveUp("\(HTTPStatus(410))")) { try await deliver("410") }
  await #expect(throws: EffectFailure.retry(afterAtLeast: .seconds(120), "429 Too Many Requests")) {
    try await deliver("429")
  }
  #expect(keys.withLock { $0 } == ["7", "7", "7", "7"])
  withExtendedLifetime(receiver) {}
}

@Test func messagesEndAndAreForgotten() async throws {
  try await TestCluster.run { directory in
    Webhooks.Machine(in: directory)
  } alongside: { server in
    try await server.performEffects { message, _, attempt in
      if message.receiver == "down" || attempt < 3 { throw Main.Rejection(description: "503") }
    }
  } body: { cluster in
    let client = cluster.client()
    try await cluster.leader.write(Start())
    for receiver in ["down", "down", "flaky"] {
      try await client.write(Send(receiver: receiver, body: ""))
    }
    #expect(try await client.write(Cancel(id: 2)))
    try await cluster.crash(.leader)

    try await cluster.advance(by: .seconds(2 * 86400))
    #expect(try await client.read(Status(id: 1)) == "failed (503) in attempt 32")
    #expect(try await client.read(Status(id: 2)) == "cancelled")
    #expect(try await client.read(Status(id: 3)) == "delivered in attempt 3")
    try await cluster.advance(by: .seconds(31 * 86400))
    #expect(try await client.read(Status(id: 1)) == nil)
  }
}
