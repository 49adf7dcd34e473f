import RaftCommandLine
import RaftConcurrency
import RaftFaultRun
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
  private let options: TestServerOptions
  private let effects: String
  private let store: ChaosOptions.Store

  init(_ arguments: Arguments) throws(UsageError) {
    self.options = try TestServerOptions(arguments, defaultID: 1)
    self.effects = try arguments.required("effects")
    self.store = try arguments.choice("store") ?? .file
  }

  /// Runs the server until a signal arrives, and exits.
  func run() -> Never {
    self.options.run(as: Invocation.program) { logger, stop in
      if self.store == .file { return try await self.serve(Journal(), logger, until: stop) }
      #if SQLite
      let machine = SQLiteJournal.machine(in: self.options.data, logger: logger)
      try await self.serve(machine, logger, until: stop)
      #else
      throw Failure(.unusable, "--store sqlite needs a build with the trait SQLite")
      #endif
    }
  }

  private func serve(
    _ machine: some JournalMachine, _ logger: NodeLogger, until stop: Promise<ExitCode>
  ) async throws {
    let server = try await RaftServer(
      machine, id: self.options.id, at: self.options.address, in: self.options.data,
      peers: self.options.peers
    ) {
      ($0.logger, $0.allowsClients, $0.eventBytesMax) = (
        logger, true, JournalHistory().eventBytesMax
      )
      $0.allowsPlainText = self.options.allowsPlainText
      $0.configuration.electionTimeoutMin = .milliseconds(500)
      $0.configuration.electionTimeoutMax = .milliseconds(900)
      ($0.configuration.snapshotAfter, $0.configuration.entriesKept) = (200, 50)
      ($0.configuration.entriesKeptForPeers, $0.configuration.invariantChecks) = (50, .always)
    }
    let port = try await self.options.openPort(on: server.executor) { request in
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
