import Raft
import Testing

@testable import RaftService

@Suite("Metrics in the text format of Prometheus")
struct PrometheusTests {
  @Test("Sizes are counted in the first bound that they do not exceed")
  func sizes() {
    let board = MeasureBoard()
    for size in [1, 2, 4, 5, 20_000] { board.record(size, in: .writeBatch) }
    let counts = ["1\"} 1", "4\"} 3", "16\"} 4", "16384\"} 4", "+Inf\"} 5"]
    for count in counts {
      #expect(board.text.contains("raft_write_batch_size_bucket{le=\"\(count)\n"), "\(count)")
    }
    #expect(board.text.contains("raft_write_batch_size_sum 20012\n"))
    #expect(board.text.contains("raft_write_batch_size_count 5\n"))
  }
}
