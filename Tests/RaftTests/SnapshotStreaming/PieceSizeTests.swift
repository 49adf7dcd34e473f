import Raft
import Testing

@Suite("The size of snapshot pieces")
struct PieceSizeTests {
  @Test(
    "Pieces grow with the round trip, and shrink with the bandwidth",
    arguments: [
      (0.2, 1e6, 1 << 30, 1024), (60, 1e6, 1 << 30, 8192), (60, 1e6, 3 << 20, 3072),
      (20, 1e4, 1 << 30, 4096), (60, 250, 1 << 30, 256), (60, 1e6, 1024, 1),
    ] as [(Double, Double, Int, Int)])
  func sizes(roundTrip: Double, bytesPerMillisecond: Double, limit: Int, kibibytes: Int) {
    var size = PieceSize(atMost: limit)
    for _ in 0..<10 {
      size.took(.milliseconds(roundTrip + Double(size.byteCount) / bytesPerMillisecond))
    }
    #expect(size.byteCount == kibibytes << 10)
  }
}
