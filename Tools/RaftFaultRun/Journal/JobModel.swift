/// Follows the records of a journal, and knows from them alone which jobs must still end, and how they may.
///
/// It learns of the end of an effect only from the completion, which is applied a little later. So it may count an
/// effect as pending that has ended, but never the reverse.
struct JobModel {
  /// Whether completions may have waited for room on the disks, so that later ones could pass them.
  private let allowsPassing: Bool
  /// For each job whose completion has been passed, the first job to do so, and when that had ended.
  private var passers: [Job: (job: Job, endTime: Int64)] = [:]
  private(set) var asked: Set<Job> = []
  /// The jobs whose timers have yet to ask for them.
  private var planned: Set<Job> = []
  /// The jobs whose completions must still be applied, in the order in which they were asked for.
  private var pending: [Job] = []
  private var jobsByName: [String: Job] = [:]
  /// The jobs that were cancelled, but have kept their completions.
  private var cancelled: Set<Job> = []
  /// The jobs that were given up and kept, so that they can end again.
  private var kept: Set<Job> = []
  /// The jobs that may have found their queues full.
  private var surplus: Set<Job> = []

  init(allowsPassing: Bool) { self.allowsPassing = allowsPassing }

  func wasCancelled(_ job: Job) -> Bool { self.cancelled.contains(job) }

  /// The violation that remains if no further record follows.
  var unfinished: String? {
    if let job = self.planned.first { return "timer lost: \(job) is never asked for" }
    return self.pending.first.map { "completion lost: \($0) never ended" }
  }

  /// Returns a violation if the record cannot follow the former ones.
  mutating func apply(_ record: JobRecord) -> String? {
    switch record.kind {
    case .plan: self.planned.insert(record.job)
    case .ask: return self.ask(for: record.job)
    case .cancel: self.drop(named: record.job.name)
    case .cancelKeepingCompletion: self.cancel(named: record.job.name)
    case .end:
      guard let outcome = record.outcome else { return "false outcome: \(record.job) has none" }
      if let violation = self.end(record.job, with: outcome, at: record.due) { return violation }
      if let successor = record.job.successor { return self.ask(for: successor) }
    case .start, .run, .stop, .burst, .work: break
    }
    return nil
  }

  private mutating func ask(for job: Job) -> String? {
    guard self.asked.insert(job).inserted else { return "timer doubled: \(job) is asked for twice" }
    self.planned.remove(job)
    self.cancel(named: job.name)
    if self.pending.count(where: { $0.queue == job.queue }) >= job.queue?.capacity ?? .max {
      self.surplus.insert(job)
    }
    self.pending.append(job)
    self.jobsByName[job.name] = job
    return nil
  }

  private mutating func cancel(named name: String) {
    guard let job = self.jobsByName.removeValue(forKey: name) else { return }
    self.cancelled.insert(job)
  }

  private mutating func drop(named name: String) {
    guard let job = self.jobsByName.removeValue(forKey: name) else { return }
    self.pending.removeAll { $0 == job }
    self.kept.remove(job)
  }

  private mutating func end(_ job: Job, with outcome: JobRecord.Outcome, at time: Int64) -> String?
  {
    // Its handler has succeeded after the timeout, or an operator has retried it, which then succeeds too.
    if outcome.status == .succeeded, self.kept.remove(job) != nil {
      if self.jobsByName[job.name] == job { self.jobsByName[job.name] = nil }
      return nil
    }
    guard let index = self.pending.firstIndex(of: job) else {
      return "completion doubled: \(job) had ended or was cancelled, and has \(outcome)"
    }
    self.pending.remove(at: index)
    if outcome.isKept {
      self.kept.insert(job)
    } else if self.jobsByName[job.name] == job {
      self.jobsByName[job.name] = nil
    }
    if outcome.hasFoundQueueFull, !self.surplus.contains(job) {
      return "given up early: the queue of \(job) had room"
    }
    guard !self.wasCancelled(job) else { return nil }
    guard outcome.status == .succeeded || outcome.status == .givenUp,
      outcome.isKept == (job.keepsGivenUp && outcome.status == .givenUp)
    else { return "false outcome: \(job) has \(outcome), and was not cancelled" }
    guard job.isOrdered else { return nil }
    if let passer = self.passers[job], passer.endTime < time {
      return "queue out of order: \(passer.job) has ended before \(job)"
    }
    for earlier in self.pending[..<index]
    where earlier.queue == job.queue && !self.wasCancelled(earlier) {
      guard self.allowsPassing else {
        return "queue out of order: the completion of \(job) precedes that of \(earlier)"
      }
      if time < self.passers[earlier]?.endTime ?? .max { self.passers[earlier] = (job, time) }
    }
    return nil
  }
}
