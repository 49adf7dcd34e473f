import RaftJSON
import RaftStoreTesting

@testable import Raft
@testable import RaftCodec
@testable import RaftHTTP
@testable import RaftHTTPTransport

extension Decoder {
  /// JSON, and all that members and clients say in it.
  static var json: [Decoder] {
    [
      Decoder(
        "json",
        [
          [1, -2.5e300, true, nil, "é\u{1F98A}\n\"\\\0"], ["a": ["b": [], "c": [:]], "": 0.1], "",
        ] as [JSON], write: { $0.bytes() },
        read: { bytes in
          let document = try JSONDocument(bytes, sealing: ["a"])
          guard JSON.isWellFormed(bytes) else { fatalError("read, and yet not well-formed") }
          _ = try JSONFragment(document.root.fragment.bytes)
          return try JSON(parsing: bytes)
        }),
      Decoder(
        "json-appends", appends,
        write: { request in
          guard let body = try? AppendBody(request, .embedded) else {
            fatalError("entries were read that cannot be written: \(request)")
          }
          return body.bytes()
        }, read: { try AppendRequest(body: $0, contact: Sample.contact) },
        isSame: { $0.header == $1.header && $0.plainEntries == $1.plainEntries }),
      Decoder(
        "json-append-responses", appendResponses, write: Self.bytes(of:), read: Self.appendResponse),
      Decoder(
        "json-snapshots",
        oneOf: [
          Decoder("piece", pieces, write: { $0.bytes() }, read: PieceBody.init(body:)),
          Decoder(
            "whole", pieces,
            write: {
              SnapshotBody(vote: $0.vote, snapshot: $0.snapshot, content: $0.content).jsonBytes()
            },
            read: { bytes in
              let request = try SnapshotRequest(body: bytes, contact: Sample.contact)
              return PieceBody(
                vote: request.vote, snapshot: request.snapshot, offset: 0,
                content: try JSONDocument(bytes).root[2].bytes())
            }),
          Decoder(
            "base64", [[], [0], [1, 2], [255, 254, 253, 252]],
            write: { Array(Base64.text($0[...]).utf8) },
            read: { bytes in
              guard let bytes = Base64.bytes(String(decoding: bytes, as: UTF8.self)) else {
                throw Rejected()
              }
              return bytes
            }),
        ]),
      Decoder("json-messages", oneOf: messages),
      Decoder("json-reports", oneOf: reports),
    ]
  }

  /// A value that has a form in JSON.
  static func shape<Value: JSONShape & Equatable>(_ values: Value...) -> Decoder {
    Self.shape(values, isSame: ==)
  }

  static func shape<Value: JSONShape>(
    _ values: [Value],
    isSame: @escaping (Value, Value) -> Bool = { $0.jsonBytes() == $1.jsonBytes() }
  ) -> Decoder {
    Decoder(
      "\(Value.self)", values, write: { $0.jsonBytes() },
      read: { try Value(json: JSONDocument($0).root) }, isSame: isSame)
  }

  // MARK: Messages between members

  private enum Sample {
    static let position = LogID(term: 3, node: 1, index: 9)
    static let vote = Vote(leader: position.leader, isCommitted: true)
    static let contact = Contact(cluster: nil, sender: 1, receiver: 2)
    static let hint = LeaderHint(id: 2, member: Member(id: 2, address: "127.0.0.1:2"))
    static let incarnation = Incarnation(10)
    static let failure = StorageError(.full, "no space")
  }

  private static var appends: [AppendRequest] {
    var random = RandomVocabulary(seed: 3, forJSON: true)
    return (0..<20).map { _ in random.appendRequest() }
  }

  private static var pieces: [PieceBody] {
    var random = RandomVocabulary(seed: 4, forJSON: true)
    return (0..<5 as Range<UInt64>).map { offset in
      let content = [1] + random.bytes(40)
      let snapshot = SnapshotMeta(
        lastLogID: random.logID(), membership: random.loggedMembership(),
        byteCount: offset + UInt64(content.count), contentHash: random.number())
      return PieceBody(vote: random.vote(), snapshot: snapshot, offset: offset, content: content)
    }
  }

