import RaftConcurrency
import Synchronization

/// The problems of a replica as its core knows them, and the duties that they withhold.
///
/// Problems with evidence are also saved in the log store, so that a restart does not forget them.
struct ProblemList {
  /// The current problems, the worst first.
  fileprivate(set) var reported: [ReplicaProblem] = []
  fileprivate(set) var withheld: ReplicaProblem.Duties = []
  /// Whether the problems have changed since they were last published in the metrics.
  fileprivate(set) var hasChanged = false
  /// The problems that were last saved in the log store.
  fileprivate var saved: [ReplicaProblem] = []
  fileprivate var isSaving = false
  /// Whether a membership has ever contained this incarnation.
  ///
  /// A node that joins also replays memberships without it, which must not count as its removal.
  fileprivate var wasMember = false
  /// Whether the task exists that fetches the state of another replica.
  var isHealing = false
  /// How this replica has last contradicted its log in this process; it stays known, since its cause remains.
  var divergence: StateDivergence?
  /// Whether a write went to a log file that no longer exists; only a restart ends that problem.
  var isLogLost = false
}

extension EngineDriver {
  /// Restores the problems that the previous process saved, before the first turn.
  ///
  /// It also asks the server whether this data may be a copy, and holds the node if so. `start` is the
  /// last entry in the state with which the machine starts.
  mutating func restore(_ stored: [ReplicaProblem], wasMember: Bool, from start: LogID?)
    throws(StorageError)
  {
    self.problems.saved = stored
    self.problems.wasMember = wasMember
    var problems = stored.filter { $0.kind != .diverged || self.resumeHealing($0, from: start) }
    if case .lost(let last)? = stored[.rolledBack]?.evidence { self.engine.lostThrough = last }
    if let supervision = self.core.setup.withLock({ $0.supervision }),
      let membership = self.engine.effective
    {
      if let reason = try supervision.holds(membership, self.incarnation) {
        problems.append(ReplicaProblem(.copy, reason))
      }
      self.engine.isUnconfirmed =
        supervision.needsConfirmation?(self.engine.membership.effective, self.incarnation) == true
    }
    self.replaceProblems(with: problems)
    self.publishProblems()
  }

  /// Adds or replaces the problem of this kind, or ends it for `nil`, and lets the engine react.
  mutating func set(_ kind: ReplicaProblem.Kind, to problem: ReplicaProblem?) {
    guard kind != .filesMissing || !self.problems.isLogLost else { return }
    self.noteEngineProblems()
    let before = self.problems.withheld
    self.replace(kind, with: problem)
    let changed = before.symmetricDifference(self.problems.withheld)
    guard !changed.isDisjoint(with: [.leading, .consensus, .requests]) else { return }
    _ = self.notesShortage(of: self.core)
    if self.isHosted { self.step(.woken) }
    self.step(.elapsed)
  }

  private mutating func replace(_ kind: ReplicaProblem.Kind, with problem: ReplicaProblem?) {
    guard self.problems.reported[kind] != problem else { return }
    self.replaceProblems(
      with: self.problems.reported.filter { $0.kind != kind } + (problem.map { [$0] } ?? []))
  }

  private mutating func replaceProblems(with problems: [ReplicaProblem]) {
    let former = exchange(&self.problems.reported, with: problems.ranked)
    self.problems.withheld = problems.reduce([]) { $0.union($1.kind.withheld) }
    self.problems.hasChanged = true
    self.engine.isHeld = problems[.copy] != nil || self.problems.withheld.contains(.consensus)
    for problem in problems where former[problem.kind] == nil {
      if problem.kind == .rolledBack {
        self.core.log(.error, "data was rolled back", ["effect": "no votes until it has caught up"])
      } else if problem.kind.withheld.contains(.requests) {
        self.core.log(.error, "replica is out of service", ["reason": problem])
      }
    }
    if former.withholding(.requests) != nil, !self.problems.withheld.contains(.requests) {
      self.core.log(.notice, "replica is in service again", [:])
    }
    self.saveProblems()
  }

  /// Updates the problems `copy` and `rolledBack`, whose state the engine learns from messages.
  mutating func noteEngineProblems() {
    if !self.engine.isHeld { self.replace(.copy, with: nil) }
    guard let lost = self.engine.lostThrough else { return }
    if self.engine.isRolledBack {
      let text =
        "the server runs on an old copy of its data, and waits to be refilled: start the other "
        + "servers, or recover one if they elect no leader; if a leader does not refill it, empty "
        + "its directory, and without peers join it again"
      self.replace(.rolledBack, with: .init(.rolledBack, text, evidence: .lost(through: lost)))
    } else if let durable = self.engine.engineStatus().durableLogID, durable >= lost {
      self.replace(.rolledBack, with: nil)
    }
  }

  /// Publishes the problems and the withheld duties to other threads.
  ///
  /// The metrics are published last, so that a task which waits for them sees the rest already
  /// updated.
  mutating func publishProblems() {
    let id = self.core.id
    let memberships = self.engine.membership
    let members = [memberships.committed, memberships.effective].map { $0.membership?.member(id) }
    if members.contains(where: { $0?.incarnation == self.incarnation }) {
      self.problems.wasMember = true
    }
    let isRemoved =
      self.problems.wasMember && (self.engine.isRemoved || members.allSatisfy { $0 == nil })
    self.problems.hasChanged = false
    var metrics = self.core.board.latest
    guard metrics.reportedProblems != self.problems.reported || metrics.isRemoved != isRemoved
    else { return }
    metrics.reportedProblems = self.problems.reported
    metrics.isRemoved = isRemoved
    self.core.withheld.store(self.problems.withheld.rawValue, ordering: .releasing)
    self.core.setup.withLock { $0.problemObserver }?(metrics.problems)
    self.core.board.publish(metrics)
  }

  /// Starts a task that saves the problems with evidence, and retries each second until it
  /// succeeds.
  private mutating func saveProblems() {
    let core = self.core
    let problems = self.problems.reported.filter { $0.evidence != nil }
    guard problems != self.problems.saved, let store = core.logStore as? any ProblemStore,
      !exchange(&self.problems.isSaving, with: true)
    else { return }
    let record = ProblemRecord(
      incarnation: self.incarnation, cluster: self.engine.cluster, problems: problems)
    self.spawn {
      var hasLogged = false
      repeat {
        do throws(StorageError) {
          try await store.saveProblems(record.bytes)
          break
        } catch {
          if !exchange(&hasLogged, with: true) {
            core.log(.warning, "problems are not stored yet", ["reason": error])
          }
          await core.clock.sleep(for: .seconds(1))
        }
      } while !Task.isCancelled
      core.send(
        DriverRequest { driver in
          driver.problems.saved = problems
          driver.problems.isSaving = false
          driver.saveProblems()
        })
    }
  }
}

extension EngineDriver {
  /// The fault of the storage: a stalled or nearly full disk; `nil` if it is healthy.
  mutating func presentStorageFault() -> StorageTrouble? {
    if let since = self.engine.stalledSinceNow() {
      return .stalled(since: self.core.timestamp(of: since))
    }
    return self.space.shortage.map { .short($0) }
  }
}
