/// Any message from one node to another, in a form that every encoder can write.
///
/// A ``MessageTransport`` makes it, and a ``MessageReceiver`` handles it. The network between them carries
/// it without looking inside. A snapshot travels as several requests, each with a piece of its content.
public struct TransportRequest: Sendable {
  package enum Content: Sendable {
    case append(AppendHeader, [EntrySlice])
    case vote(VoteRequest)
    case preVote(VoteRequest)
    case transfer(TransferRequest)
    case readBarrier(ReadBarrierRequest)
    case snapshotPiece(PieceBody)
    /// A message of a later release.
    case unknown(kind: String)
  }

  /// The message header.
  ///
  /// A network that authenticates its peers should check that the header names the authenticated
  /// peer as the sender.
  public let contact: Contact
  package let content: Content

  package init(_ content: Content, contact: Contact) {
    self.contact = contact
    self.content = content
  }
}

extension TransportRequest: Codable {
  /// Decodes a request.
  ///
  /// An unknown kind of request is not an error, so that the receiver can report it as unsupported.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    let kind: String = try fields.kind()
    self.contact = try fields.required("contact")
    switch kind {
    case "append":
      let append = try AppendRequest(contact: self.contact, fields, of: decoder)
      self.content = .append(append.header, append.entries)
    case "vote": self.content = .vote(try fields.required("request"))
    case "preVote": self.content = .preVote(try fields.required("request"))
    case "transfer": self.content = .transfer(try fields.required("request"))
    case "readBarrier": self.content = .readBarrier(try fields.required("request"))
    case "snapshotPiece": self.content = .snapshotPiece(try fields.required("request"))
    default: self.content = .unknown(kind: kind)
    }
  }

  /// Encodes a request.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    func write(_ kind: String, _ request: some MessagePart) throws {
      try fields.write(kind: kind)
      try fields.write("contact", self.contact)
      try fields.write("request", request)
    }
    switch self.content {
    case .append(let header, let entries):
      try fields.write(kind: "append")
      try AppendRequest(contact: self.contact, header: header, entries: entries).write(to: &fields)
    case .vote(let request): try write("vote", request)
    case .preVote(let request): try write("preVote", request)
    case .transfer(let request): try write("transfer", request)
    case .readBarrier(let request): try write("readBarrier", request)
    case .snapshotPiece(let piece): try write("snapshotPiece", piece)
    case .unknown(let kind):
      try fields.write(kind: kind)
      try fields.write("contact", self.contact)
    }
  }
}
