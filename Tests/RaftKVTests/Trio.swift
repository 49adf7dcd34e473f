import Raft
import RaftCommandLine
import RaftHTTP
import RaftServing
import TestPace
import Testing

/// Three server processes that are each other's peers, with the same options.
struct Trio: Sendable {
  let servers: [ServerProcess<Int>]
  let http: HTTPClient
  let directory: String

  /// Calls the body with servers that do not run yet; only if `isNumbered` are they given node IDs.
  static func with(
    _ options: [String] = [], isNumbered: Bool = false, _ body: (Trio) async throws -> Void
  ) async throws {
    try await Program.withDirectory { directory in
      let locations = try (1...3).map { try ServerLocation(data: "\(directory)/n\($0)") }
      let peers = locations.map { "\($0.raft)" }.joined(separator: ",")
      let servers = locations.enumerated().map { number, location in
        ServerProcess(number + 1, at: location) { location in
          var words = location.serve(Program.path, id: number + 1)
          if !isNumbered { words.removeSubrange(2...3) }
          return words + ["--peers", peers, "--forward-writes", "--segment-size", "64k"] + options
        }
      }
      let result = await outcome {
        try await HTTPClient.with { http in
          try await body(Trio(servers: servers, http: http, directory: directory))
        }
      }
      for server in servers { await server.kill() }
      try result.get()
    }
  }

  func start(_ options: [String] = []) async throws {
    for server in self.servers.reversed() { try await server.start(with: options) }
    for server in self.servers { try await self.awaitReady(server) }
  }

  func ask(_ server: ServerProcess<Int>, _ path: String, _ body: String? = nil) async -> String {
    let request = HTTPRequest(
      body == nil ? .get : .post, path, body: Array((body ?? "").utf8), repetition: .harmful)
    do {
      return try await self.http.send(request, to: server.api, within: .generous).text
    } catch {
      return "\(error)"
    }
  }

  func awaitReady(_ server: ServerProcess<Int>) async throws {
    let isReady = try await Program.await(within: .generous) {
      await self.ask(server, "/readyz") == "ok\n"
    }
    try #require(isReady, "\(server.logTail)")
  }

  func set(_ key: String, at server: ServerProcess<Int>) async -> String {
    await self.ask(server, "/write", #"{"Set":{"key":"\#(key)","value":"v"}}"#)
  }
}
