import RaftService

/// What the receiver of jobs has seen, to be compared with their records.
struct JobHistory: Sendable {
  /// The beginning or the end of a call of the handler; a failure has no event.
  struct Event {
    enum Kind { case called, aborted, succeeded }

    let kind: Kind
    let job: Job
    let id: String
    let attempt: Int
    let time: Timestamp
  }

  var events: [Event] = []
  /// Whether the disks of SQLite databases have been full, where one completion can fit and another not.
  var hadFullDatabases: Bool = false
  /// The IDs that the jobs had before a restore; `nil` without one.
  ///
  /// After a restore, the ``events`` lack the attempts that the backup has counted.
  private(set) var formerIDs: [Job: String]?

  /// Begins the history of a cluster or group that is restored from a backup of this one.
  mutating func noteRestore() {
    self.formerIDs = Dictionary(self.events.map { ($0.job, $0.id) }) { first, _ in first }
    self.events = []
  }

  /// The first violation, for records of which nothing is pending any more.
  func violation(in records: [JobRecord]) -> String? {
    self.idViolation ?? self.jobViolation(in: records) ?? Self.runViolation(in: records)
  }

  /// Each job has one ID, which no other job has and which a restore keeps.
  var idViolation: String? {
    var ids: [Job: String] = [:]
    var jobs: [String: Job] = [:]
    for event in self.events {
      if let former = self.formerIDs?[event.job], former != event.id {
        return "ID changed: \(event.job) was \(former) before the restore, and is \(event.id)"
      }
      guard ids.updateValue(event.id, forKey: event.job) ?? event.id == event.id,
        jobs.updateValue(event.job, forKey: event.id) ?? event.job == event.job
      else { return "effect without an ID of its own: \(event.job)" }
    }
    return nil
  }

  private func jobViolation(in records: [JobRecord]) -> String? {
    var model = JobModel(allowsPassing: self.hadFullDatabases)
    var ended: Set<Job> = []
    // For each ordered queue, the position of the event with which its last job has succeeded.
    var lastSuccesses: [Job.Queue: Int] = [:]
    for record in records {
      let job: Job = record.job
      if let violation = model.apply(record) { return violation }
      guard let outcome = record.outcome else { continue }
      if let violation = self.violation(of: outcome, for: job) { return violation }
      guard job.isOrdered, let queue = job.queue, !model.wasCancelled(job),
        ended.insert(job).inserted
      else { continue }
      if let first = self.events.firstIndex(where: { $0.job == job }),
        first < lastSuccesses[queue] ?? 0
      {
        return "queue out of order: \(job) has begun before the former job had succeeded"
      }
      guard outcome.status == .succeeded, self.formerIDs == nil else { continue }
      lastSuccesses[queue] = self.events.firstIndex { $0.job == job && $0.kind == .succeeded }
    }
    if let stray = self.events.first(where: { !model.asked.contains($0.job) }) {
      return "effect without a commit: \(stray.job)"
    }
    return model.unfinished
  }

  /// Compares what a completion has learned with what the receiver has seen.
  private func violation(of outcome: JobRecord.Outcome, for job: Job) -> String? {
    let events: [Event] = self.events.filter { $0.job == job }
    let end: String = "\(job) has \(outcome) after the attempts \(events.map(\.attempt))"
    guard (outcome.failure == nil) == (outcome.status == .succeeded) else {
      return "false outcome: \(end)"
    }
    if outcome.status == .cancelledBeforeAttempt || outcome.hasFoundQueueFull {
      return events.isEmpty && outcome.attemptCount == 0 ? nil : "false outcome: \(end)"
    }
    // A handover takes the count of an interruption back.
    let countMin: Int = max(
      outcome.status == .cancelledWithUnknownResult ? 0 : 1, (events.map(\.attempt).max() ?? 0) - 1)
    guard outcome.attemptCount >= countMin else { return "attempts forgotten: \(end)" }
    switch outcome.status {
    case .succeeded:
      guard let receipt = outcome.receipt, receipt.label == job.label else {
        return "value lost: \(end)"
      }
      let isSeen: Bool = events.contains { $0.kind == .succeeded && $0.attempt == receipt.attempt }
      return isSeen || self.formerIDs != nil ? nil : "false success: \(end)"
    case .givenUp:
      let isDue: Bool = outcome.attemptCount >= job.attemptsMax ?? .max || outcome.failure == "gone"
      return isDue ? nil : "given up early: \(end)"
    case .cancelledBeforeAttempt, .cancelledWithUnknownResult: return nil
    }
  }

  /// Each run is due at the first time of its phase after the one before has run.
  private static func runViolation(in records: [JobRecord]) -> String? {
    var next: Int64?
    for record in records {
      switch record.kind {
      case .start: next = next ?? record.time + JobRecord.interval
      case .stop: next = nil
      case .run:
        guard let due = next else { return "timer doubled: \(record) follows its cancellation" }
        // A run that fails leaves no record, and may have been late.
        let isInPhase = record.due >= due && (record.due - due) % JobRecord.interval == 0
        guard record.due == due || JobRecord.fails(at: due) && isInPhase, record.time >= record.due
        else {
          return "timer drifts: \(record) is not the run at \(due)"
        }
        next =
          record.due + ((record.time - record.due) / JobRecord.interval + 1) * JobRecord.interval
      case .plan, .ask, .cancel, .cancelKeepingCompletion, .end, .burst, .work: break
      }
    }
    return nil
  }
}
