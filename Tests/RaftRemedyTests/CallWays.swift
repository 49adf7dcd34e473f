import RaftConcurrency
import RaftTesting
import TestServers
import Testing

@testable import RaftService

/// Ways out of slow calls, and of the writes that fail beside them.
enum CallWays {
  private typealias Cluster = TestCluster<RaftServer<Worker>>

  /// The number whose command takes long.
  private static let slowNumber: Int = 1
  private static let delay: Duration = .seconds(4)

  static let slow: [WayOut] = [
    WayOut("the command is made shorter", following: "Make it shorter") { drill in
      try await Self.withWorker { cluster, command in
        try await Self.writeSlowly(command, in: cluster)
        #expect(try await drill.expectProblem(at: cluster[1], in: cluster) == "a command took 4 s")
        try await cluster[1].write(2)
        try await drill.expectRecovery(of: cluster, with: [1, 2])
      }
    },
    WayOut("the command may take so long", following: "raise ServerOptions.slowCallThreshold") {
      drill in
      let threshold = Guarded<Duration>(.seconds(1))
      try await Self.withWorker(threshold: threshold) { cluster, command in
        try await Self.writeSlowly(command, in: cluster)
        try await drill.expectProblem(at: cluster[1], in: cluster)
        // Otherwise the restart would replay the slow command.
        try await cluster.backUpLocally(at: 1)
        threshold.withLock { $0 = Self.delay * 2 }
        try await cluster.stopAndStart(1)
        try await Self.writeSlowly(command, in: cluster)
        #expect(try await drill.problem(at: cluster[1]) == nil)
        try await drill.expectRecovery(of: cluster, with: [1, 1])
      }
    },
  ]

  static let failingWrites: [WayOut] = [
    WayOut("a slow command holds them up", following: "Writes wait for a command, which took 4 s") {
      drill in
      try await Self.withWorker { cluster, command in
        try await Self.writeSlowly(command, in: cluster) {
          await expectError(.outcomeUnknown) { try await cluster[1].write(2, within: .seconds(1)) }
        }
        try await drill.expectProblem(at: cluster[1], in: cluster)
        try await cluster[1].write(3)
        try await drill.expectRecovery(of: cluster, with: [1, 2, 3])
      }
    }
  ]

  private static func withWorker(
    threshold: Guarded<Duration> = Guarded(.seconds(1)),
    _ body: @Sendable (Cluster, SlowCommand) async throws -> Void
  ) async throws {
    let command = SlowCommand()
    let worker = Worker(work: { number in
      if number == Self.slowNumber { await command.run(for: Self.delay) }
    })
    try await TestCluster.run(worker, servers: 1) { _, options in
      options.allowsOperators = true
      options.slowCallThreshold = threshold.withLock { $0 }
    } body: { cluster in
      try await body(cluster, command)
    }
  }

  /// Writes the slow command, and calls the body while that runs.
  private static func writeSlowly(
    _ command: SlowCommand, in cluster: Cluster, meanwhile body: () async throws -> Void = {}
  ) async throws {
    try await command.write(Self.slowNumber, in: cluster) {
      await cluster.clock.sleep(for: .milliseconds(500))
      try await body()
      await cluster.clock.sleep(for: Self.delay)
    }
  }
}
