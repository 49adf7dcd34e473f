import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("Recurring timers")
struct RecurringTimerTests {
  private typealias Act = Mailroom.Act

  /// The seconds of the runs since the start.
  private static func runs(in cluster: Mailroom.Cluster, since start: Timestamp) async throws
    -> [Duration]
  {
    try await cluster.leader.read { $0.runs.map { $0 - start } }
  }

  /// The next time whose seconds are a multiple of 40.
  private static func start(in cluster: Mailroom.Cluster) -> Timestamp {
    Timestamp(nanoseconds: (cluster.now.nanoseconds / 40_000_000_000 + 1) * 40_000_000_000)
  }

  @Test(
    "Runs do not drift, outlast a failed one and failovers, and stay as they are when set again")
  func steady() async throws {
    try await Mailroom.run {
      $1.configuration.snapshotAfter = 4
    } _: { cluster, _ in
      let start = Self.start(in: cluster)
      try await cluster[1].write(Act.repeating(seconds: 20, from: start))
      try await cluster.advance(by: start - cluster.now + .seconds(1))
      for _ in 0..<3 {
        try await cluster.restart(cluster.crash(.leader))
        try await cluster[1].write(Act.repeating(seconds: 20, from: cluster.now + .seconds(1)))
        try await cluster[1].write(Act.repeating(seconds: 20))
      }
      try await cluster.advance(by: start + .seconds(110) - cluster.now)
      #expect(try await Self.runs(in: cluster, since: start) == [20, 60, 100].map { .seconds($0) })
      let timers = try await cluster[2].pendingTimers()
      #expect(timers.map(\.due) == [start + .seconds(120)] && timers[0].interval == .seconds(20))
    }
  }

  @Test("A write that is not confirmed yet holds it back only if it changes its rhythm")
  func unconfirmed() {
    let due = Stamp(time: Timestamp(nanoseconds: 107), number: 1)
    func fires(beside actions: Action...) -> Bool {
      var state = ApplicationState()
      state.add(.init(id: "r", command: [1], origin: 1, role: .recurring(interval: 100)), at: due)
      state.unconfirmed.append(Cause(index: 5, time: due.time, timer: nil, actions: actions))
      return state.fire(due, after: 5) != nil
    }
    func again(every interval: UInt64 = 100, phase: UInt64? = nil) -> Action {
      let first = Timestamp(nanoseconds: 200 + (phase ?? 0))
      return .recur([2], first: first, interval: interval, inPhase: phase != nil, id: "r")
    }
    #expect(fires(beside: again()) && fires(beside: again(phase: 7)))
    #expect(!fires(beside: again(every: 50)) && !fires(beside: again(), again(phase: 8)))
    #expect(!fires(beside: .cancel(id: "r"), again()))
  }

  @Test("After downtime, the missed runs become one")
  func downtime() async throws {
    try await Mailroom.run(servers: 1) { cluster, _ in
      let start = Self.start(in: cluster)
      try await cluster[1].write(Act.repeating(seconds: 40, from: start + .seconds(1)))
      try await cluster.stop(1)
      try await cluster.advance(by: start + .seconds(420) - cluster.now)
      try await cluster.restart(1)
      try await cluster.advance(by: .seconds(30))
      #expect(try await Self.runs(in: cluster, since: start) == [.seconds(1), .seconds(441)])
    }
  }

  @Test("An operator cancels it by the ID of a run that has passed")
  func cancelling() async throws {
    try await Mailroom.run(servers: 1) { cluster, _ in
      try await cluster[1].write(Act.repeating(seconds: 40))
      let application = try await cluster[1].replica.application.inspected(
        isLocal: false, within: .seconds(1))
      let listed = TimerList(of: [application], limit: 1)
      try await cluster.advance(by: .seconds(100))
      let number = listed.timers[0].id.drop { $0 != "-" }
      let isOtherRemoved = try await cluster[1].replica.application.cancelTimer(
        "2027\(number)", within: .seconds(1))
      let isRemoved = try await cluster[1].replica.application.cancelTimer(
        listed.timers[0].id, within: .seconds(1))
      let timers = try await cluster[1].pendingTimers()
      #expect(!isOtherRemoved && isRemoved && timers.isEmpty)
    }
  }

  @Test("A time in the past sets the phase, and another interval replaces the timer")
  func replacing() async throws {
    try await Mailroom.run(servers: 1) { cluster, _ in
      for (interval, phase): (Int, UInt64) in [(3600, 7), (3600, 9), (60, 9)] {
        try await cluster[1].write(Act.repeating(seconds: interval, from: .epoch + .seconds(phase)))
        let timers = try await cluster[1].pendingTimers()
        #expect(timers.map { $0.due.nanoseconds / 1_000_000_000 % UInt64(interval) } == [phase])
        #expect(timers[0].due > cluster.now && timers[0].due <= cluster.now + .seconds(interval))
      }
      #expect(try await cluster[1].read { $0.runs.isEmpty })
    }
  }
}
