import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("Effects that are kept when they are given up")
struct KeptEffectTests {
  private typealias Charge = Checkout.Charge

  @Test("The success of an effect gives the same IDs, however often it was given up before")
  func idsAfterRetries() throws {
    var options = EffectOptions()
    options.completion = []
    options.keepsGivenUp = true
    var state = ApplicationState()
    _ = try state.apply(.first)
    state.apply(Cause(index: 1, time: .epoch, actions: [.request([], options)]))
    let stamp: Stamp = try #require(state.effects.first?.key)
    func origin(after report: EffectReport, in state: inout ApplicationState) throws -> UInt64? {
      _ = state.apply(report, at: .epoch)
      return state.removeTimer(try #require(state.timers.first?.key))?.origin
    }
    var restored: ApplicationState = state
    let success = EffectReport(stamp, value: nil)
    let failure = EffectReport(
      stamp, failure: "no", verdict: .init(attempt: 1, pause: 0, givesUp: true))
    let givenUp: UInt64? = try origin(after: failure, in: &state)
    #expect(state.retry(stamp, at: .epoch) == true)
    let succeeded: UInt64? = try origin(after: success, in: &state)
    #expect(try succeeded == origin(after: success, in: &restored) && succeeded != givenUp)
  }

  @Test("An effect that is kept completes at each end, with new IDs, and not at its removal")
  func kept() async throws {
    try await Checkout.run {
      $1.configuration.snapshotAfter = 3
    } _: { cluster, provider in
      try await cluster.charge(
        Charge(name: "a", failureCount: 2, attempts: 1, isKept: true, chain: ["mail"]),
        Charge(name: "b", failureCount: 9, attempts: 1, isKept: true))
      try await cluster.advance(by: .seconds(5))
      let pending: [PendingEffect<Charge>] = try await cluster[1].pendingEffects()
      #expect(pending.map(\.name) == ["a", "b"] && pending.allSatisfy(\.hasEnded))
      #expect(try await cluster[2].removeEffect(pending[1].id))
      for _ in 0..<2 {
        for id in cluster.ids { try await cluster.crash(id) }
        for id in cluster.ids { try await cluster.restart(id) }
        #expect(try await cluster.leader.retryEffect(pending[0].id))
        try await cluster.advance(by: .seconds(5))
      }
      #expect(
        try await cluster.ends(after: 100).filter { !$0.hasPrefix("mail") } == [
          "a givenUp 1 kept", "a givenUp 2 kept", "a succeeded 3", "b givenUp 1 kept",
        ])
      #expect(provider.charged.count { $0 == "mail" } == 3 && Set(provider.ids).count == 5)
      #expect(try await cluster[1].pendingEffects().isEmpty)
    }
  }

  @Test(
    "One queue takes at most half of the room for effects that are kept, and loses none that it has"
  )
  func keptShare() {
    var state = ApplicationState()
    var options = EffectOptions()
    options.capacity = 0
    options.completion = []
    options.keepsGivenUp = true
    let bytes = [UInt8](repeating: 0, count: 19 << 10)
    for queue in Array(repeating: "dead", count: 3000) + ["other"] {
      options.queue = queue
      state.apply(Cause(index: 1, time: .epoch, actions: [.request(bytes, options)]))
    }
    let flags: [Bool] = state.timers.map { $0.value.outcome?.isKept == true }
    for due in Array(state.timers.keys) { state.removeTimer(due) }
    #expect(flags == (0...3000).map { $0 < 2500 || $0 == 3000 })
    #expect(state.effects.count == 2501 && state.effects.allSatisfy { $0.value.phase == .givenUp })
  }

  @Test(
    "An effect beyond its queue's share becomes a dead letter, however much memory others take",
    arguments: [false, true])
  func excess(isKept: Bool) throws {
    var state = ApplicationState()
    state.pending.backlogMax = 2
    var options = EffectOptions()
    options.queue = "q"
    options.capacity = 0
    let large = [UInt8](repeating: 0, count: 65 << 20)
    state.apply(Cause(index: 1, time: .epoch, actions: [.request(large, options)]))
    options.capacity = 10
    options.keepsGivenUp = isKept
    state.apply(
      Cause(index: 2, time: .epoch, actions: [.request([], options), .request([], options)]))
    let reports: [EffectReport] = state.effects.keys.compactMap(state.dismissal(of:))
    #expect(reports.map(\.failure) == [EffectReport.fullQueue])
  }
}
