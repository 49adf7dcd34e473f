import RaftHTTP
import RaftSockets
import TestPace
import Testing

@Suite("Batches of requests", .realTime, .timeLimit(.minutes(5)), LoopPerTest())
struct HTTPServerBatchTests {
  private let loop = LoopPerTest.loop

  /// Requests on one connection; the last one closes it.
  private static func requests(_ paths: [String]) -> String {
    paths.map { "POST \($0) HTTP/1.1\r\nHost: a\r\n" }.joined(separator: "\r\n")
      + "Connection: close\r\n\r\n"
  }

  /// A server whose batches wait at the gate, and pass `/batch/alone` to the handler.
  private func server(
    _ gate: Gate, _ configure: (inout HTTPServer.Configuration) -> Void
  ) async throws -> HTTPServer {
    var configuration = HTTPServer.Configuration()
    configuration.batching = HTTPServer.Batching {
      $0.path.hasPrefix("/batch")
    } handler: { requests in
      await gate.pass()
      return requests.map { $0.path == "/batch/alone" ? nil : .text("together \($0.path).") }
    }
    configure(&configuration)
    return try await self.loop.serve(configuration) {
      .text("alone \($0.path).")
    }
  }

  @Test("Each request gets its own response, in order, and gives back its share of the limit")
  func responses() async throws {
    let gate = Gate()
    gate.open()
    let server = try await self.server(gate) { $0.load.requests = 8 }
    try await withThrowingDiscardingTaskGroup { group in
      for client in 0..<8 {
        group.addTask {
          let paths = ["/batch/\(client)", "/batch/alone", "/other", "/batch/\(client)/again"]
          let text = try await rawExchange(
            Self.requests(paths), with: server.address, on: self.loop)
          let bodies = text.split(separator: "\r\n\r\n").dropFirst().map {
            $0.prefix { $0 != "." }
          }
          let kinds = ["together", "alone", "alone", "together"]
          #expect(bodies.map(String.init) == zip(kinds, paths).map { "\($0) \($1)" })
        }
      }
    }
    #expect(await server.statistics.requests == 32)
  }

  @Test("A request in a batch has the handler's timeout, and counts until the batch ends")
  func timeout() async throws {
    let gate = Gate()
    let server = try await self.server(gate) {
      ($0.load.requests, $0.handlerTimeout) = (1, .milliseconds(50))
      $0.load.isCounted = { $0.path != "/other" }
    }
    for expected in ["not handled in time", "Retry-After"] {
      let text = try await rawExchange(
        Self.requests(["/batch/alone"]), with: server.address, on: self.loop)
      #expect(text.hasPrefix("HTTP/1.1 503") && text.contains(expected))
    }
    gate.open()
  }
}
