/// The random number generator of a user's workload; it gives the same numbers in every process.
public struct Chance: Sendable, RandomNumberGenerator {
  private var random: Random

  init(seed: UInt64) {
    self.random = Random(seed: seed)
  }

  /// Bits at random.
  public mutating func next() -> UInt64 { self.random.next() }

  /// A number from this range, each as likely as the others.
  public mutating func number(in range: ClosedRange<Int>) -> Int { self.random.number(in: range) }

  /// One of these elements, each as likely as the others.
  ///
  /// - Precondition: there is one.
  public mutating func pick<Element>(_ elements: [Element]) -> Element {
    self.random.pick(elements)
  }
}
