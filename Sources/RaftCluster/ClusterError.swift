public import Raft

/// Why a request to a cluster has no response, and whether it may have taken effect.
public struct ClusterError: Error, Hashable, Sendable, Codable, CustomStringConvertible {
  /// The cause of a failure.
  @nonexhaustive
  public enum Kind: String, Sendable, Codable {
    /// No leader took the request in time, the task was cancelled, or this server has stopped. Retry.
    case unavailable
    /// Calls arrive faster than they can be served, or keys, timers or effects are at their limit. Retry later.
    case overloaded
    /// The write does not fit the disk of the leader, or those of a majority.
    case storageFull
    /// The request is not valid, or the command cannot be encoded.
    case invalid
    /// The command is longer than the limit.
    case tooLarge
    /// A server lacks what the request needs, for example during an upgrade.
    case unsupported
    /// The idempotency key was used for another command.
    case keyReused
    /// The lock under which the command was written is no longer held.
    case lockLost
    /// The request may have taken effect, or may still do so, once.
    case outcomeUnknown
    /// An earlier write with this idempotency key has run, but its response or error was not kept.
    case responseDiscarded
    /// There is no group with this name.
    case notFound
    /// This server has no replica of the group; ask one of ``ClusterError/servers``.
    case misdirected
    /// The events after a position are no longer kept, or the position is not of this cluster.
    case eventsLost
  }

  /// What the library's own decisions need to know beyond the kind.
  package enum Cause: String, Sendable {
    case noLeader, tooLate, slowQuery, encryption, witness, otherCluster, ownDisk, busy, crowded
  }

  /// The cause.
  public let kind: Kind
  /// The details, for people.
  public let message: String
  /// It is optional so that other errors are encoded without it.
  private var redirection: [Member]?
  /// The name of a ``Cause``, which may be one of a newer release.
  package private(set) var causeName: String?

  /// Creates an error.
  public init(_ kind: Kind, _ message: String) {
    self.kind = kind
    self.message = message
  }

  package init(_ kind: Kind, _ message: String, cause: Cause?) {
    self.init(kind, message)
    self.causeName = cause?.rawValue
  }

  package init(_ message: String, redirectingTo servers: [Member]) {
    self.init(.misdirected, message)
    self.redirection = servers
  }

  /// For the kind `misdirected`: the servers of the group that respond, its leader first.
  ///
  /// Each has its metadata, such as an address for clients. If none responds, all are listed. The list
  /// is empty for other kinds.
  public var servers: [Member] { self.redirection ?? [] }

  /// `false` if this request certainly had no effect, and never will.
  public var mayHaveTakenEffect: Bool {
    self.kind == .outcomeUnknown || self.kind == .responseDiscarded
  }

  /// A suitable status for an HTTP response.
  public var httpStatus: Int {
    switch self.kind {
    case .invalid: 400
    case .notFound: 404
    case .lockLost: 409
    case .responseDiscarded, .eventsLost: 410
    case .tooLarge: 413
    case .misdirected: 421
    case .keyReused: 422
    case .overloaded: 429
    case .unsupported: 501
    case .unavailable: 503
    case .outcomeUnknown: 504
    case .storageFull: 507
    }
  }

  /// Compares the kinds, the messages and the servers.
  public static func == (left: Self, right: Self) -> Bool {
    (left.kind, left.message, left.redirection) == (right.kind, right.message, right.redirection)
  }

  /// Hashes the message.
  public func hash(into hasher: inout Hasher) { hasher.combine(self.message) }

  /// The message, and whether the request may have taken effect.
  public var description: String {
    switch self.kind {
    case .outcomeUnknown: "outcome unknown: \(self.message)"
    case .responseDiscarded, .eventsLost: self.message
    default: "no effect: \(self.message)"
    }
  }
}

extension ClusterError {
  package init(_ error: WriteError) {
    switch error {
    case .notLeader, .transferring: self.init(.unavailable, "the leader is changing")
    case .noQuorum: self.init(.unavailable, "the leader has no contact with a majority")
    case .stopped(let failure): self.init(.unavailable, "\(failure)")
    case .outcomeUnknown: self.init(.outcomeUnknown, "the leader lost its majority")
    case .overloaded: self.init(.overloaded, "too many writes are waiting")
    case .storageFull:
      self.init(
        .storageFull,
        "the disks of the leader or of a majority are too full for this write: free some space, or "
          + "delete data in smaller steps")
    case .tooLarge(let bytes, let limit):
      self.init(.tooLarge, "the command takes \(bytes) bytes, and the limit is \(limit)")
    case .notEncodable(let reason), .invalid(let reason): self.init(.invalid, reason)
    case .unsupportedVersion(let shortfall): self.init(.unsupported, "\(shortfall)")
    }
  }

  init(_ error: MembershipChangeError) {
    switch error {
    case .invalid(let reason): self.init(.invalid, "\(reason)")
    case .outcomeUnknown, .notCaughtUp:
      self.init(.outcomeUnknown, "the change is not committed yet")
    default: self.init(.unavailable, "\(error)")
    }
  }

  init(_ error: TransferError) {
    switch error {
    case .notMember, .notVoter, .witness, .noOtherVoter: self.init(.invalid, "\(error)")
    case .outcomeUnknown: self.init(.outcomeUnknown, "the new leader is not known yet")
    // The request to take over may still be on its way.
    case .givenUp, .replaced: self.init(.outcomeUnknown, "\(error)")
    default: self.init(.unavailable, "\(error)")
    }
  }

  /// This failure of a step, for a request whose earlier steps may have taken effect.
  package var afterChange: ClusterError { ClusterError(.outcomeUnknown, self.message) }

  /// Whether the cause usually passes by itself.
  package var isTransient: Bool {
    [.unavailable, .overloaded, .storageFull, .lockLost, .outcomeUnknown].contains(self.kind)
  }
}
