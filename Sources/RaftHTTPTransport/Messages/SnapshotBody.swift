internal import Raft
internal import RaftJSON

/// The body of a snapshot that is sent in one message: `[vote, meta, [bytes as numbers]]`.
///
/// A byte takes up to four characters, so the snapshot must be much smaller than the limit for
/// bodies.
struct SnapshotBody: JSONWritable {
  let vote: Vote
  let snapshot: SnapshotMeta
  let content: [UInt8]

  func write(to writer: inout JSONWriter) {
    writer.array { writer in
      writer.write(self.vote)
      writer.write(self.snapshot)
      writer.bytes(self.content)
    }
  }
}

extension SnapshotRequest {
  /// Reads the body of a snapshot that is sent in one message.
  init(body: [UInt8], contact: Contact) throws(MessageFault) {
    self = try MessageFault.reading(body) { node throws(JSONError) in
      var elements = try node.elements()
      guard let vote = elements.next(), let meta = elements.next(), let content = elements.next(),
        elements.next() == nil
      else { throw node.mismatch(expected: "[vote, snapshot meta, [bytes]]") }
      return SnapshotRequest(
        contact: contact, vote: try Vote(json: vote), snapshot: try SnapshotMeta(json: meta),
        content: PieceReader(try content.bytes()))
    }
  }
}
