package import RaftSockets
import TestPace

/// Runs `body` with an event loop, and shuts the loop down after it.
package func withLoop(_ body: (EventLoop) async throws -> Void) async throws {
  let loop = try EventLoop.start(named: "test-loop")
  try await withCleanup({ try await body(loop) }, cleanup: { await loop.shutdown() })
}
