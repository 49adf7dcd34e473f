import RaftService

/// The replicated state: jobs that wait for workers, and those that workers have.
struct JobQueue: SynchronousStateMachine, Codable {
  struct Job: Codable, Hashable {
    /// Chosen by the one who adds it: a job that is added twice is there once.
    let name: String
    /// What to do; large data belongs elsewhere, and its address here.
    let work: String
    var lease: Lease?
  }

  /// The right of one worker to do a job, until a time.
  struct Lease: Codable, Hashable {
    let worker: String
    /// The fencing token: greater than that of every earlier lease.
    let token: UInt64
    /// Nanoseconds of `ApplyContext.timestamp`, the time of the log, which is the same on all servers.
    var end: UInt64
  }

  /// A job as its worker gets it.
  struct Assignment: Codable, Hashable {
    let name: String
    let work: String
    let token: UInt64
  }

  /// A client may safely retry each of them until it gets a response.
  enum Command: Codable, Hashable {
    case add(name: String, work: String)
    /// A worker has one job at most: if it asks again, it gets the same one, with a new token.
    case take(worker: String, milliseconds: UInt64)
    case renew(name: String, token: UInt64, milliseconds: UInt64)
    /// The worker failed: the job waits again, behind all others.
    case giveBack(name: String, token: UInt64)
    case finish(name: String, token: UInt64)
  }

  enum Response: Codable, Hashable {
    /// The command took effect.
    case done
    /// The worker has this job now.
    case leased(job: Assignment)
    /// No job waits.
    case empty
    /// The job is done, or another worker has it.
    case leaseLost
    /// There are too many jobs.
    case full
  }

  /// A command looks at all jobs: for so many it takes up to 0.2 ms.
  static let jobsMax = 10_000

  private(set) var jobs: [Job] = []

  /// Keeps long texts out of the log; and names that are no file names, as which results are stored.
  static func validate(_ command: Command) throws(ClusterError) {
    switch command {
    case .add(_, let work) where work.utf8.count > 1024:
      throw ClusterError(.invalid, "the work has more than 1024 bytes")
    case .add(let name, _), .take(let name, _):
      let letters = "abcdefghijklmnopqrstuvwxyz0123456789-"
      guard 1...64 ~= name.count, name.allSatisfy(letters.contains) else {
        throw ClusterError(.invalid, "a name has 1 to 64 small letters, digits and hyphens")
      }
    case .renew, .giveBack, .finish: break
    }
  }

  mutating func apply(_ command: Command, in context: ApplyContext) -> Response {
    let now = context.timestamp
    switch command {
    case .add(let name, let work):
      if self.jobs.contains(where: { $0.name == name }) { return .done }
      guard self.jobs.count < Self.jobsMax else { return .full }
      self.jobs.append(Job(name: name, work: work))
      return .done
    case .take(let worker, let milliseconds):
      guard let index = self.next(for: worker, at: now) else { return .empty }
      let job = self.jobs[index]
      let token = context.logID.index.rawValue
      self.jobs[index].lease = Lease(
        worker: worker, token: token, end: Self.end(now, milliseconds))
      return .leased(job: Assignment(name: job.name, work: job.work, token: token))
    case .renew(let name, let token, let milliseconds):
      guard let index = self.index(of: name, under: token) else { return .leaseLost }
      self.jobs[index].lease?.end = Self.end(now, milliseconds)
      return .done
    case .giveBack(let name, let token):
      guard let index = self.index(of: name, under: token) else { return .leaseLost }
      let job = self.jobs.remove(at: index)
      self.jobs.append(Job(name: job.name, work: job.work))
      return .done
    case .finish(let name, let token):
      guard let index = self.index(of: name, under: token) else { return .leaseLost }
      self.jobs.remove(at: index)
      return .done
    }
  }

  /// The index of the job that the worker gets: its own one, or the first that no worker has.
  func next(for worker: String, at now: Timestamp) -> Int? {
    self.jobs.firstIndex { $0.lease?.worker == worker }
      ?? self.jobs.firstIndex { $0.lease.map { $0.end <= now.nanoseconds } ?? true }
  }

  /// An hour at the most: one wrong number in a command must not stop the servers, or hold a job for
  /// ever.
  private static func end(_ now: Timestamp, _ milliseconds: UInt64) -> UInt64 {
    now.nanoseconds + min(milliseconds, 3_600_000) * 1_000_000
  }

  /// A lease counts until another worker has the job, even if its time is over.
  private func index(of name: String, under token: UInt64) -> Int? {
    self.jobs.firstIndex { $0.name == name && $0.lease?.token == token }
  }
}
