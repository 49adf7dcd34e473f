/// The number of an election term; it only grows (thesis §3.3).
public struct Term: Hashable, Comparable, Sendable, ExpressibleByIntegerLiteral {
  /// The number itself; 0 before the first election.
  public let rawValue: UInt64

  /// Makes the term with this number.
  public init(_ rawValue: UInt64) {
    self.rawValue = rawValue
  }

  /// Makes the term with this number.
  public init(integerLiteral value: UInt64) {
    self.init(value)
  }

  /// The next term.
  public var next: Term { Term(self.rawValue + 1) }

  /// Orders terms.
  public static func < (left: Term, right: Term) -> Bool {
    left.rawValue < right.rawValue
  }
}

extension Term: CustomStringConvertible {
  /// The number in decimal digits.
  public var description: String { String(self.rawValue) }
}
