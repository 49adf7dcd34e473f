package import Raft
package import RaftCommandLine
package import RaftConcurrency
package import RaftHTTP

/// The options and the start that the servers of benchmarks and fault tests share.
package struct TestServerOptions: Sendable {
  /// `nil` for the position among the peers.
  package let id: NodeID?
  package let location: ServerLocation
  package let advertised: String?
  package let peers: [String]
  package let allowsPlainText: Bool
  private let parent: Int32?

  package var address: String { "\(self.location.raft)" }
  package var data: String { self.location.data }

  package init(_ arguments: Arguments, defaultID: NodeID? = nil) throws(UsageError) {
    self.id = try arguments.number("id", in: 0...UInt64.max).map { NodeID($0) } ?? defaultID
    self.location = try ServerLocation(arguments)
    self.advertised = arguments.value("advertise-raft-addr")
    self.peers = [try arguments.required("peers")]
    self.allowsPlainText = arguments.has("allow-plain-text")
    self.parent = try arguments.number("parent", in: 1...Int32.max)
  }

  /// Runs a server, which must end when a signal has set `stop`, and exits.
  package func run(
    as program: String,
    _ serve: @escaping @Sendable (NodeLogger, _ stop: Promise<ExitCode>) async throws -> Void
  ) -> Never {
    ProgramRun(program).perform(parent: self.parent, .stopsInOrder) { stop in
      await LogOptions().report(of: self.id ?? 0, in: self.data) { try await serve($0, stop) }
    }
  }

  /// Opens the API port on the thread of a server.
  ///
  /// The limit is that of each request. A write to each of thousands of new databases can take minutes.
  package func openPort(
    on executor: any TaskExecutor, within limit: Duration = .seconds(290),
    _ respond: @escaping @Sendable (HTTPRequest) async -> HTTPResponse
  ) async throws -> HTTPServer {
    guard let loop = executor as? EventLoop else {
      throw Failure(.unusable, "the server has no event loop")
    }
    var settings = HTTPServer.Configuration()
    settings.handlerExecutor = loop
    settings.handlerTimeout = limit
    return try await HTTPServer.bind(to: self.location.api, on: loop, settings) {
      await respond($0)
    }
  }
}
