import RaftConcurrency
import RaftService
import TestPace
import TestServers
import Testing

@Suite("The limit of a read", .realTime, .timeLimit(.minutes(5)))
struct ReadLimitTests {
  private struct Stuck: StateMachine, Codable {
    static let (hasBegun, gate) = (Promise<Void>(), Promise<Void>())

    func apply(_ command: Int, in context: ApplyContext) async {
      Self.hasBegun.fulfill(())
      _ = await Self.gate.value(within: LoopbackSite.limit)
    }
  }

  @Test("It holds at a leader that cannot apply")
  func stuckLeader() async throws {
    try await LoopbackSite.with { site in
      let server = try await site.cluster(Stuck(), in: "stuck", of: 1)[0]
      async let write: Void = server.write(1, within: LoopbackSite.limit)
      await Stuck.hasBegun.wait()
      await expectError(.unavailable) { try await server.read(within: .milliseconds(100)) { _ in } }
      Stuck.gate.fulfill(())
      try await write
    }
  }
}
