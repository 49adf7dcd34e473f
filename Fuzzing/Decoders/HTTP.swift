import Raft

@testable import RaftHTTP
@testable import RaftHTTPTransport
@testable import RaftTCPTransport

extension Decoder {
  /// HTTP/1.1, and how a connection goes over to frames.
  static var http: [Decoder] {
    [
      Decoder(
        "http-requests",
        [
          [HTTPRequest(.get, "/metrics?a=b", headers: ["Accept": "*/*"])],
          [
            HTTPRequest(.post, "/append", headers: ["Host": "a:1"], body: Array("[1]".utf8)),
            HTTPRequest(.delete, "http://a/b", headers: ["Connection": "close"]),
          ],
        ], write: { $0.flatMap(Self.bytes(of:)) }, read: Self.requests,
        isSame: { $0.map(Self.bytes(of:)) == $1.map(Self.bytes(of:)) }),
      Decoder(
        "http-responses",
        [
          HTTPResponse(.ok, headers: ["Content-Type": "text/plain"], body: Array("done".utf8)),
          HTTPResponse(.noContent), HTTPResponse(.badRequest, headers: ["A": "b", "C": ""]),
        ], write: Self.bytes(of:), read: Self.response),
      Decoder(
        "gzip", [[], Array("a v=1".utf8)], write: Self.stored,
        read: { try Gzip.decompress($0, limit: 0xFFFF) }),
      Decoder("upgrade-requests", contacts, write: { Self.upgrade(from: $0) }, read: Self.contact),
      Decoder(
        "upgrade-responses", [1, 64 << 20],
        write: {
          Array("HTTP/1.1 101 Go\r\n\(FrameUpgrade.bytesMaxField): \($0)\r\n\r\n".utf8)
        },
        read: { bytes in
          var reply = FrameUpgrade.Reply()
          var offset = 0
          let outcome = bytes.withUnsafeBytes { reply.read($0, &offset) }
          guard case .accepted(let frameBytesMax) = outcome else { throw Rejected() }
          return frameBytesMax
        }),
    ]
  }

  private static let limits = HTTPLimits(bodyBytes: Self.limit)

  /// What the writer makes itself of what a message says.
  private static let own = ["content-length", "transfer-encoding", "connection", "date"]

  private static func others(_ headers: HTTPHeaders) -> HTTPHeaders {
    HTTPHeaders(headers.filter { !Self.own.contains($0.name.lowercased()) })
  }

  /// All messages of a connection that ends with these bytes; the same, whatever pieces they come in.
  private static func messages<Head>(
    _ bytes: [UInt8], _ read: ([[UInt8]]) -> Reading<Head>
  ) throws -> [Reading<Head>.Message] {
    let reading = read([bytes])
    guard read(pieces(of: bytes, cutAt: [bytes.count / 3, bytes.count / 2])) == reading else {
      fatalError("pieces of the message are read as something else")
    }
    guard reading.error == nil, reading.messages.allSatisfy(\.isComplete) else { throw Rejected() }
    return reading.messages
  }

  private static func requests(_ bytes: [UInt8]) throws -> [HTTPRequest] {
    try Self.messages(bytes) { readRequests($0, limits: Self.limits) }.map { message in
      var headers = Self.others(message.head.headers)
      if headers["Host"] == nil { headers["Host"] = "" }
      if !message.head.keepsAlive { headers["Connection"] = "close" }
      let request = HTTPRequest(
        message.head.method, message.head.target, headers: headers, body: message.body)
      _ = (request.path, request.queryValue("a"))
      return request
    }
  }

  static func response(_ bytes: [UInt8]) throws -> HTTPResponse {
    let messages = try Self.messages(bytes) { readResponse($0, limits: Self.limits) }
    guard let message = messages.first else { throw Rejected() }
    return HTTPResponse(
      message.head.status, headers: Self.others(message.head.headers), body: message.body)
  }

  private static func bytes(of request: HTTPRequest) -> [UInt8] {
    guard let head = try? MessageWriter.head(of: request, host: "a") else {
      fatalError("a request was read that cannot be written: \(request)")
    }
    return head + request.body
  }

  static func bytes(of response: HTTPResponse) -> [UInt8] {
    let date = Array("\r\n".utf8)
    guard let head = try? MessageWriter.head(of: response, date: date, ending: .keepAlive) else {
      fatalError("a response was read that cannot be written: \(response)")
    }
    return head + response.body
  }

  /// The content in gzip: a stored block, and an empty one with the fixed codes.
  private static func stored(_ content: [UInt8]) -> [UInt8] {
    var head: [UInt8] = [0x1F, 0x8B, 8] + Array(repeating: 0, count: 12)
    head.store(UInt16(content.count), at: 11)
    head.store(~UInt16(content.count), at: 13)
    var tail: [UInt8] = [3] + Array(repeating: 0, count: 9)
    tail.store(UInt32(Gzip.checksum(of: content[...])), at: 2)
    tail.store(UInt32(content.count), at: 6)
    return head + content + tail
  }

  // MARK: The upgrade

  private static var contacts: [Contact] {
    var random = RandomVocabulary(seed: 2)
    return (0..<9).map { _ in random.contact() }
  }

  private static func upgrade(from contact: Contact) -> [UInt8] {
    guard let address = try? SocketAddress(parsing: "127.0.0.1:1") else { fatalError() }
    return FrameUpgrade.request(to: address, from: contact)
  }

  private static func contact(_ bytes: [UInt8]) throws -> Contact {
    guard let request = try Self.requests(bytes).first else { throw Rejected() }
    return try Contact(request.headers)
  }
}
