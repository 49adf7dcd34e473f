/// Why a request to a peer failed; the page *Recovery* says what to do.
@nonexhaustive
public enum PeerFailure: Hashable, Sendable, CaseIterable {
  /// The peer cannot be reached.
  case unreachable
  /// The connection broke, or no response came in time; the peer may have received the request.
  case lost
  /// The peer rejects messages of this node; the metrics' `refusals` have its ``ContactRefusal``.
  case refused
  /// The peer responded with an error of its own.
  case remote
  /// The message is larger than the peer, or something on the way to it, accepts.
  case tooLarge
  /// This node's store could not read what was to be sent.
  case unreadable
}

/// Why replication to a peer fails, as far as its leader knows; the page *Recovery* says what to
/// do.
@nonexhaustive
public enum PeerTrouble: Hashable, Sendable {
  /// The newest request failed; the leader tries again by itself.
  case failing(PeerFailure)
  /// The entry at this index alone is larger than the peer accepts.
  ///
  /// The leader tries again by itself, with pauses, but only a larger limit helps.
  case entryTooLarge(LogIndex)
  /// The peer's log lacks entries that it had confirmed as durable, through this index.
  ///
  /// The leader sends it no entries, and ignores its responses, until an operator decides. A server
  /// with peers, or a host, resends the entries by itself when that is safe.
  case lostData(confirmed: LogIndex)
}

/// The usual name for ``PeerTrouble``.
public typealias PeerFault = PeerTrouble

/// What a leader does with a peer whose log lacks confirmed entries.
public enum LogReversionPolicy: Hashable, Sendable, CaseIterable {
  /// The leader reports ``PeerTrouble/lostData(confirmed:)`` and does not count the peer.
  ///
  /// A commit relies on every member of its quorum, so a committed entry may already be lost.
  case refused
  /// The leader replicates the log to the peer from the beginning, as to a new member.
  ///
  /// Committed entries stay committed. But until the peer has caught up they have one copy less, so
  /// another failure can lose acknowledged entries.
  case allowed
}

extension PeerFailure: CustomStringConvertible {
  /// The failure in words.
  public var description: String {
    switch self {
    case .unreachable: "it cannot be reached"
    case .lost: "the connection broke, or no response came in time"
    case .refused: "it rejects messages from this node"
    case .remote: "it responds with an error"
    case .tooLarge: "the message is larger than it takes"
    case .unreadable: "this node could not read what is to be sent from its own store"
    }
  }
}

extension PeerTrouble: CustomStringConvertible {
  /// What is wrong, and what to do.
  public var description: String {
    switch self {
    case .failing(let failure):
      "\(failure): the leader tries again by itself"
    case .entryTooLarge(let index):
      """
      entry \(index) is larger than the peer takes: raise the limit for messages on all servers; \
      the leader tries again by itself
      """
    case .lostData(let index):
      """
      the peer lost entries through \(index) that it had confirmed: nothing is sent to it and it \
      counts for nothing; find out what happened to its disk, then remove it and add it anew, \
      or allow it to start over
      """
    }
  }
}
