import RaftHTTP
import RaftSockets
import TestPace
import Testing

@Suite("The HTTP server's deadlines and its end", .realTime, .timeLimit(.minutes(5)), LoopPerTest())
struct HTTPServerTimeTests {
  private let loop = LoopPerTest.loop

  @Test(
    "A request that does not arrive in time gets a 408 response",
    arguments: ["GET", "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nab"])
  func requestTimeout(text: String) async throws {
    let configuration = HTTPServer.Configuration(requestTimeout: .milliseconds(30))
    let server = try await self.loop.serve(configuration) { _ in .init() }
    let response = try await rawExchange(text, with: server.address, on: self.loop)
    #expect(response.hasPrefix("HTTP/1.1 408 Request Timeout\r\n"))
  }

  @Test("A connection without a request is closed without a response")
  func idleTimeout() async throws {
    let server = try await self.loop.serve(.init(idleTimeout: .milliseconds(30))) { _ in .init() }
    let connection = try await connect(to: server.address, on: self.loop)
    #expect(try await connection.readToEnd() == "")
    #expect(await server.statistics.refusals == 0)
  }

  @Test("A handler that takes too long is cancelled, and the client gets a 503 response")
  func handlerTimeout() async throws {
    let (cancelled, mark) = AsyncStream.makeStream(of: Void.self)
    let server = try await self.loop.serve(.init(handlerTimeout: .milliseconds(30))) { _ in
      await waitForCancellation()
      mark.finish()
      return .text("too late")
    }
    let response = try await rawExchange(
      "GET / HTTP/1.1\r\nHost: a\r\n\r\n", with: server.address, on: self.loop)
    #expect(response.hasPrefix("HTTP/1.1 503 Service Unavailable\r\n"))
    #expect(!response.contains("too late"))
    for await _ in cancelled {}
  }

  @Test("A client that ends its side cancels the handler, and gets the handler's response")
  func endedClient() async throws {
    let server = try await self.loop.serve { _ in
      await waitForCancellation()
      return .text("given up")
    }
    let connection = try await connect(to: server.address, on: self.loop)
    try await connection.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
    await connection.finishWriting()
    #expect(try await connection.readToEnd().hasSuffix("given up"))
  }

  @Test("A connection that breaks cancels the handler")
  func brokenConnection() async throws {
    let (events, mark) = AsyncStream.makeStream(of: String.self)
    let server = try await self.loop.serve { request in
      mark.yield(request.target)
      if request.target == "/wait" {
        await waitForCancellation()
        mark.finish()
      }
      return .text("unread")
    }
    let rude = LoopConfined(NonReadingClient(requesting: ["/", "/wait"]), to: self.loop)
    try await rude.connect(to: server.address)
    var seen: [String] = []
    for await event in events {
      seen.append(event)
      // The first response lies unread: closing now resets the connection.
      if event == "/wait" { try await self.loop.run { rude.onLoop.connection?.close() } }
    }
    #expect(seen == ["/", "/wait"])
  }

  @Test("A shutdown lets a running request end, closes idle connections and takes no new ones")
  func gracefulShutdown() async throws {
    let gate = Gate()
    let server = try await self.loop.serve { request in
      if request.path == "/slow" { await gate.pass() }
      return .text("done")
    }
    let idle = try await connect(to: server.address, on: self.loop)
    try await idle.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
    #expect(try await idle.read() != nil)
    let running = try await connect(to: server.address, on: self.loop)
    try await running.write("GET /slow HTTP/1.1\r\nHost: a\r\n\r\n")
    await gate.reached()
    let shutdown = Task { await server.shutdown(within: .generous) }
    #expect(try await idle.read() == nil)
    await #expect(throws: SocketError.refused(server.address)) {
      try await connect(to: server.address, on: self.loop)
    }
    gate.open()
    #expect(
      try await running.readToEnd() == "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n"
        + "Connection: close\r\nContent-Type: text/plain; charset=utf-8\r\n\r\ndone")
    await running.close()
    await shutdown.value
    await server.shutdown(within: .zero)
    #expect(await server.statistics.connectionsOpen == 0)
  }

  @Test("A shutdown does not wait for a request beyond its limit")
  func forcedShutdown() async throws {
    let gate = Gate()
    let server = try await self.loop.serve { _ in
      await gate.pass()
      return .text("too late")
    }
    let client = HTTPClient(on: self.loop)
    let request = Task { try await client.post("x", to: server.address) }
    await gate.reached()
    await server.shutdown(within: .milliseconds(20))
    #expect(await server.statistics.connectionsOpen == 0)
    let error = await #expect(throws: HTTPClientError.self) { try await request.value }
    #expect(error?.delivery == .unknown)
    gate.open()
  }
}

/// Returns when the task is cancelled.
private func waitForCancellation() async {
  let (stream, continuation) = AsyncStream.makeStream(of: Void.self)
  await withTaskCancellationHandler {
    for await _ in stream {}
  } onCancel: {
    continuation.finish()
  }
}
