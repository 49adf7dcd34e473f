import Raft
import RaftConcurrency

/// Collects the counters and measurements of a server, and writes them in the format of Prometheus.
///
/// The core calls it several times in each turn, so values are in arrays, by the order of the
/// cases.
final class MetricsCollector: MetricsRecorder {
  private struct State {
    var counters = Measure.Counter.allCases.map { _ in 0 }
    var gauges = Measure.Gauge.allCases.map { _ in UInt64?.none }
    /// For each histogram: its buckets, each without the values of those before, and its sum.
    var sizes = [Int](
      repeating: 0, count: Measure.Histogram.allCases.count * MetricsCollector.width)
    var stateChangedAt = ContinuousClock.now
  }

  /// The number of buckets with an upper bound: 1, 4, 16 … 16384.
  private static var bounds: Int { 8 }
  private static var width: Int { self.bounds + 2 }

  private let state = Guarded(State())

  /// The position of a case among those of an enumeration without associated values.
  @inline(__always)
  private static func index(of measure: some CaseIterable) -> Int {
    Int(unsafeBitCast(measure, to: UInt8.self))
  }

  func add(_ count: Int, to counter: Measure.Counter) {
    self.state.withLock { $0.counters[Self.index(of: counter)] += count }
  }

  func set(_ gauge: Measure.Gauge, to value: UInt64) {
    self.state.withLock { state in
      let old = exchange(&state.gauges[Self.index(of: gauge)], with: value)
      if case .serverState = gauge, old != value { state.stateChangedAt = .now }
    }
  }

  /// How long the node has had its present server state.
  var stateAge: Duration { self.state.withLock { $0.stateChangedAt }.duration(to: .now) }

  func record(_ size: Int, in histogram: Measure.Histogram) {
    let bits = Int.bitWidth - (max(size, 1) - 1).leadingZeroBitCount
    let start = Self.index(of: histogram) * Self.width
    self.state.withLock {
      $0.sizes[start + min((bits + 1) / 2, Self.bounds)] += 1
      $0.sizes[start + Self.bounds + 1] += size
    }
  }

  /// All values, one a line, in the text format of Prometheus.
  ///
  /// Counters begin at 0; a gauge appears once it has a value.
  var text: String {
    let state = self.state.withLock { $0 }
    var page = PrometheusText()
    for (counter, value) in zip(Measure.Counter.allCases, state.counters) {
      page.counter(Self.name(counter.rawValue), value, counter.help)
    }
    for (gauge, value) in zip(Measure.Gauge.allCases, state.gauges) {
      // An alert must also notice that there has never been a snapshot.
      page.gauge(
        Self.name(gauge.rawValue), gauge == .snapshotIndex ? value ?? 0 : value, gauge.help)
    }
    for (index, histogram) in Measure.Histogram.allCases.enumerated() {
      let start = index * Self.width
      page.histogram(
        Self.name(histogram.rawValue), histogram.help,
        bounds: (0..<Self.bounds).map { "\(1 << (2 * $0))" }, counts: state.sizes[start...],
        sum: "\(state.sizes[start + Self.bounds + 1])")
    }
    return page.text
  }

  private static func name(_ dotted: String) -> String {
    String(dotted.map { $0 == "." ? "_" : $0 })
  }
}
