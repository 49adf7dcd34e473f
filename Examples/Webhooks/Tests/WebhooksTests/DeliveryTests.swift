import Foundation
import RaftHTTP
import RaftSQLite
import Synchronization
import Testing

@testable import webhooks

/// Runs each job on a thread of its own, so that an attempt may block as it may in the handler of a server.
private final class Threads: TaskExecutor {
  static let shared = Threads()

  func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    Thread.detachNewThread { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
  }
}

extension Courier {
  /// Makes an attempt outside the cooperative pool, which the receivers of the tests need.
  fileprivate func attempt(_ message: Webhooks.Effect, as id: String = "7") async throws {
    try await withTaskExecutorPreference(Threads.shared) { try self.deliver(message, as: id) }
  }
}

/// Receivers on loopback, and a courier that may send to them, and whose timeout never ends within a test.
private final class Route: Sendable {
  let requests = Mutex<[HTTPRequest]>([])
  let loop: EventLoop
  private let state: Mutex<(courier: Courier, addresses: [String])>

  var courier: Courier { self.state.withLock { $0.courier } }

  init() throws {
    self.loop = try EventLoop.start(named: "test")
    self.state = Mutex((Courier(allowed: try AllowedReceivers([]), timeoutSeconds: 3600), []))
  }

  private func allow(_ address: SocketAddress) throws -> String {
    try self.state.withLock { state in
      state.addresses.append("\(address)")
      state.courier.allowed = try AllowedReceivers(state.addresses)
    }
    return "\(address)"
  }

  /// Records requests, and responds with the status in their body, or else 200.
  func listen(headers: HTTPHeaders = [:]) async throws -> String {
    let server = try await HTTPServer.bind(to: .loopback(port: 0), on: self.loop) {
      request in
      self.requests.withLock { $0.append(request) }
      return HTTPResponse(HTTPStatus(Int(request.text) ?? 200), headers: headers)
    }
    return try self.allow(server.address)
  }

  /// Calls the body for each connection, once the header of a request has arrived.
  func listenRaw(_ body: @escaping @Sendable (AsyncConnection) async throws -> Void) async throws
    -> String
  {
    let listener = try await Listener.bind(to: .loopback(port: 0), on: self.loop) { accepted in
      let connection = AsyncConnection(accepted)
      Task {
        var header: String = ""
        while !header.contains("\r\n\r\n"), let bytes = try await connection.read() {
          header += String(decoding: bytes, as: UTF8.self)
        }
        try await body(connection)
        await connection.finishWriting()
      }
    }
    return try self.allow(listener.address)
  }

  func deliver(_ body: String = "", to address: String) async throws {
    try await self.courier.attempt(Webhooks.Effect(receiver: address, body: body), as: "7")
  }
}

@Suite(.timeLimit(.minutes(5)))
struct DeliveryTests {
  private let route: Route

  init() throws {
    self.route = try Route()
  }

  @Test(arguments: [0, 256, 70_000, 1 << 20], ["text/plain; charset=iso-8859-1", nil])
  func bytesAndTheirTypeArriveUnchanged(count: Int, type: String?) async throws {
    let address: String = try await self.route.listen()
    let body: [UInt8] = (0..<count).map { UInt8(truncatingIfNeeded: $0) }
    let request = Webhooks.Request(
      url: "http://\(address)/a%2Fb/../?c=%26&d[]=|", body: body, contentType: type,
      contentEncoding: "gzip")
    try await self.route.courier.attempt(.init(receiver: address, request: request), as: "7")
    let arrived: HTTPRequest = try #require(self.route.requests.withLock { $0.first })
    #expect(arrived.method == .post && arrived.target == "/a%2Fb/../?c=%26&d[]=|")
    #expect(arrived.body.elementsEqual(body))
    #expect(arrived.headers["content-type"] == type)
    #expect(arrived.headers["content-encoding"] == "gzip")
    #expect(arrived.headers["idempotency-key"] == "7")
  }

