import RaftCollections
import RaftTesting
import TestServers
import Testing

@testable import RaftCluster

@Suite("A large backlog of effects")
struct BacklogTests {
  /// Asks for so many effects in one queue.
  private static func add(
    _ count: Int, to state: inout ApplicationState, queue: String, concurrency: UInt32 = 2
  ) {
    var options = EffectOptions()
    options.queue = queue
    options.concurrency = concurrency
    let actions = [Action](repeating: .request([], options), count: count)
    state.apply(Cause(index: 1, time: .epoch, actions: actions))
  }

  private static func knownCount(of attempts: Attempts) -> Int {
    attempts.queues.values.reduce(0) { $0 + $1.effectCount }
  }

  @Test(
    "A new leader reads one slice before it begins with the oldest effects, and then the rest",
    arguments: [2, 20])
  func slices(sliceCount: Int) {
    var state = ApplicationState()
    Self.add(sliceCount * Attempts.sliceCount, to: &state, queue: "q")
    var attempts = Attempts(concurrency: 16)
    attempts.update(nil, in: state, at: .epoch)
    #expect(attempts.begin(in: state).map(\.effect.order) == [1, 2])
    for slice in 1..<sliceCount {
      #expect(Self.knownCount(of: attempts) == slice * Attempts.sliceCount)
      #expect(attempts.next != nil)
      attempts.update([], in: state, at: .epoch)
    }
    #expect(Self.knownCount(of: attempts) == state.effects.count)
    #expect(attempts.next == nil)
  }

  @Test("A new effect passes the unread ones, unless it keeps the order of its queue")
  func newEffects() {
    var state = ApplicationState()
    Self.add(2 * Attempts.sliceCount, to: &state, queue: "backlog")
    Self.add(1, to: &state, queue: "ordered", concurrency: 1)
    let oldest: UInt64 = state.lastNumber
    var attempts = Attempts(concurrency: 16)
    attempts.update(nil, in: state, at: .epoch)
    #expect(attempts.begin(in: state).count == 2)

    state.pending.changed = []
    Self.add(1, to: &state, queue: "ordered", concurrency: 1)
    Self.add(1, to: &state, queue: "free")
    attempts.update(state.pending.changed, in: state, at: .epoch)
    #expect(attempts.begin(in: state).map(\.key) == [.named("free")])

    attempts.update([], in: state, at: .epoch)
    #expect(attempts.begin(in: state).map(\.effect.order) == [oldest])
    #expect(Self.knownCount(of: attempts) == state.effects.count)
  }

  @Test("Room is kept for a queue whose effects are still unread")
  func unreadQueue() {
    var state = ApplicationState()
    let unqueued = [Action](repeating: .request([], EffectOptions()), count: Attempts.sliceCount)
    state.apply(Cause(index: 1, time: .epoch, actions: unqueued))
    Self.add(1, to: &state, queue: "q")
    var attempts = Attempts(concurrency: 16)
    attempts.update(nil, in: state, at: .epoch)
    #expect(attempts.begin(in: state).count == 12)
    attempts.update([], in: state, at: .epoch)
    #expect(attempts.begin(in: state).map(\.key) == [.named("q")])
  }

  @Test("After a failover, an effect behind several slices of silent ones is performed at once")
  func failover() async throws {
    try await Mailroom.run { cluster, log in
      let silent: [String] = (0..<3 * Attempts.sliceCount).map { "s\($0)" }
      try await cluster[1].write(Mailroom.Act.send(silent, queue: "silent"))
      try await cluster[1].write(Mailroom.Act.send(["w", "z"], queue: "q", concurrency: 1))
      try await cluster.wait { log.texts.contains("w") }
      try await cluster.crash(.leader)
      try await cluster.advance(by: .seconds(30))
      #expect(log.texts.filter { !$0.hasPrefix("s") } == ["w", "w", "z"])
    }
  }

  @Test("The count of retries and the order of the effects follow each change without a search")
  func indexes() throws {
    var state = ApplicationState()
    Self.add(6, to: &state, queue: "q")
    let stamps: [Stamp] = state.pending.oldestFirst.map(\.stamp)
    try #require(stamps.count == 6)
    let giveUp = EffectReport.Verdict(attempt: 2, pause: 0, givesUp: true)
    let steps: [(report: EffectReport, retryCount: Int)] = [
      (EffectReport(stamps[0], failure: "no"), 1), (EffectReport(stamps[0], failure: "no"), 1),
      (EffectReport(stamps[1], failure: "no"), 2), (EffectReport(stamps[2], failure: "no"), 3),
      (EffectReport(stamps[1], failure: nil), 2), (EffectReport(stamps[4], failure: nil), 2),
      (EffectReport(stamps[2], failure: "never", verdict: giveUp), 1),
    ]
    for (report, retryCount) in steps {
      #expect(state.apply(report, at: .epoch) == true)
      #expect(state.pending.retryCount == retryCount)
    }
    #expect(state.pending.oldestFirst.map(\.effect.order) == [1, 3, 4, 6])
    #expect(state.pending.byOrder.count == state.effects.count)
  }

  @Test(
    "A dead receiver with a capacity fills the backlog neither by count nor by bytes",
    arguments: [0, 100 << 10])
  func backlogShare(padding: Int) async throws {
    try await Checkout.run {
      $1.effectCountMax = padding == 0 ? 8 : 160
    } _: { cluster, provider in
      let count: Int = padding == 0 ? 300 : 60
      for number in 0..<count {
        try await cluster.charge(
          Checkout.Charge(
            name: "dead \(number)", failureCount: 99,
            padding: String(repeating: "p", count: padding),
            queue: "dead", capacity: 1_000_000))
        try await cluster.advance(by: .milliseconds(10))
      }
      try await cluster.charge(Checkout.Charge(name: "other", queue: "other", capacity: 10))
      let ends: [String] = try await cluster.ends(after: 1)
      let pending: [String?] = try await cluster[1].pendingEffects(limit: count).map(\.name)
      #expect(pending == (0..<(padding == 0 ? 100 : 12)).map { "dead \($0)" })
      #expect(ends.count { $0.hasSuffix(" givenUp 0") } == count - pending.count)
      #expect(ends.last == "other succeeded 1" && Set(provider.calls).count == pending.count + 1)
    }
  }
}
