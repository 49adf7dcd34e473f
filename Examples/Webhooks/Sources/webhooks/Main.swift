import Foundation
import RaftHTTP
import RaftSQLite

/// Takes messages over HTTP at the address in its argument, and delivers them.
@main
enum Main {
  typealias Server = RaftServer<Webhooks.Machine>

  static func main() async {
    let argument: String = CommandLine.arguments.dropFirst().first ?? "127.0.0.1:8200"
    do {
      let address = try SocketAddress(parsing: argument)
      var http = HTTPServer.Configuration(handlerTimeout: nil)
      http.browserGuard = HTTPServer.BrowserGuard(names: Self.list(in: "BROWSER_NAMES"))
      try http.requireToken(at: address)
      let allowed = try AllowedReceivers(Self.list(in: AllowedReceivers.variable))
      let settings = try ServerEnvironment()
      let server = try await Server(
        Webhooks.Machine(in: settings.directory), id: settings.id, at: settings.address,
        in: settings.directory, peers: settings.peers, configure: settings.configure)
      if let probes = settings.probeAddress { try await server.serveProbesAndMetrics(at: probes) }
      try await server.runUntilTerminated { [http] in
        try await Self.serve(server, at: address, with: http, allowing: allowed)
      }
    } catch {
      NodeLogger.standardError().log(.error, "server failed", ["reason": error])
      exit(1)
    }
  }

  static func serve(
    _ server: Server, at address: SocketAddress, with http: HTTPServer.Configuration,
    allowing allowed: AllowedReceivers
  ) async throws {
    // The server must also run while it cannot write, for example on a full disk.
    async let _: Void = {
      while (try? await server.write(Start())) == nil { try await Task.sleep(for: .seconds(5)) }
    }()
    let courier = Courier(allowed: allowed)
    // Each running attempt blocks one of the threads that the library keeps for handlers.
    async let deliveries: Void = server.performEffects(concurrency: 64) { message, id in
      try courier.deliver(message, as: id)
    }
    let api = API(server: server, allowed: allowed)
    let loop = try EventLoop.start(named: "http")
    try await HTTPServer.bind(to: address, on: loop, http) {
      await api.respond(to: $0)
    }.serveUntilCancelled()
    try await deliveries
  }

  /// The entries of an environment variable, between commas or white space; none if it is not set.
  static func list(in variable: String) -> [String] {
    let text: String = ProcessInfo.processInfo.environment[variable] ?? ""
    return text.split { $0 == "," || $0.isWhitespace }.map(String.init)
  }
}
