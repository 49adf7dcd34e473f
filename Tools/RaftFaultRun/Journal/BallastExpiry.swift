import RaftService

/// The two timers that each addition of expiring ballast sets anew: one that needs room, and a later one that frees it.
enum BallastExpiry {
  /// When all ballast is deleted.
  static let delay: Duration = .seconds(15)
  /// How many bytes the earlier timer adds.
  static let growth: Int = 4096

  /// - Parameter operation: Adds so many bytes, or deletes all.
  static func schedule<Application>(
    in step: Step<Application>, operation: (Int?) -> some WriteOperation<Application>
  ) {
    step.schedule(operation(Self.growth), after: Self.delay / 2, id: "growth")
    step.schedule(operation(nil), after: Self.delay, id: "expiry")
  }
}
