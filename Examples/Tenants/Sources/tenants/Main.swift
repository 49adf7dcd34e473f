import RaftHTTP
import RaftSQLite

/// Keeps the notes of each tenant for 30 days, in a database of its own.
///
/// The argument is the number of the server, 1 to 4.
@main
enum Main {
  static func main() async throws {
    let number = CommandLine.arguments.dropFirst().first ?? "1"
    let (api, peers) = ("127.0.0.1:810\(number)", (1...4).map { "127.0.0.1:710\($0)" })
    let host = try await RaftHost(at: "127.0.0.1:710\(number)", in: "data-\(number)", peers: peers)
    {
      Notes.Machine(in: $0.directory)
    } configure: {
      $0.server.metadata["api"] = api
      $0.server.allowsOperators = true
    }
    host.runOnEachReplica { name, tenant in
      try await tenant.runOnOneServer("expiry", lease: .seconds(120)) { lock in
        while true {
          let count = try await lock.write(ExpireNotes())
          print("\(name): \(count) notes have expired")
          try await Task.sleep(for: .seconds(3600))
        }
      }
    }
    try await host.runUntilTerminated {
      var settings = HTTPServer.Configuration(handlerTimeout: nil)
      settings.browserGuard = HTTPServer.BrowserGuard()
      let (address, loop) = try (SocketAddress(parsing: api), EventLoop.start(named: "http"))
      try await HTTPServer.bind(to: address, on: loop, settings) {
        await Self.respond(to: $0, host)
      }.serveUntilCancelled()
    }
  }

  static func respond(to request: HTTPRequest, _ host: RaftHost<Notes.Machine>) async
    -> HTTPResponse
  {
    do {
      guard let name = request.queryValue("tenant") else {
        return try await .text(host.groupNames().map { "\($0)\n" }.joined())
      }
      switch request.method {
      case .put: try await host.createGroup(name)
      case .delete: try await host.removeGroup(name)
      case .post: try await host.group(name).write(AddNote(text: request.text))
      default:
        let notes: [String] = try await host.group(name).query("SELECT text FROM notes ORDER BY id")
        return .text(notes.map { "\($0)\n" }.joined())
      }
      return HTTPResponse()
    } catch let error as ClusterError {
      guard let api = error.servers.first?.metadata["api"] else {
        return .text("\(error)\n", HTTPStatus(error.httpStatus))
      }
      return HTTPResponse(HTTPStatus(307), headers: ["Location": "http://\(api)\(request.target)"])
    } catch {
      return .text("\(error)\n", HTTPStatus(500))
    }
  }
}
