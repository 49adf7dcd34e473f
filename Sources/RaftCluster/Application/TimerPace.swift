import Raft
import RaftConcurrency

/// Ends a batch of timers by the time that it is expected to take, where every replica runs their commands.
///
/// Writes and reads wait for the whole batch, which cannot be cut once it is in the log. So the leader adds up
/// what timers with the same names of commands took when they last ran. A timer with an unknown name counts as
/// slow. A few quick runs say little about the next hundreds, so the number of timers with one name grows only
/// step by step, and begins anew after each pause.
///
/// A batch always takes its first timer. All others begin within ``timeMax``, if they are as quick as expected.
struct TimerPace {
  /// How the timers with one name ran in the last batch that had any.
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

  /// Each batch waits for its commit, so a much shorter time would lower the rate of timers.
  static let timeMax: Duration = .milliseconds(50)
  /// By this factor the number of timers with one name can grow from batch to batch.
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

  /// Takes the times of those timers of a batch that have run.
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

  /// Notes that no timer is due, so that the next ones begin with small batches.
  mutating func pause() {
    for index in self.samples.indices { self.samples.values[index].count = 1 }
  }
}

/// Measures the commands of timers for the leader's ``TimerPace``, and for the ``TimerTurns`` of its host.
///
/// The time until a batch is applied includes its commit, and does not tell its timers apart. So whoever runs
/// a command reports its beginning and its end. Commands are timed only while the leader waits for a batch, and by
/// the node's clock, on which work takes no time in a test.
final class TimerStopwatch: Sendable {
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

  func start(on clock: any NodeClock) {
    self.measurement.withLock { $0 = Measurement(clock: clock) }
  }

  /// Returns the timers that have run since the start.
  func stop() -> [Lap] { self.measurement.withLock { $0.take()?.laps } ?? [] }

  func beginLap() {
    self.measurement.withLock { measurement in
      guard let now = measurement?.clock.now() else { return }
      measurement?.start = now
    }
  }

  func endLap(of timer: Stamp) {
    self.measurement.withLock { measurement in
      guard let start = measurement?.start.take(), let now = measurement?.clock.now() else {
        return
      }
      measurement?.laps.append(Lap(timer: timer, time: now - start))
    }
  }
}
