/// Sends service calls: named requests that are no part of the protocol, such as forwarded writes.
public protocol ServiceCaller: Sendable {
  /// Sends a call at most once, and returns the body of the response.
  ///
  /// - Parameters:
  ///   - name: ASCII letters, digits, `-` and `/`.
  ///   - body: The body of the request.
  ///   - address: The `host:port` of the server.
  ///   - member: The node that a transport which authenticates servers must find there; `nil` for any.
  ///   - limit: The timeout. The call also ends when its task is cancelled.
  /// - Throws: ``TransportError/unreachable(_:)`` only if the call was certainly not delivered,
  ///   ``TransportError/unsupported(_:)`` if the server does not know the name, and
  ///   ``TransportError/remote(_:)`` with the description of an error that the server threw.
  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8]
}

/// A request of a ``ServiceCaller``.
package struct ServiceRequest: Sendable {
  /// Returns the body of the response, or `nil` if the name is unknown.
  package typealias Handler = @Sendable (ServiceRequest) async throws -> [UInt8]?

  /// Names with this prefix are for operators.
  package static let operatorPrefix = "admin/"
  /// The only name that is for a `RaftClient`.
  package static let clientCall = "client"

  package let name: String
  package let body: [UInt8]
  /// The member that the sender's certificate names, if any.
  package let sender: NodeID?
  /// The name in the sender's certificate, if that is an application's.
  package let application: String?
  /// The group of a host that is addressed.
  package var group: UInt64 = 0

  package init(name: String, body: [UInt8], sender: NodeID? = nil, application: String? = nil) {
    self.application = application
    self.name = name
    self.body = body
    self.sender = sender
  }
}

extension [UInt8] {
  /// The body of a service call or of its response.
  package init(encoding value: some Encodable) {
    var writer = PayloadWriter()
    writer.encode(value)
    self = writer.bytes
  }

  /// The same for a frequent message of the library, whose type needs no check by reading it back.
  package init(message: some Encodable) {
    var writer = PayloadWriter()
    writer.defersReadBack = true
    writer.encode(message)
    self = writer.bytes
  }

  /// The value in the body of a service call or of its response.
  package func decoded<Value: Decodable>(as type: Value.Type = Value.self) throws -> Value {
    var reader = PayloadReader(self)
    return try reader.decode()
  }
}
