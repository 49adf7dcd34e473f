import RaftCodec

extension AppendRequest: Codable {
  /// Decodes an append, and checks that its entries follow its header without a gap.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    try self.init(contact: fields.required("contact"), fields, of: decoder)
  }

  /// Reads the fields that follow the contact.
  init(contact: Contact, _ fields: FieldReader, of decoder: any Decoder) throws {
    self.init(
      contact: contact,
      header: try fields.required("header"),
      entries: try fields.required("entries"))
    var next: LogIndex = self.header.previous.nextIndex
    for slice in self.entries {
      guard slice.first == next else {
        throw decoder.invalid("entries from \(slice.first) on where \(next) is next")
      }
      next = slice.last.next
    }
  }

  /// Encodes an append.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try self.write(to: &fields)
  }

  func write(to fields: inout FieldWriter) throws {
    try fields.write("contact", self.contact)
    try fields.write("header", self.header)
    try fields.write("entries", self.entries)
  }
}

/// A slice is coded as the bytes of its entry block, so a thousand small commands cost one string.
extension EntrySlice: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    var reader = ByteReader(try MessageBytes(partFrom: decoder).bytes)
    do throws(CodecError) {
      let block: EntryBlock = try reader.readEntryBlock()
      try reader.expectEnd(of: "entries")
      self.init(EntryChunk(run: block.run, bytes: block.bytes, ends: block.ends))
    } catch {
      throw decoder.invalid(error.description)
    }
  }

  package func encodePart(to encoder: any Encoder) throws {
    var writer = ByteWriter()
    writer.write(
      EntryBlock(
        run: self.run, bytes: self.chunk.bytes, ends: self.chunk.ends, offsets: self.offsets))
    try MessageBytes(bytes: writer.takeBytes()).encodePart(to: encoder)
  }
}

extension ReadBarrierRequest: Codable, CodableMessagePart {
  /// Decodes a request for a read index.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      acceptsLease: try fields.required("acceptsLease"))
  }

  /// Encodes a request for a read index.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("acceptsLease", self.acceptsLease)
  }
}

extension ReadBarrierResponse: Codable, CodableMessagePart {
  /// Decodes the response to a request for a read index.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    switch try fields.kind() {
    case "granted":
      self = .granted(try fields.required("barrier"))
    case "notLeader":
      self = .notLeader(try fields.required("vote"))
    case "unconfirmed":
      self = .unconfirmed
    case let kind:
      throw fields.unknown(kind)
    }
  }

  /// Encodes the response to a request for a read index.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    switch self {
    case .granted(let barrier):
      try fields.write(kind: "granted")
      try fields.write("barrier", barrier)
    case .notLeader(let vote):
      try fields.write(kind: "notLeader")
      try fields.write("vote", vote)
    case .unconfirmed:
      try fields.write(kind: "unconfirmed")
    }
  }
}

extension PieceBody: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      vote: try fields.required("vote"),
      snapshot: try fields.required("snapshot"),
      offset: try fields.required("offset"),
      content: (try fields.required("content") as MessageBytes).bytes)
    let total: UInt64 = self.snapshot.byteCount
    guard self.offset <= total, UInt64(self.content.count) <= total - self.offset,
      !self.content.isEmpty || total == 0
    else {
      throw decoder.invalid("\(self.content.count) bytes at \(self.offset) of \(total)")
    }
  }

  package func encodePart(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("vote", self.vote)
    try fields.write("snapshot", self.snapshot)
    try fields.write("offset", self.offset)
    try fields.write("content", MessageBytes(bytes: self.content))
  }
}

/// Bytes in a message, encoded as a Base64 string.
///
/// Encoders would write an array of bytes as a list of numbers, which is large and slow. The string
/// uses the alphabet for URLs, since some JSON encoders escape every slash.
private struct MessageBytes {
  let bytes: [UInt8]
}

extension MessageBytes: MessagePart {
  init(partFrom decoder: any Decoder) throws {
    guard let bytes = Base64.bytes(try String(partFrom: decoder), in: .forURLs) else {
      throw decoder.invalid("the text is not in Base64 with the alphabet for URLs")
    }
    self.init(bytes: bytes)
  }

  func encodePart(to encoder: any Encoder) throws {
    try Base64.text(self.bytes[...], in: .forURLs).encodePart(to: encoder)
  }
}