  @Test func aConnectionIsReusedAndKeepsNothingOfEarlierRequests() async throws {
    let addresses: [String] = [try await self.route.listen(), try await self.route.listen()]
    for address in addresses {
      let request = Webhooks.Request(url: "http://\(address)/a", body: [1], contentType: "a/b")
      try await self.route.courier.attempt(.init(receiver: address, request: request))
    }
    for address in addresses { try await self.route.deliver(to: address) }
    let requests: [HTTPRequest] = self.route.requests.withLock { $0 }
    #expect(requests.map(\.peer) == [0, 1, 0, 1].map { requests[$0].peer })
    #expect(requests.map(\.target) == ["/a", "/a", "/", "/"])
    #expect(requests[2].peer != nil && requests[2].headers["content-type"] == nil)
    #expect(requests[2].body.isEmpty)
  }

  @Test func aFailureDoesNotInheritTheLastResponse() async throws {
    let count = Atomic<Int>(0)
    let address: String = try await self.route.listenRaw { connection in
      guard count.add(1, ordering: .relaxed).oldValue == 0 else { return }
      try await connection.write(Array("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n".utf8))
    }
    try await self.route.deliver(to: address)
    await #expect(throws: WebhookError.self) { try await self.route.deliver(to: address) }
  }

  @Test func aLineEndInAFieldIsNeverSent() async throws {
    let address: String = try await self.route.listen()
    let request = Webhooks.Request(url: "http://\(address)/", body: [], contentType: "a\r\nB: c")
    await #expect(throws: EffectFailure.giveUp("a header field is not valid")) {
      try await self.route.courier.attempt(.init(receiver: address, request: request))
    }
    #expect(self.route.requests.withLock { $0.isEmpty })
  }

  @Test func responsesDecideWhatFollows() async throws {
    let plain: String = try await self.route.listen()
    let busy: String = try await self.route.listen(headers: ["Retry-After": "120"])
    try await self.route.deliver("204", to: busy)
    await #expect(throws: WebhookError("503 Service Unavailable")) {
      try await self.route.deliver("503", to: plain)
    }
    await #expect(throws: EffectFailure.giveUp("\(HTTPStatus(410))")) {
      try await self.route.deliver("410", to: busy)
    }
    await #expect(throws: EffectFailure.retry(afterAtLeast: .seconds(120), "429 Too Many Requests"))
    {
      try await self.route.deliver("429", to: busy)
    }
  }

  @Test(
    arguments: [
      ("120", 120), (" 0 ", 0), ("99999999999999999999999", 86400),
      ("Sun, 06 Nov 2033 08:01:30 GMT", 90), ("Sunday, 06-Nov-33 08:01:30 GMT", 90),
      ("Sun Nov  6 08:01:30 2033", 90), ("Sun, 06 Nov 1994 08:49:37 GMT", 0),
      ("Fri, 31 Dec 9999 23:59:59 GMT", 86400), ("", nil), ("-1", nil), ("nan", nil), ("soon", nil),
    ] as [(String, Int?)])
  func pausesAreReadAndBounded(text: String, seconds: Int?) throws {
    let now = try Date("2033-11-06T08:00:00Z", strategy: .iso8601)
    #expect(Courier.pause(retryAfter: text, now: now) == seconds.map { .seconds($0) })
  }

  @Test(arguments: [301, 302, 303, 307, 308])
  func noRedirectIsFollowed(status: Int) async throws {
    let address: String = try await self.route.listen(headers: ["Location": "/other"])
    await #expect(throws: WebhookError("\(HTTPStatus(status))")) {
      try await self.route.deliver("\(status)", to: address)
    }
    #expect(self.route.requests.withLock { $0.map(\.target) } == ["/"])
  }

  @Test func neitherCookiesNorCredentialsAreSent() async throws {
    let address: String = try await self.route.listen(
      headers: ["Set-Cookie": "a=b", "WWW-Authenticate": #"Basic realm="a""#])
    try await self.route.deliver(to: address)
    await #expect(throws: WebhookError("401 Unauthorized")) {
      try await self.route.deliver("401", to: address)
    }
    let fields: [String?] = self.route.requests.withLock {
      $0.map { $0.headers["cookie"] ?? $0.headers["authorization"] }
    }
    #expect(fields == [nil, nil])
  }

  @Test func theListIsCheckedAgainAtEachAttempt() async throws {
    let listed: String = try await self.route.listen()
    let other: String = try await self.route.listen()
    var courier: Courier = self.route.courier
    courier.allowed = try AllowedReceivers([listed])
    try await courier.attempt(.init(receiver: listed), as: "7")
    // The URL decides, and not the name of the queue.
    let request = Webhooks.Request(url: "http://\(other)/", body: [])
    for message in [Webhooks.Effect(receiver: other), .init(receiver: listed, request: request)] {
      await #expect(throws: WebhookError("\(other) is not in ALLOWED_RECEIVERS")) {
        try await courier.attempt(message, as: "8")
      }
    }
    #expect(self.route.requests.withLock { $0.count } == 1)
  }

  @Test(arguments: ["identity", "gzip"])
  func anEndlessBodyIsCutShort(encoding: String) async throws {
    // A block of the deflate format with 16 KiB of zeros, which can be repeated.
    let block = try #require(
      Data(base64Encoded: "7MExAQAAAMKg9U9tDB+gAAAAAAAAAAAAAAAAAAAAgLcBAAD//w=="))
    let gzipHeader: [UInt8] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3]
    let address: String = try await self.route.listenRaw { connection in
      let header: String = "HTTP/1.1 200 OK\r\nContent-Encoding: \(encoding)\r\n\r\n"
      try await connection.write(Array(header.utf8) + gzipHeader)
      while true { try await connection.write(Array(block)) }
    }
    try await self.route.deliver(to: address)
  }

  @Test func endlessInterimResponsesAreCutShort() async throws {
    let address: String = try await self.route.listenRaw { connection in
      while true { try await connection.write(Array("HTTP/1.1 103 Early Hints\r\n\r\n".utf8)) }
    }
    await #expect(throws: WebhookError.self) { try await self.route.deliver(to: address) }
  }

  @Test(arguments: [
    ("HTTP/1.1 200 OK\r\nContent-Length:0\r\n\r\n", true),
    ("HTTP/1.1 200\r\nContent-Length: 0\r\n\r\n", true),
    ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nServer-Timing: a\r\n\r\n", true),
    ("HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", true),
    ("HTTP/1.1 999 Denied\r\nContent-Length: 0\r\n\r\n", false),
    ("HTTP/1.1 503 Service Unavailable\r\n", false), ("", false),
  ])
  func anOddResponseAffectsOnlyItsAttempt(response: String, isSuccess: Bool) async throws {
    let address: String = try await self.route.listenRaw {
      try await $0.write(Array(response.utf8))
    }
    let result: Void? = try? await self.route.deliver(to: address)
    #expect((result != nil) == isSuccess)
  }

  @Test func aSilentReceiverTimesOut() async throws {
    let address: String = try await self.route.listenRaw { while try await $0.read() != nil {} }
    var courier: Courier = self.route.courier
    courier.timeoutSeconds = 0.01
    await #expect(throws: WebhookError("no response within 0.01 s")) {
      try await courier.attempt(.init(receiver: address), as: "7")
    }
  }

  @Test func aCancellationClosesTheConnection() async throws {
    let events = AsyncStream<String>.makeStream()
    let address: String = try await self.route.listenRaw { connection in
      events.continuation.yield("request")
      while (try? await connection.read()) != nil {}
      events.continuation.yield("closed")
    }
    var iterator = events.stream.makeAsyncIterator()
    let attempt = Task { try await self.route.deliver(to: address) }
    #expect(await iterator.next() == "request")
    attempt.cancel()
    await #expect(throws: CancellationError.self) { try await attempt.value }
    #expect(await iterator.next() == "closed")
  }
}
