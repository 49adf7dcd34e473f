import Raft
import Testing

@Suite("Arithmetic of timestamps")
struct TimestampArithmeticTests {
  private let time = Timestamp(nanoseconds: 1_800_000_000_000_000_001)
  private let latest = Timestamp(nanoseconds: .max)

  @Test("Durations are added and subtracted to the nanosecond")
  func exact() {
    var later = self.time + .seconds(0.3)
    #expect(later.nanoseconds == 1_800_000_000_300_000_001)
    #expect(later - self.time == .milliseconds(300) && self.time - later == .milliseconds(-300))
    #expect(later - .seconds(0.3) == self.time && later + .seconds(-0.3) == self.time)
    later += .seconds(2)
    later -= .nanoseconds(1)
    #expect(later.nanoseconds == 1_800_000_002_300_000_000)
    #expect(Timestamp.epoch + (self.latest - Timestamp.epoch) == self.latest)
  }

  @Test(
    "Results beyond the range saturate",
    arguments: [Duration.seconds(18_446_744_074), .seconds(Int64.max), .seconds(Int64.max) * 18])
  func saturation(long: Duration) {
    for start in [.epoch, self.time, self.latest] {
      #expect(start + long == self.latest && start - (.zero - long) == self.latest)
      #expect(start - long == .epoch && start + (.zero - long) == .epoch)
    }
  }

  @Test("Every floating-point number is a time")
  func seconds() {
    #expect(Timestamp(secondsSince1970: 1_800_000_000.25).nanoseconds == 1_800_000_000_250_000_000)
    for seconds in [0, 0.5, 1_798_403_925.123_456_7, 18e9] {
      #expect(Timestamp(secondsSince1970: seconds).secondsSince1970 == seconds)
    }
    for seconds: Double in [.nan, .signalingNaN, -.infinity, -1, -0.0, .leastNonzeroMagnitude] {
      #expect(Timestamp(secondsSince1970: seconds) == .epoch)
    }
    for seconds: Double in [.infinity, .greatestFiniteMagnitude, 18_446_744_073.8] {
      #expect(Timestamp(secondsSince1970: seconds) == self.latest)
    }
  }
}
