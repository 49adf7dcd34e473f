import RaftConcurrency
import Synchronization

/// Checks the state of one replica against the digests in its log.
///
/// Consensus makes the logs equal, but not the states: an operation may not be deterministic, or a new build may apply
/// an old entry in another way. So after commands, the leader logs a ``ComparisonEntry/request``, and then the digest
/// of its state there. A replica keeps its own state at the request, and hashes that when the digest arrives. It does
/// the same in a replay, so the log also shows whether a build reproduces the history.
///
/// Hashing runs in the background. If digests arrive faster, only the newest one is checked.
///
/// Invariant: a replica that contradicts a logged digest applies no entries, builds no snapshot and logs no digest,
/// until it has the state of another replica, or an operator has accepted its own.
@usableFromInline
package final class StateCheck: Sendable {
  /// The state at a request.
  private enum Sample {
    /// It was hashed at once, since the machine keeps a digest or cannot be copied.
    case hashed(HashedState)
    case copied(StateCapture)
  }

  /// A sample, and the digest that it must have.
  private struct Job {
    let sample: Sample
    let expected: LoggedDigest
    /// The entry with the digest.
    let entry: LogID
    let isReplay: Bool
  }

  private struct State {
    /// The state at the last request, until its digest is applied.
    var open: (index: LogIndex, sample: Sample)?
    /// The job that waits for the one that is running.
    var waiting: Job?
    /// Fulfilled when no job runs or waits any more; `nil` if none does.
    var settled: Promise<Void>?
    /// Whether a snapshot or a raise of the version waits for that.
    var isAwaited: Bool = false
    /// Whether commands were applied since the last request.
    var hasCommands: Bool = false
    /// Earlier requests are passed over: a replay has seen a later digest, or an operator has accepted the state.
    var firstRequest: LogIndex = 0
    /// The last digest that a replay has read, perhaps before its request is applied.
    var foreseen: LoggedDigest?
    var isReplaying: Bool = false
    var lastRequest: Instant?
    var method: Method?
    /// The difference that this process has found, until the state is replaced or accepted.
    var divergence: StateDivergence?
  }

  /// How this build computes digests.
  private struct Method {
    let build: UInt64
    /// `nil` for a machine with a digest of its own.
    let comparison: StateComparison?
    let thread: (any TaskExecutor)?
  }

  /// The shortest time between two requests; the groups of a host share one thread for digests.
  private static let periods: (server: Duration, group: Duration) = (.seconds(1), .seconds(60))

  private let id: NodeID
  private let clock: any NodeClock
  private let isHosted: Bool
  /// Logs a request and its digest, if this node leads and one is due.
  let logDigest: @Sendable () async -> Void
  private let onCommands: @Sendable () -> Void
  private let onDivergence: @Sendable (StateDivergence) -> Void
  private let onSettled: @Sendable () -> Void
  private let state = Guarded(State())
  private let diverged = Atomic(false)
  private let cannotCopy = Atomic(false)

  init(
    _ core: RaftCore, onCommands: @escaping @Sendable () -> Void,
    logDigest: @escaping @Sendable () async -> Void
  ) {
    self.logDigest = logDigest
    self.id = core.id
    self.clock = core.clock
    self.isHosted = core.hosting != nil
    self.onCommands = onCommands
    self.onSettled = { [weak core] in
      core?.worker.wake()
      core?.post(.input(.elapsed))
    }
    self.onDivergence = { [weak core] divergence in
      core?.send(DriverRequest { $0.beginHealing(divergence) })
    }
  }

  /// Prepares for the digests of a machine that has been opened, if it has any.
  func start(
    with machine: any UntypedMachine, _ comparison: StateComparison?,
    on thread: @autoclosure () -> (any TaskExecutor)?
  ) {
    guard comparison != nil || machine.digest() != nil else { return }
    let method = Method(
      build: comparison?.build ?? UInt64(machine.version), comparison: comparison,
      thread: comparison == nil ? nil : thread())
    self.state.withLock { $0.method = method }
    self.updateCopying()
  }

  /// Whether a request takes as long as hashing the whole state; it takes no lock.
  var hashesAtRequest: Bool { self.cannotCopy.load(ordering: .relaxed) }

  /// Whether the replica contradicts a digest; it takes no lock.
  var isDiverged: Bool { self.diverged.load(ordering: .acquiring) }

  /// The difference that this process has found; call it after ``settle()``.
  var divergence: StateDivergence? { self.state.withLock { $0.divergence } }

  /// Returns whether the state is being hashed, and so may yet turn out to differ.
  ///
  /// If so, the worker and the core are woken afterwards.
  func wakesAfterHashing() -> Bool {
    self.state.withLock { state in
      guard state.settled != nil else { return false }
      state.isAwaited = true
      return true
    }
  }

  /// The index of the last request, until its digest is applied.
  var uncheckedRequest: LogIndex? { self.state.withLock { $0.open?.index } }

  /// Waits until the digests that have been applied are checked.
  func settle() async { await self.state.withLock { $0.settled }?.value() }

  /// Waits until the applied digests are checked, and returns whether the state has matched them all.
  package func matchesAppliedDigests() async -> Bool {
    await self.settle()
    return !Task.isCancelled && !self.isDiverged
  }

  // MARK: Applying

  /// Notes the first command since the last request.
  @usableFromInline
  func noteCommand() {
    self.state.withLock { $0.hasCommands = true }
    self.onCommands()
  }

  /// Notes whether the next entries come from the log store.
  func setReplaying(_ isReplaying: Bool) { self.state.withLock { $0.isReplaying = isReplaying } }

  /// Notes a digest that a replay has read ahead.
  ///
  /// Earlier requests are passed over, since keeping a state makes the next command copy it.
  func foresee(_ digest: LoggedDigest) {
    self.state.withLock { state in
      state.firstRequest = max(state.firstRequest, digest.index)
      state.foreseen = digest
    }
  }

  /// Whether the state at the request with this index is not compared.
  func passesOver(_ index: LogIndex) -> Bool { self.state.withLock { index < $0.firstRequest } }

  /// Applies an entry; the caller has the machine.
  func apply(_ entry: ComparisonEntry, at logID: LogID, to machine: any UntypedMachine) {
    switch entry {
    case .request: self.keepState(of: machine, at: logID.index)
    case .digest(let digest): self.check(digest, in: logID)
    }
  }

  private func keepState(of machine: any UntypedMachine, at index: LogIndex) {
    let method: Method? = self.state.withLock { index < $0.firstRequest ? nil : $0.method }
    var sample: Sample?
    if let method, let value = machine.digest() {
      let digest = LoggedDigest(index: index, value: value, build: method.build, coverage: nil)
      sample = .hashed(HashedState(digest: digest))
    } else if let comparison = method?.comparison, let capture = StateCapture(of: machine) {
      sample = self.sample(of: capture, at: index, by: comparison)
    }
    let now: Instant = self.clock.now()
    self.state.withLock { state in
      state.open = sample.map { (index, $0) }
      state.hasCommands = false
      if !state.isReplaying { state.lastRequest = now }
    }
  }

  private func sample(of capture: StateCapture, at index: LogIndex, by comparison: StateComparison)
    -> Sample?
  {
    guard !comparison.canHashCopies else { return .copied(capture) }
    guard let expected = self.state.withLock({ $0.foreseen }), expected.index == index else {
      return comparison.hashedState(of: capture, at: index, isCopy: false).map(Sample.hashed)
    }
    return comparison.hashedState(of: capture, for: expected, isCopy: false).map(Sample.hashed)
  }

  /// Notes whether the state can be copied, since hashing a copy may have found an object.
  private func updateCopying() {
    let comparison: StateComparison? = self.state.withLock { $0.method?.comparison }
    self.cannotCopy.store(comparison?.canHashCopies == false, ordering: .relaxed)
  }

  private func check(_ digest: LoggedDigest, in entry: LogID) {
    let job: Job? = self.state.withLock { state in
      guard let open = state.open, open.index == digest.index else { return nil }
      state.open = nil
      return Job(sample: open.sample, expected: digest, entry: entry, isReplay: state.isReplaying)
    }
    guard let job else { return }
    guard case .copied = job.sample else { return self.run(job) }
    let (isFirst, thread): (Bool, (any TaskExecutor)?) = self.state.withLock { state in
      state.waiting = job
      defer { state.settled = state.settled ?? Promise() }
      return (state.settled == nil, state.method?.thread)
    }
    guard isFirst else { return }
    Task.detached(executorPreference: thread) {
      while let job = self.nextJob() { self.run(job) }
      self.updateCopying()
      if self.state.withLock({ exchange(&$0.isAwaited, with: false) }) { self.onSettled() }
    }
  }

  private func nextJob() -> Job? {
    let (job, settled): (Job?, Promise<Void>?) = self.state.withLock { state in
      state.waiting == nil ? (nil, state.settled.take()) : (state.waiting.take(), nil)
    }
    settled?.fulfill(())
    return job
  }

  private func run(_ job: Job) {
    guard let value = self.differingValue(of: job.sample, from: job.expected) else { return }
    let divergence = StateDivergence(
      node: self.id, index: job.expected.index, digest: value, expected: job.expected.value,
      verdict: .logged(by: job.entry.leader.node, isReplay: job.isReplay))
    guard !self.diverged.exchange(true, ordering: .acquiringAndReleasing) else { return }
    self.state.withLock { $0.divergence = divergence }
    self.onDivergence(divergence)
  }

  /// The digest of a sample, if that certainly differs from the expected one.
  private func differingValue(of sample: Sample, from expected: LoggedDigest) -> UInt64? {
    guard let method = self.state.withLock({ $0.method }) else { return nil }
    let own: HashedState? =
      switch sample {
      case .hashed(let state): state
      case .copied(let capture):
        method.comparison?.hashedState(of: capture, for: expected, isCopy: true)
      }
    guard let own, own.digest.value != expected.value else { return nil }
    guard own.digest.build != expected.build else { return own.digest.value }
    guard let theirs = expected.coverage, let ours = own.digest.coverage,
      let outlines = method.comparison?.outlines
    else { return nil }
    // Another build's digest differs in any case if that build has hashed other fields, or in another way.
    let isComparable: Bool = theirs == ours
    let lacksData: Bool = theirs.keys.subtracting(ours.keys).contains { key in
      outlines.contains { $0.explainsAbsence(of: key, in: own) }
    }
    return isComparable || lacksData ? own.digest.value : nil
  }

  // MARK: Diverging

  /// Holds the replica, since an earlier process has found that this state differs.
  func resumeDivergence() { self.diverged.store(true, ordering: .releasing) }

  /// Notes that the state through this index was replaced or accepted; call it after ``settle()``.
  func reset(through index: LogIndex) {
    self.state.withLock { state in
      state.open = nil
      state.divergence = nil
      state.firstRequest = max(state.firstRequest, index.next)
      self.diverged.store(false, ordering: .releasing)
    }
  }

  // MARK: Leading

  /// Whether the log lacks a digest that covers the applied commands.
  package var isDue: Bool {
    !self.isDiverged
      && self.state.withLock { $0.method != nil && ($0.hasCommands || $0.open != nil) }
  }

  /// How long a leader waits before the next request, so that digests take at most 1% of a core.
  package var delay: Duration {
    let (last, cost): (Instant?, Duration?) = self.state.withLock {
      ($0.lastRequest, $0.method?.comparison?.rest)
    }
    let period: Duration = max(
      self.isHosted ? Self.periods.group : Self.periods.server, cost ?? .zero)
    return max(Self.periods.server, last.map { $0 + period - self.clock.now() } ?? .zero)
  }

  /// Covers the applied commands by a digest before another node leads, which may have a changed build.
  ///
  /// That node's state would count otherwise. A leader that cannot append must still be able to give way, so this waits
  /// no longer than the limit.
  func logDigestBeforeHandover(within limit: Duration) async {
    let logged = Promise<Void>()
    Task.detached(executorPreference: self.clock.taskExecutor) {
      await self.logDigest()
      logged.fulfill(())
    }
    _ = await logged.race { await self.clock.sleep(for: limit) }
  }

  /// The digest for the last request; `nil` if the state cannot be hashed, or contradicts an earlier digest.
  package func digestOfLastRequest() async -> LoggedDigest? {
    await self.settle()
    let (open, method) = self.state.withLock { ($0.open, $0.method) }
    guard let open, !self.isDiverged else { return nil }
    switch open.sample {
    case .hashed(let state): return state.digest
    case .copied(let capture):
      let hashed: HashedState? = await onExecutor(method?.thread) {
        method?.comparison?.hashedState(of: capture, at: open.index, isCopy: true)
      }
      self.updateCopying()
      // The copy is released, and is not hashed again when the digest is applied.
      self.state.withLock { state in
        guard state.open?.index == open.index else { return }
        state.open = hashed.map { (open.index, .hashed($0)) }
      }
      return hashed?.digest
    }
  }
}
