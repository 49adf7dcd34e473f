import RaftService

/// What a write asks of a ``CounterMachine``, whether that is in memory or on SQLite.
///
/// Names of timers, effects and queues contain the number of the round. So no name is ever used
/// again, and a table that forgets to drop one grows.
enum Request: Codable {
  /// Only counts.
  case count
  /// Only counts, and takes the room of this text in the log.
  case pad(String)
  /// Throws ``Rejection``, and does not count.
  case reject
  /// Publishes the number.
  case publish(Int)
  /// Sets one timer that fires after ``timerDelay``, and a distant one.
  case setTimers(round: Int)
  case cancelDistantTimer(round: Int)
  /// Sets the timer that recurs after each ``timerDelay``.
  case startRecurringTimer
  case cancelRecurringTimer
  /// Asks for an effect without options.
  case performPlainEffect
  /// Asks for an effect with a name, a queue and a completion, whose first attempt fails.
  ///
  /// It also asks for a second effect, and cancels that.
  case performQueuedEffect(round: Int)

  static let timerDelay: Duration = .milliseconds(100)

  /// Asks the step for the timers, effects and events of this request.
  ///
  /// - Parameter count: The application's operation for ``count``, which timers and completions apply.
  func act<Application>(in step: Step<Application>, count: some WriteOperation<Application>)
    throws(Rejection)
  where Application.Event == Int, Application.Effect == Delivery {
    switch self {
    case .count, .pad:
      break
    case .reject:
      throw Rejection()
    case .publish(let number):
      step.publish(number)
    case .setTimers(let round):
      step.schedule(count, after: Self.timerDelay, id: uniqueName("fired", round))
      step.schedule(count, after: .seconds(86_400), id: uniqueName("distant", round))
    case .cancelDistantTimer(let round):
      step.cancelTimer(uniqueName("distant", round))
    case .startRecurringTimer:
      step.schedule(count, every: Self.timerDelay, id: "recurring")
    case .cancelRecurringTimer:
      step.cancelTimer("recurring")
    case .performPlainEffect:
      step.perform(.succeeds)
    case .performQueuedEffect(let round):
      step.perform(
        .failsOnce, name: uniqueName("effect", round),
        queue: EffectQueue(uniqueName("queue", round)),
        retries: EffectRetries(pause: .milliseconds(10)), then: count)
      step.perform(.succeeds, name: uniqueName("withdrawn", round))
      step.cancelEffect(uniqueName("withdrawn", round))
    }
  }
}

/// The declared error of ``Request/reject``.
struct Rejection: Error, Codable {}

/// An effect, which says what its handler does.
enum Delivery: Codable {
  case succeeds
  case failsOnce
}
