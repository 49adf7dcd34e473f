import Testing

@testable import raft_bench

@Suite("The client that calls etcd over gRPC")
struct GRPCSessionTests {
  /// A `RangeResponse` with a header, the pair of "k7" and "xxx" with its revisions, and the count.
  private static let found: [UInt8] = [
    0x0A, 3, 0x18, 0x81, 0x01, 0x12, 15, 0x0A, 2, 0x6B, 0x37, 0x10, 2, 0x18, 2, 0x20, 1,
    0x2A, 3, 0x78, 0x78, 0x78, 0x20, 1,
  ]

  private static func frame(
    _ type: GRPCSession.FrameType, flags: UInt8 = 0, stream: UInt32 = 0, _ payload: [UInt8] = []
  ) -> [UInt8] {
    GRPCSession.frame(type, flags: flags, stream: stream, payload: payload)
  }

  /// The headers, the data and the trailers of a response.
  private static func response(_ data: [UInt8], on stream: UInt32) -> [UInt8] {
    Self.frame(.headers, flags: 4, stream: stream, [0x88]) + Self.frame(.data, stream: stream, data)
      + Self.frame(.headers, flags: 5, stream: stream, [0xBE])
  }

  /// A session with calls on the streams 1 and 3, which has sent everything.
  private static func session() -> GRPCSession {
    var session = GRPCSession()
    _ = session.begin("/a", [1])
    _ = session.begin("/a", [2])
    _ = session.takeOutput()
    return session
  }

  /// The lengths of the data frames that a session sends now.
  private static func sentLengths(_ session: inout GRPCSession) -> [Int] {
    var rest: ArraySlice<UInt8> = session.takeOutput()[...]
    var lengths: [Int] = []
    while !rest.isEmpty {
      let length: Int = rest.prefix(3).reduce(0) { $0 << 8 | Int($1) }
      if rest[rest.startIndex + 3] == 0 { lengths.append(length) }
      rest.removeFirst(9 + length)
    }
    return lengths
  }

  @Test("A later call names its headers by their indices, also after another path was added")
  func request() {
    var session: GRPCSession = Self.session()
    _ = session.begin("/b", [])
    _ = session.takeOutput()
    #expect(session.begin("/a", [7]) == 7)
    let headers: [UInt8] = [0, 0, 6, 1, 4, 0, 0, 0, 7, 0x83, 0x86, 0xC2, 0xC1, 0xC0, 0xBF]
    let data: [UInt8] = [0, 0, 6, 0, 1, 0, 0, 0, 7, 0, 0, 0, 0, 1, 7]
    #expect(session.takeOutput() == headers + data)
  }

  @Test("Each response reaches its own call, wherever the bytes are cut")
  func cuts() throws {
    let bytes: [UInt8] =
      Self.response([0, 0, 0, 0, 1, 33], on: 3) + Self.response([0, 0, 0, 0, 0], on: 1)
    for cut in 0...bytes.count {
      var session: GRPCSession = Self.session()
      let responses = try session.receive(bytes[..<cut]) + session.receive(bytes[cut...])
      #expect(responses == [.init(stream: 3, message: [33]), .init(stream: 1, message: [])])
    }
  }

  @Test(
    "A call without exactly one whole message has failed",
    arguments: [
      Self.frame(.headers, flags: 5, stream: 1, [0x88]),
      Self.frame(.reset, stream: 1, [0, 0, 0, 7]),
      Self.response([0, 0, 0, 0, 2, 33], on: 1), Self.response([1, 0, 0, 0, 1, 33], on: 1),
    ])
  func failures(_ bytes: [UInt8]) throws {
    var session: GRPCSession = Self.session()
    #expect(try session.receive(bytes) == [.init(stream: 1, message: nil)])
    #expect(try session.receive(bytes).isEmpty)
  }

  @Test(
    "A server that leaves, or speaks another protocol, ends the connection",
    arguments: [Self.frame(.goAway, [0, 0, 0, 0, 0, 0, 0, 1]), Array("HTTP/1.1 400 Bad".utf8)])
  func ends(_ bytes: [UInt8]) {
    var session: GRPCSession = Self.session()
    #expect(throws: BenchFailure.self) { try session.receive(bytes) }
  }

  @Test("Settings and pings are acknowledged, and acknowledgements are not")
  func acknowledgements() throws {
    var session: GRPCSession = Self.session()
    let ping: [UInt8] = Array(1...8)
    let expected: [UInt8] = Self.frame(.settings, flags: 1) + Self.frame(.ping, flags: 1, ping)
    _ = try session.receive(Self.frame(.settings) + Self.frame(.ping, ping) + expected)
    #expect(session.takeOutput() == expected)
  }

  @Test("A large request waits for the windows of both the connection and its stream")
  func sendingWindows() throws {
    var session = GRPCSession()
    _ = session.takeOutput()
    _ = session.begin("/a", [UInt8](repeating: 0, count: 65_535 + 295))
    #expect(Self.sentLengths(&session) == [16_384, 16_384, 16_384, 16_383])
    _ = try session.receive(Self.frame(.windowUpdate, [0, 0, 0, 200]))
    #expect(Self.sentLengths(&session).isEmpty)
    _ = try session.receive(Self.frame(.windowUpdate, stream: 1, [0, 0, 0, 50]))
    #expect(Self.sentLengths(&session) == [50])
    _ = try session.receive(Self.frame(.settings, [0, 4, 0, 2, 0, 0]))
    #expect(Self.sentLengths(&session) == [150])
    _ = try session.receive(Self.frame(.windowUpdate, [0, 0, 1, 0]))
    #expect(Self.sentLengths(&session) == [100])
  }

  @Test("The server's window is renewed by what it has sent")
  func receivingWindow() throws {
    var session: GRPCSession = Self.session()
    let data: [UInt8] = Self.frame(.data, stream: 1, [UInt8](repeating: 0, count: 16_384))
    for _ in 0..<64 { _ = try session.receive(data) }
    #expect(session.takeOutput() == Self.frame(.windowUpdate, [0, 0x10, 0, 0]))
  }

  @Test("A range has a value only for the key that it has found")
  func values() {
    #expect(EtcdMessage.value(of: "k7".utf8, in: Self.found) == [0x78, 0x78, 0x78])
    #expect(EtcdMessage.value(of: "k8".utf8, in: Self.found) == nil)
    // An empty value is left out of its pair.
    #expect(EtcdMessage.value(of: "k".utf8, in: [0x12, 3, 0x0A, 1, 0x6B]) == [])
  }

  @Test("A range that is cut before the end of its pair, as that of a miss is, has no value")
  func truncations() {
    for count in 0..<Self.found.count - 2 {
      #expect(EtcdMessage.value(of: "k7".utf8, in: Array(Self.found.prefix(count))) == nil)
    }
    let endless: [UInt8] = [0x12] + [UInt8](repeating: 0xFF, count: 9) + [1]
    #expect(EtcdMessage.value(of: "k7".utf8, in: endless) == nil)
  }
}
