import Testing

@testable import raft_endurance

@Suite("The schedule of the rounds")
struct RoundScheduleTests {
  /// Returns when each of 100 rounds ends, if each has a share of two seconds.
  ///
  /// - Parameter work: How long the work of a round takes; rounds count from 1.
  private func ends(work: (Int) -> Duration) -> [Duration] {
    let start: ContinuousClock.Instant = .now
    var schedule = RoundSchedule(rounds: 100, over: .seconds(200), from: start)
    var now: ContinuousClock.Instant = start
    return (1...100).map { round in
      now = max(schedule.endOfRound(beginningAt: now), now + work(round))
      return now - start
    }
  }

  @Test("Quick rounds are spread evenly")
  func quick() {
    #expect(self.ends { _ in .seconds(1) } == (1...100).map { Duration.seconds(2 * $0) })
  }

  @Test("A short delay does not lengthen the run")
  func shortDelay() {
    #expect(self.ends { .seconds($0 == 10 ? 7 : 1) }.last == .seconds(200))
  }

  @Test("The rounds after a slow period do not hurry")
  func slowPeriod() {
    let ends: [Duration] = self.ends { $0 <= 50 ? .seconds(10) : .milliseconds(100) }
    #expect(ends[49] == .seconds(500))
    #expect(ends[99] - ends[49] == .seconds(95))
  }
}
