package import Raft
import RaftCollections
import RaftConcurrency

/// Writes that take effect together or not at all, and only under one leadership.
package struct ChangeJob: Sendable {
  package enum Work: Sendable {
    /// The envelopes of a forwarded batch, with their commands.
    case envelopes(EncodedEntries)
    /// The commands of a writer at the node itself.
    case commands(EncodedEntries)
    /// Returns a change that replaces the whole state, or `nil`; it is called while no change is pending.
    case replacement(@Sendable () throws(StorageError) -> (any StateChange)?)
  }

  let work: Work
  let version: Int
  let leadership: LeaderID
  let byteCount: Int
  let complete: @Sendable (Result<AppliedCommands, WriteError>) -> Void
  /// Whether all members were known to apply changes when the job came.
  var mayCopyBase = false
  /// The peers at which its writers wait.
  var forwarders: [NodeID] = []
  /// The job is rejected if it has not begun by then.
  var deadline: Instant = .distantFuture

  init(
    _ work: Work, version: Int, as leadership: LeaderID,
    _ complete: @escaping @Sendable (Result<AppliedCommands, WriteError>) -> Void
  ) {
    (self.work, self.version, self.leadership, self.complete) = (
      work, version, leadership, complete
    )
    self.byteCount =
      switch work {
      case .envelopes(let items), .commands(let items): items.bytes.count + 64 * items.count
      case .replacement: 0
      }
  }
}

/// Jobs that share one change; each gets its result once, from whichever thread knows it first.
final class JobGroup: Sendable {
  /// Whether it never had jobs, because its entries only prepare for those that wait.
  let isPreparatory: Bool
  private let jobs: Guarded<[(job: ChangeJob, responses: [[UInt8]])]>

  init(_ jobs: [ChangeJob] = [], isPreparatory: Bool? = nil) {
    (self.isPreparatory, self.jobs) = (
      isPreparatory ?? jobs.isEmpty, Guarded(jobs.map { ($0, []) })
    )
  }

  var forwarders: [NodeID] { self.jobs.withLock { $0.flatMap(\.job.forwarders) } }

  func add(_ job: ChangeJob) { self.jobs.withLock { $0.append((job, [])) } }

  /// Adds a response to the last job, unless that has its result.
  func add(response: [UInt8]) {
    self.jobs.withLock { if !$0.isEmpty { $0[$0.count - 1].responses.append(response) } }
  }

  func complete(with result: Result<LogID, WriteError>) {
    for (job, responses) in self.jobs.withLock({ exchange(&$0, with: []) }) {
      job.complete(result.map { AppliedCommands(at: $0, responses: responses) })
    }
  }

  /// Removes the jobs that have no result yet, so that they can run again.
  func takeJobs() -> [ChangeJob] { self.jobs.withLock { exchange(&$0, with: []) }.map(\.job) }
}

/// The jobs that wait for the ``ChangeSequencer``; any thread may use it.
final class ChangeQueue: Sendable {
  private struct State {
    var jobs = Deque<ChangeJob>()
    var byteCount = 0
    /// The jobs that are running, or whose change is only partly proposed, so that no task may be waiting for it.
    var unfinished: JobGroup?
    /// The jobs whose entries were skipped, and that are not put back yet.
    var skipped: [JobGroup] = []
    var isTurnRequested = false
    var closed: WriteError?
  }

  let clock: any NodeClock
  private let bytesMax: Int
  private let state = Guarded(State())

  init(bytesMax: Int, clock: any NodeClock) {
    self.bytesMax = bytesMax
    self.clock = clock
  }

  var first: ChangeJob? { self.state.withLock { $0.jobs.first } }

  var hasUnfinished: Bool { self.state.withLock { $0.unfinished != nil } }

  /// Adds a job; returns the reason if it is rejected.
  func add(_ job: ChangeJob) -> WriteError? {
    self.state.withLock { state in
      if let closed = state.closed { return closed }
      guard state.byteCount < self.bytesMax else { return .overloaded }
      state.jobs.append(job)
      state.byteCount += job.byteCount
      return nil
    }
  }

  /// Removes the first job if it meets the condition, after rejecting those that are overdue.
  func take(if isWanted: (ChangeJob) -> Bool) -> ChangeJob? {
    // Only the sequencer changes the front of the queue, unless that is closed.
    while let first = self.first {
      guard first.deadline < self.clock.now() else {
        return isWanted(first) ? self.takeFirst() : nil
      }
      self.takeFirst()?.complete(.failure(.overloaded))
    }
    return nil
  }

  private func takeFirst() -> ChangeJob? {
    self.state.withLock { state in
      let job = state.jobs.popFirst()
      state.byteCount -= job?.byteCount ?? 0
      return job
    }
  }

  /// Proposes the envelopes of the first job as they are, for replicas that run commands themselves.
  func takeCommands(as leadership: LeaderID) -> ChangeSequencer.Prepared? {
    while let job = self.take(if: { $0.leadership == leadership }) {
      guard case .envelopes(let envelopes) = job.work else {
        job.complete(.failure(.noQuorum))
        continue
      }
      guard envelopes.count > 0 else {
        job.complete(.failure(.invalid("the batch is empty")))
        continue
      }
      var entries = PreparedEntries(
        envelopes, version: job.version, as: leadership, forwarders: job.forwarders)
      entries.deadline = job.deadline
      return (entries, Proposal(envelopes, .commands, JobGroup([job])))
    }
    return nil
  }

  /// Puts jobs back in front of the others.
  func putBack(_ jobs: [ChangeJob]) {
    let closed = self.state.withLock { state in
      state.skipped = []
      guard state.closed == nil, !jobs.isEmpty else { return state.closed }
      let others = exchange(&state.jobs, with: Deque())
      for job in jobs + others { state.jobs.append(job) }
      state.byteCount += jobs.reduce(0) { $0 + $1.byteCount }
      return nil
    }
    if let closed { for job in jobs { job.complete(.failure(closed)) } }
  }

  func noteUnfinished(_ group: JobGroup?) {
    let isClosed = self.state.withLock { state in
      state.unfinished = group
      return state.closed != nil
    }
    if isClosed { group?.complete(with: .failure(.outcomeUnknown)) }
  }

  func noteSkipped(_ group: JobGroup) {
    let closed = self.state.withLock { state in
      state.skipped.append(group)
      return state.closed
    }
    if closed != nil { group.complete(with: .failure(.outcomeUnknown)) }
  }

  /// Returns `false` if a turn of the sequencer is requested already, and has not begun.
  func requestTurn() -> Bool {
    self.state.withLock { $0.closed == nil && !exchange(&$0.isTurnRequested, with: true) }
  }

  func beginTurn() { self.state.withLock { $0.isTurnRequested = false } }

  /// Fails the jobs that wait, none of which has had an effect.
  func rejectAll(_ error: WriteError) {
    let error = error == .outcomeUnknown ? .noQuorum : error
    while let job = self.take(if: { _ in true }) { job.complete(.failure(error)) }
  }

  /// Fails all present and future jobs.
  func close(_ error: WriteError) {
    let (jobs, groups) = self.state.withLock { state in
      state.closed = state.closed ?? error
      let groups = exchange(&state.skipped, with: []) + [state.unfinished.take()].compactMap { $0 }
      return (exchange(&state.jobs, with: Deque()), groups)
    }
    for job in jobs { job.complete(.failure(error)) }
    for group in groups { group.complete(with: .failure(.outcomeUnknown)) }
  }
}
