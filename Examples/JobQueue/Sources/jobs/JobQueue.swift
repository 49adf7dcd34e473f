import RaftService

/// The replicated state: jobs that wait for workers, and those that workers have.
struct JobQueue: ReplicatedState {
  enum Failure: Error, Codable { case queueIsFull, leaseLost }
  /// The name of a job that has begun to wait.
  typealias Event = String

  static let operations: Operations<JobQueue> = [
    "add": Add.self, "take": Take.self, "report": Report.self, "list": List.self,
  ]
  var jobs: [Job] = []
}

struct Job: Codable, Hashable {
  let name: String
  let work: String
  /// The fencing token of its lease, greater than that of every earlier one; 0 while the job waits.
  var token: UInt64 = 0

  /// Starts or renews the lease: the job waits again unless its worker reports in two seconds.
  func lease(in step: Step<JobQueue>) {
    step.schedule(Report(job: self, outcome: .failed), at: step.now + .seconds(2), id: self.name)
  }
}

/// Adds a job, unless the queue has one with its name.
struct Add: ReplicatedOperation {
  let name: String
  let work: String

  /// Keeps long texts out of the log, and names that are no file names, as which results are stored.
  func validate() throws {
    guard 1...64 ~= self.name.count, self.work.utf8.count <= 1024,
      self.name.allSatisfy("abcdefghijklmnopqrstuvwxyz0123456789-".contains)
    else { throw ClusterError(.invalid, "use up to 64 of a-z, 0-9 and -, and 1024 bytes of text") }
  }

  func apply(to queue: inout JobQueue, in step: Step<JobQueue>) throws(JobQueue.Failure) {
    if queue.jobs.contains(where: { $0.name == self.name }) { return }
    guard queue.jobs.count < 10_000 else { throw .queueIsFull }
    queue.jobs.append(Job(name: self.name, work: self.work))
    step.publish(self.name)
  }
}

/// Leases the first job that waits.
struct Take: ReplicatedOperation {
  func apply(to queue: inout JobQueue, in step: Step<JobQueue>) -> Job? {
    guard let index = queue.jobs.firstIndex(where: { $0.token == 0 }) else { return nil }
    queue.jobs[index].token = step.context.logID.index.rawValue
    queue.jobs[index].lease(in: step)
    return queue.jobs[index]
  }
}

/// Renews or ends a lease; a job that has failed waits behind all others.
struct Report: ReplicatedOperation {
  enum Outcome: Codable { case working, failed, done }
  let job: Job
  let outcome: Outcome

  func apply(to queue: inout JobQueue, in step: Step<JobQueue>) throws(JobQueue.Failure) {
    guard let index = queue.jobs.firstIndex(of: self.job) else { throw .leaseLost }
    guard self.outcome != .working else { return self.job.lease(in: step) }
    step.cancelTimer(queue.jobs.remove(at: index).name)
    guard self.outcome == .failed else { return }
    try Add(name: self.job.name, work: self.job.work).apply(to: &queue, in: step)
  }
}

struct List: ReplicatedQuery {
  func run(on queue: JobQueue) -> [Job] { queue.jobs }
}
