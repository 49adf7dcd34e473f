package import Raft
package import RaftHTTP
internal import RaftSockets

/// Service calls as `POST /service/NAME` with binary bodies.
package enum ServiceRoute {
  private static let prefix = "/service/"
  package static let clientPath = Self.prefix + ServiceRequest.clientCall

  /// The longest body of an operator's request; SQL, names of effects and the pieces of a restore have up to 256 KiB.
  static func operatorBytesMax(of request: HTTPRequest) -> Int {
    let calls: [String] = [
      "host-backup", "query", "migrate", "repair-migrations", "select-effects", "change-given-up",
    ]
    let paths: [String] = calls.map { Self.prefix + ServiceRequest.operatorPrefix + $0 }
    return paths.contains { $0 == request.path } ? 257 << 10 : 1024
  }

  /// Whether operators may send the request, and not only members.
  static func isForOperators(_ request: HTTPRequest) -> Bool {
    request.path.hasPrefix(Self.prefix + ServiceRequest.operatorPrefix)
  }

  /// Whether the request is that of a `RaftClient`.
  static func isForApplications(_ request: HTTPRequest) -> Bool {
    request.path == Self.clientPath
  }

  /// The handler's response; `nil` if the request is no service call.
  package static func respond(to request: HTTPRequest, by handler: ServiceRequest.Handler) async
    -> HTTPResponse?
  {
    guard request.path.hasPrefix(Self.prefix) else { return nil }
    guard request.method == .post else {
      return HTTPResponse(.methodNotAllowed, headers: ["Allow": "POST"])
    }
    let call = ServiceRequest(
      name: String(request.path.dropFirst(Self.prefix.count)), body: request.body,
      sender: request.identity?.member.map { NodeID($0) },
      application: request.identity?.application)
    do {
      return try await handler(call).map { HTTPResponse(.ok, body: $0) }
        ?? .text("not found", .notFound)
    } catch {
      return .text("\(error)", .badRequest)
    }
  }

  /// Why a member's port and this client do not accept each other; `nil` if they do, or if the port
  /// is not reached.
  package static func securityProblem(
    with member: Member, within limit: Duration, over client: HTTPClient
  ) async -> String? {
    guard let address = try? SocketAddress(parsing: member.address) else { return nil }
    // No server knows this call; it is screened like all others.
    var request = HTTPRequest(.post, Self.prefix + "probe", headers: ["Connection": "close"])
    request.member = member.id.rawValue
    do throws(HTTPClientError) {
      let response = try await client.send(request, to: address, within: limit)
      guard response.status == .forbidden || response.status == .upgradeRequired else { return nil }
      return "\(address) responds: \(response.text.prefix(1024).prefix { !$0.isNewline })"
    } catch .unreachable(_, let reason), .connectionLost(_, let reason) {
      let start = reason.firstRange(of: ConnectionSecurity.failurePrefix)?.lowerBound
      return start.map { "\(address): \(reason[$0...])" }
    } catch {
      return nil
    }
  }

  /// Sends a call once.
  package static func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration,
    over client: HTTPClient
  ) async throws(TransportError) -> [UInt8] {
    let target: SocketAddress
    do { target = try SocketAddress(parsing: address) } catch { throw .unreachable("\(error)") }
    var request = HTTPRequest(.post, Self.prefix + name, body: body, repetition: .harmful)
    request.member = member?.rawValue
    let response: HTTPResponse
    do throws(HTTPClientError) {
      response = try await client.send(request, to: target, within: limit)
    } catch {
      throw TransportError(error)
    }
    switch response.status {
    case .ok: return response.body
    case .notFound: throw .unsupported("the call '\(name)'; it may run an older release")
    case .contentTooLarge: throw .tooLarge("raise the limit of the peer's raft port")
    case .forbidden where Self.isForApplications(request),
      .upgradeRequired where Self.isForApplications(request):
      throw .unsupported("this client: \(response.text.prefix(1024).prefix { !$0.isNewline })")
    // A proxy or a timeout gives such a status also for a request that is carried out.
    case let status where status.code >= 500 && Self.isForOperators(request):
      throw .connectionLost(
        "HTTP \(status): \(response.text.prefix(1024).prefix { !$0.isNewline })")
    default: throw .remote(String(decoding: response.body.prefix(1024), as: UTF8.self))
    }
  }
}
