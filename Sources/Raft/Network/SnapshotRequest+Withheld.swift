extension SnapshotRequest {
  /// Makes a request for a witness: the snapshot's position without its content.
  init(contact: Contact, vote: Vote, withheld meta: SnapshotMeta) {
    var meta = meta
    meta.form = .withheld
    meta.byteCount = 0
    meta.contentHash = 0
    self.init(contact: contact, vote: vote, snapshot: meta, content: PieceReader([]))
  }
}
