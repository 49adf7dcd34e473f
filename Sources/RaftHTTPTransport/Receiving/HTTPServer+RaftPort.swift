internal import Raft
public import RaftHTTP
internal import RaftSockets

extension HTTPServer.Configuration {
  /// Settings for a raft port: large bodies, and enough time to install a snapshot.
  ///
  /// Over TLS, a peer without a member's certificate is rejected before its body is read. So are
  /// the requests of foreign web pages, with or without TLS.
  ///
  /// - Parameters:
  ///   - bodyBytesMax: The largest accepted body. Use the same value for the transports of the
  ///     other servers.
  ///   - snapshotTimeout: How long receiving and installing a snapshot may take.
  public static func raftPort(
    bodyBytesMax: Int = HTTPLimits.replication.bodyBytes,
    snapshotTimeout: Duration = .seconds(300)
  ) -> HTTPServer.Configuration {
    var limits = HTTPLimits.replication
    limits.bodyBytes = bodyBytesMax
    var configuration = HTTPServer.Configuration(
      limits: limits, requestTimeout: snapshotTimeout, handlerTimeout: snapshotTimeout)
    configuration.isForPeers = true
    // Room for the longest message, and for the unfinished one of a former leader.
    let longest = min(max(bodyBytesMax, HTTPLimits.replication.bodyBytes), .max / 4)
    configuration.load.bodyBytes = 2 * longest + (1 << 20)
    configuration.admitOnlyMembers()
    return configuration
  }

  /// Rejects encrypted requests of others than members, except the calls of operators and applications.
  ///
  /// It uses the present `security` and `reportInsecurity`.
  package mutating func admitOnlyMembers() {
    // Operators may have a token instead, and peers are plain while TLS is being enabled.
    self.clientCertificate = .optional
    self.screen = { [report = self.reportInsecurity, security = self.security] request in
      let isForOperators = ServiceRoute.isForOperators(request)
      let admitted: HTTPServer.Screening =
        isForOperators ? .limit(bodyBytes: ServiceRoute.operatorBytesMax(of: request)) : .accept
      guard let identity = request.identity, !identity.isMember else { return admitted }
      if ServiceRoute.isForApplications(request) {
        guard identity.application == nil else { return admitted }
        let objection =
          "this request needs the certificate of an application of this cluster, "
          + "as from 'raftctl certificates make --applications', or under DNS names with the common "
          + "name 'application NAME'"
        if let peer = request.peer { report?(peer, objection) }
        return .reject(.text("\(objection)\n", .forbidden))
      }
      if isForOperators, identity.isOfCluster, let name = identity.name,
        security?.isOperator(name) == true
      {
        return admitted
      }
      if isForOperators, let token = request.bearerToken {
        guard security?.isOperatorToken(token) != true else { return admitted }
        let objection = "the token is not an operator's"
        if let peer = request.peer { report?(peer, objection) }
        return .reject(.challenge(.unauthorized, objection, "invalid_token"))
      }
      let objection =
        isForOperators
        ? "this request needs the certificate or token of an operator of this cluster"
        : (try? Contact(request.headers))?.rejectionReason(to: identity)
          ?? identity.nonMemberReason ?? "this port needs the certificate of a member"
      if let peer = request.peer { report?(peer, objection) }
      return .reject(.text("\(objection)\n", .forbidden))
    }
  }
}
