/// An append or heartbeat in flight to a peer.
public struct AppendRequest: Sendable {
  /// The message header.
  public var contact: Contact
  /// The append's own header.
  public var header: AppendHeader
  /// The entries, consecutive; empty in a heartbeat.
  public var entries: [EntrySlice]

  /// Makes an append.
  public init(contact: Contact, header: AppendHeader, entries: [EntrySlice]) {
    self.contact = contact
    self.header = header
    self.entries = entries
  }
}

/// A snapshot in flight to a peer.
public struct SnapshotRequest: Sendable {
  /// The message header.
  public var contact: Contact
  /// The leader's committed vote.
  public var vote: Vote
  /// The snapshot's description.
  public var snapshot: SnapshotMeta
  /// The content.
  public var content: any SnapshotReader
  /// Whether it is the state of a durable machine.
  ///
  /// A transport that limits the time of each piece then counts the call's timeout from the last one sent.
  package var isOfDatabase: Bool = false

  /// Makes a request with a snapshot's content.
  public init(
    contact: Contact, vote: Vote, snapshot: SnapshotMeta, content: any SnapshotReader
  ) {
    self.contact = contact
    self.vote = vote
    self.snapshot = snapshot
    self.content = content
  }
}

/// A follower's request for the position that it must apply before a linearizable read.
public struct ReadBarrierRequest: Hashable, Sendable {
  /// Whether the leader's lease is enough while it holds; otherwise a quorum must confirm the
  /// leader.
  public var acceptsLease: Bool

  /// Creates a request.
  public init(acceptsLease: Bool = false) {
    self.acceptsLease = acceptsLease
  }
}

/// The response to a ``ReadBarrierRequest``.
@nonexhaustive
public enum ReadBarrierResponse: Hashable, Sendable {
  /// The receiver still led after the request arrived.
  ///
  /// Once the log is applied through this position, the state shows everything that was
  /// acknowledged before the request was sent. This stays true however late the response arrives.
  case granted(LogID)
  /// The receiver does not lead; if its vote is committed, it names the leader.
  case notLeader(Vote)
  /// The receiver could not confirm in time that it still leads.
  case unconfirmed
}
