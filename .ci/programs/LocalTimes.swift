import Foundation

/// Checks the guide's recipe for a local time of day, with which `.ci/check-examples` compiles it.
///
/// Around each change of the clocks, every half hour of the day must get one run on each day. That must
/// hold however late a run is applied.
@main
enum LocalTimes {
  /// The clocks of Havana and Santiago change at midnight.
  private static let zones: [String] = [
    "Europe/Berlin", "America/New_York", "Australia/Sydney", "America/Havana", "America/Santiago",
  ]
  private static let day: TimeInterval = 86400
  private static let delays: [TimeInterval] = [0, 1, 1800, 3599, 3600, 7200]

  static func main() {
    var failures: [String] = []
    for name in Self.zones {
      var calendar = Calendar(identifier: .gregorian)
      calendar.timeZone = TimeZone(identifier: name)!
      // The first day of 2024.
      var change = Date(timeIntervalSince1970: 1_704_067_200)
      for _ in 0..<2 {
        change = calendar.timeZone.nextDaylightSavingTimeTransition(after: change)!
        for minutes in stride(from: 0, to: 24 * 60, by: 30) {
          for delay in Self.delays {
            guard let problem = Self.problem(at: minutes, around: change, delay, calendar) else {
              continue
            }
            failures.append("\(name), minute \(minutes) of the day, \(delay) s late: \(problem)")
          }
        }
      }
    }
    guard !failures.isEmpty else { return }
    print(failures.prefix(20).joined(separator: "\n"))
    exit(1)
  }

  /// Describes the first run that is not on the day after its predecessor, or at another time of day.
  private static func problem(
    at minutes: Int, around change: Date, _ delay: TimeInterval, _ calendar: Calendar
  ) -> String? {
    func next(after now: Date) -> Date {
      calendar.next(hour: minutes / 60, minute: minutes % 60, after: now)
    }
    func localSeconds(_ date: Date) -> Int {
      Int(date.timeIntervalSince1970) + calendar.timeZone.secondsFromGMT(for: date)
    }
    var run: Date = next(after: change - 3 * Self.day)
    while run < change + 2 * Self.day {
      let successor: Date = next(after: run + delay)
      let local: Int = localSeconds(successor)
      guard local / 86400 == localSeconds(run) / 86400 + 1 else {
        return "\(successor) follows \(run)"
      }
      guard local % 86400 == minutes * 60 || successor == change else {
        return "it runs at \(successor)"
      }
      run = successor
    }
    return nil
  }
}
