import Foundation
import Raft
import RaftHTTP

/// The routes for clients and operators; the README lists them.
struct API: Sendable {
  let node: RaftNode<Table>
  /// This node, as the first member of a new cluster.
  let member: Member

  /// Opens the port; beyond loopback, that needs a token for the clients in `API_TOKEN`.
  func listen(at address: String, on loop: EventLoop) async throws -> HTTPServer {
    let address = try SocketAddress(parsing: address)
    var configuration = HTTPServer.Configuration(handlerTimeout: nil)
    try configuration.requireToken(at: address)
    return try await HTTPServer.bind(to: address, on: loop, configuration) { request in
      do {
        return try await self.respond(to: request)
      } catch {
        // The errors of a follower name the leader.
        return .text("\(error)\n", .serviceUnavailable)
      }
    }
  }

  private func respond(to request: HTTPRequest) async throws -> HTTPResponse {
    let path: [Substring] = request.path.split(separator: "/", maxSplits: 1)
    guard let name = (path.dropFirst().first ?? "").removingPercentEncoding,
      let text = String(validating: request.body, as: UTF8.self)
    else { return .text("keys and values must be UTF-8\n", .badRequest) }

    switch (request.method, path.first) {
    case (.get, "keys"):
      let value: String? = try await self.node.read(.linearizable) { $0.values[name] }
      return value.map { .text($0) } ?? .text("no such key\n", .notFound)
    case (.put, "keys"):
      return .text(try await self.node.write(.put(key: name, value: text)) ?? "")
    case (.delete, "keys"):
      return .text(try await self.node.write(.delete(key: name)) ?? "")
    case (.post, "init"):
      try await self.node.bootstrap(with: [self.member])
      try await self.node.wait(for: .servingLeader, within: .seconds(10))
    case (.put, "learners"), (.put, "voters"):
      guard let id = UInt64(name), (try? SocketAddress(parsing: text)) != nil else {
        return .text("give a node ID in the path, and IP:PORT as the body\n", .badRequest)
      }
      let member = Member(id: NodeID(id), address: text)
      _ =
        path.first == "voters"
        ? try await self.node.addVoter(member) : try await self.node.addLearner(member)
    case (.get, "status"):
      return .text("\(self.node.metrics)\n")
    default:
      return .text("no such route\n", .notFound)
    }
    return .text("ok\n")
  }
}
