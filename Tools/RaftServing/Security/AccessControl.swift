import RaftCommandLine
import RaftFiles
package import RaftHTTP

/// Rejects the requests of clients that lack the right for them.
package struct AccessControl: Sendable {
  /// The list; without one, a client's certificate may read and write, and only `admin` may operate.
  private let list: ReloadingFiles<AccessList, AccessListError>?

  /// Reads the list in a file, and again when it is replaced.
  package init(file: String?, log: @escaping @Sendable (String) -> Void) throws(AccessListError) {
    self.list = try file.map { file throws(AccessListError) in
      try ReloadingFiles([file]) {
        log($1)
      } read: { (_: AccessList?) throws(AccessListError) in
        guard let content = FileContent.bytes(of: file) else {
          throw AccessListError("\(file) cannot be read")
        }
        do throws(AccessListError) {
          return try AccessList(content)
        } catch {
          throw AccessListError("\(file): \(error)")
        }
      }
    }
  }

  /// A server's check of request heads, which rejects those that are not permitted.
  package func authorize(
    needing right: @escaping @Sendable (HTTPRequest) -> Permission
  ) -> @Sendable (HTTPRequest) -> HTTPServer.Screening {
    { request in
      self.rejection(of: request, needing: right(request)).map { .reject($0) } ?? .accept
    }
  }

  /// The response to a request that is not permitted; `nil` if it is.
  package func rejection(of request: HTTPRequest, needing needed: Permission) -> HTTPResponse? {
    let list = self.list?.value
    let right: Permission? =
      if let list { list.right(of: request) } else { Self.defaultRight(of: request.identity) }
    if let right, right >= needed { return nil }
    let token = request.bearerToken
    if token?.isEmpty == true {
      return .challenge(.badRequest, "the token is missing after 'Bearer'", "invalid_request")
    }
    if let token, list?.right(ofToken: token) == nil {
      return .challenge(.unauthorized, "say who you are: the token is unknown", "invalid_token")
    }
    guard let right, token != nil || request.identity?.name != nil else {
      let advice =
        request.identity?.name.map { "the certificate '\($0)' has no rights here" }
        ?? request.identity?.nonMemberReason
      return .challenge(
        .unauthorized, "say who you are: \(advice ?? "with a certificate, or with a token")")
    }
    return .challenge(
      .forbidden, "your right is '\(right)', and this needs '\(needed)'",
      token == nil ? nil : "insufficient_scope", scope: needed.rawValue)
  }

  private static func defaultRight(of identity: PeerIdentity?) -> Permission? {
    // Plain connections exist only where the port accepts both for a while.
    guard let identity, !identity.isMember else { return .operate }
    guard let name = identity.name, identity.application == nil else { return nil }
    return name == "admin" && identity.isOfCluster ? .operate : .write
  }

  /// Lets the certificates and tokens that may operate use `raftctl` at the raft port.
  func grantingOperators(in security: ConnectionSecurity) -> ConnectionSecurity {
    guard let list else { return security }
    var security = security
    security.isOperator = { list.value.namesOperator($0) }
    security.isOperatorToken = { list.value.right(ofToken: $0) == .operate }
    return security
  }

  /// The fields by which the servers ask each other where their connections are plain.
  package var serversHeaders: HTTPHeaders {
    self.list?.value.serversToken.map { ["Authorization": "Bearer \($0)"] } ?? [:]
  }
}
