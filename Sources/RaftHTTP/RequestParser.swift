/// The part of a request before its body.
package struct RequestHead: Equatable {
  package let method: HTTPMethod
  package let target: String
  package let version: HTTPVersion
  package fileprivate(set) var headers = HTTPHeaders()
  /// Whether the client wants to reuse the connection.
  package fileprivate(set) var keepsAlive = false
  /// Whether the client waits for `100 Continue` before it sends the body.
  package fileprivate(set) var expectsContinue = false
  /// The length of the body, if stated.
  package fileprivate(set) var contentLength: Int?
}

/// Parses requests from input in pieces of any size, without any I/O.
///
/// Pass each piece with an offset, and call `next` until it returns `nil`; the piece is then used
/// up. Events of several requests follow each other. After an error, every call throws it again.
package struct RequestParser {
  /// A parsed part.
  package enum Event: Equatable {
    /// A request begins.
    case head(RequestHead)
    /// Bytes of the body, as a range of the present piece.
    case body(Range<Int>)
    /// The request is complete.
    case end
  }

  private enum Phase {
    case requestLine
    case fields(RequestHead, MessageFraming, FieldReader)
    case body(BodyReader)
    case failed(MalformedMessage)
  }

  private let limits: HTTPLimits
  private var phase = Phase.requestLine
  private var lines = LineReader()
  private var hasSkippedEmptyLine = false

  package init(limits: HTTPLimits) {
    self.limits = limits
  }

  /// Whether no part of a request has been read.
  package var isBetweenRequests: Bool {
    if case .requestLine = self.phase { self.lines.isEmpty } else { false }
  }

  package mutating func next(
    in input: UnsafeRawBufferPointer, at offset: inout Int
  ) throws(MalformedMessage) -> Event? {
    do throws(MalformedMessage) {
      return try self.step(input, &offset)
    } catch {
      self.phase = .failed(error)
      throw error
    }
  }

  private mutating func step(
    _ input: UnsafeRawBufferPointer, _ offset: inout Int
  ) throws(MalformedMessage) -> Event? {
    while true {
      switch self.phase {
      case .failed(let error):
        throw error
      case .requestLine:
        guard let head = try self.readRequestLine(input, &offset) else { return nil }
        self.phase = .fields(head, MessageFraming(), FieldReader(limits: self.limits))
      case .fields(var head, var framing, var fields):
        // Remove the copy in `phase`, so that the fields are appended in place.
        self.phase = .requestLine
        if head.headers.isEmpty { head.headers.reserveCapacity(8) }
        var outcome = FieldReader.Outcome.field
        while outcome == .field {
          outcome = try fields.next(in: input, at: &offset, lines: &self.lines) {
            name, value throws(MalformedMessage) in
            try framing.note(name: name, value: value)
            guard ByteClass.isUTF8(value) else {
              throw .bad("the header field \(ByteClass.text(name)) is not UTF-8")
            }
            head.headers.append(ByteClass.text(name), ByteClass.text(value))
          }
        }
        guard outcome == .end else {
          self.phase = .fields(head, framing, fields)
          return nil
        }
        return .head(try self.finishHead(head, framing))
      case .body(var body):
        let outcome = try body.next(in: input, at: &offset, lines: &self.lines)
        self.phase = .body(body)
        switch outcome {
        case .bytes(let range): return .body(range)
        case .needsMore: return nil
        case .end:
          self.phase = .requestLine
          self.hasSkippedEmptyLine = false
          return .end
        }
      }
    }
  }

  // MARK: The request line

  private mutating func readRequestLine(
    _ input: UnsafeRawBufferPointer, _ offset: inout Int
  ) throws(MalformedMessage) -> RequestHead? {
    while true {
      if self.lines.isEmpty, offset < input.count {
        // Check the first byte at once: a client with another protocol may never send a line end.
        guard ByteClass.isToken(input[offset]) || input[offset] == ByteClass.carriageReturn else {
          throw .bad("this is not HTTP: a request begins with its method")
        }
      }
      let limit = self.limits.startLineBytes
      let line = try self.lines.next(
        in: input, at: &offset, limit: limit,
        tooLong: MalformedMessage(
          .uriTooLong, "the request line exceeds the limit of \(limit) bytes"))
      guard let line else { return nil }
      if let head = try line.read(RequestParser.requestLine) { return head }
      // Some clients send an extra empty line after a body (RFC 9112 §2.2).
      guard !self.hasSkippedEmptyLine else { throw .bad("the request line is empty") }
      self.hasSkippedEmptyLine = true
    }
  }

  private static func requestLine(
    _ line: UnsafeRawBufferPointer
  ) throws(MalformedMessage) -> RequestHead? {
    guard !line.isEmpty else { return nil }
    guard let first = ByteClass.index(of: ByteClass.space, in: line),
      let second = ByteClass.index(of: ByteClass.space, in: line, from: first + 1)
    else {
      throw .bad("the request line must be a method, a target and a version")
    }
    let method = UnsafeRawBufferPointer(rebasing: line[..<first])
    let target = UnsafeRawBufferPointer(rebasing: line[(first + 1)..<second])
    let version = UnsafeRawBufferPointer(rebasing: line[(second + 1)...])
    guard ByteClass.isToken(method) else { throw .bad("the method is not a token") }
    guard ByteClass.isTarget(target) else {
      throw .bad("the target is empty or has a character that must be percent-encoded")
    }
    guard !target.contains(UInt8(ascii: "%")) || ByteClass.isUTF8(ByteClass.percentDecoded(target))
    else { throw .bad("the percent-encoded text of the target is not UTF-8") }
    return RequestHead(
      method: HTTPMethod(rawValue: ByteClass.text(method)), target: ByteClass.text(target),
      version: try HTTPVersion(parsing: version))
  }

  // MARK: The end of the head

  private mutating func finishHead(
    _ head: RequestHead, _ framing: MessageFraming
  ) throws(MalformedMessage) -> RequestHead {
    var head = head
    try framing.checkFraming(head.version)
    guard framing.hostCount == 1 || (head.version == .http10 && framing.hostCount == 0) else {
      throw .bad("a request must have exactly one Host field")
    }
    guard RequestParser.isServable(head) else {
      throw .bad("the target must be a path, a URL of http, or * with OPTIONS")
    }
    if framing.expectation == .unknown {
      throw MalformedMessage(.expectationFailed, "the only supported expectation is 100-continue")
    }
    if framing.isChunked {
      self.phase = .body(.chunked(limits: self.limits))
    } else {
      self.phase = .body(try .length(framing.contentLength ?? 0, limits: self.limits))
    }
    head.keepsAlive = framing.keepsAlive(head.version)
    head.contentLength = framing.contentLength
    head.expectsContinue =
      framing.expectation == .sendContinue && head.version == .http11
      && (framing.isChunked || (framing.contentLength ?? 0) > 0)
    return head
  }

  private static func isServable(_ head: RequestHead) -> Bool {
    let target = head.target.utf8
    if target.first == UInt8(ascii: "/") { return true }
    if target.elementsEqual("*".utf8) { return head.method == .options }
    let scheme = head.target.prefix(8).lowercased()
    return scheme.hasPrefix("http://") || scheme == "https://"
  }
}
