import RaftConcurrency
import Synchronization

/// Takes the digests of a `Codable` machine that has none of its own.
///
/// Each digest reads the whole state, so digests are spaced by time, not by entries. A server's log
/// says where they are taken; see ``StateCheck``. A bare node takes one
/// after the first entry of each *period* of the log's time, and one when the log has been idle for
/// a period. The period grows with the cost of the last digest. It is a power of two, so replicas
/// with different periods still take digests at the boundaries of the longer one.
///
/// The upper bits of a bare node's digest are a *tag* of the build, and only digests with equal tags are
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
    /// The pause after the last digest.
    var rest: Duration = .zero
  }

  /// The pause after a digest is this many times its duration, which bounds the CPU share.
  static let restFactor: Int64 = 100
  /// The shortest period, about a second, as a power of two in nanoseconds.
  static let periodShiftMin = 30
  /// The most values that a bare node hashes inline, which delays commands.
  static let inlineWorkMax = 1 << 15
  /// The highest cost counted for one value, in nanoseconds; any more is attributed to scheduling.
  private static let valueCostMax: Int64 = 10_000
  /// The version of the hashing algorithm.
  private static let method: UInt64 = 2
  private static let tagMask: UInt64 = .max << 40

  let tag: UInt64
  /// Unlike the tag, it also identifies the declarations inside collections that are empty at first.
  let build: UInt64
  /// Those of the machine, or of the machines that it wraps.
  let outlines: [StateOutline]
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
    let types: [Any.Type] = capture.machines.map { type(of: $0) }
    self.outlines = types.map(StateOutline.of)
    self.build = self.outlines.reduce(StateHasher.mix(Self.method, build)) {
      StateHasher.mix($0, $1.fingerprint)
    }
    self.clock = clock
    self.interval = interval
    self.initialStates = initialStates
    self.sharing = capture.machines.filter { StateCapture.hasObjects($0) }.map { type(of: $0) }
    self.state = Guarded(
      State(restEnd: clock.now(), encodesObjects: types.contains { TypeLayout($0).mayHoldObjects }))
  }

  /// Whether a copy of the state stays as it is while further commands are applied.
  var canHashCopies: Bool {
    !self.state.withLock { $0.encodesObjects }
      && self.sharing.allSatisfy(self.initialStates.wasCopied)
  }

  /// The pause after the last digest that bounds the share of the processor.
  var rest: Duration { self.state.withLock { $0.rest } }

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
    guard let restEnd = self.state.withLock({ $0.restEnd }), restEnd <= now,
      let capture = StateCapture(of: machine)
    else { return nil }
    self.state.withLock { ($0.restEnd, $0.taken) = (nil, index) }
    guard self.canHashCopies else {
      let hasher = StateHasher(readsObjects: true, workMax: Self.inlineWorkMax)
      return self.digest(of: capture, at: index, with: hasher)
    }
    self.copies.add((index, capture))
    return nil
  }

  /// Hashes copies until ``close()``.
  func run(report: (StateDigest) -> Void) async {
    while let (index, capture) = await self.copies.next() {
      let hasher = StateHasher(readsObjects: false)
      if let digest = self.digest(of: capture, at: index, with: hasher) { report(digest) }
    }
  }

  func close() { self.copies.close() }

  /// Computes the digest for an entry of the log; `nil` if the state cannot be hashed.
  ///
  /// - Parameters:
  ///   - capture: The state.
  ///   - index: The entry after which the machine had it.
  ///   - isCopy: Whether the machine applies further commands meanwhile; see ``canHashCopies``.
  ///   - keys: The only keys whose values count; `nil` for all.
  func hashedState(
    of capture: StateCapture, at index: LogIndex, isCopy: Bool, limitedTo keys: Set<UInt32>? = nil
  ) -> HashedState? {
    let hasher = StateHasher(readsObjects: !isCopy, limitedTo: keys)
    guard let value = self.hash(capture, with: hasher) else { return nil }
    var build: UInt64 = self.build
    if hasher.coverage != nil {
      // A build that begins to encode a field has the same declarations, so only this tells it from the former one.
      for (route, types) in hasher.keyedTypes {
        for keys in types.compactMap({ $0.hashOfIncompleteKeys(by: hasher) }) {
          build &+= StateHasher.mix(route, keys)
        }
      }
    }
    return HashedState(
      digest: LoggedDigest(index: index, value: value, build: build, coverage: hasher.coverage),
      keyedTypes: hasher.keyedTypes)
  }

  /// Hashes a state so that it can be compared with a logged digest: of another build, only the parts that it covers.
  func hashedState(of capture: StateCapture, for expected: LoggedDigest, isCopy: Bool)
    -> HashedState?
  {
    let whole: HashedState? = self.hashedState(of: capture, at: expected.index, isCopy: isCopy)
    guard let own = whole?.digest, own.value != expected.value, own.build != expected.build,
      let keys = expected.coverage?.keys
    else { return whole }
    return self.hashedState(of: capture, at: expected.index, isCopy: isCopy, limitedTo: keys)
  }

  /// Computes the digest for a bare node's leader.
  private func digest(of capture: StateCapture, at index: LogIndex, with hasher: StateHasher)
    -> StateDigest?
  {
    self.hash(capture, with: hasher).map {
      StateDigest(index: index, value: self.tag | $0 & ~Self.tagMask)
    }
  }

  /// Hashes a state, and starts the pause after that; `nil` if the state cannot be hashed.
  private func hash(_ capture: StateCapture, with hasher: StateHasher) -> UInt64? {
    let start = self.clock.now()
    let hash = try? capture.hash(with: hasher)
    let end = self.clock.now()
    let cost = max(0, min(start.nanoseconds(to: end), Int64(hasher.work) * Self.valueCostMax))
    self.state.withLock { state in
      self.periodShift.store(Self.periodShift(afterNanoseconds: cost), ordering: .relaxed)
      state.rest = .nanoseconds(cost * Self.restFactor)
      state.restEnd = end + state.rest
      if hasher.interruption == .object { (state.encodesObjects, state.taken) = (true, nil) }
    }
    return hash
  }
}
