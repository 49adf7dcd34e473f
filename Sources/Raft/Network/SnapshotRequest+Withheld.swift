extension SnapshotRequest {
  /// Makes a request for a witness: the snapshot's position without its content.
  init(contact: Contact, vote: Vote, withheld meta: SnapshotMeta) {
    self.init(contact: contact, vote: vote, snapshot: meta.withheld, content: PieceReader([]))
  }
}

extension SnapshotMeta {
  /// The description as a witness gets it.
  var withheld: SnapshotMeta {
    var meta = self
    (meta.form, meta.byteCount, meta.contentHash) = (.withheld, 0, 0)
    return meta
  }
}
