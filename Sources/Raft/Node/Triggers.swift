/// Actions that an operator can start by hand; each call returns at once.
///
/// The metrics show the effect; ``RaftNode/withState(_:)`` shows the state after all earlier calls.
public struct Triggers: Sendable {
  /// How a requested election begins.
  public enum ElectionStart: Hashable, Sendable {
    /// The node sends pre-votes first, unless they are off.
    case whenPromising
    /// The node campaigns at once.
    ///
    /// Even if it cannot win, it forces a new election.
    case atOnce
  }

  let core: RaftCore

  /// Campaigns now, if this node has a vote and does not lead; also if elections are switched off.
  ///
  /// A promise to a leader still holds: the node campaigns as soon as the promise ends, unless it
  /// receives another message from that leader.
  public func startElection(_ start: ElectionStart = .whenPromising) {
    switch start {
    case .whenPromising: self.core.post(.input(.electionRequested))
    case .atOnce: self.core.post(.input(.campaignRequested))
    }
  }

  /// Sends a heartbeat to all members now, if this node leads; also if heartbeats are switched off.
  public func heartbeat() {
    self.core.post(.input(.heartbeatRequested))
  }

  /// Tells a leader that a test's clock has skipped its heartbeats; see `Input.timeSkipped`.
  package func timeSkipped() { self.core.post(.input(.timeSkipped)) }

  /// Builds a snapshot of the applied state, if it is newer than the last one.
  ///
  /// It includes the writes that this node has acknowledged; `metrics.snapshot` shows when it is stored.
  public func buildSnapshot() {
    self.core.post(.input(.snapshotRequested))
  }

  /// Purges the entries through this index, as far as a snapshot contains them.
  ///
  /// ``Configuration/entriesKept`` and ``Configuration/entriesKeptForPeers`` are ignored: a peer
  /// that still needs one of these entries gets a snapshot.
  public func purgeLog(through index: LogIndex) {
    self.core.post(.input(.purgeRequested(through: index)))
  }
}

extension RaftNode {
  /// Actions that an operator can start by hand.
  public var triggers: Triggers { Triggers(core: self.core) }
}
