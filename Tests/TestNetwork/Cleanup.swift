package import RaftSockets

/// Runs `body`, and then `cleanup` even if `body` throws.
package func withCleanup(_ body: () async throws -> Void, cleanup: () async -> Void) async throws {
  do {
    try await body()
  } catch {
    await cleanup()
    throw error
  }
  await cleanup()
}

/// Runs `body` with an event loop, and shuts the loop down after it.
package func withLoop(_ body: (EventLoop) async throws -> Void) async throws {
  let loop = try EventLoop.start(named: "test-loop")
  try await withCleanup({ try await body(loop) }, cleanup: { await loop.shutdown() })
}
