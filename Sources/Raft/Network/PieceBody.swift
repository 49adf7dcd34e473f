/// A piece of a snapshot's content.
///
/// Each piece is self-describing, so it may be sent twice, over another connection, or out of
/// order.
package struct PieceBody: Hashable, Sendable {
  /// The leader's committed vote.
  package let vote: Vote
  /// The description of the whole snapshot.
  package let snapshot: SnapshotMeta
  /// The offset of the piece in the content, in bytes.
  package let offset: UInt64
  /// The bytes of the piece; empty only if the snapshot is, and never beyond the size stated in
  /// `snapshot`.
  package let content: [UInt8]

  package init(vote: Vote, snapshot: SnapshotMeta, offset: UInt64, content: [UInt8]) {
    self.vote = vote
    self.snapshot = snapshot
    self.offset = offset
    self.content = content
  }

  /// Where the next piece begins.
  var end: UInt64 { self.offset + UInt64(self.content.count) }

  /// Whether this is the last piece.
  var isLast: Bool { self.end == self.snapshot.byteCount }
}

/// The response to a piece of a snapshot.
package enum PieceResponse: Hashable, Sendable {
  /// The receiver expects the piece that begins here.
  case awaiting(offset: UInt64)
  /// The snapshot is installed, or the receiver does not need it.
  case done(SnapshotResponse)
}
