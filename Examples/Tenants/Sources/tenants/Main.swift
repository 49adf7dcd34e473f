import RaftHTTP
import RaftSQLite

/// Keeps the notes of each tenant for 30 days, in a database of its own.
///
/// The argument is the number of the server, 1 to 4.
@main
enum Main {
  static let migrations = [
    "CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL, written INTEGER NOT NULL)",
    "CREATE INDEX notes_by_time ON notes (written)",
  ]

  static func main() async throws {
    let number = CommandLine.arguments.dropFirst().first ?? "1"
    let (api, peers) = ("127.0.0.1:810\(number)", (1...4).map { "127.0.0.1:710\($0)" })
    let host = try await RaftHost(at: "127.0.0.1:710\(number)", in: "data-\(number)", peers: peers)
    {
      SQLMachine(in: $0.directory)
    } configure: {
      $0.server.metadata["api"] = api
      $0.server.allowsOperators = true
    }
    host.prepareEachReplica { _, tenant in try await tenant.migrate(Self.migrations) }
    host.runOnEachReplica { name, tenant in
      try await tenant.runOnOneServer("expiry", lease: .seconds(120)) { lock in
        let expiry: SQL = "DELETE FROM notes WHERE written < unixepoch() - 30 * 86400"
        while true {
          let count = try await lock.write(SQLCommand([expiry])).get()[0].changes
          print("\(name): \(count) notes have expired")
          try await Task.sleep(for: .seconds(3600))
        }
      }
    }
    try await host.runUntilTerminated {
      try await HTTPServer.bind(to: api) { await Self.respond(to: $0, host) }.serveUntilCancelled()
    }
  }

  static func respond(to request: HTTPRequest, _ host: RaftHost<SQLMachine>) async -> HTTPResponse {
    do {
      guard let name = request.queryValue("tenant") else {
        return try await .text(host.groupNames().map { "\($0)\n" }.joined())
      }
      switch request.method {
      case .put: try await host.createGroup(name)
      case .delete: try await host.removeGroup(name)
      case .post:
        try await host.group(name).execute(
          "INSERT INTO notes (text, written) VALUES (\(request.text), unixepoch())")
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
