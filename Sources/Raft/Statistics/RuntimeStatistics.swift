/// How long a leader's writes took in each stage, and how large its batches were.
///
/// Off until ``RaftNode/startMeasuring()``. Times are taken once for each batch, from its first
/// command until its last one completes. Only writes that this node proposed as leader are timed.
public struct RuntimeStatistics: Hashable, Sendable {
  /// A stage of a batch in its leader.
  public enum Stage: Int, Hashable, Sendable, CaseIterable {
    /// From the first command in the open batch until the core takes the batch.
    case queue
    /// From then until the log store has it.
    case append
    /// From then until it is durable on this node.
    case flush
    /// From the log store until it is committed, at the same time as ``flush``.
    case commit
    /// From the commit until the machine begins to apply it.
    case wait
    /// From then until the machine has applied it; each write returns right after its command.
    case apply
    /// From the first command in the batch until the last one gets its response.
    case total
  }

  /// When the measurement began.
  public let since: Timestamp
  /// The number of turns of the core.
  public internal(set) var turns: UInt64 = 0
  /// Batches that were not timed, because 1024 others were in flight.
  public internal(set) var untimed: UInt64 = 0
  private var inputCounts = [UInt64](repeating: 0, count: 64)
  private var stages = [Distribution](repeating: Distribution(), count: Stage.allCases.count)
  private var sizes: [Measure.Histogram: Distribution] = [:]

  init(since: Timestamp) {
    self.since = since
  }

  /// How many inputs of each kind the engine got, by the names of the inputs.
  public var inputs: [String: UInt64] {
    var inputs: [String: UInt64] = [:]
    for kind in FlightKind.allCases where self.inputCounts[Int(kind.rawValue)] > 0 {
      inputs[String(describing: kind)] = self.inputCounts[Int(kind.rawValue)]
    }
    return inputs
  }

  /// The times of batches in this stage, in nanoseconds.
  public subscript(stage: Stage) -> Distribution { self.stages[stage.rawValue] }

  /// The sizes that were reported for this histogram.
  public subscript(histogram: Measure.Histogram) -> Distribution {
    self.sizes[histogram] ?? Distribution()
  }

  mutating func record(_ start: Instant, to end: Instant, in stage: Stage) {
    self.stages[stage.rawValue].add(UInt64(clamping: start.nanoseconds(to: end)))
  }

  mutating func record(_ kind: FlightKind) {
    self.inputCounts[Int(kind.rawValue)] += 1
  }

  mutating func record(_ size: Int, in histogram: Measure.Histogram) {
    self.sizes[histogram, default: Distribution()].add(UInt64(clamping: size))
  }
}

extension RuntimeStatistics: CustomStringConvertible {
  /// A table for people.
  public var description: String {
    var lines = ["stage: batches, median, 99 %, longest"]
    for stage in Stage.allCases {
      let times = self[stage]
      lines.append(
        "\(stage): \(times.count), \(times.time(at: 0.5)), \(times.time(at: 0.99)), "
          + "\(times.time(at: 1))")
    }
    lines.append("size: times, mean, largest")
    for histogram in Measure.Histogram.allCases {
      let sizes = self[histogram]
      lines.append("\(histogram): \(sizes.count), \(sizes.mean), \(sizes.max)")
    }
    return lines.joined(separator: "\n")
  }
}

extension RaftNode {
  /// Begins a new measurement, until ``stopMeasuring()``.
  ///
  /// It reads the clock a few times for each batch of writes.
  public func startMeasuring() {
    let core = self.core
    core.instruments.start(at: core.timestamp(of: core.clock.now()))
  }

  /// Ends the measurement and returns its result; `nil` if there was none.
  @discardableResult
  public func stopMeasuring() -> RuntimeStatistics? {
    self.core.instruments.stop()
  }

  /// The result so far; `nil` if nothing is being measured.
  public var statistics: RuntimeStatistics? { self.core.instruments.statistics }
}
