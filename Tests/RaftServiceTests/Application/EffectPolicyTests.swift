import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("The retries, completions and cancellation of effects")
struct EffectPolicyTests {
  private typealias Act = Mailroom.Act

  private static func ends(in cluster: Mailroom.Cluster) async throws -> [String] {
    try await cluster.leader.read { $0.ends }
  }

  @Test(
    "Attempts keep their ID, pauses and count through failovers and snapshots, up to their limit")
  func limit() async throws {
    try await Mailroom.run {
      $1.configuration.snapshotAfter = 4
    } _: { cluster, log in
      try await cluster[1].write(Act.send(["d"], attempts: 4, pause: 100))
      for _ in 0..<3 {
        try await cluster.advance(by: .seconds(30))
        try await cluster.restart(cluster.crash(.leader))
      }
      try await cluster.advance(by: .seconds(1000))
      #expect(log.attempts.map(\.number) == [1, 2, 3, 4] && Set(log.attempts.map(\.id)).count == 1)
      let pauses = zip(log.attempts, log.attempts.dropFirst()).map {
        ($1.time - $0.time).components.seconds / 100
      }
      #expect(pauses == [1, 2, 4])
      #expect(try await Self.ends(in: cluster) == ["d 4 Down()"])
      #expect(try await cluster[1].pendingEffects().isEmpty)
      #expect(!cluster.logRecords.contains { $0.message == "effect given up" })
    }
  }

  @Test("A day of retries passes with each attempt at its time, also beside one that is overdue")
  func day() async throws {
    try await Mailroom.run { cluster, log in
      try await cluster[1].write(Act.send(["d"], pause: 3600))
      try await cluster[1].write(Act.send(["s"], attempts: 20))
      try await cluster.advance(by: .seconds(86400))
      let times = log.attempts.filter { $0.text == "d" }.map(\.time)
      let pauses = zip(times, times.dropFirst()).map { ($1 - $0).components.seconds }
      #expect(pauses == Array(repeating: 3614, count: 23))
    }
  }

  @Test("A handler chooses a pause or gives up, and a completion learns the outcome")
  func verdicts() async throws {
    try await Mailroom.run { cluster, log in
      try await cluster[1].write(Act.send(["ok", "f", "g", "r"]))
      try await cluster.advance(by: .seconds(499))
      #expect(try await Self.ends(in: cluster).sorted() == ["f 3 ok", "g 1 gone", "ok 1 ok"])
      let pending = try await cluster[2].pendingEffects()
      #expect(pending.map(\.name) == ["r"] && pending[0].lastFailure == "busy")
      #expect(pending[0].nextAttempt.map { $0 - cluster.now < .seconds(2) } == true)
      try await cluster.advance(by: .seconds(2))
      #expect(try await Self.ends(in: cluster).last == "r 2 ok")
    }
  }

  @Test(
    "Without a completion, an effect that is given up stays visible, and can be retried or removed")
  func givenUp() async throws {
    try await Mailroom.run { cluster, log in
      try await cluster[1].write(Act.send(["f", "g"], attempts: 2, isRecorded: false))
      try await cluster.advance(by: .seconds(1000))
      let pending = try await cluster[2].pendingEffects()
      #expect(pending.map(\.hasEnded) == [true, true] && log.texts.sorted() == ["f", "f", "g"])
      #expect(try await cluster[2].status.health?.problems.map(\.kind) == ["effects_failing"])
      #expect(try await cluster[2].retryEffect(pending[0].id))
      #expect(try await cluster[2].removeEffect(pending[1].id))
      try await cluster.wait { try await cluster[3].pendingEffects().isEmpty }
    }
  }

