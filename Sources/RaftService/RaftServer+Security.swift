public import Raft
import RaftConcurrency
import RaftSockets
import RaftTCPTransport

/// Why a server was not added to the cluster, or not removed.
package struct AdmissionError: Error, Hashable, CustomStringConvertible {
  package let error: MembershipChangeError
  /// Why the leader and the server do not accept each other's encryption, or why there would be
  /// no majority, if that is the cause.
  package let reason: String?

  package init(_ error: MembershipChangeError, reason: String? = nil) {
    self.error = error
    self.reason = reason
  }

  package var description: String {
    guard let reason, case .notCaughtUp(let id) = self.error else {
      return self.reason ?? "\(self.error)"
    }
    return "the leader cannot replicate to node \(id): \(reason)"
  }
}

extension RaftServer {
  /// Why this server and another one do not accept each other's certificates or TLS modes.
  ///
  /// Ask the leader if a new member does not catch up.
  ///
  /// - Returns: `nil` if they accept each other, or if the other server is not reached.
  public func securityProblem(with member: Member) async -> String? {
    await self.transport.securityProblem(with: member)
  }

  /// Reports a problem if this server's certificate lets it follow a leader, but not forward or
  /// campaign.
  ///
  /// Other faults of a certificate need no such check. With those, the server either loses its
  /// leader visibly, or keeps using connections that are already open.
  func checkCertificate() {
    guard let security = self.options.transport.security, security.mode != .allow else { return }
    let fault =
      max(self.node.voterIDs.count, self.options.peers.count) > 1
      ? security.provider.usageFault : nil
    guard fault != self.node.problems[.unfitCertificate]?.description else { return }
    guard let fault else { return self.node.resolve(.unfitCertificate) }
    self.node.report(ReplicaProblem(.unfitCertificate, fault))
  }

  /// Runs a membership change that waits for a new member, and aborts it if TLS keeps that member
  /// out.
  package func admit(
    _ member: Member,
    by change: @escaping @Sendable () async throws(MembershipChangeError) -> MembershipReceipt
  ) async throws(AdmissionError) -> MembershipReceipt {
    let problem = Promise<String>()
    let result = await withTaskGroup(of: Result<MembershipReceipt, MembershipChangeError>?.self) {
      group in
      group.addTask {
        do throws(MembershipChangeError) { return .success(try await change()) } catch {
          return .failure(error)
        }
      }
      group.addTask {
        while !Task.isCancelled, problem.current == nil {
          await self.node.clock.sleep(for: .milliseconds(500))
          if let text = await self.securityProblem(with: member) { problem.fulfill(text) }
        }
        return nil
      }
      var result: Result<MembershipReceipt, MembershipChangeError>?
      for await next in group {
        group.cancelAll()
        result = result ?? next
      }
      return result ?? .failure(.notCaughtUp(member.id))
    }
    do { return try result.get() } catch {
      guard let reason = problem.current else { throw AdmissionError(error) }
      self.logger.log(.warning, "member cannot join", ["member": member.id, "reason": reason])
      throw AdmissionError(.notCaughtUp(member.id), reason: reason)
    }
  }
}

extension SecuredServer {
  /// Adds the server's address, its configured peers and its logger, which the node does not know.
  mutating func complete(
    at address: SocketAddress, peers: [String], _ relocation: Relocation?, _ logger: NodeLogger
  ) {
    self.address = address
    let further = peers + (relocation?.moves ?? []).map(\.to.address)
    self.members = { [members] in members() + further }
    self.report = { event in
      switch event {
      case .replaced(let text): logger.log(.notice, "certificates replaced", ["result": text])
      case .rejected(let text): logger.log(.error, "certificates rejected", ["reason": text])
      case .unusable(let text): logger.log(.error, "certificate is unusable", ["reason": text])
      case .expiring(let text): logger.log(.warning, "certificate expires soon", ["reason": text])
      }
    }
  }
}

extension ConnectionSecurity {
  /// The state of the certificates in the text format of Prometheus.
  var prometheusText: String {
    var page = PrometheusText()
    page.gauge(
      "raft_certificate_expiry_seconds", self.timeUntilExpiry?.components.seconds,
      "The time until the certificate in use, or one of its issuers, expires.")
    page.gauge(
      "raft_certificate_trouble", self.provider.hasFault ? 1 : 0,
      "Whether the certificate is unusable, or its replacement was rejected.")
    return page.text
  }
}
