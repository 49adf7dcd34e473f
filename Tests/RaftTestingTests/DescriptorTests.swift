import RaftPlatform
import RaftTesting
import TestPace
import Testing

@Suite("Tests in a shell with few descriptors", .realTime, .timeLimit(.minutes(5)))
struct DescriptorTests {
  private struct Empty: SynchronousStateMachine, Codable {
    func apply(_ command: Int, in context: ApplyContext) {}
  }

  @Test("A cluster raises the soft limit, which is 256 on macOS", .exitsProcess)
  func limit() async {
    await #expect(processExitsWith: .success) {
      let highest = raft_descriptor_limit()
      ProcessLimit.descriptors.set(to: 256)
      try await TestCluster.run(Empty(), servers: 1) { _ in
        #expect(raft_descriptor_limit() == highest)
      }
    }
  }
}
