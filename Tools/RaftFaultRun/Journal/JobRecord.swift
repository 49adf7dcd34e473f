import RaftService

/// A step in the life of a ``Job``, or of a timer beside the journal's; the state keeps them beside the journal.
package struct JobRecord: Codable, Hashable, Sendable {
  enum Kind: String, Codable {
    /// A timer is set that asks for the job.
    case plan
    case ask, cancel, cancelKeepingCompletion, end
    /// The recurring timer is set, perhaps again; it runs; it is cancelled.
    case start, run, stop
    /// As many timers as the job's number are set for one time, and each does `work`.
    case burst
    /// The operation blocks its thread, as its ``SlowWork`` says.
    case work
  }

  /// What a completion has found in its `EffectOutcome`.
  struct Outcome: Codable, Hashable, CustomStringConvertible {
    enum Status: String, Codable {
      case succeeded, givenUp, cancelledBeforeAttempt, cancelledWithUnknownResult
    }

    let status: Status
    let attemptCount: Int
    let failure: String?
    let isKept: Bool
    let receipt: Receipt?

    init(_ outcome: EffectOutcome) {
      self.status =
        switch outcome.status {
        case .succeeded: .succeeded
        case .givenUp: .givenUp
        case .cancelledBeforeAttempt: .cancelledBeforeAttempt
        case .cancelledWithUnknownResult: .cancelledWithUnknownResult
        }
      self.attemptCount = outcome.attemptCount
      self.failure = outcome.failure
      self.isKept = outcome.isKept
      self.receipt = try? outcome.value(as: Receipt.self)
    }

    var description: String {
      let details: [String?] = [
        "\(self.attemptCount) attempts", self.failure, self.isKept ? "kept" : nil,
        self.receipt.map { "the receipt of attempt \($0.attempt) of job \($0.label)" },
      ]
      return "\(self.status) (\(details.compactMap { $0 }.joined(separator: "; ")))"
    }

    var hasFoundQueueFull: Bool { self.failure == "its queue is full" }
  }

  static let interval: Int64 = 3_000_000_000

  var kind: Kind
  var job = Job(number: 0)
  /// The time of the log, and for a run or an end the time at which it was due, in nanoseconds.
  var time: Int64 = 0
  var due: Int64 = 0
  /// Only an `end` has one.
  var outcome: Outcome?
  /// The ID of the ``SlowWork`` of a `burst` or of `work`.
  var work: Int?

  /// Completes the record, and asks the step for what it stands for.
  func applied<Application>(
    in step: Step<Application>, operation: (Self) -> some WriteOperation<Application>
  )
    throws(Rejection) -> Self where Application.Effect == JournalEntry
  {
    var record: Self = self
    record.time = Int64(step.now.nanoseconds)
    let job: Job = self.job
    func ask(for job: Job) { job.ask(in: step, then: operation(Self(kind: .end, job: job))) }
    switch self.kind {
    case .plan:
      // A timer with the empty ID would replace another one.
      let id: String? = job.spelling == .empty ? nil : job.spelling.name(for: "plan \(job.label)")
      step.schedule(
        operation(Self(kind: .ask, job: job)), after: .milliseconds(job.number % 3 * 400), id: id)
    case .ask: ask(for: job)
    case .cancel: step.cancelEffect(job.name, keepingCompletion: false)
    case .cancelKeepingCompletion: step.cancelEffect(job.name)
    case .end:
      record.due = Int64(step.dueTime?.nanoseconds ?? 0)
      record.outcome = step.effectOutcome.map(Outcome.init)
      if let successor = job.successor { ask(for: successor) }
    case .start:
      step.schedule(
        operation(Self(kind: .run)), every: .nanoseconds(Self.interval), id: "recurring")
    case .run:
      record.due = Int64(step.dueTime?.nanoseconds ?? 0)
      if Self.fails(at: record.due) { throw Rejection() }
    case .stop: step.cancelTimer("recurring")
    case .burst:
      for number in 1...job.number {
        let timer = Self(kind: .work, job: Job(number: number), work: self.work)
        step.schedule(operation(timer), after: .zero)
      }
    case .work: if let id = self.work { SlowWork.perform(id) }
    }
    return record
  }

  static func fails(at due: Int64) -> Bool { due / Self.interval % 5 == 0 }
}

extension [JobRecord] {
  /// How many jobs have ended in each way.
  var summary: String {
    let ways: [String] = self.compactMap(\.outcome).map {
      $0.hasFoundQueueFull ? "queueFull" : $0.isKept ? "kept" : $0.status.rawValue
    }
    return Set(ways).sorted().map { way in "\(ways.count { $0 == way }) \(way)" }
      .joined(separator: ", ")
  }

  /// What the completion of a job has found, each time that it was applied.
  func outcomes(of job: Job) -> [JobRecord.Outcome] {
    self.compactMap { $0.job == job ? $0.outcome : nil }
  }
}
