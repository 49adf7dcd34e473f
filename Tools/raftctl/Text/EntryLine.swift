import Raft
import RaftCommandLine
import RaftHTTPTransport
import RaftJSON
import RaftServing

/// One entry of a log as a line of output.
struct EntryLine {
  /// The heading of the table's columns.
  static let heading = Self.columns("log id", "kind", "bytes", "payload")

  let logID: LogID
  let kind: EntryKind
  let timestamp: Timestamp
  let membership: Membership?
  let payload: ArraySlice<UInt8>

  /// The entry with this index.
  init(_ slice: EntrySlice, _ index: LogIndex) {
    let run = slice.chunk.run
    self.logID = LogID(leader: run.leader, index: index)
    self.kind = run.kind
    self.timestamp = run.timestamp
    self.membership = run.membership
    self.payload = slice.payload(at: index)
  }

  /// The entry as a row of the table, with at most this many bytes of its payload.
  func row(showing byteLimit: Int) -> String {
    let content =
      self.membership.map { "\($0)" } ?? self.command(byteLimit)
      ?? Self.preview(self.payload, byteLimit)
    return Self.columns("\(self.logID)", "\(self.kind)", "\(self.payload.count)", content)
  }

  /// The entry as JSON on one line, with at most this many bytes of its payload.
  func json(showing byteLimit: Int) -> String {
    let shown = self.payload.prefix(byteLimit)
    return JSONWriter.line { writer in
      writer.member("log_id", self.logID)
      writer.member("kind", "\(self.kind)")
      writer.member("timestamp", self.timestamp.nanoseconds)
      writer.member("bytes", UInt64(self.payload.count))
      if let membership = self.membership { writer.member("membership", membership) }
      if let text = String(validating: shown, as: UTF8.self) {
        writer.member("text", text)
      } else {
        writer.member("hex", Self.hexadecimal(shown))
      }
      if let command = self.command(byteLimit) { writer.member("command", command) }
    }
  }

  private func command(_ byteLimit: Int) -> String? {
    CommandText.of(self.payload, byteLimit: byteLimit) { Self.preview($0, byteLimit) }
  }

  /// The beginning of the payload: in quotes if it is text, otherwise in hexadecimal digits.
  private static func preview(_ payload: ArraySlice<UInt8>, _ byteLimit: Int) -> String {
    guard !payload.isEmpty else { return "" }
    let shown = payload.prefix(byteLimit)
    let dots = shown.count < payload.count ? "…" : ""
    // The limit may cut a character.
    for cut in 0..<min(4, max(1, shown.count)) {
      guard cut == 0 || !dots.isEmpty,
        let text = String(validating: shown.dropLast(cut), as: UTF8.self),
        text.unicodeScalars.allSatisfy(\.isPrintable)
      else { continue }
      return "\"\(text)\"\(dots)"
    }
    return Self.hexadecimal(shown) + dots
  }

  static func hexadecimal(_ bytes: some Sequence<UInt8>) -> String {
    let digits = Array("0123456789abcdef".utf8)
    var text: [UInt8] = []
    for byte in bytes {
      text.append(digits[Int(byte >> 4)])
      text.append(digits[Int(byte & 15)])
    }
    return String(decoding: text, as: UTF8.self)
  }

  private static func columns(
    _ logID: String, _ kind: String, _ bytes: String, _ payload: String
  ) -> String {
    func fill(_ text: String, to width: Int) -> String {
      String(repeating: " ", count: max(0, width - text.count))
    }
    let start =
      logID + fill(logID, to: 18) + "  " + kind + fill(kind, to: 10) + "  "
      + fill(bytes, to: 9) + bytes
    return payload.isEmpty ? start + "\n" : "\(start)  \(payload)\n"
  }
}
