import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftPlatform
import RaftService
import RaftServing

#if SQLite
import RaftSQLite
#endif

/// A server of a ``JournalMachine`` that allows clients, and appends its effects to a file.
///
/// Its HTTP port has only the probe and the metrics by which faults are aimed.
struct JournalServer: Sendable {
  /// A server keeps at least so many events, which take less than 256 bytes each.
  static let eventsKept = 80

  private let id: NodeID
  private let location: ServerLocation
  private let peers: String
  private let effects: String
  private let store: ChaosOptions.Store
  private let parent: Int32?

  init(_ arguments: Arguments) throws(UsageError) {
    self.id = NodeID(try arguments.number("id", in: 0...UInt64.max) ?? 1)
    self.location = ServerLocation(
      api: try arguments.address(arguments.required("api-addr"), of: "--api-addr"),
      raft: try arguments.address(arguments.required("raft-addr"), of: "--raft-addr"),
      data: try arguments.required("data"))
    self.peers = try arguments.required("peers")
    self.effects = try arguments.required("effects")
    self.store = try arguments.choice("store") ?? .file
    self.parent = try arguments.number("parent", in: 1...Int32.max)
  }

  /// Runs the server until a signal arrives, and exits.
  func run() -> Never {
    ProgramRun(Invocation.program).perform(parent: self.parent, .stopsInOrder) { stop in
      await LogOptions().report(of: self.id, in: self.location.data) { logger in
        if self.store == .file { return try await self.serve(Journal(), logger, until: stop) }
        #if SQLite
        let machine = SQLiteJournal.Machine(in: self.location.data, logger: logger)
        try await self.serve(machine, logger, until: stop)
        #else
        throw Failure(.unusable, "--store sqlite needs a build with the trait SQLite")
        #endif
      }
    }
  }

  private func serve(
    _ machine: some JournalMachine, _ logger: NodeLogger, until stop: Promise<ExitCode>
  ) async throws {
    let server = try await RaftServer(
      machine, id: self.id, at: "\(self.location.raft)", in: self.location.data, peers: [self.peers]
    ) {
      ($0.logger, $0.allowsClients, $0.eventBytesMax) = (logger, true, Self.eventsKept * 256)
      $0.configuration.electionTimeoutMin = .milliseconds(500)
      $0.configuration.electionTimeoutMax = .milliseconds(900)
      ($0.configuration.snapshotAfter, $0.configuration.entriesKept) = (200, 50)
      ($0.configuration.entriesKeptForPeers, $0.configuration.invariantChecks) = (50, .always)
    }
    guard let loop = server.executor as? EventLoop else { return }
    let port = try await HTTPServer.bind(to: self.location.api, on: loop, .init()) { request in
      guard request.path == "/metrics" else {
        return .text("", await server.readiness.passes ? .ok : .serviceUnavailable)
      }
      let report = MetricsReport(server.node.metrics, at: SystemClock().timestamp())
      return .json(String(decoding: Envelope<_, JSON>.success(report).jsonBytes(), as: UTF8.self))
    }
    try await server.run {
      Output.write("ready\n")
      _ = await stop.race { try? await server.performEffects { try await self.deliver($0, $1) } }
      await port.shutdown(within: .seconds(2))
    }
  }

  /// Takes a while and sometimes fails, so that faults meet effects that are under way or pending.
  private func deliver(_ entry: JournalEntry, _ id: String) async throws {
    try await ContinuousClock().sleep(for: .milliseconds(.random(in: 0...30)))
    guard Int.random(in: 0..<50) > 0, let file = fopen(self.effects, "a") else {
      throw Failure(.failed, "the receiver is not available")
    }
    fputs("\(id) \(entry)\n", file)
    guard fclose(file) == 0 else { throw Failure(.failed, systemMessage(errno)) }
  }
}
