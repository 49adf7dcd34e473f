import Raft
import RaftConcurrency
import RaftCoordination
import RaftSessions
import RaftStoreTesting

/// A server in this process that can be cut off from some clients, and whose clock waits for a busy
/// computer.
final class Server: Sendable {
  private let trial = Guarded(CoordinationFixture())
  let clock = PatientClock()

  /// Runs the body beside a new server.
  static func with(_ body: (Server) async throws -> Void) async throws {
    let server = Server()
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { await server.clock.run() }
      try await body(server)
      group.cancelAll()
    }
  }

  var coordination: Coordination { self.trial.withLock { $0.coordination } }

  func apply(_ command: Coordination.Command) throws -> Coordination.Response {
    try self.trial.withLock { trial in
      trial.now = 1_000_000_000 + UInt64(self.clock.now().nanoseconds)
      return try trial.apply(command)
    }
  }

  /// A client whose writes get no response while it is cut off, and a late one before.
  func client(
    isCutOff: Guarded<Bool> = Guarded(false), respondingAfter delay: Duration = .zero
  ) -> CoordinationClient {
    CoordinationClient(askingEvery: .milliseconds(5), clock: self.clock) {
      command, limit throws(SessionError) in
      guard !isCutOff.withLock({ $0 }) else {
        await self.clock.sleep(for: limit)
        throw .outcomeUnknown("cut off")
      }
      do {
        let response = try self.apply(command)
        await self.clock.sleep(for: delay)
        return response
      } catch {
        throw .outcomeUnknown("\(error)")
      }
    } read: { query in
      self.coordination.answer(query)
    }
  }

  /// Waits until the state meets a condition; returns whether it did.
  func wait(
    within limit: Duration = .seconds(30), until condition: (Coordination) -> Bool
  ) async -> Bool {
    let end = self.clock.now() + limit
    while !condition(self.coordination) {
      guard self.clock.now() < end else { return false }
      await self.clock.sleep(for: .milliseconds(5))
    }
    return true
  }
}
