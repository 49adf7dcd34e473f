/// A member whose wall clock differs from the cluster's time by more than a second.
///
/// It does not affect the timestamps of entries while a majority with correct clocks runs. Correct
/// it before another server fails.
public struct ClockSkew: Hashable, Sendable {
  /// The member.
  public let node: NodeID
  /// How far its clock is ahead, to about a second; negative if it is behind.
  public let offset: Duration
  /// Whether a majority confirms the cluster's time; otherwise another clock may be the wrong one.
  public package(set) var isCertain = true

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
    \(self.offset < .zero ? "behind" : "ahead of") the cluster's time; \
    \(self.isCertain ? "correct its clock" : "no majority of clocks agrees, so check all of them")
    """
  }
}
