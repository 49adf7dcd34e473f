import RaftCommandLine
import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("What a completion learns of its effect")
struct EffectOutcomeTests {
  private typealias Charge = Checkout.Charge

  @Test("A cancellation that keeps the completion lets it tell four ends apart")
  func fourEnds() async throws {
    try await Checkout.run { cluster, provider in
      try await cluster.charge(
        Charge(name: "running", seconds: 5, receiptLength: 2, queue: "q", concurrency: 1),
        Charge(name: "waiting", queue: "q", concurrency: 1),
        Charge(name: "failing", seconds: 5, failureCount: 9),
        Charge(name: "pausing", failureCount: 9),
        Charge(name: "declined", failureCount: 9, attempts: 1))
      try await cluster.advance(by: .seconds(1))
      for name in ["running", "waiting", "failing", "pausing", "declined", "none"] {
        try await cluster.cancel(name)
      }
      #expect(
        try await cluster.ends(after: 100) == [
          "declined givenUp 1", "failing cancelledWithUnknownResult 1",
          "pausing cancelledWithUnknownResult 1", "running succeeded 1 rr",
          "waiting cancelledBeforeAttempt 0",
        ])
      #expect(provider.calls.sorted() == ["declined", "failing", "pausing", "running"])
      #expect(try await cluster[1].pendingEffects().isEmpty)
    }
  }

  @Test("Without any handler, a cancelled effect completes too")
  func noHandler() async throws {
    try await TestCluster.run(Checkout()) { cluster in
      try await cluster.charge(Charge(name: "a"))
      try await cluster.crash(.leader)
      try await cluster.cancel("a")
      #expect(try await cluster.ends(after: 1) == ["a cancelledBeforeAttempt 0"])
    }
  }

  @Test(
    "Neither a new effect of its name nor a plain cancellation takes the completion that was kept")
  func freeName() async throws {
    try await Checkout.run { cluster, _ in
      try await cluster.charge(Charge(name: "a", seconds: 5))
      try await cluster.advance(by: .seconds(1))
      _ = try await cluster[1].write(contentsOf: [
        Checkout.Act.cancel("a"), .cancel("a", keepsCompletion: false),
        .charge([Charge(name: "a")]), .cancel("a"), .charge([Charge(name: "a", receiptLength: 1)]),
      ])
      #expect(
        try await cluster.ends(after: 10) == [
          "a cancelledBeforeAttempt 0", "a succeeded 1", "a succeeded 1 r",
        ])
    }
  }

  @Test("A cancelled attempt that a crash interrupts is not repeated, and its result is unknown")
  func crash() async throws {
    try await Checkout.run {
      $1.configuration.snapshotAfter = 2
    } _: { cluster, provider in
      try await cluster.charge(Charge(name: "a", seconds: 50))
      try await cluster.advance(by: .seconds(1))
      for _ in 0..<4 { try await cluster.cancel("a") }
      #expect(try await cluster[1].pendingEffects().map(\.hasEnded) == [false])
      try await cluster.restart(cluster.crash(.follower))
      try await cluster.restart(cluster.crash(.leader))
      #expect(try await cluster.ends(after: 100) == ["a cancelledWithUnknownResult 1"])
      #expect(provider.calls == ["a"])
    }
  }

  @Test("An attempt that a handover has taken back may still have reached the receiver")
  func handover() throws {
    var state = ApplicationState()
    _ = try state.apply(.first)
    var options = EffectOptions()
    options.name = "a"
    options.completion = []
    state.apply(Cause(index: 1, time: .epoch, actions: [.request([], options)]))
    let stamp: Stamp = try #require(state.effects.first?.key)
    func isKnownUnattempted(in state: ApplicationState) throws -> Bool {
      var state: ApplicationState = state
      state.cancelKeepingCompletion(named: "a", at: .epoch)
      return state.knowsUnattempted(try #require(state.timers.first?.key))
    }
    #expect(try isKnownUnattempted(in: state))
    state.pending.begin(stamp)
    _ = state.apply(EffectReport(stamp, failure: EffectReport.handover), at: .epoch)
    #expect(try state.effects[stamp]?.failures == 0 && !isKnownUnattempted(in: state))
  }

  @Test(
    "After a restore, a chain of completions keeps its IDs, and no effect counts as unattempted")
  func restore() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-chain-")
    defer { directory.remove() }
    let path: String = directory.path + "/backup"
    try await TestCluster.run(Checkout()) { cluster in
      try await cluster.charge(Charge(name: "a", chain: ["b", "b", "c"]))
      try await cluster.advance(by: .seconds(1))
      try await cluster[1].backUp(to: path)
    }
    let provider = Checkout.Provider()
    for delay in [100, 200] {
      try await TestCluster.run(Checkout(), servers: 1) {
        $1.restore = path
        $1.resumesAfterRestore = true
      } body: { cluster in
        try await cluster.advance(by: .seconds(delay))
        let server: RaftServer<Checkout> = try cluster[1]
        _ = cluster.task { try await provider.serve(server) }
        #expect(try await cluster.ends(after: 5).count == 4)
      }
    }
    #expect(Set(provider.ids).count == 4 && provider.ids.prefix(4) == provider.ids.suffix(4))
    try await TestCluster.run(Checkout(), servers: 1) {
      $1.restore = path
      $1.resumesAfterRestore = true
    } body: { cluster in
      try await cluster.advance(by: .seconds(100))
      try await cluster.cancel("a")
      #expect(try await cluster.ends(after: 1) == ["a cancelledWithUnknownResult 0"])
      // The completion has asked for it, perhaps for the second time.
      try await cluster.charge(Charge(name: "new"))
      for name in ["b", "new"] { try await cluster.cancel(name) }
      #expect(
        try await cluster.ends(after: 1).dropFirst() == [
          "b cancelledWithUnknownResult 0", "new cancelledBeforeAttempt 0",
        ])
    }
  }

  @Test(
    "After a restore, the effect of an overdue timer may have been performed in the lost history")
  func restoredTimer() async throws {
    var options = EffectOptions()
    options.name = "a"
    options.completion = []
    let restore: Timestamp = .epoch + .seconds(100)
    func isKnownUnattempted(due: Timestamp, since: Timestamp?) throws -> Bool {
      var state = ApplicationState()
      _ = try state.apply(.first)
      state.witnessedSince = since
      let actions: [Action] = [.request([], options), .cancelKeepingCompletion(name: "a")]
      state.apply(
        Cause(index: 1, time: restore, timer: Stamp(time: due, number: 1), actions: actions))
      return state.knowsUnattempted(try #require(state.timers.first?.key))
    }
    #expect(try !isKnownUnattempted(due: .epoch, since: nil))
    #expect(try !isKnownUnattempted(due: .epoch, since: restore))
    #expect(try isKnownUnattempted(due: restore, since: restore))
  }

  @Test("Many long values arrive, and an effect whose value is too long succeeds without it")
  func values() async throws {
    try await Checkout.run {
      $1.configuration.writeBytesMax = 64 << 10
    } _: { cluster, _ in
      cluster.allowMistakes()
      let charges: [Charge] = (0..<32).map { Charge(name: "a\($0)", receiptLength: 16_000) }
      try await cluster[1].write(
        Checkout.Act.charge(charges + [Charge(name: "z", receiptLength: 17_000)]))
      let ends: [String] = try await cluster.ends(after: 5)
      #expect(ends.count { $0.count > 16_000 } == 32 && ends.last == "z succeeded 1")
      #expect(cluster.logRecords.contains { $0.message == "value of an effect dropped" })
    }
  }

  @Test(
    "The effect of a timer is performed whatever its name and queue",
    arguments: ["", "\0", "a/b", String(repeating: "ü", count: 3000)])
  func names(name: String) async throws {
    try await Checkout.run(servers: 1) { cluster, _ in
      try await cluster[1].write(Checkout.Act.later(Charge(name: name, queue: name)))
      #expect(try await cluster.ends(after: 5) == ["\(name) succeeded 1"])
    }
  }

  @Test("The log names the queue of a failure, and announces no retry after the last attempt")
  func logLines() async throws {
    try await Checkout.run(servers: 1) { cluster, _ in
      try await cluster.charge(
        Charge(name: "a", failureCount: 1, queue: "once", attempts: 1, isKept: true),
        Charge(name: "b", failureCount: 1, queue: "twice", attempts: 2),
        Charge(name: "c", failureCount: 1, queue: "always"))
      #expect(
        try await cluster.ends(after: 50) == ["a givenUp 1 kept", "b succeeded 2", "c succeeded 2"])
      func queues(of message: String) -> [String] {
        cluster.logRecords.filter { $0.message == message }.map { $0.fields["queue"] ?? "" }
          .sorted()
      }
      #expect(queues(of: "effect failed, and will be retried") == ["always", "twice"])
      #expect(queues(of: "effect given up") == ["once"])
    }
  }

  @Test(
    "A timer in memory, which no writer waits for, loses no effect to a policy that is not valid")
  func invalidPolicy() async throws {
    try await Checkout.run(servers: 1) { cluster, _ in
      try await cluster[1].write(
        Checkout.Act.later(
          Charge(name: "a", failureCount: 1, queue: "q", concurrency: 0, attempts: -1))
      )
      #expect(try await cluster.ends(after: 50) == ["a givenUp 1"])
    }
  }
}
