import RaftConcurrency

/// The snapshots that arrive in pieces at a node's raft port.
package final class IncomingSnapshots: Sendable {
  /// The description that all pieces of one snapshot share.
  private struct Key: Hashable {
    let contact: Contact
    let vote: Vote
    let snapshot: SnapshotMeta
  }

  /// How many snapshots are received at once.
  ///
  /// A node installs one at a time and rejects the others.
  private let countMax: Int

  private let install: @Sendable (SnapshotRequest) async throws(RequestError) -> SnapshotResponse
  private let snapshots = Guarded<[Key: IncomingSnapshot]>([:])

  /// Hands each snapshot to `install` while it arrives.
  package init(
    countMax: Int = 4,
    install: @escaping @Sendable (SnapshotRequest) async throws(RequestError) -> SnapshotResponse
  ) {
    (self.countMax, self.install) = (countMax, install)
  }

  /// Accepts a piece; returns the response for the sender.
  package func take(
    _ piece: PieceBody, _ contact: Contact
  ) async throws(RequestError) -> PieceResponse {
    let key = Key(contact: contact, vote: piece.vote, snapshot: piece.snapshot)
    let (incoming, isNew) = try self.incoming(key, piece)
    guard let incoming else { return .awaiting(offset: 0) }
    if isNew {
      let request = SnapshotRequest(
        contact: contact, vote: piece.vote, snapshot: piece.snapshot, content: incoming)
      let install = self.install
      Task(executorPreference: TaskThreads.work) {
        do throws(RequestError) {
          incoming.end(.success(try await install(request)))
        } catch {
          incoming.end(.failure(error))
        }
      }
    }
    return try await incoming.take(piece)
  }

  /// The snapshot of the piece; `nil` if the pieces before it are missing.
  private func incoming(
    _ key: Key, _ piece: PieceBody
  ) throws(RequestError) -> (IncomingSnapshot?, isNew: Bool) {
    try self.snapshots.withLock { snapshots throws(RequestError) in
      // A finished snapshot is kept in case its last piece is retried; a first piece starts a new
      // one.
      if let known = snapshots[key], piece.offset > 0 || !known.isOver { return (known, false) }
      guard piece.offset == 0 else { return (nil, false) }
      snapshots = snapshots.filter { !$0.value.isOver }
      guard snapshots.count < self.countMax else { throw .busy }
      let incoming = IncomingSnapshot(piece.snapshot)
      snapshots[key] = incoming
      return (incoming, true)
    }
  }
}
