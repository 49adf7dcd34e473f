import RaftConcurrency
import Synchronization

/// The recorder and the statistics of a node, if it has any.
///
/// The core checks once in each turn whether there is anything to measure, and the machine's worker
/// once for each job.
final class Instruments: Sendable {
  /// A batch of writes that this leader is processing.
  private struct Trace {
    /// The batch's last entry.
    let last: LogIndex
    let opened: Instant
    let appended: Instant
    var isFlushed = false
    var committed: Instant?
    var isApplied = false
  }

  private struct State {
    var recorders: [(any MetricsRecorder)?] = [nil, nil]
    var recorder: (any MetricsRecorder)?
    var monitor: WriteMonitor?
    var statistics: RuntimeStatistics?
    /// Batches in the order of the log.
    var traces: [Trace] = []

    /// Updates the statistics, if there are any, with each batch through this index.
    mutating func update(
      through index: LogIndex, _ body: (inout Trace, inout RuntimeStatistics) -> Void
    ) {
      guard var statistics = self.statistics else { return }
      self.statistics = nil
      for position in self.traces.indices where self.traces[position].last <= index {
        body(&self.traces[position], &statistics)
      }
      self.traces.removeAll { $0.isFlushed && $0.isApplied }
      self.statistics = statistics
    }
  }

  private let state = Guarded(State())
  /// Grows whenever the recorder or the statistics are changed.
  private let version = Atomic<UInt64>(0)
  private let timing = Atomic<Bool>(false)

  /// The most batches that are timed at once.
  static let tracesMax = 1024

  // MARK: From outside

  /// Replaces the application's recorder, or that of the server around the node.
  func set(_ recorder: (any MetricsRecorder)?, ofServer: Bool = false) {
    self.state.withLock { state in
      state.recorders[ofServer ? 1 : 0] = recorder
      let all = state.recorders.compactMap { $0 }
      state.recorder = all.count > 1 ? Recorders(all: all) : all.first
    }
    self.version.wrappingAdd(1, ordering: .releasing)
  }

  func set(_ monitor: WriteMonitor) {
    self.state.withLock { $0.monitor = monitor }
    self.version.wrappingAdd(1, ordering: .releasing)
  }

  func start(at time: Timestamp) {
    self.state.withLock { state in
      state.statistics = RuntimeStatistics(since: time)
      state.traces = []
    }
    self.timing.store(true, ordering: .releasing)
    self.version.wrappingAdd(1, ordering: .releasing)
  }

  func stop() -> RuntimeStatistics? {
    self.timing.store(false, ordering: .releasing)
    self.version.wrappingAdd(1, ordering: .releasing)
    return self.state.withLock { state in
      defer {
        state.statistics = nil
        state.traces = []
      }
      return state.statistics
    }
  }

  var statistics: RuntimeStatistics? { self.state.withLock { $0.statistics } }

  /// Whether the statistics are on.
  var isTiming: Bool { self.timing.load(ordering: .relaxed) }

  /// Reports that the node has stopped.
  func end() {
    let recorder = self.state.withLock { $0.recorder }
    recorder?.set(.serverState, to: UInt64(ServerState.shutdown.rawValue))
  }

  // MARK: From the core

  /// Whether the plan has changed since this version.
  func hasChanged(since version: UInt64) -> Bool {
    self.version.load(ordering: .acquiring) != version
  }

  /// What to measure now, and the version of this plan.
  var plan: (version: UInt64, plan: Plan, monitor: WriteMonitor?) {
    // Reads the version first, so that a concurrent change is noticed in the next turn.
    let version = self.version.load(ordering: .acquiring)
    return self.state.withLock { state in
      (version, Plan(recorder: state.recorder, isTiming: state.statistics != nil), state.monitor)
    }
  }

  struct Plan {
    var recorder: (any MetricsRecorder)?
    var isTiming = false

    /// Whether there is nothing to measure.
    var isEmpty: Bool { self.recorder == nil && !self.isTiming }
  }

  /// Updates the statistics, if there are any.
  func update(_ body: (inout RuntimeStatistics) -> Void) {
    self.state.withLock { state in
      guard var statistics = state.statistics else { return }
      state.statistics = nil
      body(&statistics)
      state.statistics = statistics
    }
  }

  /// Notes that the log store has a batch of writes.
  func appended(_ run: EntryRun, opened: Instant, taken: Instant, at now: Instant) {
    self.state.withLock { state in
      guard var statistics = state.statistics else { return }
      state.statistics = nil
      defer { state.statistics = statistics }
      guard state.traces.count < Self.tracesMax else {
        statistics.untimed += 1
        return
      }
      statistics.record(opened, to: taken, in: .queue)
      statistics.record(taken, to: now, in: .append)
      state.traces.append(Trace(last: run.last, opened: opened, appended: now))
    }
  }

  /// Notes that the log is durable on this node through this index.
  func flushed(through index: LogIndex, at now: Instant) {
    self.state.withLock { state in
      state.update(through: index) { trace, statistics in
        guard !trace.isFlushed else { return }
        trace.isFlushed = true
        statistics.record(trace.appended, to: now, in: .flush)
      }
    }
  }

  /// Notes that the log is committed through this index, before it is applied.
  func committed(through index: LogIndex, at now: Instant) {
    self.state.withLock { state in
      state.update(through: index) { trace, statistics in
        guard trace.committed == nil else { return }
        trace.committed = now
        statistics.record(trace.appended, to: now, in: .commit)
      }
    }
  }

  /// Forgets batches that are not committed, because their writers get no result.
  func abandon() {
    self.state.withLock { state in state.traces.removeAll { $0.committed == nil } }
  }

  // MARK: From the machine's worker

  /// Notes that the machine has applied entries through this index and responded to their writers.
  func applied(through index: LogIndex, from start: Instant, to end: Instant) {
    self.state.withLock { state in
      state.update(through: index) { trace, statistics in
        guard let committed = trace.committed, !trace.isApplied else { return }
        trace.isApplied = true
        statistics.record(committed, to: start, in: .wait)
        statistics.record(start, to: end, in: .apply)
        statistics.record(trace.opened, to: end, in: .total)
      }
    }
  }
}
