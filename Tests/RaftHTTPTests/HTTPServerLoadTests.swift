import RaftHTTP
import RaftPlatform
import TestPace
import Testing

@testable import RaftSockets

@Suite("The HTTP server under too much load", .realTime, .timeLimit(.minutes(5)), LoopPerTest())
struct HTTPServerLoadTests {
  private let loop = LoopPerTest.loop
  private static let write = "POST /write HTTP/1.1\r\nHost: a\r\n\r\n"
  private static let rejected = "HTTP/1.1 503 Service Unavailable\r\n"

  /// Runs a server that takes on so many writes, each of which waits at the gate.
  private func withServer(
    writes: Int, _ body: (HTTPServer, Gate) async throws -> Void
  ) async throws {
    let gate = Gate()
    var configuration = HTTPServer.Configuration()
    configuration.load.requests = writes
    configuration.load.isCounted = { $0.path == "/write" }
    configuration.load.refusal = .json(#"{"busy":true}"#, .serviceUnavailable)
    let server = try await self.loop.serve(configuration) { request in
      if request.path == "/write" { await gate.pass() }
      return .text("done")
    }
    try await body(server, gate)
    gate.open()
  }

  @Test("What exceeds the limit is rejected at once; all else, and what comes later, is served")
  func rejection() async throws {
    try await self.withServer(writes: 2) { server, gate in
      let running = [
        try await connect(to: server.address, on: self.loop),
        try await connect(to: server.address, on: self.loop),
      ]
      for client in running { try await client.write(Self.write) }
      await gate.reached(by: 2)
      let late = try await connect(to: server.address, on: self.loop)
      try await late.write(Self.write)
      let rejection = try await late.readText()
      #expect(rejection.hasPrefix(Self.rejected))
      #expect(rejection.contains("\r\nRetry-After: 1\r\n"))
      #expect(rejection.hasSuffix("\r\n\r\n{\"busy\":true}"))
      try await late.write("GET /status HTTP/1.1\r\nHost: a\r\n\r\n")
      #expect(try await late.readText().hasSuffix("done"))
      gate.open()
      for client in running { #expect(try await client.readText().hasSuffix("done")) }
      try await running[0].write(Self.write)
      #expect(try await running[0].readText().hasSuffix("done"))
      let statistics = await server.statistics
      #expect(statistics.overloads == 1)
      #expect(statistics.requests == 4)
    }
  }

  @Test("A client that returns too early waits, and then has precedence")
  func insistence() async throws {
    try await self.withServer(writes: 1) { server, gate in
      let running = try await connect(to: server.address, on: self.loop)
      try await running.write(Self.write)
      await gate.reached()
      let insistent = try await connect(to: server.address, on: self.loop)
      let start = ContinuousClock.now
      try await insistent.write(Self.write + Self.write)
      #expect(try await insistent.readText().hasPrefix(Self.rejected))
      // The second request gets to the handler although the first client's has no response.
      await gate.reached(by: 2)
      #expect(start.duration(to: .now) >= .milliseconds(900))
      #expect(await server.statistics.overloads == 1)
    }
  }

  @Test(
    "A client with many connections leaves others their share", .linuxOnly("the address 127.0.0.2"))
  func fairness() async throws {
    try await self.withServer(writes: 4) { server, gate in
      for _ in 0..<4 {
        try await connect(to: server.address, on: self.loop).write(Self.write)
      }
      await gate.reached(by: 4)
      func other() async throws -> AsyncConnection {
        let connection = try await connect(to: server.address, from: "127.0.0.2", on: self.loop)
        try await connection.write(Self.write)
        return connection
      }
      _ = try await other()
      _ = try await other()
      await gate.reached(by: 6)
      #expect(try await other().readText().hasPrefix(Self.rejected))
    }
  }

  @Test(
    "When nearly all connections are in use, idle ones of the greatest client give way",
    .linuxOnly("the address 127.0.0.2"))
  func crowd() async throws {
    let server = try await self.loop.serve(.init(connections: 32)) { _ in .text("done") }
    let modest = try await connect(to: server.address, from: "127.0.0.2", on: self.loop)
    try await modest.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
    #expect(try await modest.readText().hasSuffix("done"))
    var idle: [AsyncConnection] = []
    for _ in 0..<50 {
      idle.append(try await connect(to: server.address, on: self.loop))
      try await idle[idle.count - 1].write("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
      #expect(try await idle[idle.count - 1].readText().hasSuffix("done"))
    }
    #expect(try await idle[0].read() == nil)
    try await modest.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
    #expect(try await modest.readText().hasSuffix("done"))
    #expect(await server.statistics.connectionsOpen <= 32)
  }

  @Test("Long bodies that find no room are rejected, short ones are not")
  func bodies() async throws {
    var configuration = HTTPServer.Configuration(limits: HTTPLimits(bodyBytes: 100_000))
    configuration.load.bodyBytes = 100_000
    let server = try await self.loop.serve(configuration) { .text("\($0.body.count)") }
    func post(_ count: Int) -> String {
      "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: \(count)\r\n\r\n"
    }
    let slow = try await connect(to: server.address, on: self.loop)
    try await slow.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n" + post(60_000))
    #expect(try await slow.readText().hasSuffix("0"))
    let client = try await connect(to: server.address, on: self.loop)
    try await client.write(post(60_000) + String(repeating: "x", count: 60_000))
    #expect(try await client.readText().hasPrefix(Self.rejected))
    try await client.write(
      "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nea60\r\n"
        + String(repeating: "x", count: 60_000) + "\r\n0\r\n\r\n")
    #expect(try await client.readText().hasPrefix(Self.rejected))
    try await client.write(post(1000) + String(repeating: "x", count: 1000))
    #expect(try await client.readText().hasSuffix("1000"))
    try await slow.write(String(repeating: "x", count: 60_000))
    #expect(try await slow.readText().hasSuffix("60000"))
    try await client.write(post(60_000) + String(repeating: "x", count: 60_000))
    #expect(try await client.readText().hasSuffix("60000"))
  }

  @Test("Requests that are rejected by their head take nothing from the others")
  func screening() async throws {
    var configuration = HTTPServer.Configuration(limits: HTTPLimits(bodyBytes: 100_000))
    configuration.load.bodyBytes = 100_000
    configuration.screen = { request in
      switch request.path {
      case "/secret": .reject(.text("who?", .unauthorized))
      case "/short": .limit(bodyBytes: 3)
      default: .accept
      }
    }
    let server = try await self.loop.serve(configuration) { .text("\($0.body.count)") }
    let body = String(repeating: "x", count: 100_000)
    let anonymous = try await connect(to: server.address, on: self.loop)
    try await anonymous.write(
      Self.write + "POST /secret HTTP/1.1\r\nHost: a\r\nContent-Length: 100000\r\n\r\n")
    #expect(try await anonymous.readText().hasSuffix("0"))
    #expect(try await HTTPClient(on: self.loop).post(body, to: server.address) == "100000")
    try await anonymous.write(body + Self.write)
    #expect(try await anonymous.readToEnd().hasSuffix("who?"))
    for (path, rest, status) in [
      ("/secret", "Expect: 100-continue\r\nContent-Length: 9\r\n\r\n", 401),
      ("/short", "Connection: close\r\nContent-Length: 3\r\n\r\nabc", 200),
      ("/short", "Content-Length: 4\r\n\r\nabcd", 413),
      ("/short", "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n2\r\ncd\r\n0\r\n\r\n", 413),
    ] {
      let response = try await rawExchange(
        "POST \(path) HTTP/1.1\r\nHost: a\r\n\(rest)", with: server.address, on: self.loop)
      #expect(response.hasPrefix("HTTP/1.1 \(status) "))
    }
    #expect(await server.statistics.requests == 3)
  }

  @Test("A response counts whole until its unsent end is short, and is released then")
  func unsentEnd() {
    for (unsent, retained) in [(100_000, 1_000_000), (1000, 1000)] {
      var queue = OutgoingQueue()
      queue.append([UInt8](repeating: 0, count: 1_000_000), from: 1_000_000 - unsent)
      #expect(queue.byteCount == unsent && queue.retainedCount == retained)
    }
  }

  @Test("Clients that do not read lose their connections when others need the memory")
  func slowReaders() async throws {
    var configuration = HTTPServer.Configuration(
      limits: HTTPLimits(bodyBytes: 1000), writeTimeout: .generous,
      handlerStart: .onLoop)
    configuration.load.bodyBytes = 20 << 20
    let (requests, mark) = AsyncStream.makeStream(of: Void.self)
    let server = try await self.loop.serve(configuration) { _ in
      mark.yield()
      return HTTPResponse(body: [UInt8](repeating: 0, count: 16 << 20))
    }
    let clients = (0..<4).map { _ in
      LoopConfined(NonReadingClient(requesting: ["/"]), to: self.loop)
    }
    for sleeper in clients { try await sleeper.connect(to: server.address) }
    for await _ in requests.prefix(4) {}
    #expect(await server.statistics.connectionsOpen < 4)
    let reader = try await connect(to: server.address, on: self.loop)
    try await reader.write("GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
    var count = 0
    while let bytes = try await reader.read() { count += bytes.count }
    #expect(count > 16 << 20)
    try await self.loop.run { for client in clients { client.onLoop.connection?.close() } }
  }
}

extension AsyncConnection {
  /// One response, which arrives at once.
  fileprivate func readText() async throws -> String {
    String(decoding: try await self.read() ?? [], as: UTF8.self)
  }
}

/// Connects from another address of this machine, as another client does.
private func connect(
  to address: SocketAddress, from host: String, on loop: EventLoop
) async throws -> AsyncConnection {
  let source = try SocketAddress(host: host, port: 0)
  return try await loop.run { () -> Result<AsyncConnection, SocketError> in
    Result { () throws(SocketError) in
      let descriptor = try SystemSocket.open(for: address)
      let isBound = source.withSystemAddress { bind(descriptor, $0, $1) } == 0
      precondition(isBound, "no client can be at \(host)")
      try SystemSocket.startConnecting(descriptor, to: address)
      return AsyncConnection(try Connection(descriptor: descriptor, peer: address, loop: loop))
    }
  }.get()
}
