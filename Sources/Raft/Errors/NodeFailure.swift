/// Why a node has stopped.
@nonexhaustive
public enum NodeFailure: Error, Hashable, Sendable, Codable {
  /// The application stopped it.
  case shutdown
  /// Its log store failed, or its snapshot store did during a start or an installation. A failure
  /// to build a snapshot stops no node.
  ///
  /// What to do depends on ``StorageError/kind``. After ``StorageError/Kind/full`` and
  /// ``StorageError/Kind/io``, repair the disk and start the node again. After
  /// ``StorageError/Kind/corrupted``, keep the data as evidence and start the server empty
  /// (``RaftNode/addVoter(_:within:)``). The other members have all that a majority acknowledged.
  case storage(StorageError)
  /// Its state machine threw an error while it recovered, applied or restored; a restart tries
  /// again. Calls that need the machine also get this from a node that has paused (``ApplyPause``).
  case stateMachine(String)
  /// It met a contradiction that no rule of the protocol can resolve.
  case protocolViolated(StopReason)
}

extension NodeFailure: CustomStringConvertible {
  /// What happened, and what to do.
  public var description: String {
    switch self {
    case .shutdown:
      "the node was asked to stop"
    case .storage(let error):
      "the node's store failed: \(error)"
    case .stateMachine(let reason):
      "the state machine failed: \(reason)"
    case .protocolViolated(.diverged(let logID)):
      """
      a leader contradicts entry \(logID), which is committed here: some node lost data that it \
      had acknowledged; compare the logs of the members before restarting any
      """
    case .protocolViolated(.otherRole(than: .witness)):
      """
      the node runs as a witness, and the membership says that it is a replica: start it as a \
      replica, on empty stores, or remove it and add it anew as a witness
      """
    case .protocolViolated(.otherRole(than: .replica)):
      """
      the node runs as a replica, and the membership says that it is a witness: start it as a \
      witness, on empty stores, or remove it and add it anew as a replica
      """
    }
  }
}
