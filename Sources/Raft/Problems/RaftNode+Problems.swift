import RaftConcurrency
import Synchronization

extension Metrics {
  /// The problems that were reported to the core, and those that its state shows.
  package var problems: [ReplicaProblem] {
    var problems = self.reportedProblems
    if let failure { problems.append(ReplicaProblem(.failed, "\(failure)")) }
    if let pause { problems.append(ReplicaProblem(.paused, "\(pause)")) }
    switch self.storageTrouble {
    case .stalled: problems.append(ReplicaProblem(.diskStalled, "the server's disk has stalled"))
    case .short(let error): problems.append(ReplicaProblem(.diskFull, error.message))
    case nil: break
    }
    if self.isRemoved {
      problems.append(ReplicaProblem(.removed, "the server is not a member of a cluster"))
    }
    return problems.ranked
  }

  /// Describes the difference that a server's replica has had, once that no longer keeps it out of service.
  package var pastDivergences: [String] {
    self.reportedProblems[.diverged] == nil ? self.divergences.map { "earlier, \($0)" } : []
  }

  /// The last applied position, or why subscribers must not wait for a further one.
  package var subscriberProgress: Result<LogID?, ReplicaProblem> {
    self.problems.withholding(.subscribers).map { .failure($0) } ?? .success(self.applied)
  }
}

extension RaftNode {
  /// All that this replica knows to be wrong with itself, the worst first.
  package var problems: [ReplicaProblem] {
    let problems = self.metrics.problems
    return self.repairObstacle.map { (problems + [ReplicaProblem(.corrupt, $0)]).ranked }
      ?? problems
  }

  /// Why the last snapshot has failed; `nil` if one was built or installed since.
  package var snapshotFailure: String? {
    let failures = self.core.snapshotFailures.withLock { $0 }
    return failures.snapshot == .some(self.metrics.snapshot) ? failures.reason : nil
  }

  /// The reported problem that keeps the replica from this duty; cheap enough for each request.
  ///
  /// A node that has failed or paused rejects requests with errors of its own.
  package func problem(withholding duty: ReplicaProblem.Duties) -> ReplicaProblem? {
    self.core.problem(withholding: duty)
  }

  /// Adds a problem that was found outside of the core, in place of the one of its kind.
  package func report(_ problem: ReplicaProblem) { self.core.set(problem.kind, to: problem) }

  /// Ends the reported problem of this kind.
  package func resolve(_ kind: ReplicaProblem.Kind) { self.core.set(kind, to: nil) }

  /// Sets the function that the core calls when it has other reported problems, or was removed; call
  /// it before the node runs.
  package func observeProblems(_ observer: @escaping @Sendable ([ReplicaProblem]) -> Void) {
    self.core.setup.withLock { $0.problemObserver = observer }
  }

  /// Sends a reader to another server if a problem keeps this one from the duty.
  package func require(_ duty: ReplicaProblem.Duties) throws(ReadError) {
    guard self.problem(withholding: duty) != nil else { return }
    if let failure = self.metrics.failure { throw .stopped(failure) }
    throw .notLeader(self.leader.flatMap { $0.id == self.id ? nil : $0 })
  }
}

extension RaftCore {
  func problem(withholding duty: ReplicaProblem.Duties) -> ReplicaProblem? {
    guard self.withheld.load(ordering: .acquiring) & duty.rawValue != 0 else { return nil }
    return self.board.latest.reportedProblems.withholding(duty)
  }

  func set(_ kind: ReplicaProblem.Kind, to problem: ReplicaProblem?) {
    self.send(DriverRequest { $0.set(kind, to: problem) })
  }
}
