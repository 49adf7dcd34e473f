import Raft
import RaftCluster
import RaftConcurrency
import RaftSockets
import RaftTCPTransport

extension ServerOptions {
  /// Creates the transport that these options select.
  func openTransport(for machine: (some StateMachine).Type, reportingTo logger: NodeLogger? = nil)
    throws -> any ServerTransport
  {
    var settings = self.transport
    guard let makeTransport else {
      if settings.log == nil, let logger {
        // A certificate does not mend itself, as a peer that is down may.
        let nextWarning = Guarded(ContinuousClock.now)
        settings.log = { reason in
          let warns =
            reason.contains("certificate")
            && nextWarning.withLock { next in
              guard next <= .now else { return false }
              next = .now + .seconds(10)
              return true
            }
          logger.log(warns ? .warning : .info, "connection failed", ["reason": reason])
        }
      }
      return try TCPTransport(for: machine, settings)
    }
    let defaults = TCPTransport.Configuration()
    let changed = [
      "security": settings.security != nil, "usesFrames": !settings.usesFrames,
      "snapshotBytesPerSecondMax": settings.snapshotBytesPerSecondMax != nil,
      "messageBytesMax": settings.messageBytesMax != defaults.messageBytesMax,
      "connectionsMax": settings.connectionsMax != defaults.connectionsMax,
      "snapshotTimeout": settings.snapshotTimeout != defaults.snapshotTimeout,
      "log": settings.log != nil,
    ].filter(\.value).map { "transport.\($0.key)" }.sorted()
    guard changed.isEmpty else {
      throw ClusterError(
        .invalid,
        "only the TCP transport honours \(changed.joined(separator: ", ")), and makeTransport "
          + "replaces it: configure that transport instead")
    }
    return try makeTransport()
  }

  /// Serves the endpoint; returns the address at which the transport listens.
  func serve(_ endpoint: ServerEndpoint, over transport: any ServerTransport, _ logger: NodeLogger)
    async throws -> String
  {
    guard let transport = transport as? TCPTransport else {
      return try await transport.serve(endpoint, at: self.address)
    }
    let (address, peers) = try (self.announcedAddress(), self.peerAddresses())
    return try await transport.serve(endpoint, at: self.address) {
      $0.complete(at: address, peers: peers, self.relocation, logger)
    }
  }
}

extension ServerTransport {
  /// Why this server and another one do not accept each other's encryption, if the transport tells.
  func securityProblem(with member: Member) async -> String? {
    guard let transport = self as? TCPTransport else { return nil }
    return await transport.securityProblem(with: member)
  }

  /// All spellings of an address by which a server recognizes itself among its peers.
  func resolve(_ address: String) async -> [String] {
    self is TCPTransport ? await TCPTransport.addresses(of: address) : [address]
  }
}
