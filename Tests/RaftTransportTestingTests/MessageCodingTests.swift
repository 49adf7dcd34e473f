import Foundation
import Raft
import RaftCodec
import RaftMemoryStore
import TestNetwork
import Testing

@Suite("Messages are Codable")
struct MessageCodingTests {
  private static func json(_ value: some Encodable) throws -> String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = .sortedKeys
    return String(decoding: try encoder.encode(value), as: UTF8.self)
  }

  private static func decode<Value: Decodable>(_ json: String, as type: Value.Type = Value.self)
    throws -> Value
  {
    try JSONDecoder().decode(type, from: Data(json.utf8))
  }

  /// The value after it was written and read as JSON, as a property list, and in the library's encoding.
  private static func copies<Value: Codable>(of value: Value) throws -> [Value] {
    [
      try self.decode(self.json(value)),
      try PropertyListDecoder().decode(Value.self, from: PropertyListEncoder().encode(value)),
      try [UInt8](encoding: value).decoded(),
    ]
  }

  @Test(
    "Each encoder carries each message unchanged, and no JSON number has over 32 bits",
    arguments: 0..<4)
  func roundTrips(seed: UInt64) throws {
    var random = RandomVocabulary(seed: seed)
    for _ in 0..<25 {
      for request in random.transportRequests() {
        #expect(try Self.copies(of: request).allSatisfy(request.isSame), "\(request)")
        #expect(try !Self.json(request).contains(/(^|[^\\]":|[\[,])[0-9]{11}/))
      }
      for response in random.transportResponses() {
        #expect(try Self.copies(of: response) == [response, response, response])
        #expect(try !Self.json(response).contains(/(^|[^\\]":|[\[,])[0-9]{11}/))
      }
    }
  }

  /// A key with another text.
  private struct ConvertedKey: CodingKey {
    let stringValue: String
    var intValue: Int? { nil }

    init(stringValue: String) { self.stringValue = stringValue }
    init?(intValue: Int) { nil }
  }

  enum Coder: CaseIterable {
    case snakeCase, snakeCaseOnlyWritten, upperCase, positional

    /// The value after this coder has written and read it.
    func copy<Value: Codable>(of value: Value) throws -> Value {
      let (encoder, decoder) = (JSONEncoder(), JSONDecoder())
      switch self {
      case .snakeCase:
        encoder.keyEncodingStrategy = .convertToSnakeCase
        decoder.keyDecodingStrategy = .convertFromSnakeCase
      case .snakeCaseOnlyWritten:
        encoder.keyEncodingStrategy = .convertToSnakeCase
      case .upperCase:
        encoder.keyEncodingStrategy = .custom { path in
          ConvertedKey(stringValue: path[path.count - 1].stringValue.uppercased())
        }
      case .positional:
        return try PositionalCoder.copy(of: value)
      }
      return try decoder.decode(Value.self, from: encoder.encode(value))
    }
  }

  @Test(
    "A coder that converts keys, or stores none, carries each message unchanged",
    arguments: Coder.allCases)
  func otherCoders(_ coder: Coder) throws {
    var requests: [TransportRequest] = try Self.lines(of: "requests-1.jsonl").map { line in
      try Self.decode(line.replacing(#""metadata":{}"#, with: #""metadata":{"a_b":"1","aID":"2"}"#))
    }
    var responses: [TransportResponse] = try Self.lines(of: "responses-1.jsonl").map { line in
      try Self.decode(line)
    }
    var random = RandomVocabulary(seed: 7)
    for _ in 0..<25 {
      requests += random.transportRequests()
      responses += random.transportResponses()
    }
    #expect(try requests.allSatisfy { try $0.isSame(as: coder.copy(of: $0)) })
    #expect(try responses.allSatisfy { try $0 == coder.copy(of: $0) })
  }

  // MARK: The released form

  private static let fixture: String = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
    .appendingPathComponent("Fixtures").path

  private static func lines(of name: String) throws -> [String] {
    try String(contentsOfFile: "\(self.fixture)/\(name)", encoding: .utf8)
      .split(separator: "\n").map(String.init)
  }

  /// The first request or response of the fixture that contains this text.
  private static func line(with text: String) throws -> String {
    let lines: [String] =
      try self.lines(of: "requests-1.jsonl") + self.lines(of: "responses-1.jsonl")
    return try #require(lines.first { $0.contains(text) })
  }

  @Test("Version 1 is read and written as the fixture has it")
  func releasedForm() throws {
    for line in try Self.lines(of: "requests-1.jsonl") {
      #expect(try Self.json(Self.decode(line, as: TransportRequest.self)) == line)
    }
    for line in try Self.lines(of: "responses-1.jsonl") {
      #expect(try Self.json(Self.decode(line, as: TransportResponse.self)) == line)
    }
  }

  @Test("The fixture names every stored property, so that a new one cannot be forgotten")
  func everyField() throws {
    let text: String = try
      (Self.lines(of: "requests-1.jsonl") + Self.lines(of: "responses-1.jsonl")).joined()
    var random = RandomVocabulary(seed: 1)
    let response: AppendResponse = random.appendReplyWithRoom().response
    let values: [Any] = [
      random.contact(), random.appendRequest(), random.appendHeader(), response, random.digest(),
      try #require(response.status), try #require(response.status?.room), random.voteRequest(),
      random.voteResponse(), TransferRequest(from: .initial, to: 1, lastLogID: nil),
      ReadBarrierRequest(), SnapshotResponse(vote: .initial), random.snapshotMeta(),
      random.member(1),
      Membership.Terms(), random.vote(), random.logID(), random.leader(),
    ]
    for value in values {
      for name in Mirror(reflecting: value).children.compactMap(\.label) {
        #expect(text.contains("\"\(name)\":"), "\(type(of: value)).\(name)")
      }
    }
  }

  @Test("Fields of later releases are ignored, and optional ones may be absent")
  func otherReleases() throws {
    let response: AppendResponse = try Self.decode(#"{"outcome":{"kind":"matched"},"later":[1]}"#)
    #expect(response == AppendResponse(outcome: .matched(through: nil)))
  }

  @Test("A request of a later kind is rejected as unsupported")
  func laterKind() async throws {
    let line: String = try Self.line(with: #""kind":"vote""#)
    let request: TransportRequest = try Self.decode(
      line.replacing(#""kind":"vote""#, with: #""kind":"poll""#))
    let node = try RaftNode(
      id: 2, machine: Journal(), logStore: MemoryLogStore(), snapshotStore: MemorySnapshotStore(),
      transport: InProcessNetwork().transport(for: 2))
    let response: TransportResponse = await MessageReceiver(for: node).respond(to: request)
    #expect(response.content == .failure(.unsupported("messages of the kind 'poll'")))
  }

  @Test(
    "What frames reject is rejected",
    arguments: [
      (#""term":"9223372036854775807""#, #""term":"9223372036854775808""#, "below 2^63"),
      (#""index":"12""#, #""index":"9223372036854775808""#, "below 2^63"),
      (#""index":"12""#, #""index":"13""#, "where 14 is next"),
      (#""promise":"300000000""#, #""promise":"-1""#, "not an unsigned number"),
      (#""session":"77""#, #""session":77"#, "String"),
      (#""protocolVersion":1"#, #""protocolVersion":0"#, "no protocol 0"),
      (#""entries":[""#, #""entries":["AAAA",""#, "a term"),
      (#""entries":[""#, #""entries":["/"#, "Base64"),
      (#""offset":"2""#, #""offset":"3""#, "3 bytes at 3 of 5"),
      (#""offset":"2""#, #""offset":"18446744073709551615""#, "of 5"),
      (#""content":"AQID""#, #""content":"""#, "0 bytes at 2 of 5"),
      (#"["1","2","3"]"#, #"["1","2","9"]"#, "9"),
      (#""membershipLogID""#, #""other""#, "lacks the position"),
      (#""membership":"#, #""other":"#, "lacks the membership"),
      (#""form":"data""#, #""form":"zip""#, "not the form of a snapshot"),
      (#""forGrowth":"1099511627776""#, #""forGrowth":"9223372036854775808""#, "below 2^63"),
      (#""kind":"conflict""#, #""kind":"maybe""#, "is unknown"),
    ])
  func rejects(valid: String, invalid: String, reason: String) throws {
    let line: String = try Self.line(with: valid)
    let changed: String = line.replacing(valid, with: invalid, maxReplacements: 1)
    let error = #expect(throws: DecodingError.self) {
      if line.contains(#""contact""#) {
        _ = try Self.decode(changed, as: TransportRequest.self)
      } else {
        _ = try Self.decode(changed, as: TransportResponse.self)
      }
    }
    #expect(String(describing: error).contains(reason), "\(String(describing: error))")
  }
}
