/// The ID of a server, unique in its cluster; the operator chooses it.
///
/// Two servers never run with the same ID at once. A server that lost its data, or one that
/// replaces a removed server, may use the former ID: its ``Incarnation`` differs.
public struct NodeID: Hashable, Comparable, Sendable, ExpressibleByIntegerLiteral {
  /// The number itself.
  public let rawValue: UInt64

  /// Makes the id with this number.
  public init(_ rawValue: UInt64) {
    self.rawValue = rawValue
  }

  /// Makes the id with this number.
  public init(integerLiteral value: UInt64) {
    self.init(value)
  }

  /// Orders nodes by ID.
  public static func < (left: NodeID, right: NodeID) -> Bool {
    left.rawValue < right.rawValue
  }
}

extension NodeID: CustomStringConvertible {
  /// The number in decimal digits.
  public var description: String { String(self.rawValue) }
}
