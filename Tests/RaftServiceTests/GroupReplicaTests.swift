import RaftCluster
import RaftConcurrency
import TestPace
import Testing

@testable import RaftService

@Suite("The replica of a group can be run like a server", .realTime, .timeLimit(.minutes(5)))
struct GroupReplicaTests {
  private struct WorkError: Error {}

  private static let limit = Duration.generous

  /// Runs a single host with the group "g".
  private static func withGroup(
    _ body: @escaping @Sendable (RaftHost<Entries>, RaftServer<Entries>) async throws -> Void
  ) async throws {
    try await withSingleHost { host in
      try await host.createGroup("g", within: Self.limit)
      try await body(host, host.group("g", within: Self.limit))
    }
  }

  @Test("Run waits until the replica stops, also if its work has ended")
  func waitsUntilStopped() async throws {
    try await Self.withGroup { host, group in
      let hasWorked = Promise<Void>()
      async let plain: Void = group.run()
      let running = Task {
        try await group.run { hasWorked.fulfill(()) }
        return group.node.metrics.failure
      }
      await hasWorked.wait()
      #expect(try await group.write(1, within: Self.limit) == 1)
      try await host.removeGroup("g", within: Self.limit)
      #expect(try await running.value == .shutdown)
      try await plain
      try await group.run()
    }
  }

  @Test("A cancellation or an error of the work ends the wait, but not the replica")
  func leavesReplicaRunning() async throws {
    try await Self.withGroup { _, group in
      let running = Task { try await group.run() }
      running.cancel()
      try await running.value
      await #expect(throws: WorkError.self) { try await group.run { throw WorkError() } }
      #expect(try await group.write(2, within: Self.limit) == 1)
    }
  }

  @Test("The shutdown of the host cancels the work of a replica")
  func endsWithHost() async throws {
    let running = Promise<Task<Void, any Error>>()
    try await Self.withGroup { _, group in
      let hasStarted = Promise<Void>()
      running.fulfill(
        Task {
          try await group.run {
            hasStarted.fulfill(())
            _ = await Promise<Void>().value()
          }
        })
      await hasStarted.wait()
    }
    try await running.wait().value
  }
}