  private static var messages: [Decoder] {
    [
      shape(
        VoteRequest(vote: Sample.vote, lastLogID: Sample.position, transferredFrom: Sample.vote)),
      shape(
        VoteResponse(
          vote: Sample.vote, isGranted: true, lastLogID: Sample.position,
          incarnation: Sample.incarnation, excludedBy: Sample.position)),
      shape(TransferRequest(from: Sample.vote, to: 2, lastLogID: Sample.position)),
      shape(
        TransferResponse.accepted, .voteChanged(expected: Sample.vote, actual: Sample.vote),
        .logNotFlushed(expected: nil, actual: Sample.position)),
      shape(ReadBarrierRequest(acceptsLease: true)),
      shape(
        ReadBarrierResponse.granted(Sample.position), .notLeader(Sample.vote), .unconfirmed),
      shape(
        PieceResponse.awaiting(offset: 7),
        .done(SnapshotResponse(vote: Sample.vote, incarnation: Sample.incarnation))),
      shape(
        RequestError.refused(.wrongNode(meant: 1, reached: 2)),
        .refused(.wrongLeadershipRule(theirs: .onePerTerm, ours: .manyPerTerm)),
        .refused(
          .wrongCluster(theirs: ClusterID(high: 1, low: 2), ours: ClusterID(high: 1, low: 3))),
        .malformed, .busy, .interrupted(Sample.failure), .stopped(.shutdown)),
    ]
  }

  // MARK: Responses to appends, which are partly in header fields

  private static var appendResponses: [AppendResponse] {
    [
      AppendResponse(outcome: .matched(through: Sample.position), incarnation: Sample.incarnation),
      AppendResponse(
        outcome: .matched(through: nil), digest: StateDigest(index: 4, value: 5), flushAge: 6),
      AppendResponse(outcome: .conflict(rejected: Sample.position, hint: nil)),
      AppendResponse(outcome: .higherVote(Sample.vote)),
    ]
  }

  private static func bytes(of response: AppendResponse) -> [UInt8] {
    let reply = AppendResponseShape(response: response, end: Sample.position)
    return Self.bytes(
      of: HTTPResponse(
        headers: reply.headers,
        body: Envelope<JSON, JSON>.success(Self.tree(of: reply)).jsonBytes()))
  }

  private static func tree(of response: AppendResponseShape) -> JSON {
    guard let tree = try? JSON(parsing: response.jsonBytes()) else { fatalError("\(response)") }
    return tree
  }

  private static func appendResponse(_ bytes: [UInt8]) throws -> AppendResponse {
    let reply = try PeerReply(try Self.response(bytes), to: .append)
    return try reply.content { json, headers throws(MessageFault) in
      try AppendResponseShape(
        json: json, headers: headers, previous: Sample.position, end: Sample.position
      ).response
    }
  }

  // MARK: Responses to clients

  private static var membership: Membership {
    var random = RandomVocabulary(seed: 5)
    return random.membership()
  }

  private static var metrics: MetricsReport {
    var metrics = MetricsReport(Metrics(unstarted: 1), at: .epoch)
    metrics.peers = [.init(id: 2, matched: Sample.position, acknowledgedAt: .epoch, trouble: "far")]
    metrics.divergences = [.init(id: 2, index: 512, explanation: "look")]
    return metrics
  }

  private static var reports: [Decoder] {
    [
      shape(membership),
      shape(metrics),
      shape(WriteError.notLeader(Sample.hint), .tooLarge(bytes: 9, limit: 8), .notEncodable("it")),
      shape(ReadError.noQuorum(heard: [1, 3]), .witness, .stopped(.storage(Sample.failure))),
      shape(
        MembershipChangeError.transferring(to: Sample.hint), .notCaughtUp(4),
        .inProgress(committed: Sample.position, effective: nil), .invalid(.witnessMajority([2]))),
      shape(
        TransferError.notMember(9), .replaced(by: 2), .givenUp(3), .stopped(.stateMachine("it"))),
      shape(
        BootstrapError.notAllowed(last: Sample.position, vote: Sample.vote),
        .notVoter(1, [Member(id: 2, address: "a")])),
      shape(LogReversionError.nothingLost(2)),
      shape(ForwardToLeader(Sample.hint)),
      shape(
        Envelope<ClientWriteResponse<JSON>, WriteError>.success(
          ClientWriteResponse(logID: Sample.position, data: ["a"], membership: nil)),
        .failure(.noQuorum)),
      shape(
        NumberedMember(Member(id: 2, address: "a", name: "b", metadata: ["api": "", "c": "d"]))),
    ]
  }
}
