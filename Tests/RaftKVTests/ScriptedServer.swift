import RaftConcurrency
import RaftHTTP
import RaftServing
import TestPace
import Testing

@testable import raft_kv

/// A server that returns scripted responses in order, and repeats the last one.
final class ScriptedServer: Sendable {
  private struct State {
    var responses: [HTTPResponse]
    var requests: [String] = []
  }

  private let state: Guarded<State>

  private init(_ responses: [HTTPResponse]) {
    self.state = Guarded(State(responses: responses))
  }

  /// The paths and bodies that were asked so far.
  var requests: [String] { self.state.withLock { $0.requests } }

  /// Replaces the remaining responses.
  func respond(_ responses: [HTTPResponse]) {
    self.state.withLock { $0.responses = responses }
  }

  private func respond(to request: HTTPRequest) -> HTTPResponse {
    self.state.withLock { state in
      state.requests.append("\(request.path) \(request.text)")
      return state.responses.count > 1 ? state.responses.removeFirst() : state.responses[0]
    }
  }

  /// Runs a server for each script while the body runs, with a client of them all.
  static func with(
    _ scripts: [[HTTPResponse]], timeout: KVClient.Timeouts = .ample,
    _ body: ([ScriptedServer], [SocketAddress], KVClient) async throws -> Void
  ) async throws {
    try await EventLoop.with { loop in
      let servers = scripts.map(ScriptedServer.init)
      var addresses: [SocketAddress] = []
      for server in servers {
        let port = try await HTTPServer.bind(to: .loopback(port: 0), on: loop) { request in
          server.respond(to: request)
        }
        addresses.append(port.address)
      }
      let client = KVClient(addresses, http: HTTPClient(on: loop), timeout: timeout)
      try await body(servers, addresses, client)
    }
  }
}

extension KVClient.Timeouts {
  /// Enough for servers that respond at once, also on a machine that is busy with other tests.
  static let ample = KVClient.Timeouts(
    total: .generous, attempt: .generous / 2, pause: .milliseconds(40))
}
