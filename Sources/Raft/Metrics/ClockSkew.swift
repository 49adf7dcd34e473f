/// A member whose wall clock differs from the cluster's time by more than a second.
///
/// The clocks of a minority do not affect the timestamps of entries. Correct this one before another
/// goes wrong.
public struct ClockSkew: Hashable, Sendable {
  /// The member.
  public let node: NodeID
  /// How far its clock is ahead, to about a second; negative if it is behind.
  public let offset: Duration

  /// Describes a member's clock.
  public init(node: NodeID, offset: Duration) {
    self.node = node
    self.offset = offset
  }
}

extension ClockSkew: CustomStringConvertible {
  /// Which clock is wrong, and by how much.
  public var description: String {
    """
    clock skew: node \(self.node) is \(self.offset.components.seconds.magnitude) s \
    \(self.offset < .zero ? "behind" : "ahead of") the cluster's time; correct its clock
    """
  }
}
