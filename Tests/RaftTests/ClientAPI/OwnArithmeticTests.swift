import Raft
import Testing

// Programs declared these before the library did.
extension Timestamp {
  fileprivate init(secondsSince1970: Double) { self.init(nanoseconds: 1) }
  fileprivate var secondsSince1970: Int { 2 }
  fileprivate static func - (end: Timestamp, start: Timestamp) -> Double { 3 }
  fileprivate static func += (time: inout Timestamp, duration: Duration) { time = .epoch }
}

private func + (time: Timestamp, duration: Duration) -> Timestamp { Timestamp(nanoseconds: 4) }

@Suite("A program's own arithmetic of timestamps")
struct OwnArithmeticTests {
  @Test("It still compiles, and is still the one that is called")
  func shadowing() {
    var time = Timestamp(secondsSince1970: 9)
    let (seconds, difference, sum) = (time.secondsSince1970, time - time, time + .seconds(1))
    #expect("\(time.nanoseconds) \(seconds) \(difference) \(sum.nanoseconds)" == "1 2 3.0 4")
    time += .seconds(1)
    #expect(time == .epoch)
  }
}
