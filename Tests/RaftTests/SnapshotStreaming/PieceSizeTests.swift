import Raft
import Testing

@Suite("The size of snapshot pieces")
struct PieceSizeTests {
  @Test(
    "Pieces grow with the round trip, and shrink with the bandwidth",
    arguments: [
      (0.2, 1e6, 1 << 30, 1024), (60, 1e6, 1 << 30, 8192), (60, 1e6, 3 << 20, 3072),
      (20, 1e4, 1 << 30, 1024), (60, 250, 1 << 30, 256), (60, 1e6, 1024, 1),
      (60, 30, 1 << 30, 64),
    ] as [(Double, Double, Int, Int)])
  func sizes(roundTrip: Double, bytesPerMillisecond: Double, limit: Int, kibibytes: Int) {
    var size = PieceSize(atMost: limit)
    for _ in 0..<10 {
      let time = Duration.milliseconds(roundTrip + Double(size.byteCount) / bytesPerMillisecond)
      #expect(time < .seconds(5), "the piece times out")
      size.took(time)
    }
    #expect(size.byteCount == kibibytes << 10)
  }
}
