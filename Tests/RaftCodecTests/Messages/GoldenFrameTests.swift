import RaftCodec
import RaftEngine
import Testing

@Suite("Golden frames")
struct GoldenFrameTests {
  private static let logID = LogID(term: 3, node: 1, index: 42)
  private static let vote = Vote(leader: LeaderID(term: 3, node: 1), isCommitted: true)
  private static let header = AppendHeader(
    vote: vote, previous: LogID(term: 2, node: 2, index: 39), committed: nil,
    promise: 500_000_000, session: 6)

  private static func logged() throws -> LoggedMembership {
    LoggedMembership(
      logID: LogID(term: 1, node: 1, index: 0),
      membership: try Membership(voters: [Member(id: 1, address: "a")]))
  }

  /// One message of each kind, in the order of the kinds.
  private static func messages() throws -> [WireMessage] {
    var response = AppendResponse(outcome: .matched(through: nil))
    response.status = MemberStatus(
      time: Timestamp(nanoseconds: 0x0102_0304_0506_0708), machineVersion: 3, isPaused: true)
    var withRoom = response
    withRoom.status?.room = DiskRoom(forGrowth: 0x1100, forDeletion: 0x2200)
    return [
      .refusal(.contact(.wrongNode(meant: 2, reached: 3))),
      .append(AppendMessage(header: header, blocks: [EntryBlockTests.commands])),
      .appendReply(
        AppendReplyMessage(
          session: 6,
          response: AppendResponse(
            outcome: .conflict(rejected: logID, hint: nil), incarnation: Incarnation(0xCAFE),
            digest: StateDigest(index: 40, value: 7), flushAge: 250))),
      .heartbeat(header),
      .vote(VoteRequest(vote: vote.uncommitted, lastLogID: logID, transferredFrom: vote)),
      .voteReply(
        VoteResponse(vote: vote, isGranted: true, lastLogID: nil, incarnation: Incarnation(1))),
      .preVote(VoteRequest(vote: vote.uncommitted, lastLogID: nil)),
      .preVoteReply(VoteResponse(vote: vote, isGranted: false, lastLogID: logID)),
      .transfer(TransferRequest(from: vote, to: 2, lastLogID: logID)),
      .transferReply(.logNotFlushed(expected: logID, actual: nil)),
      .readIndex(ReadIndexRequest(policy: .lease)),
      .readIndexReply(.granted(logID)),
      .snapshotPiece(
        SnapshotPiece(
          vote: vote,
          meta: SnapshotMeta(
            lastLogID: logID, membership: try self.logged(), byteCount: 5, contentHash: 99),
          offset: 2, bytes: [3, 4, 5])),
      .snapshotProgress(5),
      .snapshotReply(SnapshotResponse(vote: vote)),
      .appendReply(AppendReplyMessage(session: 6, response: response)),
      .call("pulse", [1, 2]),
      .callReply([7]),
      .appendReply(AppendReplyMessage(session: 6, response: withRoom)),
    ]
  }

  /// The fullest contact with the first message, the barest with the others.
  private static func frames() throws -> [Frame] {
    try self.messages().enumerated().map { index, message in
      let contact =
        index == 0
        ? Contact(
          group: 5, cluster: ClusterID(high: 0xA1, low: 0xB2, generation: 3), sender: 1,
          senderIncarnation: Incarnation(0xCAFE), receiver: 2,
          receiverIncarnation: Incarnation(0xF00D))
        : Contact(cluster: nil, sender: 1, receiver: 2)
      // The fixtures skip four exchange numbers, for the reserved kinds 80, 81, 96 and 97.
      let exchange = UInt64(index < 15 ? 100 + index : 104 + index)
      return Frame(contact: contact, exchange: exchange, message: message)
    }
  }

  @Test("The bytes of each kind of message are these")
  func golden() throws {
    let frames = try Self.frames()
    #expect(frames.map(\.message.kind) == WireMessage.Kind.allCases)
    #expect(frames.count == Self.fixtures.count)
    for (frame, fixture) in zip(frames, Self.fixtures) {
      expectGolden(FrameTests.encode(frame), fixture)
    }
    for (frame, fixture) in zip(frames, Self.fixtures) {
      #expect(try FrameTests.decode(bytes(fixture)) == frame)
    }
  }

  @Test("No bit of a frame may change, and no byte may miss")
  func corrupt() throws {
    for fixture in Self.fixtures {
      expectEveryFlipRejected(of: bytes(fixture)) { _ = try FrameTests.decode($0) }
      expectEveryPrefixRejected(of: bytes(fixture)) { _ = try FrameTests.decode($0) }
    }
  }

