/// A number in the state of the application.
enum Counter: String, CaseIterable, Codable, Sendable {
  /// Writes that were made one at a time.
  case commits
  /// Writes that were made in batches; each replaces a row, and publishes an event.
  case items
  /// The sum of all rows.
  case rowSum
  /// Writes with an idempotency key, at a server or through a client.
  case keyed
  /// Writes under a lock.
  case locked
  /// Writes that set timers.
  case schedules
  /// The sum of the numbers of the timers that have fired.
  case firedSum
  /// Timers that have fired although they were cancelled.
  case cancelledFired
  /// Runs of the recurring timer.
  case ticks
  /// Writes that requested an effect.
  case orders
  /// The sum of the numbers of the effects that have succeeded.
  case deliveredSum
  /// The sum of the numbers of the effects that were given up.
  case givenUpSum
}

/// All that the application stores, condensed into a few numbers.
///
/// A run makes millions of calls, too many to keep a history. But every call changes a counter, and the
/// calls of a run are known in advance. So a call that is lost leaves a difference from
/// ``RoundMix/counters(after:)`` that lasts until the end. So does a write with a key, a timer or a
/// completion that is applied twice. Numbered writes ignore a repetition, since the run retries them.
struct Counters: Codable, Equatable, Sendable {
  private var values: [String: Int] = [:]

  init() {}

  /// Takes the values by the names of their counters.
  init(_ values: some Sequence<(String, Int)>) {
    self.values = Dictionary(uniqueKeysWithValues: values)
  }

  /// Reads ``text``; `nil` if it is malformed.
  init?(text: String) {
    let numbers = text.split(separator: " ").compactMap { Int($0) }
    guard numbers.count == Counter.allCases.count else { return nil }
    self.init(zip(Counter.allCases.map(\.rawValue), numbers))
  }

  subscript(counter: Counter) -> Int {
    get { self.values[counter.rawValue] ?? 0 }
    set { self.values[counter.rawValue] = newValue }
  }

  /// The values as one line, in which a server reports them.
  var text: String { Counter.allCases.map { "\(self[$0])" }.joined(separator: " ") }

  /// Describes each counter that is not as expected, except for the ticks, which depend on the time.
  func differences(from expected: Counters) -> [String] {
    Counter.allCases.filter { $0 != .ticks && self[$0] != expected[$0] }
      .map { "\($0.rawValue) is \(self[$0]) instead of \(expected[$0])" }
  }
}
