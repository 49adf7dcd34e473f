/// The index of an entry in the log; the first entry has index 0.
public struct LogIndex: Hashable, Comparable, Sendable, ExpressibleByIntegerLiteral {
  /// The number itself.
  public let rawValue: UInt64

  /// Makes the index with this number.
  public init(_ rawValue: UInt64) {
    self.rawValue = rawValue
  }

  /// Makes the index with this number.
  public init(integerLiteral value: UInt64) {
    self.init(value)
  }

  /// The next index.
  public var next: LogIndex { LogIndex(self.rawValue + 1) }

  /// The index before this one; `nil` at 0.
  public var previous: LogIndex? { self.rawValue == 0 ? nil : LogIndex(self.rawValue - 1) }

  /// Orders indices as in the log.
  public static func < (left: LogIndex, right: LogIndex) -> Bool {
    left.rawValue < right.rawValue
  }

  /// The index `count` entries later.
  public static func + (left: LogIndex, count: Int) -> LogIndex {
    LogIndex(left.rawValue + UInt64(count))
  }
}

extension LogIndex: Strideable {
  /// The number of entries from this index to the other.
  public func distance(to other: LogIndex) -> Int {
    Int(Int64(bitPattern: other.rawValue &- self.rawValue))
  }

  /// The index `n` entries later, or earlier if `n` is negative.
  public func advanced(by n: Int) -> LogIndex {
    LogIndex(self.rawValue &+ UInt64(bitPattern: Int64(n)))
  }
}

extension LogIndex: CustomStringConvertible {
  /// The number in decimal digits.
  public var description: String { String(self.rawValue) }
}
