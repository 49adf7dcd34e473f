import RaftService

/// The storage that a ``Change`` works on: a state in memory, or a database.
protocol CounterStorage {
  func value(of counter: Counter) throws -> Int
  mutating func add(_ amount: Int, to counter: Counter) throws
  mutating func setRow(_ index: Int, to value: Int) throws
}

/// A write of the application, which means the same in memory and on SQLite.
///
/// A write without an idempotency key can end in doubt, and must then be repeated. So such writes are
/// numbered, and each takes effect only directly after its predecessor. Writes with a key have no such
/// guard, so that a key that fails to work shows in the counters.
///
/// No change lets the state grow: it reuses rows, and its timers and effects end soon.
enum Change: Codable, Sendable {
  case commit(Int)
  case item(Int)
  case schedule(Int)
  case order(Int)
  /// Adds one to a counter.
  case count(Counter)
  /// The operation of a timer.
  case fire(Int)
  /// The completion of an effect.
  case complete(Int)

  /// How many rows the items replace in turn.
  static let rowCount = 100
  /// The timers that are always pending: the recurring one, and the next one to be cancelled.
  static let standingTimerCount = 2

  /// The counter that orders a numbered write, and its number there.
  private var position: (counter: Counter, number: Int)? {
    switch self {
    case .commit(let number): (.commits, number)
    case .item(let number): (.items, number)
    case .schedule(let number): (.schedules, number)
    case .order(let number): (.orders, number)
    case .count, .fire, .complete: nil
    }
  }

  /// Makes the change; `false` if it is a numbered write whose turn it is not.
  func apply<Application: CounterApplication>(
    to storage: inout some CounterStorage, in step: Step<Application>
  ) throws -> Bool {
    if let (counter, number) = self.position {
      guard try storage.value(of: counter) == number - 1 else { return false }
      try storage.add(1, to: counter)
    }
    switch self {
    case .commit:
      break
    case .item(let number):
      try storage.setRow(number % Self.rowCount, to: number)
      step.publish(number)
    case .schedule(let number):
      Self.setTimers(number, in: step)
    case .order(let number):
      let delivery = Delivery(number: number)
      step.perform(
        delivery, name: "delivery \(number)", queue: delivery.queue,
        retries: EffectRetries(pause: .milliseconds(10)),
        then: Application.operation(.complete(number)))
    case .count(let counter):
      try storage.add(1, to: counter)
    case .fire(let number):
      try storage.add(number, to: .firedSum)
    case .complete(let number):
      try storage.add(number, to: step.effectOutcome?.failure == nil ? .deliveredSum : .givenUpSum)
    }
    return true
  }

  private static func setTimers<Application: CounterApplication>(
    _ number: Int, in step: Step<Application>
  ) {
    step.schedule(Application.operation(.fire(number)), after: .milliseconds(20))
    step.schedule(
      Application.operation(.count(.cancelledFired)), after: .seconds(86_400),
      id: "cancelled \(number)")
    step.cancelTimer("cancelled \(number - 1)")
    step.schedule(Application.operation(.count(.ticks)), every: .seconds(1), id: "recurring")
  }
}
