import RaftSockets

/// A request that is made once; only its key changes, and its serial number in a session.
struct RequestBytes {
  private(set) var bytes: [UInt8]
  private let keyStart: Int
  /// Where the number of the command is; `nil` without a session.
  private var serialStarts: [Int] = []

  /// A key is eight letters, which are six bytes where keys travel as base64.
  private static let keyLength = 8
  private static let letters = Array(
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)

  /// Ten digits.
  private static let firstSerial = 1_000_000_000

  /// A write of a value with so many bytes, in a session if there is one.
  static func write(
    _ valueBytes: Int, to address: SocketAddress, of system: ServerSystem, session: UInt64? = nil
  ) -> RequestBytes {
    switch system {
    case .raftKV, .encrypted, .sessions, .sql, .followers:
      let value = String(repeating: "x", count: valueBytes)
      if let session {
        let start = #"{"Once":{"session":\#(session),"serial":"#
        let middle = #","settled":"#
        let before =
          "\(start)\(self.firstSerial)\(middle)\(self.firstSerial)"
          + #","command":{"Set":{"key":""#
        var request = RequestBytes("/write", before, #"","value":"\#(value)"}}}}"#, address)
        let first = request.keyStart - before.utf8.count + start.utf8.count
        request.serialStarts = [first, first + 10 + middle.utf8.count]
        return request
      }
      return RequestBytes("/write", #"{"Set":{"key":""#, #"","value":"\#(value)"}}"#, address)
    case .etcd:
      let value =
        String(repeating: "eHh4", count: valueBytes / 3) + ["", "eA==", "eHg="][valueBytes % 3]
      return RequestBytes("/v3/kv/put", #"{"key":""#, #"","value":"\#(value)"}"#, address)
    }
  }

  /// A linearizable read.
  static func read(from address: SocketAddress, of system: ServerSystem) -> RequestBytes {
    switch system {
    case .raftKV, .encrypted, .sessions, .sql:
      RequestBytes("/linearizable_read", "\"", "\"", address)
    case .followers: RequestBytes("/follower_read", "\"", "\"", address)
    case .etcd: RequestBytes("/v3/kv/range", #"{"key":""#, #""}"#, address)
    }
  }

  private init(_ path: String, _ before: String, _ after: String, _ address: SocketAddress) {
    let length = before.utf8.count + Self.keyLength + after.utf8.count
    let head =
      "POST \(path) HTTP/1.1\r\nHost: \(address)\r\nContent-Type: application/json\r\n"
      + "Content-Length: \(length)\r\n\r\n"
    self.keyStart = head.utf8.count + before.utf8.count
    let key = String(repeating: "A", count: Self.keyLength)
    self.bytes = Array((head + before + key + after).utf8)
  }

  /// Sets the serial number in the session, and marks all earlier commands as settled.
  mutating func setSerial(_ number: Int) {
    for start in self.serialStarts {
      var rest = Self.firstSerial + number
      for index in (start..<start + 10).reversed() {
        self.bytes[index] = UInt8(ascii: "0") + UInt8(rest % 10)
        rest /= 10
      }
    }
  }

  /// Asks for the key with this number from now on.
  mutating func setKey(_ number: Int) {
    var rest = number
    for index in self.keyStart..<self.keyStart + Self.keyLength {
      self.bytes[index] = Self.letters[rest & 63]
      rest >>= 6
    }
  }
}
