import RaftEngine

extension SeededGenerator {
  /// Starts far from the generators of other seeds, which all follow the same cycle.
  init(mixing seed: UInt64) {
    var first = SeededGenerator(seed: seed)
    self.init(seed: first.next())
  }

  mutating func roll(_ sides: Int) -> Int { Int.random(in: 0..<sides, using: &self) }

  mutating func pick<Element>(_ elements: [Element]) -> Element? {
    elements.randomElement(using: &self)
  }
}
