import RaftConcurrency

/// How long the writes of one server take, and why they fail; the groups of a host share one.
package final class WriteMonitor: Sendable {
  package enum Stage: Int, CaseIterable, Sendable {
    case sync, commit, apply
    /// Commands that run only on the leader, before their change enters the log.
    case run
  }

  /// Why a write that was valid has failed; the names label a counter.
  package enum Reason: String, CaseIterable, Sendable {
    case unavailable, overloaded, unsupported, quota
    case storageFull = "storage_full"
    case outcomeUnknown = "outcome_unknown"

    /// Whether a caller can cause it by giving up early; no success makes up for the others.
    fileprivate var isTimeout: Bool { self == .unavailable || self == .outcomeUnknown }
  }

  package struct Histogram: Sendable {
    /// The upper bounds of all buckets but the last, in microseconds.
    package static let bounds: [Int64] = [
      100, 250, 500, 1000, 2500, 5000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000,
      2_500_000, 5_000_000, 10_000_000,
    ]

    /// The count of each bucket, without those before it.
    package fileprivate(set) var buckets = [Int](repeating: 0, count: Self.bounds.count + 1)
    package fileprivate(set) var seconds = 0.0
    package var count: Int { self.buckets.reduce(0, +) }

    /// The seconds that this part of the times stays within, interpolated as Prometheus does.
    package func quantile(_ part: Double) -> Double? {
      var (rank, lower) = (part * Double(self.count), 0.0)
      guard rank > 0 else { return nil }
      for (bound, count) in zip(Self.bounds, self.buckets) {
        let (upper, count) = (Double(bound) / 1e6, Double(count))
        guard rank > count else { return lower + (upper - lower) * rank / count }
        (rank, lower) = (rank - count, upper)
      }
      return lower
    }
  }

  /// The times of a stage since the start, and those of the last 20 to 40 seconds.
  package struct Times: Sendable {
    package let total: Histogram
    package let recent: Histogram
  }

  /// Why and where writes fail.
  package struct Cause: Hashable, Sendable {
    package enum Scope: Hashable, Sendable {
      case node(group: UInt64?)
      /// All groups of a host together, since each of them may be written too seldom to tell.
      case groups
    }

    package let reason: Reason
    package let scope: Scope
  }

  /// The latest run of writes that have failed for one cause.
  ///
  /// It ends with a pause of ``WriteMonitor/failureGap``, or when applied entries outweigh it.
  package struct Failures: Sendable {
    /// A timeout weighs as much as this many applied entries.
    private static var timeoutWeight: UInt64 { 5 }

    package private(set) var (first, last) = (Instant(nanoseconds: 0), Instant(nanoseconds: 0))
    package private(set) var message = ""
    private var (weight, applied) = (UInt64(0), UInt64(0))

    fileprivate mutating func add(_ message: String, applied: UInt64, at now: Instant) {
      self.weight -= min(self.weight, applied - min(applied, self.applied))
      if self.weight == 0 || self.last + WriteMonitor.failureGap < now {
        (self.first, self.weight) = (now, 0)
      }
      self.weight = min(self.weight + Self.timeoutWeight, 64 * Self.timeoutWeight)
      (self.last, self.message, self.applied) = (now, message, applied)
    }
  }

  private struct State {
    var totals = Stage.allCases.map { _ in Histogram() }
    /// The totals at the start of this period, and of the one before it.
    var (marked, former) = (Stage.allCases.map { _ in Histogram() }, [Histogram]())
    var periodEnd = Instant(nanoseconds: .min / 2)
    var (writeCount, appliedCount) = (0, UInt64(0))
    var failureCounts: [Reason: Int] = [:]
    var failures: [Cause: Failures] = [:]

    mutating func advance(to now: Instant) {
      guard now >= self.periodEnd else { return }
      self.former = now < self.periodEnd + WriteMonitor.period ? self.marked : self.totals
      (self.marked, self.periodEnd) = (self.totals, now + WriteMonitor.period)
      self.failures = self.failures.filter { now < $1.last + WriteMonitor.failureMemory }
    }
  }

  /// After so long without a failure, writes count as working again.
  package static var failureGap: Duration { .seconds(15) }
  private static var failureMemory: Duration { .seconds(60) }
  private static var period: Duration { .seconds(20) }

  private let state = Guarded(State())

  package init() {}

  /// Adds the time of a batch, and the number of commands that it has committed or entries it has applied.
  func record(
    _ stage: Stage, from start: Instant, to now: Instant, writeCount: Int = 0,
    appliedCount: UInt64 = 0
  ) {
    let nanoseconds = max(0, start.nanoseconds(to: now))
    let bucket = Histogram.bounds.firstIndex { nanoseconds <= $0 * 1000 } ?? Histogram.bounds.count
    self.state.withLock { state in
      state.advance(to: now)
      state.totals[stage.rawValue].buckets[bucket] += 1
      state.totals[stage.rawValue].seconds += Double(nanoseconds) / 1e9
      state.writeCount += writeCount
      state.appliedCount &+= appliedCount
    }
  }

  fileprivate func add(
    _ reason: Reason, _ message: String, in group: UInt64?, applied: UInt64, at now: Instant
  ) {
    self.state.withLock { state in
      func add(to scope: Cause.Scope, applied: UInt64) {
        state.failures[Cause(reason: reason, scope: scope), default: Failures()]
          .add(message, applied: reason.isTimeout ? applied : 0, at: now)
      }
      state.advance(to: now)
      state.failureCounts[reason, default: 0] += 1
      add(to: .node(group: group), applied: applied)
      if group != nil {
        add(to: .groups, applied: state.appliedCount)
      }
    }
  }

  package func times(of stage: Stage, at now: Instant) -> Times {
    self.state.withLock { state in
      state.advance(to: now)
      let (total, former) = (state.totals[stage.rawValue], state.former[stage.rawValue])
      let recent = Histogram(
        buckets: zip(total.buckets, former.buckets).map(-), seconds: total.seconds - former.seconds)
      return Times(total: total, recent: recent)
    }
  }

  /// The commands that were committed under this server's leadership.
  package var writeCount: Int { self.state.withLock { $0.writeCount } }

  /// The failed writes since the start.
  package var failureCounts: [Reason: Int] { self.state.withLock { $0.failureCounts } }

  /// The failures of the last minute.
  package func failures(at now: Instant) -> [Cause: Failures] {
    self.state.withLock { $0.failures }.filter { now < $1.last + Self.failureMemory }
  }
}

extension RaftNode {
  /// Reports to this monitor; call it before the node runs.
  package func setMonitor(_ monitor: WriteMonitor) { self.core.instruments.set(monitor) }

  /// Tells the monitor, if there is one, that commands have run on the leader since this time.
  package func noteRun(since start: Instant) {
    self.core.instruments.plan.monitor?.record(.run, from: start, to: self.clock.now())
  }

  /// Tells the monitor, if there is one, that a valid write has failed.
  package func noteFailedWrite(_ reason: WriteMonitor.Reason, _ message: String) {
    self.core.instruments.plan.monitor?.add(
      reason, message, in: self.hosting?.group,
      applied: reason.isTimeout ? self.metrics.applied?.index.rawValue ?? 0 : 0,
      at: self.clock.now())
  }
}
