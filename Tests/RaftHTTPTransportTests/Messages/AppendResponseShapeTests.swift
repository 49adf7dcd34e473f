import Raft
import RaftHTTP
import RaftJSON
import TestNetwork
import Testing

@testable import RaftHTTPTransport

@Suite("Responses to appends")
struct AppendResponseShapeTests {
  private static func expect(
    _ response: AppendResponse, end: LogID? = Sample.logID(5), is text: String,
    _ headers: HTTPHeaders, sourceLocation: SourceLocation = #_sourceLocation
  ) throws {
    let reply = AppendResponseShape(response: response, end: end)
    #expect(Sample.text(reply.jsonBytes()) == text, sourceLocation: sourceLocation)
    #expect(reply.headers == headers, sourceLocation: sourceLocation)
    let root = try JSONDocument(text).root
    #expect(
      try AppendResponseShape(json: root, headers: headers, previous: nil, end: end).response
        == response,
      sourceLocation: sourceLocation)
  }

  @Test("Agreement through the end of the request is a success, through less a part of one")
  func matched() throws {
    let end = Sample.logID(5)
    try Self.expect(AppendResponse(outcome: .matched(through: end)), is: #""Success""#, [:])
    try Self.expect(
      AppendResponse(outcome: .matched(through: nil)), end: nil, is: #""Success""#, [:])
    try Self.expect(
      AppendResponse(outcome: .matched(through: Sample.logID(4))),
      is: #"{"PartialSuccess":\#(Sample.logIDText(4))}"#, [:])
    try Self.expect(
      AppendResponse(outcome: .matched(through: nil)), is: #"{"PartialSuccess":null}"#, [:])
  }

  @Test("A conflict says in headers where it lies and where the logs may agree")
  func conflict() throws {
    try Self.expect(
      AppendResponse(outcome: .conflict(rejected: Sample.logID(4), hint: nil)),
      is: #""Conflict""#, ["Raft-Rejected": Sample.logIDText(4), "Raft-Hint": "null"])
    try Self.expect(
      AppendResponse(outcome: .conflict(rejected: nil, hint: Sample.logID(2))),
      is: #""Conflict""#, ["Raft-Rejected": "null", "Raft-Hint": Sample.logIDText(2)])
  }

  @Test("Without headers, as from openraft's servers, a conflict is at the start of the request")
  func plainConflict() throws {
    let root = try JSONDocument(#""Conflict""#).root
    func outcome(_ previous: LogID?) throws -> AppendOutcome {
      try AppendResponseShape(json: root, headers: [:], previous: previous, end: nil).response
        .outcome
    }
    let previous = LogID(term: 3, node: 1, index: 9)
    #expect(
      try outcome(previous)
        == .conflict(rejected: previous, hint: LogID(term: 4, node: 1, index: 8)))
    let first = LogID(term: 0, node: 0, index: 0)
    #expect(try outcome(first) == .conflict(rejected: first, hint: nil))
    #expect(try outcome(nil) == .conflict(rejected: nil, hint: nil))
  }

  @Test("The response carries a higher vote")
  func higherVote() throws {
    try Self.expect(
      AppendResponse(outcome: .higherVote(Sample.vote)),
      is: #"{"HigherVote":\#(Sample.voteText)}"#, [:])
  }

  @Test("Incarnation, digest and the age of the oldest write travel as headers")
  func headers() throws {
    try Self.expect(
      AppendResponse(
        outcome: .matched(through: Sample.logID(5)), incarnation: Incarnation(3),
        digest: StateDigest(index: 64, value: 0xAB), flushAge: 1500),
      is: #""Success""#,
      [
        "Raft-Incarnation": "0000000000000003", "Raft-Digest": "64:00000000000000ab",
        "Raft-Flush-Age": "1500",
      ])
  }

  @Test("The member's status travels as a header")
  func status() throws {
    var response = AppendResponse(outcome: .matched(through: Sample.logID(5)))
    response.status = MemberStatus(
      time: Timestamp(nanoseconds: 17), machineVersion: 2, isPaused: true)
    try Self.expect(response, is: #""Success""#, ["Raft-Status": "17:2:true"])
    response.status?.room = DiskRoom(forGrowth: 0, forDeletion: 4096)
    try Self.expect(
      response, is: #""Success""#, ["Raft-Status": "17:2:true", "Raft-Room": "0:4096"])
  }

  @Test(
    "Responses that make no sense are rejected",
    arguments: [
      (#""Conflict""#, ["Raft-Rejected": "null"]),
      (#""Conflict""#, ["Raft-Rejected": "null", "Raft-Hint": "7"]), (#""Maybe""#, [:]),
      (#""PartialSuccess""#, [:]), (#"{"HigherVote":null}"#, [:]), ("7", [:]), ("{}", [:]),
      (#""Success""#, ["Raft-Digest": "64"]),
      (#""Success""#, ["Raft-Digest": "18446744073709551615:00000000000000ab"]),
      (#""Success""#, ["Raft-Flush-Age": "-1"]), (#""Success""#, ["Raft-Room": "-1:2"]),
      (#""Success""#, ["Raft-Room": "7"]),
      (#""Success""#, ["Raft-Flush-Age": "4294967296"]),
      (#""Success""#, ["Raft-Incarnation": "3"]),
    ] as [(String, HTTPHeaders)])
  func badResponses(text: String, headers: HTTPHeaders) throws {
    let root = try JSONDocument(text).root
    #expect(throws: MessageFault.self) {
      try AppendResponseShape(json: root, headers: headers, previous: nil, end: nil)
    }
  }

  @Test("What is written at random is read back", arguments: 0..<50)
  func roundTrip(seed: UInt64) throws {
    var values = RandomVocabulary(seed: seed, forJSON: true)
    let end = values.maybe { $0.logID() }
    let outcome: AppendOutcome =
      switch values.number(0...3) {
      case 0: .matched(through: end)
      case 1: .matched(through: values.maybe { $0.logID() })
      case 2: .conflict(rejected: values.maybe { $0.logID() }, hint: values.maybe { $0.logID() })
      default: .higherVote(values.vote())
      }
    let response = AppendResponse(
      outcome: outcome, incarnation: values.maybe { $0.incarnation() },
      digest: values.maybe { $0.digest() },
      flushAge: UInt32(truncatingIfNeeded: values.number()))
    let reply = AppendResponseShape(response: response, end: end)
    let root = try JSONDocument(reply.jsonBytes()).root
    #expect(
      try AppendResponseShape(json: root, headers: reply.headers, previous: nil, end: end).response
        == response)
  }
}
