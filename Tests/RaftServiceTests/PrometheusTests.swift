import Raft
import Testing

@testable import RaftService

@Suite("Metrics in the text format of Prometheus")
struct PrometheusTests {
  @Test("Sizes are counted in the first bound that they do not exceed")
  func sizes() {
    let board = MetricsCollector()
    for size in [1, 2, 4, 5, 20_000] { board.record(size, in: .writeBatch) }
    let counts = ["1\"} 1", "4\"} 3", "16\"} 4", "16384\"} 4", "+Inf\"} 5"]
    for count in counts {
      #expect(board.text.contains("raft_write_batch_size_bucket{le=\"\(count)\n"), "\(count)")
    }
    #expect(board.text.contains("raft_write_batch_size_sum 20012\n"))
    #expect(board.text.contains("raft_write_batch_size_count 5\n"))
  }

  @Test("Each measure has its own index, and a help line")
  func indices() {
    let board = MetricsCollector()
    var lines: [String] = []
    for (index, counter) in Measure.Counter.allCases.enumerated() {
      board.add(100 + index, to: counter)
      lines.append("\(counter.rawValue) \(100 + index)")
    }
    for (index, gauge) in Measure.Gauge.allCases.enumerated() {
      board.set(gauge, to: UInt64(200 + index))
      lines.append("\(gauge.rawValue) \(200 + index)")
    }
    for (index, histogram) in Measure.Histogram.allCases.enumerated() {
      board.record(300 + index, in: histogram)
      lines.append("\(histogram.rawValue)_sum \(300 + index)")
    }
    let text = board.text.split(separator: "\n")
    for line in lines { #expect(text.contains(Substring(line.map { $0 == "." ? "_" : $0 }))) }
    #expect(text.count { $0.hasPrefix("# HELP raft_") } == lines.count)
  }
}
