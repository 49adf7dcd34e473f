import RaftTesting
import Testing

/// Keeps the last change of a nickname: `nil` leaves it alone, and `.some(nil)` clears it.
private struct Profile: SynchronousStateMachine, Codable {
  struct Patch: Codable, Equatable {
    var nickname: String??
    var number: Int128?
  }

  var patches: [Patch] = []

  mutating func apply(_ patch: Patch, in context: ApplyContext) { self.patches.append(patch) }
}

@Suite("The first write of a server")
struct FirstWriteTests {
  @Test("It is stored as it was written, also before the server knows its cluster")
  func beforeTheBootstrap() async throws {
    let patch = Profile.Patch(nickname: .some(nil), number: .max)
    try await TestCluster.run(
      Profile(), servers: 1, alongside: { try await $0.write(patch) },
      body: { cluster in
        try await cluster.wait { try await cluster[1].read { $0.patches } == [patch] }
      })
  }
}
