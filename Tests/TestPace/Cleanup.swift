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
