import Foundation
import Raft
import Testing

@testable import RaftSessions

@Suite("Kept responses are bounded, and their snapshots can be read")
struct KeptResponseTests {
  /// Responds with so many references to one megabyte.
  private struct Multiplier: SynchronousStateMachine, Codable {
    static let megabyte = [UInt8](repeating: 7, count: 1_000_000)
    var count = 0

    mutating func apply(_ copies: Int, in context: ApplyContext) -> [[UInt8]] {
      self.count += 1
      return Array(repeating: Self.megabyte, count: copies)
    }
  }

  /// Response 1 cannot be encoded, response 2 cannot be decoded.
  private struct Fragile: SynchronousStateMachine, Codable {
    struct Response: Codable, Error {
      var number = 0

      init(_ number: Int) { self.number = number }
      init(from decoder: any Decoder) throws {
        self.number = try Int(from: decoder)
        if self.number == 2 { throw self }
      }
      func encode(to encoder: any Encoder) throws {
        if self.number == 1 { throw self }
        try self.number.encode(to: encoder)
      }
    }

    func apply(_ number: Int, in context: ApplyContext) -> Response { Response(number) }
  }

  @Test("A response that lacks a field of this build counts as discarded")
  func changedResponse() throws {
    struct Later: Codable { var sold, left: Int }
    var piece = PayloadWriter()
    for number in [1, .max, 0, 0] as [UInt64] { piece.write(number) }
    piece.write(UInt8(2))
    for (serial, response) in [["sold": 1], ["sold": 2, "left": 3]].enumerated() {
      for number in [serial, 0] { piece.write(UInt64(number)) }
      piece.encode(response)
    }
    var table = SessionTable<Later>()
    try table.read(PayloadReader(piece.bytes))
    #expect(table.parts[1][1]?.responses.map(\.response?.sold) == [nil, 2])
  }

  @Test("A huge response is returned but not kept, and its command is not applied again")
  func huge() async throws {
    var replica = try Replica(Multiplier())
    try replica.once(1, 0)
    #expect(try replica.once(1024, 1) == nil)
    for _ in 0..<2 {
      #expect(try replica.once(1024, 1) == .responseDiscarded)
      #expect(try replica.once(1, 0) == nil)
      try await replica.restart()
    }
    #expect(replica.machine.machine.count == 2)
  }

  @Test("The oldest responses of a session, and of all sessions, make room")
  func oldestFirst() throws {
    var replica = try Replica(Multiplier(), sessions: 6)
    for serial in 0..<3 { try replica.once(8, serial) }
    #expect(try (0..<3).map { try replica.once(8, $0) } == [.responseDiscarded, nil, nil])
    for session in 2...5 { try replica.once(14, 0, in: session) }
    #expect(try (1..<3).map { try replica.once(8, $0) } == [.responseDiscarded, nil])
    // Settled responses take no room.
    for serial in 0..<3000 { try replica.once(1, serial, in: 6, settled: serial) }
    #expect(try replica.once(8, 2) == nil)
    #expect(replica.machine.table.large.count < 1100)
    for session in 1...6 { _ = try replica.apply(.close(SessionID(UInt64(session)))) }
    let usage = replica.machine.table.usage
    #expect(usage.responses == 0 && usage.large == 0 && usage.bytes == 0)
  }

  @Test("Beside older members a huge response is kept, and postpones snapshots")
  func mixedReleases() async throws {
    var replica = try Replica(Multiplier(), featureLevel: 2)
    for _ in 0..<2 { #expect(try replica.once(100, 0) == nil) }
    await #expect(throws: EncodingError.self) { try await replica.restart() }
    replica.featureLevel = 3
    _ = try replica.apply(.plain(0))
    try await replica.restart()
    #expect(try replica.once(100, 0) == .responseDiscarded)
  }

  @Test("With very many responses a session has one command under way", arguments: [2, 3])
  func crowded(featureLevel: Int) throws {
    var replica = try Replica(Sum(), featureLevel: featureLevel)
    replica.machine.table.usage.responses += SessionTable<Int>.extraResponsesMax
    #expect(try replica.once(1, 0) == nil)
    #expect(try replica.once(1, 1) == (featureLevel == 3 ? .tooFarAhead : nil))
    #expect(try replica.once(1, 1, settled: 1) == nil)
    #expect(replica.machine.machine.value == 2)
  }

  @Test("A response that cannot be stored gives no unreadable snapshot", arguments: [1, 2])
  func unstorable(number: Int) async throws {
    var replica = try Replica(Fragile(), featureLevel: 2)
    try replica.once(number, 0)
    await #expect(throws: (any Error).self) { try await replica.restart() }
    replica.featureLevel = 3
    try replica.once(3, 1)
    try await replica.restart()
    #expect(try replica.once(number, 0) == .responseDiscarded)
    #expect(try replica.once(3, 1) == nil)
  }

  @Test(
    "Stored snapshots open with a response that was discarded, or lost by 0.2.0",
    arguments: ["00", "01"])
  func stored(response: String) async throws {
    var replica = try Replica(Sum())
    try await replica.restart(
      from: .init(
        hex: """
          f553455353494f4e 01 32000000 0100000000000000 00ca9a3b00000000 0010a5d4e8000000
          0200000000000000 01 0300000000000000 2c480aa63bcc7535 \(response) 00000000
          01bf6576616c756507ff
          """))
    #expect(try replica.once(7, 3) == .responseDiscarded)
    #expect(replica.machine.machine.value == 7)
  }

  @Test("Bytes are counted wherever a response holds them")
  func sizes() {
    struct Sized: Encodable, SizedResponse { var byteCount = 10_000 }
    func size<Value: Encodable & Sendable>(_ value: Value) -> Int {
      ByteCounter.measure(Value.self, upTo: 1 << 20)(value)
    }
    let text = String(repeating: "x", count: 10_000)
    let sizes = [
      size(text), size([text: 1]), size([1: [text as String?]]), size(Data(count: 10_000)),
      size([Int128](repeating: 1, count: 625)), size(Set(0..<1250)), size(Sized()),
    ]
    #expect(sizes.allSatisfy { 10_000..<10_200 ~= $0 }, "\(sizes)")
    #expect(size(Array(repeating: Array(repeating: text, count: 99_999), count: 99_999)) == 1 << 20)
  }
}
