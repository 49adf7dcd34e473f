/// The time of a reading, with what is lost of it when it is stored.
struct ReadingTime: Equatable, Sendable {
  /// The nearest millisecond since 1970, which is stored.
  var milliseconds: Int64
  /// By how many nanoseconds the written time is later than that; `nil` if no time was written.
  var excess: Int32? = 0
  /// The seconds by which a local time was taken to be ahead of UTC; `nil` if the text settles that.
  var assumedOffset: Int?

  /// The time of a reading that states none.
  static func arrival(_ now: Int64) -> ReadingTime {
    ReadingTime(milliseconds: now, excess: nil)
  }

  /// The time that is so many milliseconds later, rounded to the nearest one.
  func adding(_ milliseconds: Double) -> ReadingTime {
    let whole: Double = milliseconds.rounded()
    var time: ReadingTime = self
    time.milliseconds += Int64(whole)
    time.excess = self.excess.map { $0 + Int32(((milliseconds - whole) * 1_000_000).rounded()) }
    return time
  }
}
