import RaftHTTP
import RaftSQLite

#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
@preconcurrency import Musl
#else
@preconcurrency import Glibc
#endif

/// Keeps the notes of each tenant for 30 days, in a database of its own.
///
/// The argument is the address of the API, and the other settings come from the environment. For a trial on one
/// machine, it is the number of the server instead, 1 to 4.
@main
enum Main {
  static func main() async {
    let argument = CommandLine.arguments.dropFirst().first ?? "1"
    do {
      guard let number = Int(argument) else {
        return try await Self.run(ServerEnvironment(), api: SocketAddress(parsing: argument))
      }
      let trial = try ServerEnvironment(variables: [
        "RAFT_ADDRESS": "127.0.0.1:710\(number)", "RAFT_DIRECTORY": "data-\(number)",
        "RAFT_PEERS": (1...4).map { "127.0.0.1:710\($0)" }.joined(separator: ","),
        "RAFT_ALLOW_OPERATORS": "true",
      ])
      try await Self.run(trial, api: SocketAddress(parsing: "127.0.0.1:810\(number)"))
    } catch {
      NodeLogger.standardError().log(.error, "server failed", ["reason": error])
      exit(1)
    }
  }

  static func run(_ settings: ServerEnvironment, api: SocketAddress) async throws {
    var http = HTTPServer.Configuration(handlerTimeout: nil)
    try http.requireToken(at: api)
    let host = try await RaftHost(
      id: settings.id, at: settings.address, in: settings.directory, peers: settings.peers
    ) {
      Notes.Machine(in: $0.directory)
    } configure: { options in
      settings.configure(&options)
      // Other hosts redirect to this address, so it must not be a wildcard.
      let own = try SocketAddress(parsing: options.server.advertisedAddress ?? settings.address)
      let isWildcard = ["0.0.0.0", "::"].contains(api.host)
      options.server.metadata["api"] = "\(isWildcard ? own.withPort(api.port) : api)"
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
    if let probes = settings.probeAddress { try await host.serveProbesAndMetrics(at: probes) }
    try await host.runUntilTerminated { [http] in
      try await HTTPServer.bind(to: api, on: EventLoop.start(named: "http"), http) {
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
      case .post:
        guard let text = String(validating: request.body, as: UTF8.self) else {
          return .text("a note must be UTF-8\n", .badRequest)
        }
        try await host.group(name).write(AddNote(text: text))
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
