import RaftService

/// An effect with a name, a policy and a completion, and a description of what its receiver does with it.
struct Job: Codable, Hashable, CustomStringConvertible {
  /// The form of a name; applications build names from whatever their users enter.
  enum Spelling: String, Codable, CaseIterable {
    case plain, empty, long, nul, slashes, nonASCII

    /// Different labels give different names, except in the empty form.
    func name(for label: String) -> String {
      switch self {
      case .plain: label
      case .empty: ""
      // Such names differ only after their first 256 bytes.
      case .long: String(repeating: "n", count: 300) + label
      case .nul: "\0\(label)\0"
      case .slashes: "/../\(label)//"
      case .nonASCII: "ü\u{202E}\(label)🧾"
      }
    }
  }

  struct Queue: Codable, Hashable {
    var label: String
    var spelling: Spelling = .plain
    var concurrency: Int = 2
    var capacity: Int?
  }

  enum Receiver: String, Codable {
    /// It succeeds after a random time, which sometimes exceeds the timeout.
    case working
    /// It fails each attempt.
    case dead
    /// It fails the first two attempts.
    case flaky
    /// It fails the first attempt, and sets the pause after it.
    case busy
    /// It gives the effect up.
    case gone
    /// It succeeds at once.
    case instant
    /// It succeeds after three quarters of the timeout.
    case slow
    /// It fails three attempts at once, with the pauses of ``Job/hints`` as its hints.
    case limited
    /// It blocks its thread until ``JobReceiver/unblock()``; only for the real clock.
    case blocking
  }

  /// One is shorter than the pause of any policy, and one longer.
  static let hints: [Duration] = [.zero, .seconds(3), .zero]

  var number: Int
  var receiver: Receiver = .working
  var queue: Queue?
  var spelling: Spelling = .plain
  /// Its position in a chain, in which each completion asks for the next job.
  var stage: Int = 1
  var stageCount: Int = 1
  var attemptsMax: Int? = 3
  /// The first pause of its policy, in milliseconds.
  var pause: Int = 200
  var keepsGivenUp: Bool = false
  /// By how many bytes its effect is made larger.
  var paddingCount: Int = 0

  var description: String { "job \(self.label) (\(self.receiver), \(self.spelling) name)" }

  var label: String { "\(self.number).\(self.stage)" }
  var name: String { self.spelling.name(for: self.label) }
  var isOrdered: Bool { self.queue?.concurrency == 1 }

  /// The job that its completion asks for whatever the outcome is, since a restore may change that.
  var successor: Job? {
    guard self.stage < self.stageCount else { return nil }
    var next: Job = self
    next.stage += 1
    return next
  }

  /// What the receiver throws in an attempt; `nil` for a success.
  func failure(in attempt: Int) -> (any Error)? {
    switch self.receiver {
    case .dead: Rejection()
    case .flaky where attempt < 3: Rejection()
    case .busy where attempt == 1: EffectFailure.retry(after: .milliseconds(700), "busy")
    case .gone: EffectFailure.giveUp("gone")
    case .limited where attempt <= Self.hints.count:
      EffectFailure.retry(afterAtLeast: Self.hints[attempt - 1], "limited")
    default: nil
    }
  }

  /// Asks the step for its effect, which has no number in the journal.
  func ask<Application>(
    in step: Step<Application>, then completion: some WriteOperation<Application>
  )
  where Application.Effect == JournalEntry {
    var effect = JournalEntry(kind: .set, write: 0, timer: 0)
    effect.job = self
    if self.paddingCount > 0 { effect.padding = String(repeating: "p", count: self.paddingCount) }
    let queue: EffectQueue? = self.queue.map {
      EffectQueue(
        $0.spelling.name(for: $0.label), concurrency: $0.concurrency, capacity: $0.capacity)
    }
    let retries = EffectRetries(
      attempts: self.attemptsMax, pause: .milliseconds(self.pause),
      pauseMax: .milliseconds(max(self.pause, 1000)), keepsGivenUp: self.keepsGivenUp)
    step.perform(effect, name: self.name, queue: queue, retries: retries, then: completion)
  }
}

extension Job {
  /// Draws a job of the ordinary load.
  ///
  /// - Parameter orderedSpelling: That of the one ordered queue. No other queue gets the empty name, since all
  ///   effects of a queue must have the same limits.
  init(number: Int, orderedSpelling: Spelling, _ random: inout SeededGenerator) {
    self.init(number: number)
    self.receiver = random.pick([.working, .working, .working, .dead, .flaky, .busy, .gone])
    self.spelling = random.pick([.plain] + Spelling.allCases)
    self.stageCount = random.pick([1, 1, 1, 2, 3])
    // A kept job can end twice, and would then ask for its successor twice.
    self.keepsGivenUp = random.happens(oneIn: 2) && self.stageCount == 1
    let spelling: Spelling = random.pick(Spelling.allCases.filter { $0 != .empty })
    self.queue = random.pick([
      nil, Queue(label: "shared", spelling: spelling), Queue(label: "small", capacity: 1),
      Queue(label: "ordered", spelling: orderedSpelling, concurrency: 1),
    ])
  }
}

/// What the receiver returns for a job, and its completion gets.
struct Receipt: Codable, Hashable {
  let label: String
  let attempt: Int
}
