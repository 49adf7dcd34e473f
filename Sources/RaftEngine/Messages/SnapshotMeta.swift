/// The description of a snapshot.
public struct SnapshotMeta: Hashable, Sendable {
  /// What the content of a snapshot is.
  public enum Form: UInt8, Hashable, Sendable, CaseIterable {
    /// The state itself.
    case data = 0
    /// A reference by which the application finds the state elsewhere, for example in object
    /// storage.
    case handle = 1
    /// Nothing: a witness gets the snapshot's position without the state.
    case withheld = 2
  }

  /// The last entry that the snapshot contains.
  public var lastLogID: LogID
  /// The last membership at or before that entry.
  public var membership: LoggedMembership
  /// The timestamp of the last entry; later entries have the same or later ones.
  public var timestamp: Timestamp
  /// What the content is.
  public var form: Form
  /// The length of the content in bytes; 0 while it is being written.
  public var byteCount: UInt64
  /// In a message: the hash with which the receiving node checks the content; 0 for none.
  ///
  /// The nodes compute it, so a store may leave it as it is.
  public var contentHash: UInt64

  /// Describes a snapshot.
  public init(
    lastLogID: LogID, membership: LoggedMembership, timestamp: Timestamp = .epoch,
    form: Form = .data, byteCount: UInt64 = 0, contentHash: UInt64 = 0
  ) {
    self.lastLogID = lastLogID
    self.membership = membership
    self.timestamp = timestamp
    self.form = form
    self.byteCount = byteCount
    self.contentHash = contentHash
  }
}

/// The response to an offered snapshot.
public struct SnapshotResponse: Hashable, Sendable {
  /// The receiver's vote; later than the leader's if the snapshot was rejected for that reason.
  public var vote: Vote
  /// The receiver's incarnation; `nil` if it states none.
  public var incarnation: Incarnation?

  /// A response.
  public init(vote: Vote, incarnation: Incarnation? = nil) {
    self.vote = vote
    self.incarnation = incarnation
  }
}
