package import Raft
internal import RaftCodec
package import RaftJSON

extension PieceBody {
  /// The body of the message: a line of JSON followed by the bytes.
  /// ```
  /// {"vote":…,"snapshot":…,"offset":1048576,"crc32c":1234}
  /// ```
  func bytes() -> [UInt8] {
    var writer = JSONWriter()
    writer.object { writer in
      writer.member("vote", self.vote)
      writer.member("snapshot", self.snapshot)
      writer.member("offset", self.offset)
      writer.member("crc32c", UInt64(CRC32C.checksum(of: self.content)))
    }
    return writer.finish() + [UInt8(ascii: "\n")] + self.content
  }

  /// Reads the body of a message.
  init(body: [UInt8]) throws(MessageFault) {
    guard let newline = body.firstIndex(of: UInt8(ascii: "\n")) else {
      throw MessageFault("the body has no line that describes the piece of a snapshot")
    }
    let content = Array(body[(newline + 1)...])
    let (piece, checksum) = try MessageFault.reading(Array(body[..<newline])) {
      root throws(JSONError) in
      let piece = PieceBody(
        vote: try root.member("vote", as: Vote.self),
        snapshot: try root.member("snapshot", as: SnapshotMeta.self),
        offset: try root["offset"].uint64(), content: content)
      return (piece, try root["crc32c"].uint64())
    }
    self = piece
    guard CRC32C.checksum(of: content) == checksum else {
      throw MessageFault(
        "the \(content.count) bytes at \(self.offset) were changed in transit: their checksum is "
          + "not \(checksum); they are sent again")
    }
    let rest = self.snapshot.byteCount.subtractingReportingOverflow(self.offset)
    guard !content.isEmpty, !rest.overflow, content.count <= rest.partialValue else {
      throw MessageFault(
        "\(content.count) bytes at \(self.offset) are not a piece of a snapshot of "
          + "\(self.snapshot.byteCount) bytes")
    }
  }
}

extension PieceResponse: JSONShape {
  /// Writes `{"next_offset":…}`, or the response to the whole snapshot.
  package func write(to writer: inout JSONWriter) {
    switch self {
    case .awaiting(let offset): writer.object { $0.member("next_offset", offset) }
    case .done(let response): response.write(to: &writer)
    }
  }

  package init(json: JSONNode) throws(JSONError) {
    if let offset = try json.optional("next_offset") {
      self = .awaiting(offset: try offset.uint64())
    } else {
      self = .done(try SnapshotResponse(json: json))
    }
  }
}
