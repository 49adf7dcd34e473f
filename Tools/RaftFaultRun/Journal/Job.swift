import RaftService

/// A step in the life of an effect with options, or of the recurring timer; the state keeps them beside the journal.
package struct JobRecord: Codable, Hashable, Sendable {
  enum Kind: String, Codable {
    case ask, cancel, end
    /// The recurring timer is set, perhaps again; it runs; it is cancelled.
    case start, run, stop
  }

  static let interval: Int64 = 3_000_000_000

  var kind: Kind
  var job = Job(number: 0)
  /// The time of the log, and for a run the time at which it was due, in nanoseconds.
  var time: Int64 = 0
  var due: Int64 = 0
  var attemptCount = 0
  var failure: String?

  /// Completes the record, and asks the step for what it stands for.
  func applied<Application>(
    in step: Step<Application>, operation: (Self) -> some WriteOperation<Application>
  )
    throws(Rejection) -> Self where Application.Effect == JournalEntry
  {
    var record = self
    record.time = Int64(step.now.nanoseconds)
    let (job, name) = (self.job, "\(self.job.number)")
    switch self.kind {
    case .ask:
      step.perform(
        job.effect, name: name, queue: job.queue,
        retries: EffectRetries(
          attempts: Job.attemptsMax, pause: .milliseconds(200), pauseMax: .seconds(1)),
        then: operation(Self(kind: .end, job: job)))
    case .cancel: step.cancelEffect(name)
    case .end:
      (record.attemptCount, record.failure) = (
        step.effectOutcome?.attemptCount ?? -1, step.effectOutcome?.failure
      )
    case .start:
      step.schedule(
        operation(Self(kind: .run)), every: .nanoseconds(Self.interval), id: "recurring")
    case .run:
      record.due = Int64(step.dueTime?.nanoseconds ?? 0)
      if Self.fails(at: record.due) { throw Rejection() }
    case .stop: step.cancelTimer("recurring")
    }
    return record
  }

  static func fails(at due: Int64) -> Bool { due / Self.interval % 5 == 0 }
}

/// An effect with options, whose number decides all about it.
struct Job: Codable, Hashable {
  static let attemptsMax = 3

  let number: Int

  /// It has no number in the journal.
  var effect: JournalEntry { JournalEntry(kind: .set, write: -self.number, timer: 0) }
  var isOrdered: Bool { self.number % 3 == 0 }
  var queue: EffectQueue? {
    [EffectQueue("ordered", concurrency: 1), "queue \(self.number % 4)", nil][self.number % 3]
  }

  /// What its receiver does in an attempt; `nil` for a success.
  func failure(in attempt: Int) -> (any Error)? {
    switch self.number % 7 {
    case 0: Rejection()
    case 1 where attempt < 3: Rejection()
    case 2 where attempt == 1: EffectFailure.retry(after: .milliseconds(700), "busy")
    case 3: EffectFailure.giveUp("gone")
    default: nil
    }
  }
}
