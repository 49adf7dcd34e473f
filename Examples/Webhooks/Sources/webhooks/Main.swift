import RaftHTTP
import RaftSQLite

/// Takes messages over HTTP, and delivers them; the argument is the number of the server, 1 to 3.
@main
enum Main {
  typealias Server = RaftServer<Webhooks.Machine>

  static func main() async throws {
    let number = CommandLine.arguments.dropFirst().first ?? "1"
    let (directory, peers) = ("data-\(number)", (1...3).map { "127.0.0.1:720\($0)" })
    let server = try await Server(
      Webhooks.Machine(in: directory), at: "127.0.0.1:720\(number)", in: directory, peers: peers
    ) { $0.allowsOperators = true }
    try await server.runUntilTerminated {
      try await Self.serve(server, at: "127.0.0.1:820\(number)")
    }
  }

  static func serve(_ server: Server, at address: String) async throws {
    try await server.write(Start(), within: .seconds(600))
    let loop = try EventLoop.start(named: "http")
    let client = HTTPClient(on: loop)
    async let deliveries: Void = server.performEffects { message, id in
      try await Self.deliver(message, as: id, by: client)
    }
    var settings = HTTPServer.Configuration(handlerTimeout: nil)
    settings.browserGuard = HTTPServer.BrowserGuard()
    try await HTTPServer.bind(to: SocketAddress(parsing: address), on: loop, settings) {
      await Self.respond(to: $0, server)
    }.serveUntilCancelled()
    try await deliveries
  }

  /// Makes one attempt; any error leads to another, unless it says otherwise.
  static func deliver(_ message: Webhooks.Effect, as id: String, by client: HTTPClient) async throws
  {
    let request = HTTPRequest(
      .post, "/", headers: ["Idempotency-Key": id], body: Array(message.body.utf8))
    let response = try await client.send(
      request, to: SocketAddress(parsing: message.receiver), within: .seconds(10))
    let reason = "\(response.status)"
    switch (response.status.code, response.headers["retry-after"].flatMap { UInt16($0) }) {
    case (200..<300, _): return
    case (410, _): throw EffectFailure.giveUp(reason)
    case (_, let seconds?): throw EffectFailure.retry(after: .seconds(seconds), reason)
    default: throw Rejection(description: reason)
    }
  }

  struct Rejection: Error, CustomStringConvertible { let description: String }

  static func respond(to request: HTTPRequest, _ server: Server) async -> HTTPResponse {
    do {
      switch (request.method, Int64(request.path.dropFirst()), request.queryValue("to")) {
      case (.post, nil, let receiver?) where (try? SocketAddress(parsing: receiver)) != nil:
        let message = Send(receiver: receiver, body: request.text)
        return try await .text(
          "\(server.write(message, key: request.headers["idempotency-key"]))\n")
      case (.delete, let id?, _):
        return try await server.write(Cancel(id: id))
          ? HTTPResponse() : .text("not pending\n", .conflict)
      case (.get, let id?, _):
        return try await server.read(Status(id: id)).map { .text("\($0)\n") }
          ?? HTTPResponse(.notFound)
      default: return .text("use POST /?to=HOST:PORT, GET /ID or DELETE /ID\n", .badRequest)
      }
    } catch {
      return .text("\(error)\n", HTTPStatus((error as? ClusterError)?.httpStatus ?? 500))
    }
  }
}
