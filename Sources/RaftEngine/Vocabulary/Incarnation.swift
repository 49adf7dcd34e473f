/// The identity of a node's data: a random number, made together with the data directory.
///
/// A node that lost its disk, or stores its log in memory only, restarts as another incarnation of
/// the same ``NodeID``. It holds nothing that the earlier one acknowledged, so it must not be
/// counted as that one (etcd#10951, NuRaft#185).
public struct Incarnation: Hashable, Sendable {
  /// The random number.
  public let rawValue: UInt64

  /// Makes the incarnation with this number.
  public init(_ rawValue: UInt64) {
    self.rawValue = rawValue
  }
}

extension Incarnation: CustomStringConvertible {
  /// Sixteen hexadecimal digits.
  public var description: String { hexadecimal(self.rawValue) }
}

/// Sixteen lower-case hexadecimal digits.
package func hexadecimal(_ value: UInt64) -> String {
  let digits = String(value, radix: 16)
  return String(repeating: "0", count: 16 - digits.count) + digits
}
