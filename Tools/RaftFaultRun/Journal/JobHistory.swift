/// What the receiver of jobs has seen, to be compared with their records.
struct JobHistory: Sendable {
  struct Attempt {
    let job: Job
    let id: String
    let number: Int
    var hasSucceeded = false
  }

  /// In the order in which they began or, for those that have succeeded, ended.
  var attempts: [Attempt] = []
  /// Whether the receiver may have missed attempts, as after a restore.
  var isPartial = false

  /// The first violation, for records of which nothing is pending any more.
  func violation(in records: [JobRecord]) -> String? {
    self.jobViolation(in: records) ?? Self.runViolation(in: records)
  }

  private func jobViolation(in records: [JobRecord]) -> String? {
    var (pending, ordered) = (Set<Job>(), [Job]())
    var lastSuccess: Int?
    for record in records {
      let job = record.job
      switch record.kind {
      case .ask:
        pending.insert(job)
        if job.isOrdered { ordered.append(job) }
      case .cancel: pending.remove(job)
      case .end:
        guard pending.remove(job) != nil else {
          return "completion doubled: \(job) had ended or was cancelled"
        }
        if let violation = self.violation(of: record) { return violation }
        guard job.isOrdered else { continue }
        if let earlier = ordered.prefix(while: { $0 != job }).first(where: pending.contains) {
          return "queue out of order: \(job) has ended before \(earlier)"
        }
        if let first = self.attempts.firstIndex(where: { $0.job == job }), first < lastSuccess ?? 0
        {
          return "queue out of order: \(job) has begun before the former job had succeeded"
        }
        guard record.failure == nil, !self.isPartial else { continue }
        lastSuccess = self.attempts.firstIndex { $0.job == job && $0.hasSucceeded }
      case .start, .run, .stop: break
      }
    }
    let asked = Set(records.lazy.filter { $0.kind == .ask }.map(\.job))
    if let stray = self.attempts.first(where: { !asked.contains($0.job) }) {
      return "effect without a commit: \(stray.job)"
    }
    return pending.min { $0.number < $1.number }.map { "completion lost: \($0) never ended" }
  }

  private func violation(of end: JobRecord) -> String? {
    let attempts = self.attempts.filter { $0.job == end.job }
    guard Set(attempts.map(\.id)).count <= 1 else {
      return "effect without an ID of its own: \(end.job)"
    }
    // A handover takes the count of an interruption back.
    guard end.attemptCount >= max(1, (attempts.map(\.number).max() ?? 0) - 1) else {
      return "attempts forgotten: \(end) after \(attempts.map(\.number))"
    }
    guard end.failure != nil else {
      return self.isPartial || attempts.contains(where: \.hasSucceeded)
        ? nil : "false success: \(end)"
    }
    let isDue = end.attemptCount >= Job.attemptsMax || end.failure == "gone"
    return isDue ? nil : "given up early: \(end)"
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
      case .ask, .cancel, .end: break
      }
    }
    return nil
  }
}