  @Test("An operator's removal is no success, and a full queue gives further effects up")
  func removalAndCapacity() async throws {
    try await Mailroom.run { cluster, _ in
      try await cluster[1].write(Act.send(["r", "late"], queue: "q", capacity: 1))
      try await cluster.advance(by: .seconds(1))
      try await cluster.follower.removeEffect(cluster[1].pendingEffects()[0].id)
      try await cluster.advance(by: .seconds(1))
      #expect(
        try await Self.ends(in: cluster) == [
          "late 0 its queue is full", "r 1 an operator has removed it",
        ])
    }
  }

  @Test("A cancellation that drops the completion ends the attempt and its retries")
  func cancellation() async throws {
    try await Mailroom.run { cluster, log in
      try await cluster[1].write(Act.send(["s", "d", "w"]))
      try await cluster.wait { log.texts.count == 3 }
      _ = try await cluster[1].write(contentsOf: [Act.cancel("s"), .cancel("d"), .cancel("none")])
      // The name is free for another effect.
      _ = try await cluster[1].write(contentsOf: [
        Act.cancel("w"), .send(["w"]), .send(["never"]), .cancel("never"),
      ])
      try await cluster.advance(by: .seconds(5))
      #expect(log.running.isEmpty && log.texts.sorted() == ["d", "s", "w", "w"])
      #expect(try await Self.ends(in: cluster) == ["w 1 ok"])
    }
  }

  @Test(
    "An attempt that a crash interrupts does not end an effect, and a late report counts no second failure"
  )
  func interruptions() {
    var (state, options) = (ApplicationState(), EffectOptions())
    options.attemptsMax = 1
    state.apply(Cause(index: 1, time: .epoch, actions: [.request([], options)]))
    let stamp = Stamp(time: .epoch, number: 1)
    for count: UInt32 in 1...4 {
      #expect(state.effects[stamp]?.phase == .tried)
      state.pending.begin(stamp)
      _ = state.apply(
        EffectReport(stamp, failure: EffectReport.interruption), isInterruption: true, at: .epoch)
      let late = EffectReport(
        stamp, failure: "no", verdict: .init(attempt: count, pause: 0, givesUp: false))
      _ = state.apply(late, at: .epoch)
      #expect(state.effects[stamp]?.failures == count)
    }
    #expect(state.effects[stamp]?.phase == .givenUp)
  }

  @Test(
    "A policy that is not valid gets the nearest valid one, so its effect is performed",
    arguments: [
      Mailroom.Act.send(["ok"], attempts: 0), .send(["ok"], pause: 0), .send(["ok"], pause: .max),
      .send(["ok"], queue: "q", concurrency: -1),
    ])
  func invalidPolicy(act: Mailroom.Act) async throws {
    try await Mailroom.run(servers: 1) { cluster, log in
      try await cluster[1].write(act)
      try await cluster.advance(by: .seconds(1))
      #expect(log.texts == ["ok"])
    }
  }

  @Test("An interval that is not valid gets the nearest valid one", arguments: [0, Int.min])
  func invalidInterval(seconds: Int) async throws {
    try await Mailroom.run(servers: 1) { cluster, _ in
      try await cluster[1].write(Mailroom.Act.repeating(seconds: seconds))
      #expect(try await cluster[1].pendingTimers().map(\.interval) == [.milliseconds(1)])
      try await cluster.abandon()
    }
  }

  @Test("Beside release 0.5.0, options wait until that member is upgraded")
  func olderRelease() async throws {
    try await Mailroom.run { cluster, log in
      try await cluster[1].transferLeadership(to: 1)
      // The leader has known it as a member of this release.
      try await cluster.advance(by: .seconds(5))
      try cluster[3].forwarding.versions[3] = 5
      try await cluster[1].write(Act.send(["ok"]))
      try await cluster.advance(by: .seconds(30))
      #expect(log.texts.isEmpty)
      try cluster[3].forwarding.versions[3] = ServiceState.version
      try await cluster.advance(by: .seconds(5))
      #expect(try await Self.ends(in: cluster) == ["ok 1 ok"])
    }
  }

  @Test("Options have the bytes of version 7, in actions, entries and snapshots")
  func format() async throws {
    var options = EffectOptions()
    (options.name, options.queue, options.completion) = ("n", "q", [0xA2])
    (options.concurrency, options.attemptsMax, options.pause, options.pauseMax) = (
      1, 2, 1 << 24, 1 << 32
    )
    let actions: [Action] = [
      .cancelEffect(name: "n"),
      .recur([0xA1], first: .epoch, interval: 1 << 24, inPhase: true, id: "t"),
      .request([0xA3], options),
    ]
    let optionBytes =
      "01 01000000 6e 01 01000000 71 01000000 ffffffff 02000000 0000000100000000 0000000001000000 01 01000000 a2"
    let golden = [UInt8](
      hex:
        "07 01000000 6e  05 01000000 a1 0000000000000000 0000000100000000 01 01000000 74  06 01000000 a3 \(optionBytes)"
    )
    #expect(try actions.bytes == golden && [Action](decoding: golden) == actions)

    let (stamp, stampBytes) = (Stamp(time: .epoch, number: 2), "0000000000000000 0200000000000000")
    let report = EffectReport(
      stamp, failure: "x", verdict: .init(attempt: 1, pause: 3, givesUp: true))
    var writer = PayloadWriter()
    report.envelope.write(to: &writer)
    var reader = PayloadReader(writer.bytes)
    #expect(
      Array(writer.bytes[25...])
        == [UInt8](hex: "08 \(stampBytes) 01000000 78 01000000 0300000000000000 01"))
    #expect(try WriteEnvelope(from: &reader) == report.envelope)

    var state = ServiceState()
    state.application = ApplicationState()
    state.application?.apply(Cause(index: 1, time: .epoch, actions: actions))
    #expect(state.application?.apply(report, at: .epoch) == true)
    func bytes(of state: ServiceState) async throws -> [UInt8] {
      let frozen = ServiceState.Frozen(state: state, machine: RecordingMachine())
      return try await KeyTableTests.stored(frozen.write).readToEnd().bytes
    }
    let written = try await bytes(of: state)
    let end = [UInt8](
      hex: """
        44000000 0000000000000000 0100000000000000 00 0000000100000000
          \(stampBytes) 01 \(stampBytes) 01000000 01 01000000 78 00000000
        40000000 \(stampBytes) 02 01 \(optionBytes) 00000000
        """)
    #expect(written[8] == 7 && Array(written.suffix(end.count)) == end)
    let read = try await ServiceState.read(
      from: KeyTableTests.meta(), KeyTableTests.stored { try await $0.write(written) })
    #expect(try await bytes(of: read.state) == written)
    // Commands without an envelope can use options too.
    let bare = try await ServiceState.read(
      from: KeyTableTests.meta(hasEnvelopes: false),
      KeyTableTests.stored { try await $0.write(written) })
    #expect(bare.state.application?.timers.count == 2)
  }
}
