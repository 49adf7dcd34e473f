/// The status that a member reports to its leader in each append response.
public struct MemberStatus: Hashable, Sendable {
  /// The time on its wall clock.
  public var time: Timestamp
  /// The newest version of the state machine that it supports.
  public var machineVersion: UInt16
  /// Whether it has paused applying, or serves no clients for another reason.
  public var isPaused: Bool
  /// The room on its disk; without it, the leader takes the member to have room for any write.
  public var room: DiskRoom?

  /// Creates a status.
  public init(time: Timestamp, machineVersion: UInt16, isPaused: Bool = false) {
    self.time = time
    self.machineVersion = machineVersion
    self.isPaused = isPaused
  }
}

/// What a leader knows about the software of a peer that has responded.
package struct PeerSupport: Hashable, Sendable {
  package let machineVersion: UInt16
  /// Whether the peer reports a ``MemberStatus``; otherwise its version is an assumption.
  package let isAnnounced: Bool
  package let isPaused: Bool

  package init(machineVersion: UInt16, isAnnounced: Bool = true, isPaused: Bool = false) {
    self.machineVersion = machineVersion
    self.isAnnounced = isAnnounced
    self.isPaused = isPaused
  }
}
