import Raft

/// A queue of side effects, such as those for one receiver; a string is a queue with the defaults.
///
/// Queues take turns, so one that is slow holds up no other. They need not be created, and an empty one costs nothing.
public struct EffectQueue: Hashable, Sendable, ExpressibleByStringInterpolation {
  /// Its name, of 1 to 256 bytes.
  public var name: String
  /// How many of its attempts may run at once; with 1, its effects run in the order in which they were asked for.
  public var concurrency: Int
  /// With so many of its effects pending, further ones are given up at once; `nil` for no limit.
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

  /// Creates a policy; the longest pause is by default five minutes, or the first pause if that is longer.
  public init(attempts: Int? = nil, pause: Duration = .seconds(1), pauseMax: Duration? = nil) {
    (self.attempts, self.pause) = (attempts, pause)
    self.pauseMax = pauseMax ?? max(pause, .seconds(300))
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

/// How a side effect has ended.
public struct EffectOutcome: Hashable, Sendable {
  /// How many attempts were made.
  public let attemptCount: Int
  /// Why it was given up; `nil` if it has succeeded.
  public let failure: String?
}

extension Duration {
  /// The nanoseconds of a pause or an interval; `nil` unless it is from a millisecond to a hundred years.
  var asInterval: UInt64? {
    Duration.milliseconds(1)...Self.intervalMax ~= self ? UInt64(self.nanoseconds) : nil
  }

  static let intervalMax = Duration.seconds(100 * 366 * 86400)
}

extension EffectOptions {
  /// Throws the reason if the policy is not valid.
  init(_ name: String?, _ queue: EffectQueue?, _ retries: EffectRetries) throws(ClusterError) {
    func require(_ isValid: Bool, _ rule: String) throws(ClusterError) {
      guard isValid else { throw ClusterError(.invalid, rule) }
    }
    for text in [name, queue?.name] {
      try require(1...256 ~= text?.utf8.count ?? 1, "a name has 1 to 256 bytes")
    }
    for (count, subject) in [
      (queue?.concurrency, "concurrency"), (queue?.capacity, "capacity"),
      (retries.attempts, "attempts"),
    ] {
      try require(count ?? 1 >= 1, "\(subject) must be at least 1")
    }
    guard let pause = retries.pause.asInterval, let pauseMax = retries.pauseMax.asInterval,
      pause <= pauseMax
    else {
      throw ClusterError(.invalid, "pauses last from 1 ms to 100 years, and at most pauseMax")
    }
    self.init()
    (self.name, self.queue, self.pause, self.pauseMax) = (name, queue?.name, pause, pauseMax)
    self.concurrency = UInt32(clamping: queue?.concurrency ?? .max)
    self.capacity = UInt32(clamping: queue?.capacity ?? .max)
    self.attemptsMax = UInt32(clamping: retries.attempts ?? .max)
  }
}

extension Action {
  /// Whether release 0.5.0 cannot read it.
  var needsOptions: Bool {
    switch self {
    case .schedule, .cancel, .publish, .perform: false
    case .recur, .request, .cancelEffect: true
    }
  }

  /// The ID of the timer that it sets or removes; the completion of a side effect with a name is such a timer.
  var timerID: String? {
    switch self {
    case .schedule(_, _, let id): id
    case .cancel(let id): id
    case .request(_, let options): options.name.map(Self.timerID(ofEffect:))
    case .cancelEffect(let name): Self.timerID(ofEffect: name)
    case .publish, .perform, .recur: nil
    }
  }

  /// The recurring timer that it sets, unless a pending one already has that rhythm.
  var recurrence: Recurrence? {
    guard case .recur(_, let first, let interval, let inPhase, let id) = self else { return nil }
    return Recurrence(
      id: id, interval: interval, phase: inPhase ? first.nanoseconds % interval : nil)
  }

  static func timerID(ofEffect name: String) -> String { "\0" + name }

  /// How much of the backlog it takes.
  var effectLoad: Int {
    switch self {
    case .perform(let bytes): ApplicationState.load(of: bytes, nil)
    case .request(let bytes, let options): ApplicationState.load(of: bytes, options)
    case .schedule, .cancel, .publish, .recur, .cancelEffect: 0
    }
  }
}

/// The rhythm that an action asks of the recurring timer with an ID.
struct Recurrence: Hashable, Sendable {
  let id: String
  let interval: UInt64
  /// `nil` if any will do.
  let phase: UInt64?

  /// Whether a pending timer with this ID loses its time.
  ///
  /// Otherwise it may fire meanwhile, since an application that sets it with each write would starve it.
  func replaces(_ timer: ApplicationState.Timer, at due: Stamp) -> Bool {
    timer.interval != self.interval
      || self.phase.map { $0 != due.time.nanoseconds % self.interval } == true
  }
}
