/// An event that waits for the core in its mailbox.
enum Event: Sendable {
  /// An input that the engine gets as it is.
  case input(Input)
  /// A report of the machine's worker.
  case workerReport(Input)
  /// A leader sent an append or a heartbeat.
  case append(AppendRequest, AppendReplyTo)
  /// A request for the engine; if a leadership is given, it is rejected unless that is this node's
  /// current one.
  case request(any Request, boundTo: LeaderID? = nil)
  /// An offered snapshot arrived and is durable.
  case snapshotReceived(any StoredSnapshot, RequestID)
  /// An offered snapshot could not be received.
  case receptionFailed(RequestID, StorageError)
  /// A snapshot could not be built.
  case snapshotFailed(any Error)
  /// A mark of this size is stored in place of a snapshot of the whole state.
  case marked(size: UInt64, stateSize: UInt64)
  /// The node has failed, or shall stop.
  case stop(NodeFailure)
  /// The machine applies no more entries.
  case paused(ApplyPause)
  /// The application knows the version of a member that announces none.
  case versionAssumed(UInt16, of: NodeID)
  /// An append, a heartbeat or a snapshot failed, with a `TransportError` or because it could not be read.
  case requestFailed(any Error, SentRequest)
  /// A peer responded to an append or a heartbeat.
  case appendResponded(AppendResponse, SentRequest)
  /// The digest of the machine's state after an entry at which replicas are compared.
  case digested(StateDigest)
  /// Tasks at any follower may wait for what the machine has just applied.
  case commitAwaited
  /// Forces a turn, for example to publish the current state to a new observer.
  case watched
}

/// Called with the response to an append.
typealias AppendReplyTo = @Sendable (Result<AppendResponse, RequestError>) -> Void

/// A request that waits for the engine's response.
enum PendingRequest: Sendable {
  /// An append; it has a case of its own because it comes as often as entries.
  case append(AppendReplyTo, from: NodeID)
  case request(any Request)

  /// Notifies the sender that the node stopped before the engine responded.
  func stop(_ failure: NodeFailure) {
    switch self {
    case .append(let reply, _): reply(.failure(.stopped(failure)))
    case .request(let request): request.stop(failure, isBegun: true)
    }
  }
}

extension Event {
  /// Notifies the sender that the node stopped before it handled this event.
  func stop(_ failure: NodeFailure) {
    switch self {
    case .append(_, let reply): reply(.failure(.stopped(failure)))
    case .request(let request, _): request.stop(failure, isBegun: false)
    case .input, .workerReport, .snapshotReceived, .receptionFailed, .stop, .watched,
      .appendResponded, .commitAwaited,
      .requestFailed, .marked, .digested, .paused, .versionAssumed, .snapshotFailed:
      break
    }
  }
}
