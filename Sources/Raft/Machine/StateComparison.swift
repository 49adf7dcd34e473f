import RaftConcurrency
import Synchronization

/// Takes the digests of a `Codable` machine that has none of its own.
///
/// Each digest reads the whole state, so digests are spaced by time, not by entries: one is taken
/// after the first entry of each *period* of the log's time, and one when the log has been idle for
/// a period. The period grows with the cost of the last digest. It is a power of two, so replicas
/// with different periods still take digests at the boundaries of the longer one.
///
/// The upper bits of a digest are a *tag* of the build, and only digests with equal tags are
/// compared. None is taken at a multiple of the digest interval, where a leader expects digests
/// that the machine computes itself.
final class StateComparison: Sendable {
  private struct State {
    /// No digest begins before this time; `nil` while one is being computed.
    var restEnd: Instant?
    /// The index of the last digest.
    var taken: LogIndex?
    /// The last applied entry at the last tick, and since when it is known.
    var idle: (index: LogIndex, since: Instant)?
    /// Whether objects were found in the encoded state.
    var encodesObjects = false
    /// Set if each copy is hashed in a task of its own.
    var demand: Demand?
  }

  private struct Demand {
    let thread: (any TaskExecutor)?
    let report: @Sendable (StateDigest) -> Void
  }

  /// The pause after a digest is this many times its duration, which bounds the CPU share.
  static let restFactor: Int64 = 100
  /// The shortest period, about a second, as a power of two in nanoseconds.
  static let periodShiftMin = 30
  /// The same on a host, about a minute, since its groups share one thread for digests.
  private static let hostedPeriodShiftMin = 36
  /// The most values that are hashed inline, which delays commands.
  static let inlineWorkMax = 1 << 15
  /// The highest cost counted for one value, in nanoseconds; any more is attributed to scheduling.
  private static let valueCostMax: Int64 = 10_000
  /// The version of the hashing algorithm.
  private static let method: UInt64 = 1
  private static let tagMask: UInt64 = .max << 40

  let tag: UInt64
  private let clock: any NodeClock
  private let interval: UInt64
  private let initialStates: InitialStates
  /// The types of the machines whose copies may share state with them.
  private let sharing: [Any.Type]
  private let state: Guarded<State>
  private let periodShift = Atomic(StateComparison.periodShiftMin)
  private let copies = JobQueue<(index: LogIndex, capture: StateCapture)>()

  /// Prepares to compare a machine in its initial state; `nil` unless it is `Codable`, in memory,
  /// and without a digest.
  init?(
    of machine: any UntypedMachine, initialStates: InitialStates, clock: any NodeClock,
    aligningTo interval: UInt64
  ) {
    guard interval > 0, let capture = StateCapture(of: machine),
      capture.machines.allSatisfy({ initialStates.knows(type(of: $0)) }),
      let build = try? capture.build()
    else { return nil }
    self.tag = Self.tag(of: StateHasher.mix(Self.method, build))
    self.clock = clock
    self.interval = interval
    self.initialStates = initialStates
    self.sharing = capture.machines.filter { StateCapture.hasObjects($0) }.map { type(of: $0) }
    self.state = Guarded(State(restEnd: clock.now()))
  }

  static func tag(of digest: UInt64) -> UInt64 { digest & Self.tagMask }

  /// The period after a digest of this cost; it is at least twice the pause.
  static func periodShift(afterNanoseconds cost: Int64) -> Int {
    max(Self.periodShiftMin, 64 - (2 * Self.restFactor * cost).leadingZeroBitCount)
  }

  /// Whether an entry with the second time begins a period, after one with the first.
  func beginsPeriod(_ time: Timestamp, after previous: Timestamp) -> Bool {
    (time.nanoseconds ^ previous.nanoseconds) >> self.periodShift.load(ordering: .relaxed) != 0
  }

  /// Records the applied index at a tick; returns whether it has been unchanged for a period and
  /// has no digest yet.
  func isIdle(at index: LogIndex) -> Bool {
    let (now, period) = (self.clock.now(), Int64(1) << self.periodShift.load(ordering: .relaxed))
    return self.state.withLock { state in
      guard let idle = state.idle, idle.index == index else {
        state.idle = (index, now)
        return false
      }
      return state.taken != index && idle.since.nanoseconds(to: now) >= period
    }
  }

  /// Begins the digest of the state after this entry, unless it is too early for another.
  ///
  /// - Returns: The digest, if it had to be computed at once because the state cannot be copied.
  func begin(at index: LogIndex, of machine: any UntypedMachine) -> StateDigest? {
    guard self.interval == 1 || !index.rawValue.isMultiple(of: self.interval) else { return nil }
    let now = self.clock.now()
    let state = self.state.withLock { $0 }
    guard let restEnd = state.restEnd, restEnd <= now, let capture = StateCapture(of: machine)
    else { return nil }
    self.state.withLock { ($0.restEnd, $0.taken) = (nil, index) }
    guard !state.encodesObjects, self.sharing.allSatisfy(self.initialStates.wasCopied) else {
      let hasher = StateHasher(readsObjects: true, workMax: Self.inlineWorkMax)
      return self.digest(of: capture, at: index, with: hasher)
    }
    guard let demand = state.demand else {
      self.copies.add((index, capture))
      return nil
    }
    Task.detached(executorPreference: demand.thread) {
      let hasher = StateHasher(readsObjects: false)
      self.digest(of: capture, at: index, with: hasher).map(demand.report)
    }
    return nil
  }

  /// Hashes copies until ``close()``, without a task that waits for them.
  func runOnDemand(
    on thread: (any TaskExecutor)?, report: @escaping @Sendable (StateDigest) -> Void
  ) {
    self.state.withLock { $0.demand = Demand(thread: thread, report: report) }
    self.periodShift.store(Self.hostedPeriodShiftMin, ordering: .relaxed)
  }

  /// Hashes copies until ``close()``.
  func run(report: (StateDigest) -> Void) async {
    while let (index, capture) = await self.copies.next() {
      let hasher = StateHasher(readsObjects: false)
      if let digest = self.digest(of: capture, at: index, with: hasher) { report(digest) }
    }
  }

  func close() {
    self.copies.close()
    self.state.withLock { $0.demand = nil }
  }

  /// Computes a digest, and starts the pause after it; `nil` if the state cannot be hashed.
  private func digest(of capture: StateCapture, at index: LogIndex, with hasher: StateHasher)
    -> StateDigest?
  {
    let start = self.clock.now()
    let hash = try? capture.hash(with: hasher)
    let end = self.clock.now()
    let cost = max(0, min(start.nanoseconds(to: end), Int64(hasher.work) * Self.valueCostMax))
    self.state.withLock { state in
      let least = state.demand == nil ? 0 : Self.hostedPeriodShiftMin
      let shift = max(least, Self.periodShift(afterNanoseconds: cost))
      self.periodShift.store(shift, ordering: .relaxed)
      state.restEnd = end.advanced(byNanoseconds: cost * Self.restFactor)
      if hasher.interruption == .object { (state.encodesObjects, state.taken) = (true, nil) }
    }
    guard let hash else { return nil }
    return StateDigest(index: index, value: self.tag | hash & ~Self.tagMask)
  }
}
