/// Why a peer did not accept an append, a heartbeat or a snapshot from this leader.
struct PeerRejection: Hashable {
  let reason: String
  /// Set if the peer objected to the message header.
  let ofContact: ContactRefusal?

  /// Extracts the rejection from a request's error; `nil` if the peer did not respond at all.
  init?(_ error: any Error) {
    switch error as? TransportError {
    case .unreachable?, .connectionLost?, .timedOut?:
      return nil
    case .refused(let rejection)?:
      self.reason = rejection.reasonForLogs
      self.ofContact = rejection
    case let other?:
      self.reason = other.description
      self.ofContact = nil
    case nil:
      self.reason = "this node cannot send its snapshot: \(error)"
      self.ofContact = nil
    }
  }
}

extension ContactRefusal {
  /// The description for log output, without advice that a server with peers follows automatically.
  fileprivate var reasonForLogs: String {
    guard case .wrongIncarnation = self else { return self.description }
    return "the receiver's data was replaced, so it does not count until it has joined again"
  }
}

// The engine knows only the kind of a failure. These functions report its reason on both nodes.
extension EngineDriver {
  // MARK: The sender

  /// Tells the engine that a request to a peer has failed, and reports a new reason to watchers.
  mutating func requestFailed(_ error: any Error, _ sent: SentRequest) {
    let peer: NodeID = sent.peer
    if let rejection = PeerRejection(error) {
      let isRepeated: Bool = self.rejections.updateValue(rejection, forKey: peer) == rejection
      // A repeated reason is reported again if the engine does not count the peer as failing. That
      // happens when a snapshot fails after a later heartbeat has succeeded.
      let isNews: Bool = !isRepeated || !self.engine.isFailing(peer)
      if self.engine.isLeader, isNews, self.core.events.isWatched {
        self.notify([.replicationRejected(by: peer, reason: rejection.reason)])
      }
      // The engine must learn that the peer's data was replaced.
      if case .wrongIncarnation(_, let reached)? = rejection.ofContact {
        self.step(.contactRejected(by: peer, reached: reached))
      }
    } else {
      self.rejections[peer] = nil
    }
    self.step(.peerFailed((error as? TransportError)?.peerFailure ?? .unreadable, sent))
  }

  // MARK: The receiver

  /// The minimum time between two reports of the same rejection of one sender.
  private static let rejectionInterval: Duration = .seconds(60)

  /// The error for entries that do not fit on the disk.
  var noRoom: RequestError {
    .unavailable(
      self.core.logStore.shortage.map { "the log store takes no commands: \($0)" }
        ?? "the disk has no room for the entries")
  }

  /// Rejects an append or a heartbeat.
  @inline(never)
  mutating func reject(_ reply: AppendReplyTo, from sender: NodeID, with error: RequestError) {
    self.noteRejection(error, of: sender)
    reply(.failure(error))
  }

  /// Tells watchers that this node rejects a message, unless the same reason was reported recently.
  mutating func noteRejection(_ error: RequestError, of sender: NodeID) {
    guard self.core.events.isWatched else { return }
    var reason: String = error.description
    if case .refused(let rejection) = error { reason = rejection.reasonForLogs }
    let now: Instant = self.now
    self.reportedRejections = self.reportedRejections.filter {
      now < $1.at + Self.rejectionInterval
    }
    guard self.reportedRejections[sender]?.reason != reason else { return }
    self.reportedRejections[sender] = (reason, now)
    self.notify([.messageRejected(from: sender, reason: reason)])
  }
}
