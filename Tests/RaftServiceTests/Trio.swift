#if ServiceLifecycle && SwiftLog
import InMemoryLogging
import Logging
import RaftCommandLine
import RaftService
import TestPace

/// Three servers of one cluster, each with a log of its own.
struct Trio: Sendable {
  static let limit = Duration.generous

  let servers: [RaftServer<RecordingMachine>]
  let logs: [InMemoryLogHandler]
  let loggers: [Logger]

  /// Opens three servers, which do not run yet, for the body.
  static func with(_ body: (Trio) async throws -> Void) async throws {
    let directory = try TemporaryDirectory(prefix: "raft-service-tests-")
    defer { directory.remove() }
    try await body(Trio(in: directory.path))
  }

  private init(in directory: String) async throws {
    self.logs = (1...3).map { _ in InMemoryLogHandler() }
    self.loggers = self.logs.enumerated().map { index, log in
      var logger = Logger(label: "server-\(index + 1)") { _ in log }
      logger.logLevel = .debug
      return logger
    }
    var configuration = Configuration()
    // A write without a quorum delays the end of the work that waits for it.
    configuration.abandonWritesAfter = .milliseconds(600)
    // A busy machine must not move the leadership, which the tests expect on the first server.
    (configuration.electionTimeoutMin, configuration.electionTimeoutMax) = (
      .seconds(5), .seconds(6)
    )
    configuration.appendTimeout = .seconds(5)
    let opener: any LoggingServerOpener = DeprecatedLoggingInitializer()
    var servers: [RaftServer<RecordingMachine>] = []
    for (index, logger) in self.loggers.enumerated() {
      servers.append(
        try await opener.open(
          NodeID(UInt64(index + 1)), in: "\(directory)/\(index)", configuration, logger))
    }
    self.servers = servers
  }

  /// Runs some of the servers beside the body, and then stops them.
  func run(
    _ servers: ArraySlice<RaftServer<RecordingMachine>>, beside body: () async throws -> Void
  )
    async throws
  {
    try await withThrowingTaskGroup(of: Void.self) { group in
      for server in servers { group.addTask { try await server.run() } }
      try await body()
      group.cancelAll()
      try await group.waitForAll()
    }
  }

  /// Founds the cluster of all three, which run, on the first one.
  func found() async throws {
    let leader = self.servers[0].node
    for server in self.servers { _ = try await server.node.withState { $0.id } }
    try await leader.bootstrap(with: self.servers.map(\.member))
    try await leader.wait(for: .servingLeader, within: Self.limit)
    // The others can go on alone only when the membership has the incarnations of both.
    _ = await leader.metricsUpdates.first {
      $0.committedMembership.membership?.members.allSatisfy { $0.incarnation != nil } == true
    }
    for server in self.servers {
      try await server.node.wait(for: .leader(leader.id), within: Self.limit)
    }
  }
}

/// Waits until the task is cancelled.
func untilCancelled() async {
  for await _ in AsyncStream<Never>.makeStream().stream {}
}

/// A call through a protocol gives no deprecation warning, which would be an error in a strict build.
private protocol LoggingServerOpener: Sendable {
  func open(_ id: NodeID, in directory: String, _ configuration: Configuration, _ logger: Logger)
    async throws -> RaftServer<RecordingMachine>
}

private struct DeprecatedLoggingInitializer: LoggingServerOpener {
  @available(*, deprecated)
  func open(_ id: NodeID, in directory: String, _ configuration: Configuration, _ logger: Logger)
    async throws -> RaftServer<RecordingMachine>
  {
    try await RaftServer(
      id: id, machine: RecordingMachine(), at: "127.0.0.1:0", in: directory,
      configuration: configuration, logger: logger)
  }
}
#endif
