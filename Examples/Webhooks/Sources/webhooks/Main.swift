import RaftHTTP
import RaftSQLite

#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
@preconcurrency import Musl
#else
@preconcurrency import Glibc
#endif

/// Takes messages over HTTP at the address in its argument, and delivers them.
@main
enum Main {
  typealias Server = RaftServer<Webhooks.Machine>

  static func main() async {
    let address = CommandLine.arguments.dropFirst().first ?? "127.0.0.1:8200"
    do {
      let settings = try ServerEnvironment()
      let server = try await Server(
        Webhooks.Machine(in: settings.directory), id: settings.id, at: settings.address,
        in: settings.directory, peers: settings.peers, configure: settings.configure)
      if let probes = settings.probeAddress { try await server.serveProbesAndMetrics(at: probes) }
      try await server.runUntilTerminated { try await Self.serve(server, at: address) }
    } catch {
      NodeLogger.standardError().log(.error, "server failed", ["reason": error])
      exit(1)
    }
  }

  static func serve(_ server: Server, at address: String) async throws {
    // The server must also run while it cannot write, for example on a full disk.
    async let _: Void = {
      while (try? await server.write(Start())) == nil { try await Task.sleep(for: .seconds(5)) }
    }()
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
    case (_, let seconds?): throw EffectFailure.retry(afterAtLeast: .seconds(seconds), reason)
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
