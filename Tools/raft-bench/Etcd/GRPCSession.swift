/// The client's side of unary gRPC calls on one plain HTTP/2 connection (RFC 9113), without the socket.
///
/// A load tool repeats one message and does not look at responses, so it can neither vary keys, nor mix
/// calls, nor notice a miss. This client does only what those need. It does not decode the headers of
/// responses: gRPC sends a message only for a call that has succeeded, so a stream without one has failed.
/// It never sends more data than the server's windows allow, and its own windows never hold the server up.
struct GRPCSession {
  /// A call that has ended.
  struct Response: Equatable {
    let stream: UInt32
    /// `nil` if the call has failed.
    let message: [UInt8]?
  }

  /// The types of the frames that matter here.
  enum FrameType: UInt8 {
    case data = 0
    case headers = 1
    case reset = 3
    case settings = 4
    case ping = 6
    case goAway = 7
    case windowUpdate = 8
  }

  private struct Stream {
    var unsent: ArraySlice<UInt8>
    /// What the server has granted beyond the initial window, less what was sent.
    var credit: Int = 0
    var received: [UInt8] = []
  }

  private struct Header: Equatable {
    let name: String
    let value: String
  }

  private static let frameHeaderLength: Int = 9
  /// The largest payload that every server accepts.
  private static let payloadMax: Int = 16_384
  private static let windowMax: Int = Int(Int32.max)
  private static let defaultWindow: Int = 65_535
  private static let initialWindowSetting: Int = 4
  /// In data and headers, this flag ends the stream; in settings and pings, it acknowledges.
  private static let endOrAcknowledge: UInt8 = 1
  private static let endOfHeaders: UInt8 = 4
  private static let padded: UInt8 = 8
  private static let commonHeaders: [Header] = [
    Header(name: ":authority", value: "localhost"),
    Header(name: "content-type", value: "application/grpc"), Header(name: "te", value: "trailers"),
  ]

