import Raft

/// A queue of side effects, such as those for one receiver; a string is a queue with the defaults.
///
/// Queues take turns, so one that is slow holds up no other. They need not be created, and an empty one costs nothing.
public struct EffectQueue: Hashable, Sendable, ExpressibleByStringInterpolation {
  /// Its name, which can be any text.
  public var name: String
  /// How many of its attempts may run at once; with 1, its effects run in the order in which they were asked for.
  public var concurrency: Int
  /// With so many of its effects pending, further ones are given up at once; `nil` for no limit.
  ///
  /// They are also given up while a queue with a capacity holds more of the backlog than is still free.
  public var capacity: Int?

  /// Describes a queue; give all its effects the same limits.
  public init(_ name: String, concurrency: Int = 2, capacity: Int? = nil) {
    (self.name, self.concurrency, self.capacity) = (name, concurrency, capacity)
  }

  /// Describes a queue with the default limits.
  public init(stringLiteral name: String) { self.init(name) }
}

/// How often a side effect is tried, and after which pauses.
public struct EffectRetries: Hashable, Sendable {
  /// After so many failed attempts it is given up; `nil` for never.
  public var attempts: Int?
  /// The pause after the first failure, which doubles with each further one.
  public var pause: Duration
  /// The longest pause; each gets up to a quarter more, so that retries spread out.
  public var pauseMax: Duration
  /// Whether the effect stays for an operator to retry or remove when it is given up, even if it has a completion.
  ///
  /// The completion is applied when the effect is given up, and again each time that a retry has ended. It is also
  /// applied again if the last handler succeeds after its timeout.
  public var keepsGivenUp: Bool = false

  /// Creates a policy; the longest pause is by default five minutes, or the first pause if that is longer.
  public init(attempts: Int? = nil, pause: Duration = .seconds(1), pauseMax: Duration? = nil) {
    (self.attempts, self.pause) = (attempts, pause)
    self.pauseMax = pauseMax ?? max(pause, .seconds(300))
  }

  /// Creates a policy that says whether an effect is kept when it is given up.
  public init(
    attempts: Int? = nil, pause: Duration = .seconds(1), pauseMax: Duration? = nil,
    keepsGivenUp: Bool
  ) {
    self.init(attempts: attempts, pause: pause, pauseMax: pauseMax)
    self.keepsGivenUp = keepsGivenUp
  }
}

/// An error with which the handler of a side effect decides what follows the attempt.
public struct EffectFailure: Error, Hashable, Sendable, CustomStringConvertible {
  /// What follows the attempt.
  enum Sequel: Hashable, Sendable {
    case usualPause
    case pause(Duration)
    case pauseAtLeast(Duration)
    case givingUp
  }

  /// The reason, which operators and the effect's completion see.
  public let description: String
  let sequel: Sequel

  /// The attempt has failed, and the next one follows after this pause, unless it was the last.
  ///
  /// A short pause uses up the attempts quickly. For a pause that a receiver asks for, use
  /// ``retry(afterAtLeast:_:)``.
  public static func retry(after pause: Duration, _ reason: String) -> EffectFailure {
    EffectFailure(description: reason, sequel: .pause(pause))
  }

  /// The attempt has failed, and the next one follows after this pause, or after that of the policy if it is longer.
  public static func retry(afterAtLeast pause: Duration, _ reason: String) -> EffectFailure {
    EffectFailure(description: reason, sequel: .pauseAtLeast(pause))
  }

  /// The attempt has failed, and no other can succeed.
  public static func giveUp(_ reason: String) -> EffectFailure {
    EffectFailure(description: reason, sequel: .givingUp)
  }

  /// The pause that replaces this one of the effect's policy; `nil` if that holds.
  func pause(insteadOf usual: Duration) -> Duration? {
    switch self.sequel {
    case .pause(let pause): pause
    case .pauseAtLeast(let pause): pause > usual ? pause : nil
    case .usualPause, .givingUp: nil
    }
  }
}

extension Duration {
  /// The nanoseconds of a pause or an interval; `nil` unless it is from a millisecond to a hundred years.
  var asInterval: UInt64? {
    Duration.milliseconds(1)...Self.intervalMax ~= self ? UInt64(self.nanoseconds) : nil
  }

  static let intervalMax = Duration.seconds(100 * 366 * 86400)
}

extension EffectOptions {
  /// The rule that a policy breaks; `nil` if it is valid.
  static func violation(by queue: EffectQueue?, _ retries: EffectRetries) -> String? {
    let counts: [(count: Int?, subject: String)] = [
      (queue?.concurrency, "concurrency"), (queue?.capacity, "capacity"),
      (retries.attempts, "attempts"),
    ]
    if let subject = counts.first(where: { $0.count ?? 1 < 1 })?.subject {
      return "\(subject) must be at least 1"
    }
    guard retries.pause.asInterval != nil, retries.pauseMax.asInterval != nil,
      retries.pause <= retries.pauseMax
    else { return "pauses last from 1 ms to 100 years, and at most pauseMax" }
    return nil
  }

  /// Creates the options of a policy, with the nearest valid value for each that is not valid.
  init(_ name: String?, _ queue: EffectQueue?, _ retries: EffectRetries) {
    func count(_ count: Int?) -> UInt32 { UInt32(clamping: max(count ?? .max, 1)) }
    func interval(_ pause: Duration) -> UInt64 {
      UInt64(min(max(pause, .milliseconds(1)), .intervalMax).nanoseconds)
    }
    self.init()
    self.name = name
    self.queue = queue?.name
    self.concurrency = count(queue?.concurrency)
    self.capacity = count(queue?.capacity)
    self.attemptsMax = count(retries.attempts)
    self.pauseMax = interval(retries.pauseMax)
    self.pause = min(interval(retries.pause), self.pauseMax)
    self.keepsGivenUp = retries.keepsGivenUp
  }

  /// The size of its texts and its completion.
  var byteCount: Int {
    (self.name?.utf8.count ?? 0) + (self.queue?.utf8.count ?? 0) + (self.completion?.count ?? 0)
  }
}
