import RaftPlatform

/// Checks cheaply whether a response is complete and successful, without parsing it.
///
/// One request at a time is under way on a connection, so nothing follows a complete response.
struct ResponseView {
  enum Verdict: Equatable {
    /// More is to come.
    case unfinished
    case good
    /// The server has too much to do, and has done nothing.
    case rejected
    case bad
  }

  /// The prefix of the body of a successful response.
  let success: [UInt8]

  private static let lengthName = "content-length:"
  private static let lastChunk = Array("\r\n0\r\n\r\n".utf8)
  private static let status = Array("HTTP/1.1 200".utf8)
  private static let rejectionStatus = Array("HTTP/1.1 503".utf8)
  private static let rejection = Array(#"{"Err":{"Overloaded":"#.utf8)

  /// Judges a response.
  ///
  /// - Parameter least: How long a body is at least that holds what was asked for.
  func judge(_ bytes: UnsafeRawBufferPointer, least: Int) -> Verdict {
    guard let (bodyStart, length) = Self.head(of: bytes) else { return .unfinished }
    var body = bytes[bodyStart...]
    if let length {
      guard body.count >= length else { return .unfinished }
    } else {
      // In chunks, the first of which begins behind a line with its length.
      guard body.count > Self.lastChunk.count,
        body.suffix(Self.lastChunk.count).elementsEqual(Self.lastChunk)
      else { return .unfinished }
      body = body.drop { $0 != UInt8(ascii: "\n") }.dropFirst()
    }
    let isGood =
      bytes.starts(with: Self.status) && body.count >= least && body.starts(with: self.success)
    if isGood { return .good }
    return bytes.starts(with: Self.rejectionStatus) && body.starts(with: Self.rejection)
      ? .rejected : .bad
  }

  /// Where the body begins, and its length, or `nil` if it comes in chunks; `nil` while the head is
  /// not all there.
  private static func head(of bytes: UnsafeRawBufferPointer) -> (bodyStart: Int, length: Int?)? {
    guard let start = bytes.baseAddress else { return nil }
    let end = start + bytes.count
    var line = start
    var length: Int?
    while let lineEnd = memchr(line, Int32(UInt8(ascii: "\n")), end - line) {
      line = UnsafeRawPointer(lineEnd) + 1
      if end - line >= 2, memcmp(line, "\r\n", 2) == 0 { return (line + 2 - start, length) }
      guard end - line > self.lengthName.utf8.count,
        strncasecmp(line, self.lengthName, self.lengthName.utf8.count) == 0
      else { continue }
      length = bytes[(line - start + self.lengthName.utf8.count)...]
        .drop { $0 == UInt8(ascii: " ") }
        .prefix { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
        .reduce(0) { $0 * 10 + Int($1 - UInt8(ascii: "0")) }
    }
    return nil
  }
}
