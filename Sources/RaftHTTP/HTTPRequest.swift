public import RaftSockets

/// A request: method, target, header fields and body.
///
/// The whole body is in memory. A server responds with 400 if a header field or the decoded target is not UTF-8.
public struct HTTPRequest: Sendable {
  /// The method.
  public var method: HTTPMethod
  /// The target as in the request line, percent-encoded: `/write?id=7`.
  public var target: String
  /// The header fields; the client itself writes Host, Content-Length and Connection.
  ///
  /// With `Connection: close` the connection is closed after the response.
  public var headers: HTTPHeaders
  /// The body; empty if there is none.
  public var body: [UInt8]
  /// Whether the client may send the request again if it does not know the result of the first
  /// attempt.
  public var repetition: Repetition
  /// The address of the sender; `nil` in a request that is being sent.
  public internal(set) var peer: SocketAddress?
  /// The sender as its certificate names it; `nil` if the connection is plain, or the request is
  /// being sent.
  ///
  /// An encrypted client without a certificate has one, too: check `identity?.isAuthenticated`.
  public package(set) var identity: PeerIdentity?
  /// The member whose certificate the server of an encrypted connection must have.
  package var member: UInt64?
  /// Whether the request is encrypted in the mode `allow`, too.
  var needsEncryption = false

  /// Whether a request may be sent twice.
  public enum Repetition: Sendable {
    /// Retrying the request has no further effect.
    case harmless
    /// A second request might have its effect again.
    case harmful
  }

  /// Creates a request.
  ///
  /// - Parameters:
  ///   - method: The method.
  ///   - target: The target. It begins with `/`; characters other than visible ASCII must be
  ///     percent-encoded.
  ///   - headers: Header fields without Host, Content-Length and Connection, which the client
  ///     writes.
  ///   - body: The whole body; empty for none.
  ///   - repetition: Whether the request may be retried; if `nil`, the method decides: GET, HEAD,
  ///     PUT and DELETE may.
  public init(
    _ method: HTTPMethod, _ target: String, headers: HTTPHeaders = [:], body: [UInt8] = [],
    repetition: Repetition? = nil
  ) {
    self.method = method
    self.target = target
    self.headers = headers
    self.body = body
    self.repetition = repetition ?? (method.isIdempotent ? .harmless : .harmful)
  }

  /// The target without its query, percent-encoded; `/` where a URL has no path.
  public var path: Substring {
    let local = self.local
    return local[..<(local.utf8.firstIndex(of: UInt8(ascii: "?")) ?? local.endIndex)]
  }

  /// The query after the `?`, percent-encoded; `nil` if there is none.
  public var query: Substring? {
    let local = self.local
    guard let mark = local.utf8.firstIndex(of: UInt8(ascii: "?")) else { return nil }
    return local[local.utf8.index(after: mark)...]
  }

  /// The decoded value of the first query parameter with this name; empty if it has no value.
  public func queryValue(_ name: String) -> String? {
    guard let query = self.query else { return nil }
    for pair in query.utf8.split(separator: UInt8(ascii: "&")) {
      let end = pair.firstIndex(of: UInt8(ascii: "=")) ?? pair.endIndex
      guard HTTPRequest.decoded(pair[..<end]) == name else { continue }
      return HTTPRequest.decoded(pair[end...].dropFirst())
    }
    return nil
  }

  /// The body as text; bytes that are not UTF-8 are replaced.
  public var text: String { String(decoding: self.body, as: UTF8.self) }

  /// The target from its path on; requests to a proxy begin with scheme and host.
  private var local: Substring {
    guard let scheme = self.target.utf8.first, scheme != UInt8(ascii: "/") else {
      return self.target[...]
    }
    let parts = self.target.split(separator: "/", maxSplits: 2, omittingEmptySubsequences: false)
    guard parts.count == 3, parts[1].isEmpty else { return self.target[...] }
    guard let start = parts[2].firstIndex(where: { $0 == "/" || $0 == "?" }) else { return "/" }
    return parts[2][start] == "/" ? parts[2][start...] : "/" + parts[2][start...]
  }

  private static func decoded(_ text: Substring.UTF8View) -> String {
    String(decoding: ByteClass.percentDecoded(text), as: UTF8.self)
  }
}
