import Raft
package import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftService

#if SQLite
import RaftSQLite
#endif

/// An application on `SQLMachine` in a process of its own, for benchmarks.
///
/// It takes those requests of raft-kv that they need, and turns each write into one statement.
package struct SQLServer: Sendable {
  /// The help of the subcommand `serve-sql`.
  package static let help = Help(
    summary: "Runs one server of an application on SQLite; the subcommand state starts these.",
    options: [
      .init("id", "N", "The node ID."), .init("data", "DIR", "The data directory."),
      .init("api-addr", "HOST:PORT", "The address of the HTTP API."),
      .init("raft-addr", "HOST:PORT", "The address for peers."),
      .init("advertise-raft-addr", "HOST:PORT", "The address that peers use, if it differs."),
      .init("peers", "ADDRS", "The addresses of all servers for peers."), .parent,
    ],
    examples: [
      "raft-bench serve-sql --id 1 --data d --api-addr [::1]:1 --raft-addr [::1]:2 --peers [::1]:2"
    ])

  private let options: TestServerOptions

  /// Reads the options of ``help``.
  package init(_ arguments: Arguments) throws(UsageError) {
    self.options = try TestServerOptions(arguments, defaultID: 1)
  }

  /// Runs the server until a signal arrives, and exits.
  package func run() -> Never {
    self.options.run(as: "raft-bench") { try await self.serve(logger: $0, until: $1) }
  }

  #if SQLite
  private func serve(logger: NodeLogger, until stop: Promise<ExitCode>) async throws {
    let server = try await RaftServer(
      SQLMachine(in: self.options.data, logger: logger), id: self.options.id,
      at: self.options.address,
      in: self.options.data, peers: self.options.peers
    ) { ($0.logger, $0.advertisedAddress) = (logger, self.options.advertised) }
    let port = try await self.options.openPort(on: server.executor) {
      do { return .json(#"{"Ok":\#(try await Self.perform($0, at: server))}"#) } catch {
        return .text("\(error)\n", .serviceUnavailable)
      }
    }
    try await server.run {
      Announcement(member: server.member, apiAddress: self.options.location.api).print()
      _ = await stop.value()
      await port.shutdown(within: .seconds(4))
    }
  }

  /// Returns the result as JSON.
  private static func perform(_ request: HTTPRequest, at server: RaftServer<SQLMachine>)
    async throws -> String
  {
    switch request.path {
    case "/init":
      try await server.migrate(["CREATE TABLE kv (key TEXT PRIMARY KEY, value TEXT)"])
    case "/write":
      // Clients look for the leader in this way.
      guard server.node.isLeader else { throw WriteError.notLeader(nil) }
      let row = try JSONDocument(request.body).root["Set"]
      try await server.execute(
        "REPLACE INTO kv VALUES (\(row["key"].string()), \(row["value"].string()))")
    case "/linearizable_read":
      let key = try JSONDocument(request.body).root.string()
      let lengths: [Int] = try await server.query("SELECT length(value) FROM kv WHERE key = \(key)")
      return "\(lengths)"
    case "/metrics":
      let metrics = server.node.metrics
      let (applied, snapshot) = (metrics.applied?.index ?? 0, metrics.snapshot?.index ?? 0)
      return #"{"last_applied":{"index":\#(applied)},"snapshot":{"index":\#(snapshot)}}"#
    case "/trigger/snapshot": server.node.triggers.buildSnapshot()
    default: throw Failure(.usage, "no such request")
    }
    return "null"
  }
  #else
  private func serve(logger: NodeLogger, until stop: Promise<ExitCode>) async throws {
    throw Failure(.unusable, "this needs a build with the trait SQLite")
  }
  #endif
}
