import RaftConcurrency
import RaftService
import TestPace
import TestServers
import Testing

@Suite("Handlers that block their threads", .realTime, .timeLimit(.minutes(5)))
struct BlockingHandlerTests {
  @Test("They all run at once, and the server goes on")
  func blocking() async throws {
    try await LoopbackSite.with { site in
      let server = try await site.cluster(Shop<UnsteadyBuild>(), in: "shop", of: 1)[0]
      let (receiver, isOpen) = (Receiver(), Guarded(false))
      defer { isOpen.withLock { $0 = true } }
      let deadline = ContinuousClock.now + LoopbackSite.limit
      async let _: Void = receiver.work { _, _ in
        while !isOpen.withLock({ $0 }), .now < deadline {
          _ = Monitor(()).wait(atMost: 10_000_000) { _ in Bool?.none }
        }
      }(server)
      try await server.write(Shop<UnsteadyBuild>.Order(name: "a"), within: LoopbackSite.limit)
      try await LoopbackSite.until { receiver.effects.count >= 16 }
      try await server.write(Shop<UnsteadyBuild>.Count(), within: LoopbackSite.limit)
      #expect(receiver.effects.count < 40)
      isOpen.withLock { $0 = true }
    }
  }
}
