import Raft

/// A queue of side effects, such as those for one receiver.
///
/// Queues take turns, so a slow one does not hold up the others. A queue need not be created, and
/// an empty one costs nothing. A string literal stands for a queue with the default limits.
public struct EffectQueue: Hashable, Sendable, ExpressibleByStringInterpolation {
  /// The queue's name, which can be any text.
  public var name: String
  /// How many of the queue's attempts may run at once.
  ///
  /// With 1, its effects run in the order in which they were requested.
  public var concurrency: Int
  /// How many effects may be pending in the queue; `nil` for no limit.
  ///
  /// Further effects are given up at once. A queue with a capacity also gives up new effects while
  /// it holds more of the backlog than is still free.
  public var capacity: Int?

  /// Describes a queue; give all its effects the same limits.
  public init(_ name: String, concurrency: Int = 2, capacity: Int? = nil) {
    self.name = name
    self.concurrency = concurrency
    self.capacity = capacity
  }

  /// Describes a queue with the default limits.
  public init(stringLiteral name: String) { self.init(name) }
}

/// The retry policy of a side effect: a limit of attempts, and exponential backoff with jitter.
public struct EffectRetries: Hashable, Sendable {
  /// The number of failed attempts after which the effect is given up; `nil` to retry forever.
  public var attempts: Int?
  /// The retry delay after the first failure, which doubles with each further failure.
  public var pause: Duration
  /// The longest retry delay before jitter.
  ///
  /// Each delay is lengthened by up to a quarter, so that retries spread out.
  public var pauseMax: Duration
  /// Whether a given-up effect is kept for an operator to retry or remove, even if it has a
  /// completion.
  ///
  /// The completion is applied when the effect is given up, and again each time that a retry has
  /// ended. It is also applied again if the last handler succeeds after its timeout.
  public var keepsGivenUp: Bool = false

  /// Creates a retry policy.
  ///
  /// By default, `pauseMax` is five minutes, or `pause` if that is longer.
  public init(attempts: Int? = nil, pause: Duration = .seconds(1), pauseMax: Duration? = nil) {
    self.attempts = attempts
    self.pause = pause
    self.pauseMax = pauseMax ?? max(pause, .seconds(300))
  }

  /// Creates a retry policy that also says whether a given-up effect is kept.
  public init(
    attempts: Int? = nil, pause: Duration = .seconds(1), pauseMax: Duration? = nil,
    keepsGivenUp: Bool
  ) {
    self.init(attempts: attempts, pause: pause, pauseMax: pauseMax)
    self.keepsGivenUp = keepsGivenUp
  }
}

/// An error that the handler of a side effect throws to choose a retry delay, or to give up.
public struct EffectFailure: Error, Hashable, Sendable, CustomStringConvertible {
  /// What follows the failed attempt: a retry after some delay, or giving up.
  enum Sequel: Hashable, Sendable {
    case usualPause
    case pause(Duration)
    case pauseAtLeast(Duration)
    case givingUp
  }

  /// The reason, which operators and the effect's completion see.
  public let description: String
  let sequel: Sequel

  /// Fails the attempt, and retries after this delay unless the attempts are used up.
  ///
  /// A short delay uses up the attempts quickly. For a delay that a receiver asks for, use
  /// ``retry(afterAtLeast:_:)``.
  public static func retry(after pause: Duration, _ reason: String) -> EffectFailure {
    EffectFailure(description: reason, sequel: .pause(pause))
  }

  /// Fails the attempt, and retries after this delay or the policy's, whichever is longer.
  public static func retry(afterAtLeast pause: Duration, _ reason: String) -> EffectFailure {
    EffectFailure(description: reason, sequel: .pauseAtLeast(pause))
  }

  /// Fails the attempt and gives the effect up, because no retry can succeed.
  public static func giveUp(_ reason: String) -> EffectFailure {
    EffectFailure(description: reason, sequel: .givingUp)
  }

  /// Returns the retry delay to use instead of the policy's; `nil` if the policy's delay applies.
  func pause(insteadOf usual: Duration) -> Duration? {
    switch self.sequel {
    case .pause(let pause): pause
    case .pauseAtLeast(let pause): pause > usual ? pause : nil
    case .usualPause, .givingUp: nil
    }
  }
}

extension Duration {
  /// The duration in nanoseconds, if it is a valid retry delay or timer interval; otherwise `nil`.
  ///
  /// Valid durations range from a millisecond to a hundred years.
  var asInterval: UInt64? {
    Duration.milliseconds(1)...Self.intervalMax ~= self ? UInt64(self.nanoseconds) : nil
  }

  /// The nearest valid retry delay or timer interval, in nanoseconds.
  var nearestInterval: UInt64 { UInt64(min(max(self, .milliseconds(1)), .intervalMax).nanoseconds) }

  /// The longest valid retry delay or timer interval, about a hundred years.
  static let intervalMax = Duration.seconds(100 * 366 * 86400)
}

extension EffectOptions {
  /// Whether all arguments of a queue and of a retry policy are within their ranges.
  static func isValid(_ queue: EffectQueue?, _ retries: EffectRetries) -> Bool {
    [queue?.concurrency, queue?.capacity, retries.attempts].allSatisfy { $0 ?? 1 >= 1 }
      && retries.pause.asInterval != nil && retries.pauseMax.asInterval != nil
      && retries.pause <= retries.pauseMax
  }

  /// Creates the stored form of an effect's name, queue and retry policy, clamping invalid values.
  init(_ name: String?, _ queue: EffectQueue?, _ retries: EffectRetries) {
    func count(_ count: Int?) -> UInt32 { UInt32(clamping: max(count ?? .max, 1)) }
    self.init()
    self.name = name
    self.queue = queue?.name
    self.concurrency = count(queue?.concurrency)
    self.capacity = count(queue?.capacity)
    self.attemptsMax = count(retries.attempts)
    self.pauseMax = retries.pauseMax.nearestInterval
    self.pause = min(retries.pause.nearestInterval, self.pauseMax)
    self.keepsGivenUp = retries.keepsGivenUp
  }

  /// The combined size of the name, the queue's name and the encoded completion.
  var byteCount: Int {
    (self.name?.utf8.count ?? 0) + (self.queue?.utf8.count ?? 0) + (self.completion?.count ?? 0)
  }
}
