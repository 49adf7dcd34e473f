import RaftConcurrency
import Synchronization

/// The problems that were reported to the core, and what follows from them.
struct ProblemList {
  /// The worst first.
  fileprivate(set) var reported: [ReplicaProblem] = []
  fileprivate(set) var withheld: ReplicaProblem.Duties = []
  /// Whether the metrics lack a change.
  fileprivate(set) var hasChanged = false
  /// Those that the store has.
  fileprivate var saved: [ReplicaProblem] = []
  fileprivate var isSaving = false
  /// Whether a membership has named this incarnation; one that joins sees earlier removals too.
  fileprivate var wasMember = false
  /// Whether the task of a ``StateAudit`` exists.
  var isAuditing = false
  /// Whether a write has missed its file, so that only a restart ends that problem.
  var isLogLost = false
}

extension EngineDriver {
  /// Takes over the problems of the former process, and that of a copy, before the first turn.
  mutating func restore(_ stored: [ReplicaProblem], wasMember: Bool) throws(StorageError) {
    (self.problems.saved, self.problems.wasMember) = (stored, wasMember)
    // Without digests, nothing could end a divergence.
    var problems = stored.filter {
      $0.kind != .diverged || self.core.configuration.digestInterval > 0
    }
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

  /// Adds, changes or ends the problem of a kind, and lets the engine act on it.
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
    if problems[.diverged] != nil { self.startAudit() }
  }

  /// Follows the two problems that the engine finds or ends by a message of its cluster.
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

  /// Shows the problems to all that decide by them; the metrics come last, since tasks wait for them.
  mutating func publishProblems() {
    let (id, memberships) = (self.core.id, self.engine.membership)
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
    (metrics.reportedProblems, metrics.isRemoved) = (self.problems.reported, isRemoved)
    self.core.withheld.store(self.problems.withheld.rawValue, ordering: .releasing)
    self.core.setup.withLock { $0.problemObserver }?(metrics.problems)
    self.core.board.publish(metrics)
  }

  private mutating func saveProblems() {
    let (core, problems) = (self.core, self.problems.reported.filter { $0.evidence != nil })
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
          (driver.problems.saved, driver.problems.isSaving) = (problems, false)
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
