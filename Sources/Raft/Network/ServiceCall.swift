/// Sends requests that are no part of the protocol, such as forwarded writes, to a raft port.
package protocol ServiceCaller: Sendable {
  /// Sends a request once, and returns the body of the response.
  ///
  /// With `member`, the server's certificate must name that node.
  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8]
}

/// A request of a ``ServiceCaller``.
package struct ServiceRequest: Sendable {
  /// Returns the body of the response, or `nil` if the name is unknown.
  package typealias Handler = @Sendable (ServiceRequest) async throws -> [UInt8]?

  /// Names with this prefix are for operators, all others for members.
  package static let operatorPrefix = "admin/"

  package let name: String
  package let body: [UInt8]
  /// The member that the sender's certificate names, if any.
  package let sender: NodeID?

  package init(name: String, body: [UInt8], sender: NodeID? = nil) {
    self.name = name
    self.body = body
    self.sender = sender
  }
}
