package import RaftSockets

/// Another protocol that a port offers for connections that begin with HTTP (RFC 9110 §7.8).
package struct Upgrade: Sendable {
  /// The response to a request for the protocol.
  package enum Decision {
    /// The connection changes to the protocol; the fields are sent with the response.
    case accepted(any UpgradedConnection, HTTPHeaders)
    /// The request gets an ordinary response.
    case rejected(HTTPResponse)
  }

  /// The protocol's name in the field `Upgrade`.
  let name: String
  /// Called on the server's loop for each request for the protocol.
  let take: @Sendable (HTTPRequest, Connection) -> Decision

  package init(
    to name: String, _ take: @escaping @Sendable (HTTPRequest, Connection) -> Decision
  ) {
    self.name = name
    self.take = take
  }

  /// Whether the request asks for the protocol.
  func isWanted(by head: RequestHead) -> Bool {
    guard head.version == .http11, let wanted = head.headers["upgrade"] else { return false }
    return HTTPHeaders.areEqual(wanted, self.name)
  }
}

/// The server's side of a connection that has left HTTP; called on its loop.
package protocol UpgradedConnection: AnyObject {
  /// Bytes have arrived; they are valid during the call only.
  func received(_ bytes: UnsafeRawBufferPointer)

  /// How many bytes of an incomplete message are in memory; they count as a body.
  var unfinishedBytes: Int { get }

  /// The server stops: finish open requests, then close the connection.
  func drain()

  /// The connection is closed.
  func closed(because reason: CloseReason)
}
