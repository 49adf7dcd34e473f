import Testing

@testable import raft_endurance

@Suite("A trend measures steady growth, and nothing else")
struct TrendTests {
  private static func rise(_ value: (Int) -> Int) throws -> Double {
    try #require(Trend(of: (0..<600).map { Double(value($0)) })).rise
  }

  @Test("A steady leak is measured in full, from the end of the warm-up")
  func leak() throws {
    #expect(try Self.rise { 1000 + 3 * $0 } == 1200)
    #expect(try Self.rise { 5000 - 3 * $0 } == -1200)
  }

  @Test("Growth in the first third does not count")
  func warmUp() throws {
    let trend = try #require(Trend(of: (0..<600).map { Double(100 * min($0, 200)) }))
    #expect(trend.rise == 0)
    #expect(trend.level == 20_000)
  }

  @Test("Saw teeth and spikes are no trend, and hide none", arguments: [0, 3])
  func noise(slope: Int) throws {
    let teeth = try Self.rise { slope * $0 + 10 * ($0 % 37) }
    let spikes = try Self.rise { slope * $0 + ($0.isMultiple(of: 7) ? 1_000_000 : 0) }
    #expect(abs(teeth - Double(400 * slope)) < 60)
    #expect(abs(spikes - Double(400 * slope)) < 60)
  }

  @Test("One unusual window is no trend, even the last one")
  func lastWindow() throws {
    #expect(try Self.rise { $0 >= 550 ? 1_000_000 : 1000 } == 0)
  }

  @Test("A leak that grows in steps, or begins only in the second half, is found")
  func unsteadyLeaks() throws {
    #expect(try Self.rise { 1000 * ($0 / 100) } > 3000)
    #expect(try Self.rise { 10 * max(0, $0 - 300) } > 2500)
  }

  @Test("An array that doubles once is found, early or late", arguments: [240, 270, 307, 400, 495])
  func singleStep(round: Int) throws {
    #expect(try Self.rise { $0 < round ? 4096 : 8192 } >= 4096)
  }

  @Test("A series that cannot fill the windows has no trend")
  func shortSeries() {
    #expect(Trend(of: []) == nil)
    #expect(Trend(of: Array(repeating: 1, count: 10)) == nil)
    #expect(Trend(of: Array(repeating: 1, count: 12))?.rise == 0)
  }
}
