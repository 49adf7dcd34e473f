/// The response to a ``TransportRequest``, or the reason why the receiver rejected it.
public struct TransportResponse: Hashable, Sendable {
  package enum Content: Hashable, Sendable {
    case append(AppendResponse)
    /// The response to a vote request or a pre-vote.
    case vote(VoteResponse)
    case transfer(TransferResponse)
    case readBarrier(ReadBarrierResponse)
    case snapshotPiece(PieceResponse)
    case failure(TransportError)
  }

  package let content: Content

  package init(_ content: Content) { self.content = content }
}

extension TransportResponse: Codable {
  /// Decodes a response.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.content =
      switch try fields.kind() {
      case "append": .append(try fields.required("response"))
      case "vote": .vote(try fields.required("response"))
      case "transfer": .transfer(try fields.required("response"))
      case "readBarrier": .readBarrier(try fields.required("response"))
      case "snapshotOffset": .snapshotPiece(.awaiting(offset: try fields.required("response")))
      case "snapshot": .snapshotPiece(.done(try fields.required("response")))
      case "failure": .failure(try fields.required("response"))
      case let kind: throw fields.unknown(kind)
      }
  }

  /// Encodes a response.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    func write(_ kind: String, _ response: some MessagePart) throws {
      try fields.write(kind: kind)
      try fields.write("response", response)
    }
    switch self.content {
    case .append(let response): try write("append", response)
    case .vote(let response): try write("vote", response)
    case .transfer(let response): try write("transfer", response)
    case .readBarrier(let response): try write("readBarrier", response)
    case .snapshotPiece(.awaiting(let offset)): try write("snapshotOffset", offset)
    case .snapshotPiece(.done(let response)): try write("snapshot", response)
    case .failure(let error): try write("failure", error)
    }
  }
}
