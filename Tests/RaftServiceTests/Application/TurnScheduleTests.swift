import Raft
import Testing

@testable import RaftCluster

@Suite("How many groups of a host fire timers at once")
struct TurnScheduleTests {
  private let start: Instant = SystemClock().now()

  @Test("Quick turns multiply, but turns of another name do not follow them")
  func names() {
    var schedule = TurnSchedule(coreCount: 2)
    for name in ["quick", "slow"] {
      for _ in 0..<1000 { _ = schedule.request(named: name, at: self.start) }
    }
    var running: [UInt64] = schedule.takeBegun()
    var rounds: Int = 0
    while running.contains(where: { $0 <= 1000 }) {
      rounds += 1
      for turn in running where turn <= 1000 {
        schedule.end(turn, after: .microseconds(10), at: self.start)
      }
      running = running.filter { $0 > 1000 } + schedule.takeBegun()
    }
    #expect(rounds <= 10 && running.count == schedule.freeCount)
  }

  @Test("Timers of several seconds do not pile up, and hanging ones never stop the others")
  func overdueTurns() {
    var schedule = TurnSchedule(coreCount: 2)
    for _ in 0..<300 { _ = schedule.request(named: "slow", at: self.start) }
    var counts: [Int] = []
    for second in 1...600 {
      schedule.passOverdueTurns(at: self.start + .seconds(second))
      counts.append((counts.last ?? 0) + schedule.takeBegun().count)
    }
    #expect(counts[29] == 20 && counts[599] > counts[499])
  }
}
