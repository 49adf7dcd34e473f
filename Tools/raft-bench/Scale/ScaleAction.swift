import RaftService

/// The receiver of an effect of `raft-bench scale`, which decides what the handler does.
enum ScaleReceiver: Codable, Sendable {
  /// The handler returns at once.
  case working
  /// The handler waits until it is cancelled.
  case silent
  /// The handler throws at once.
  case down

  /// The handler of the effects.
  func receive() async throws {
    switch self {
    case .working: break
    case .silent: try await ContinuousClock().sleep(for: .seconds(3600))
    case .down: throw BenchFailure("the receiver is down")
    }
  }
}

/// An application of `raft-bench scale`, whose only operation carries out a ``ScaleAction``.
protocol ScaleApplication: RaftApplication where Effect == ScaleReceiver {
  associatedtype Act: WriteOperation<Self>

  static func operation(_ action: ScaleAction) -> Act
}

/// What one write of `raft-bench scale` does.
///
/// The application's own state is one counter, in memory or in a table. So all that grows with the size of a
/// measurement belongs to the library. Each call of a measurement raises the counter exactly once, either at once
/// or through its timer or effect, which shows when all of its work is done.
enum ScaleAction: Codable, Sendable {
  /// Raises the counter.
  case count
  /// Sets the timers with these numbers, which are not due during a measurement.
  case setTimers(Range<Int>)
  /// Moves the timer with this number, and sets another one that counts at once.
  case moveTimer(Int)
  /// Sets a recurring timer that counts; its first run is after the offset.
  case recur(interval: Duration, offset: Duration)
  /// Asks for effects that stay pending.
  case addEffects(Range<Int>, ScaleReceiver)
  /// Asks for an effect for a working receiver, whose completion counts.
  case deliver(Int)

  /// The attempts of so few silent queues leave room for others.
  private static let silentQueueCount = 4
  private static let queueCount = 100
  private static let day = Duration.seconds(86_400)

  /// Asks for the timers and effects, and returns by how much the counter rises.
  func carryOut<Application: ScaleApplication>(in step: Step<Application>) -> Int {
    let count = Application.operation(.count)
    switch self {
    case .count:
      return 1
    case .setTimers(let numbers):
      for number in numbers { Self.setTimer(number, in: step) }
    case .moveTimer(let number):
      Self.setTimer(number, in: step)
      step.schedule(count, after: .zero)
    case .recur(let interval, let offset):
      step.schedule(count, every: interval, from: step.now + offset, id: "recurring")
    case .addEffects(let numbers, let receiver):
      let queueCount = receiver == .silent ? Self.silentQueueCount : Self.queueCount
      for number in numbers {
        step.perform(
          receiver, queue: "backlog \(number % queueCount)", retries: EffectRetries(pause: Self.day)
        )
      }
    case .deliver(let number):
      step.perform(.working, queue: "working \(number % Self.queueCount)", then: count)
    }
    return 0
  }

  private static func setTimer<Application: ScaleApplication>(
    _ number: Int, in step: Step<Application>
  ) {
    step.schedule(
      Application.operation(.count), after: Self.day + .seconds(number % 3600),
      id: "order \(number)")
  }
}