  @Test(
    "A frame of a reserved kind is rejected as unknown", arguments: zip([96, 97], Self.reserved))
  func reservedKind(kind: UInt64, fixture: String) {
    #expect(throws: CodecError(.unknownValue(kind), in: "a frame", at: 5)) {
      try FrameTests.decode(bytes(fixture))
    }
  }

  private static let reserved = [
    """
    f54d53470160000075000000000000003d00000097381bbf00000000efbd5520
    0100000000000000000000000001000000000000000002000000000000000008
    000000000000000900000000000000e803000000000000020000000102
    """,
    """
    f54d53470161000076000000000000003d000000f3e5051d00000000729e4866
    0100000000000000000000000001000000000000000002000000000000000000
    030000000000000001000000000000002a000000000000000100000007
    """,
  ]

  private static let fixtures = [
    """
    f54d534701020000640000000000000055000000229e1b8700000000e77b35f9
    01000000050000000000000001a100000000000000b200000000000000030000
    00010000000000000001feca0000000000000200000000000000010df0000000
    000000000102000000000000000300000000000000
    """,
    """
    f54d53470110000065000000000000009f00000096e61ea2000000008b33cab7
    0100000000000000000000000001000000000000000002000000000000000003
    0000000000000001000000000000000101020000000000000002000000000000
    002700000000000000000065cd1d000000000600000000000000010000000300
    0000000000000100000000000000280000000000000008070605040302010300
    0000050000000100000000000000020000000200000005000000a1a2b1b2b3
    """,
    """
    f54d534701110000660000000000000060000000a1bf01840000000029ad181b
    0100000000000000000000000001000000000000000002000000000000000006
    000000000000000101030000000000000001000000000000002a000000000000
    000001feca0000000000000128000000000000000700000000000000fa000000
    """,
    """
    f54d53470112000067000000000000005a000000782ec97900000000a4edd277
    0100000000000000000000000001000000000000000002000000000000000003
    0000000000000001000000000000000101020000000000000002000000000000
    002700000000000000000065cd1d000000000600000000000000
    """,
    """
    f54d53470120000068000000000000005b000000d293135b000000002b711067
    0100000000000000000000000001000000000000000002000000000000000003
    0000000000000001000000000000000001030000000000000001000000000000
    002a00000000000000010300000000000000010000000000000001
    """,
    """
    f54d53470121000069000000000000003c000000bdf1e6c90000000041053a46
    0100000000000000000000000001000000000000000002000000000000000003
    00000000000000010000000000000001010001010000000000000000
    """,
    """
    f54d5347012200006a0000000000000032000000093ed599000000007bf88021
    0100000000000000000000000001000000000000000002000000000000000003
    000000000000000100000000000000000000
    """,
    """
    f54d5347012300006b000000000000004c000000f80e346700000000b77d71aa
    0100000000000000000000000001000000000000000002000000000000000003
    0000000000000001000000000000000100010300000000000000010000000000
    00002a000000000000000000
    """,
    """
    f54d5347012400006c0000000000000051000000c3575e01000000003d1ebf5d
    0100000000000000000000000001000000000000000002000000000000000003
    0000000000000001000000000000000102000000000000000103000000000000
    0001000000000000002a00000000000000
    """,
    """
    f54d5347012500006d000000000000003a000000595630d600000000d73d3460
    0100000000000000000000000001000000000000000002000000000000000002
    01030000000000000001000000000000002a0000000000000000
    """,
    """
    f54d5347013000006e00000000000000200000003ea8276f000000003294c296
    0100000000000000000000000001000000000000000002000000000000000001
    """,
    """
    f54d5347013100006f0000000000000039000000b84e0afc0000000057e6ec23
    0100000000000000000000000001000000000000000002000000000000000000
    01030000000000000001000000000000002a00000000000000
    """,
    """
    f54d5347014000007000000000000000c5000000407b8a3f00000000f1179684
    0100000000000000000000000001000000000000000002000000000000000003
    0000000000000001000000000000000103000000000000000100000000000000
    2a00000000000000010100000000000000010000000000000000000000000000
    0038000000010000000000000100000000010000000100000001000000000000
    0001000000010000000000000001000000610000000000000000000000000000
    0000000000000500000000000000630000000000000002000000000000000300
    0000030405
    """,
    """
    f54d5347014100007100000000000000270000001e620bd900000000268a06cf
    0100000000000000000000000001000000000000000002000000000000000005
    00000000000000
    """,
    """
    f54d5347014200007200000000000000310000003fb38a19000000007906cd23
    0100000000000000000000000001000000000000000002000000000000000003
    0000000000000001000000000000000100
    """,
    """
    f54d53470113000077000000000000003a000000415480bc0000000044a486e9
    0100000000000000000000000001000000000000000002000000000000000006
    0000000000000000000000000000000807060504030201030001
    """,
    """
    f54d53470162000078000000000000002e0000005591bd9f00000000fe63b96d
    0100000000000000000000000001000000000000000002000000000000000005
    00000070756c7365020000000102
    """,
    """
    f54d5347016300007900000000000000240000009dccecf800000000017a076f
    0100000000000000000000000001000000000000000002000000000000000001
    00000007
    """,
    """
    f54d5347011400007a000000000000004a000000c2c03ca90000000078c6d640
    0100000000000000000000000001000000000000000002000000000000000006
    0000000000000000000000000000000807060504030201030001001100000000
    00000022000000000000
    """,
  ]
}
