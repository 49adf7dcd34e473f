import RaftEngine

/// The only random number generator of a run; its output depends on the seed alone.
struct Random {
  private var numbers: SeededGenerator

  init(seed: UInt64) {
    self.numbers = SeededGenerator(seed: seed)
  }

  mutating func next() -> UInt64 { self.numbers.next() }

  /// A number from 0 up to, not including, the bound; 0 if the bound is not positive.
  mutating func below(_ bound: Int) -> Int {
    guard bound > 1 else { return 0 }
    return Int(self.next().multipliedFullWidth(by: UInt64(bound)).high)
  }

  mutating func number(in range: ClosedRange<Int>) -> Int {
    range.lowerBound + self.below(range.count)
  }

  /// Whether something happens that happens so often in a thousand times.
  mutating func happens(perMille: Int) -> Bool {
    perMille > 0 && self.below(1000) < perMille
  }

  mutating func isHeads() -> Bool { self.next() & 1 == 0 }

  /// Nanoseconds up to, not including, the given ones.
  mutating func duration(upTo most: Int64) -> Int64 { Int64(self.below(Int(most))) }

  mutating func pick<Element>(_ elements: [Element]) -> Element {
    precondition(!elements.isEmpty, "nothing to pick from")
    return elements[self.below(elements.count)]
  }

  mutating func shuffle<Element>(_ elements: inout [Element]) {
    for index in elements.indices.dropFirst() {
      elements.swapAt(index, self.below(index + 1))
    }
  }
}

/// Nanoseconds in a millisecond.
let milliseconds: Int64 = 1_000_000
