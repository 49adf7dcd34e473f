import RaftConcurrency
import RaftPlatform

/// Records which operations and queries take a server's time; the groups of a host share one.
///
/// A slow call makes other calls fail, and their errors cannot name it. So the ``CallMeter`` of each replica marks
/// a call in the ``CallSlots`` while it runs, and then adds its time to the figures of its name and of its replica.
/// The log, the status, the metrics and `raftctl top` all read this one record, and need neither the thread of a
/// call nor the core of a node for that.
///
/// It never sees the arguments of a call. Its memory grows only with the listed names and the replicas that exist,
/// and it has no timer.
package final class CallMonitor: Sendable {
  /// A call that has taken at least the threshold.
  package struct SlowCall: Sendable {
    package let name: CallName
    /// `nil` on a server without groups.
    package let group: String?
    package let duration: Duration
    /// When the call ended; `nil` while it runs.
    package let end: Instant?
    /// Whether the writes of its replica wait for it.
    package let blocksWrites: Bool
    /// Whether the call can run in a turn of the core, and so block the thread of the Raft port.
    package let canBlockCore: Bool
  }

  /// The time that figures cover.
  package enum Period: Sendable {
    /// The last 30 to 60 seconds; the period begins at the same time on servers whose clocks agree.
    case recent
    case sinceStart
  }

  /// The figures of a period, each list with the busiest first.
  package struct Figures: Sendable {
    package let duration: Duration
    /// The figures of every listed name, and of each other name that has ever had a call.
    package let names: [(name: CallName, figures: CallFigures)]
    /// The groups that had a call.
    package let groups: [(name: String, figures: CallFigures)]
  }

  private struct Replica {
    var group: String?
    var queriesBlockWrites: Bool = false
    var tally = CallTally()
  }

  private struct State {
    /// The figures of each name, indexed by `CallName.index`.
    var tallies: [CallTally] = []
    /// The names that are shown even without a call.
    var listed: Set<CallName> = []
    /// The replicas, indexed by their numbers.
    var replicas: [Replica] = []
    /// The numbers of removed replicas, for reuse.
    var freeNumbers: [Int] = []
    /// The last slow call of each name and group.
    var slowCalls: [SlowCall] = []
    /// When to report each running slow call again, in nanoseconds.
    var nextReports: [CallSlots.Call: Int64] = [:]

    func slowCall(_ call: CallSlots.Call, at now: Int64, hasEnded: Bool) -> SlowCall {
      let replica: Replica = self.replicas[call.replica]
      return SlowCall(
        name: call.name, group: replica.group, duration: .nanoseconds(now - call.start),
        end: hasEnded ? Instant(nanoseconds: now) : nil,
        blocksWrites: replica.queriesBlockWrites || call.name.kind == .operation,
        canBlockCore: replica.queriesBlockWrites)
    }

    @inline(never)
    mutating func makeTallies(through name: CallName) {
      while self.tallies.count <= name.index { self.tallies.append(CallTally()) }
    }
  }

  /// How many slow calls are kept.
  package static var slowCallsMax: Int { 100 }
  /// For how long a slow call counts as recent, and after how long a running one is reported again.
  package static var memory: Duration { .seconds(60) }
  private static var intervalNanoseconds: Int64 { 30_000_000_000 }

  let slots = CallSlots()
  /// The duration from which a call counts as slow, in nanoseconds.
  private let threshold: Int64
  /// `nil` for the system's clock, which is read without a call through its protocol.
  private let customClock: (any NodeClock)?
  private let start: Int64
  /// The offset that aligns the intervals with multiples of 30 seconds on the wall clock.
  private let intervalOffset: Int64
  private let report: @Sendable (SlowCall) -> Void
  private let state = Guarded(State())

  /// Creates a monitor for which calls that take at least `threshold` are slow.
  ///
  /// `report` receives each slow call when it ends, on the call's thread. It also receives the
  /// calls that ``reportRunningCalls()`` finds.
  package init(
    threshold: Duration, clock: any NodeClock, report: @escaping @Sendable (SlowCall) -> Void
  ) {
    self.threshold = threshold.nanoseconds
    self.customClock = clock.isSystemClock ? nil : clock
    self.start = clock.now().nanoseconds
    self.intervalOffset =
      Int64(clock.timestamp().nanoseconds % UInt64(Self.intervalNanoseconds)) - self.start
    self.report = report
  }

  @inline(__always) var now: Int64 {
    self.customClock?.now().nanoseconds ?? Int64(bitPattern: raft_boot_time())
  }

  @inline(__always)
  private func interval(at time: Int64) -> Int64 {
    (time &+ self.intervalOffset) / Self.intervalNanoseconds
  }

  // MARK: For the replicas

  /// Shows these names with zero counts before their first call, so that a rate includes that call.
  package func list(_ names: [CallName]) {
    self.state.withLock { state in
      state.listed.formUnion(names)
      for name in names { state.makeTallies(through: name) }
    }
  }

  /// Registers a replica, and returns its number, which is reused after ``removeReplica(_:)``.
  func addReplica(of group: String?, queriesBlockWrites: Bool) -> Int {
    self.state.withLock { state in
      let number: Int = state.freeNumbers.popLast() ?? state.replicas.count
      if number == state.replicas.count { state.replicas.append(Replica()) }
      state.replicas[number] = Replica(group: group, queriesBlockWrites: queriesBlockWrites)
      return number
    }
  }

  func removeReplica(_ number: Int) {
    self.state.withLock { state in
      state.replicas[number] = Replica()
      state.freeNumbers.append(number)
    }
  }

  /// Frees the slot of a finished call, adds the call to the figures, and reports it if it was
  /// slow.
  ///
  /// `count` is the number of calls to add. It is 0 if another server counts this one.
  @inline(__always)
  func end(_ call: CallSlots.Call, in slot: Int?, count: Int, hasFailed: Bool) {
    let now: Int64 = self.now
    let nanoseconds: Int64 = now &- call.start
    let isSlow: Bool = nanoseconds >= self.threshold
    if let slot { self.slots.release(slot) }
    if count > 0 {
      let figures = CallFigures(
        call.name, count: count, nanoseconds: nanoseconds, hasFailed: hasFailed, isSlow: isSlow)
      let interval: Int64 = self.interval(at: now)
      self.state.withLock { state in
        if state.tallies.count <= call.name.index { state.makeTallies(through: call.name) }
        state.tallies[call.name.index].add(figures, in: interval)
        state.replicas[call.replica].tally.add(figures, in: interval)
      }
    }
    if isSlow { self.keep(slow: call, endingAt: now) }
  }

  /// Adds a finished call to the figures of its name alone.
  func add(_ name: CallName, since start: Int64, hasFailed: Bool) {
    let now: Int64 = self.now
    let figures = CallFigures(
      name, count: 1, nanoseconds: now - start, hasFailed: hasFailed, isSlow: false)
    let interval: Int64 = self.interval(at: now)
    self.state.withLock { state in
      state.makeTallies(through: name)
      state.tallies[name.index].add(figures, in: interval)
    }
  }

  @inline(never)
  private func keep(slow call: CallSlots.Call, endingAt now: Int64) {
    let slow: SlowCall = self.state.withLock { state in
      let slow: SlowCall = state.slowCall(call, at: now, hasEnded: true)
      state.slowCalls.removeAll { $0.name == slow.name && $0.group == slow.group }
      state.slowCalls.append(slow)
      // Drops the lowest-ranked call and not the oldest, so that a culprit is not displaced by the
      // calls that it has slowed down.
      if state.slowCalls.count > Self.slowCallsMax {
        state.slowCalls = Self.ranked(state.slowCalls, at: now).dropLast()
      }
      return slow
    }
    self.report(slow)
  }

  // MARK: For the server

  /// Reports the slow calls that are still running; call it regularly.
  ///
  /// Each call is reported when it is first found, and then once a minute.
  package func reportRunningCalls() {
    let now: Int64 = self.now
    let due: [SlowCall] = self.state.withLock { state in
      let former: [CallSlots.Call: Int64] = exchange(&state.nextReports, with: [:])
      var due: [SlowCall] = []
      for call in self.runningSlowCalls(at: now) {
        var next: Int64 = former[call] ?? now
        if next <= now {
          due.append(state.slowCall(call, at: now, hasEnded: false))
          next = now + Self.memory.nanoseconds
        }
        state.nextReports[call] = next
      }
      return due
    }
    for call in Self.ranked(due, at: now) { self.report(call) }
  }

  /// The slow calls, in order of relevance.
  ///
  /// Running calls come first and recent ones next, each with the longest first. Older calls
  /// follow, with the newest first.
  package var slowCalls: [SlowCall] {
    let now: Int64 = self.now
    let calls: [SlowCall] = self.state.withLock { state in
      self.runningSlowCalls(at: now).map { state.slowCall($0, at: now, hasEnded: false) }
        + state.slowCalls
    }
    return Self.ranked(calls, at: now)
  }

  /// The ``slowCalls`` that are running, or have ended in the last minute.
  package var recentSlowCalls: [SlowCall] {
    let now: Int64 = self.now
    return self.slowCalls.filter { Self.isRecent($0, at: now) }
  }

  /// Returns the figures of a period for each name, and for the `groupsMax` busiest groups.
  package func figures(of period: Period, groupsMax: Int) -> Figures {
    let now: Int64 = self.now
    let interval: Int64 = self.interval(at: now)
    func figures(in tally: CallTally) -> CallFigures {
      period == .recent ? tally.recent(in: interval) : tally.total
    }
    var names: [(name: CallName, figures: CallFigures)] = []
    var replicas: [(name: String, figures: CallFigures)] = []
    self.state.withLock { state in
      for (index, tally) in state.tallies.enumerated()
      where tally.total.count > 0 || state.listed.contains(CallName(index: index)) {
        names.append((CallName(index: index), figures(in: tally)))
      }
      for replica in state.replicas where groupsMax > 0 {
        guard let group = replica.group, case let own = figures(in: replica.tally), own.count > 0
        else { continue }
        replicas.append((group, own))
      }
    }
    // While a group is replaced, two replicas have its name.
    let groups: [String: CallFigures] = Dictionary(replicas) { first, second in
      var sum: CallFigures = first
      sum.add(second)
      return sum
    }
    let recentStart: Int64 = (interval - 1) * Self.intervalNanoseconds - self.intervalOffset
    let start: Int64 = period == .recent ? max(self.start, recentStart) : self.start
    return Figures(
      duration: .nanoseconds(now - start),
      names: Self.ranked(names) { "\($0.text) \($0.kind)" },
      groups: Array(Self.ranked(groups.map { ($0.key, $0.value) }) { $0 }.prefix(groupsMax)))
  }

  /// The running calls that have reached the threshold.
  ///
  /// The caller must hold the lock, so that their replicas are not removed before they are looked
  /// up.
  private func runningSlowCalls(at now: Int64) -> [CallSlots.Call] {
    let (limit, isOverflow) = now.subtractingReportingOverflow(self.threshold)
    return isOverflow ? [] : self.slots.calls(begunThrough: limit)
  }

  private static func isRecent(_ call: SlowCall, at now: Int64) -> Bool {
    call.end.map { Instant(nanoseconds: now) - $0 < Self.memory } ?? true
  }

  private static func ranked(_ calls: [SlowCall], at now: Int64) -> [SlowCall] {
    func rank(_ call: SlowCall) -> (Int, Int64) {
      guard let end = call.end else { return (2, call.duration.nanoseconds) }
      return Self.isRecent(call, at: now) ? (1, call.duration.nanoseconds) : (0, end.nanoseconds)
    }
    return calls.sorted { rank($0) > rank($1) }
  }

  /// Sorts by load, and equal loads by text.
  private static func ranked<Name>(
    _ rows: [(name: Name, figures: CallFigures)], text: (Name) -> String
  ) -> [(name: Name, figures: CallFigures)] {
    rows.sorted {
      $0.figures.load == $1.figures.load
        ? text($0.name) < text($1.name) : $0.figures.load > $1.figures.load
    }
  }
}