  private var output: [UInt8] = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)
  /// The beginning of an incomplete frame.
  private var input: [UInt8] = []
  private var streams: [UInt32: Stream] = [:]
  /// The streams that have unsent data, oldest first.
  private var sending: [UInt32] = []
  private var nextStream: UInt32 = 1
  /// The dynamic table of HPACK (RFC 7541), newest first; a few paths never fill it.
  private var table: [Header] = []
  private var connectionWindow: Int = Self.defaultWindow
  private var initialStreamWindow: Int = Self.defaultWindow
  /// The bytes of data that were received since the last update of the server's window.
  private var consumed: Int = 0

  init() {
    let setting: [UInt8] = [0, UInt8(Self.initialWindowSetting)] + Self.bytes(of: Self.windowMax)
    self.output += Self.frame(.settings, payload: setting)
    self.output += Self.frame(
      .windowUpdate, payload: Self.bytes(of: Self.windowMax - Self.defaultWindow))
  }

  // MARK: Sending

  /// Begins a call, and returns its stream.
  ///
  /// - Parameter path: The service and the method, in fewer than 127 bytes.
  mutating func begin(_ path: String, _ message: [UInt8]) -> UInt32 {
    let stream: UInt32 = self.nextStream
    self.nextStream += 2
    // The static table has ":method: POST" at 3, and ":scheme: http" at 6.
    var block: [UInt8] = [0x83, 0x86]
    self.encode(Header(name: ":path", value: path), into: &block)
    for header in Self.commonHeaders { self.encode(header, into: &block) }
    self.output += Self.frame(.headers, flags: Self.endOfHeaders, stream: stream, payload: block)
    self.streams[stream] = Stream(unsent: Self.prefixed(message)[...])
    self.sending.append(stream)
    self.sendData()
    return stream
  }

  /// Returns the bytes that are to be sent now.
  mutating func takeOutput() -> [UInt8] {
    defer { self.output = [] }
    return self.output
  }

  /// A message behind the prefix of gRPC: no compression, and the length.
  static func prefixed(_ message: [UInt8]) -> [UInt8] {
    [0] + Self.bytes(of: message.count) + message
  }

  static func frame(
    _ type: FrameType, flags: UInt8 = 0, stream: UInt32 = 0, payload: some Collection<UInt8>
  ) -> [UInt8] {
    var frame: [UInt8] = []
    frame.reserveCapacity(Self.frameHeaderLength + payload.count)
    withUnsafeBytes(of: UInt32(payload.count).bigEndian) { frame += $0.dropFirst() }
    frame.append(type.rawValue)
    frame.append(flags)
    withUnsafeBytes(of: stream.bigEndian) { frame += $0 }
    frame += payload
    return frame
  }

  /// Spells a header out only once, as real clients do, so that the server has no more work than usual.
  private mutating func encode(_ header: Header, into block: inout [UInt8]) {
    if let index = self.table.firstIndex(of: header) {
      // The dynamic table follows the 61 entries of the static one.
      block.append(0x80 | UInt8(62 + index))
      return
    }
    self.table.insert(header, at: 0)
    block.append(0x40)
    for text in [header.name, header.value] {
      block.append(UInt8(text.utf8.count))
      block += text.utf8
    }
  }

  /// Sends as much of the oldest requests as the windows allow.
  private mutating func sendData() {
    while let id = self.sending.first {
      guard var stream = self.streams[id], !stream.unsent.isEmpty else {
        self.sending.removeFirst()
        continue
      }
      let window: Int = min(self.connectionWindow, self.initialStreamWindow + stream.credit)
      guard window > 0 else { return }
      let piece: ArraySlice<UInt8> = stream.unsent.prefix(min(window, Self.payloadMax))
      stream.unsent.removeFirst(piece.count)
      stream.credit -= piece.count
      self.connectionWindow -= piece.count
      let flags: UInt8 = stream.unsent.isEmpty ? Self.endOrAcknowledge : 0
      self.output += Self.frame(.data, flags: flags, stream: id, payload: piece)
      self.streams[id] = stream
    }
  }

  // MARK: Receiving

  /// Takes bytes from the server, and returns the calls that they end.
  ///
  /// - Throws: If the connection is of no further use.
  mutating func receive(_ bytes: some Collection<UInt8>) throws(BenchFailure) -> [Response] {
    self.input += bytes
    var rest: ArraySlice<UInt8> = self.input[...]
    var responses: [Response] = []
    while rest.count >= Self.frameHeaderLength {
      let length: Int = Self.number(rest.prefix(3))
      guard length <= Self.payloadMax else {
        throw BenchFailure("the server does not speak HTTP/2")
      }
      guard rest.count >= Self.frameHeaderLength + length else { break }
      let frame: ArraySlice<UInt8> = rest.prefix(Self.frameHeaderLength + length)
      rest.removeFirst(frame.count)
      if let response = try self.handle(frame) { responses.append(response) }
    }
    self.input = Array(rest)
    self.sendData()
    return responses
  }

  private mutating func handle(_ frame: ArraySlice<UInt8>) throws(BenchFailure) -> Response? {
    guard let type = FrameType(rawValue: frame[frame.startIndex + 3]) else { return nil }
    let flags: UInt8 = frame[frame.startIndex + 4]
    let id = UInt32(Self.number(frame.dropFirst(5).prefix(4)) & Self.windowMax)
    let payload: ArraySlice<UInt8> = frame.dropFirst(Self.frameHeaderLength)
    let isEndOrAcknowledgement: Bool = flags & Self.endOrAcknowledge != 0
    switch type {
    case .data:
      guard flags & Self.padded == 0 else { throw BenchFailure("the server pads its data") }
      self.streams[id]?.received += payload
      self.noteConsumed(payload.count)
    case .headers:
      guard isEndOrAcknowledgement, let stream = self.streams.removeValue(forKey: id) else { break }
      return Response(stream: id, message: Self.message(in: stream.received))
    case .reset:
      guard self.streams.removeValue(forKey: id) != nil else { break }
      return Response(stream: id, message: nil)
    case .settings:
      if !isEndOrAcknowledgement { self.adopt(settings: payload) }
    case .ping:
      guard !isEndOrAcknowledgement else { break }
      self.output += Self.frame(.ping, flags: Self.endOrAcknowledge, payload: payload)
    case .goAway:
      let code: Int = Self.number(payload.dropFirst(4).prefix(4))
      throw BenchFailure("the server has ended the connection with the HTTP/2 code \(code)")
    case .windowUpdate:
      let increment: Int = Self.number(payload.prefix(4)) & Self.windowMax
      if id == 0 {
        self.connectionWindow += increment
      } else {
        self.streams[id]?.credit += increment
      }
    }
    return nil
  }

  private mutating func adopt(settings: ArraySlice<UInt8>) {
    // Each setting has two bytes for its name, and four for its value.
    for offset in stride(from: 0, to: settings.count, by: 6) {
      let setting: ArraySlice<UInt8> = settings.dropFirst(offset).prefix(6)
      guard Self.number(setting.prefix(2)) == Self.initialWindowSetting else { continue }
      self.initialStreamWindow = Self.number(setting.dropFirst(2))
    }
    self.output += Self.frame(.settings, flags: Self.endOrAcknowledge, payload: [])
  }

  private mutating func noteConsumed(_ count: Int) {
    self.consumed += count
    guard self.consumed >= 1 << 20 else { return }
    self.output += Self.frame(.windowUpdate, payload: Self.bytes(of: self.consumed))
    self.consumed = 0
  }

  /// The message behind the prefix; `nil` unless the data is exactly one uncompressed message.
  private static func message(in data: [UInt8]) -> [UInt8]? {
    guard data.count >= 5, data[0] == 0, Self.number(data[1..<5]) == data.count - 5 else {
      return nil
    }
    return Array(data[5...])
  }

  /// The number in up to four big-endian bytes.
  private static func number(_ bytes: ArraySlice<UInt8>) -> Int {
    bytes.reduce(0) { $0 << 8 | Int($1) }
  }

  private static func bytes(of number: Int) -> [UInt8] {
    withUnsafeBytes(of: UInt32(number).bigEndian) { Array($0) }
  }
}
