import Raft
import RaftConcurrency

/// Limits a batch of timers by its expected running time, when every replica runs the commands.
///
/// Writes and reads wait for the whole batch, which cannot be cut short once it is in the log. So
/// the leader estimates each timer from the last batch with commands of the same name. A name
/// without a measurement counts as slow. A few fast runs say little about the next hundreds, so the
/// number of timers with one name grows step by step, and starts small again after each idle
/// period.
///
/// Invariant: a batch always accepts its first timer. All others are expected to start within
/// ``timeMax``.
struct TimerPace {
  /// The measurement for one command name, from the last batch that contained it.
  private struct Sample {
    var count: Int
    var meanTime: Duration
  }

  /// The timers that one round appends together.
  struct Batch {
    fileprivate var names: [Stamp: String] = [:]
    fileprivate var counts: [String: Int] = [:]
    fileprivate var expectedTime: Duration = .zero
  }

  /// The time budget of a batch.
  ///
  /// Each batch waits for its commit, so a much smaller budget would lower the throughput of
  /// timers.
  static let timeMax: Duration = .milliseconds(50)
  /// The factor by which the number of timers with one name may grow from one batch to the next.
  private static let growth: Int = 4

  private var samples: [String: Sample] = [:]

  /// Adds a timer to the batch; returns `false` if it has to wait for the next one.
  func add(_ due: Stamp, named name: String, to batch: inout Batch) -> Bool {
    let sample: Sample = self.samples[name] ?? Sample(count: 1, meanTime: Self.timeMax)
    guard batch.expectedTime < Self.timeMax,
      batch.counts[name, default: 0] < Self.growth * sample.count
    else { return false }
    batch.names[due] = name
    batch.counts[name, default: 0] += 1
    batch.expectedTime += sample.meanTime
    return true
  }

  /// Updates the estimates with the measured times of the batch's timers that have run.
  mutating func note(_ laps: [TimerStopwatch.Lap], of batch: Batch) {
    var totals: [String: (count: Int, time: Duration)] = [:]
    for lap in laps {
      guard let name = batch.names[lap.timer] else { continue }
      let total: (count: Int, time: Duration) = totals[name] ?? (0, .zero)
      totals[name] = (total.count + 1, total.time + lap.time)
    }
    for (name, total) in totals {
      self.samples[name] = Sample(count: total.count, meanTime: total.time / total.count)
    }
  }

  /// Notes that no timer is due, so that the next timers start with small batches again.
  mutating func pause() {
    for index in self.samples.indices { self.samples.values[index].count = 1 }
  }
}

/// Measures how long the commands of timers take, for ``TimerPace`` and ``TimerTurns``.
///
/// The time until a batch is applied includes its commit, and does not distinguish its timers. So
/// the code that runs a command reports its start and its end here. Commands are measured only
/// while the leader waits for a batch. The stopwatch uses the node's clock, on which work takes no
/// time in a test.
final class TimerStopwatch: Sendable {
  /// The running time of one timer's command.
  struct Lap: Sendable {
    let timer: Stamp
    let time: Duration
  }

  private struct Measurement {
    let clock: any NodeClock
    var start: Instant?
    var laps: [Lap] = []
  }

  private let measurement = Guarded<Measurement?>(nil)

  /// Starts collecting laps, and discards any earlier ones.
  func start(on clock: any NodeClock) {
    self.measurement.withLock { $0 = Measurement(clock: clock) }
  }

  /// Stops collecting laps, and returns those since ``start(on:)``.
  func stop() -> [Lap] { self.measurement.withLock { $0.take()?.laps } ?? [] }

  /// Marks the start of a timer's command; it does nothing while the stopwatch is stopped.
  func beginLap() {
    self.measurement.withLock { measurement in
      guard let now = measurement?.clock.now() else { return }
      measurement?.start = now
    }
  }

  /// Marks the end of a timer's command, and records the time since ``beginLap()``.
  func endLap(of timer: Stamp) {
    self.measurement.withLock { measurement in
      guard let start = measurement?.start.take(), let now = measurement?.clock.now() else {
        return
      }
      measurement?.laps.append(Lap(timer: timer, time: now - start))
    }
  }
}
