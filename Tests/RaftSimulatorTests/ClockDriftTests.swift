import Testing

@testable import RaftSimulator

@Suite("The simulated clock")
struct ClockDriftTests {
  @Test("A clock that drifts shows a time when the agenda says that it does")
  func clock() {
    for drift in [-100_000, -20_000, 0, 7, 20_000, 100_000] as [Int64] {
      let clock = SimulatedClock(startingAt: 5_000_000_123, worldTime: 77, drift: drift)
      for time in [78, 1_000_000, 1_234_567_891, 9_000_000_000_000] as [Int64] {
        let shown = clock.instant(at: time)
        let found = clock.worldTime(at: shown)
        #expect(clock.instant(at: found) >= shown)
        #expect((time...time + 4).contains(found))
      }
    }
  }
}
