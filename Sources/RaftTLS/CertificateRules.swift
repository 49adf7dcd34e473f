#if TLS
import CRaftOpenSSL
import RaftSockets

/// Decides whose certificate a peer has, and whether the own one is fit for use.
struct CertificateRules {
  /// Why peers would reject the own certificate.
  struct Fault {
    enum Kind { case missing, date, authority, usage, identity }

    let kind: Kind
    let text: String
  }

  /// The further hosts of members; `nil` if only URIs identify members.
  let hosts: [HostPattern]?
  /// The servers that use the certificate.
  var servers: [SecuredServer] = []

  // MARK: Peers

  /// The peer with this valid certificate.
  ///
  /// - Parameter dialed: The address of a server whose certificate was accepted; `nil` for a
  ///   client.
  func identity(
    of certificate: OpaquePointer?, in context: TLSContext, dialed: SocketAddress?
  ) -> PeerIdentity {
    guard let certificate else { return PeerIdentity(name: nil, member: nil) }
    let names = CertificateNames(certificate)
    let (own, isForeign) = Self.name(among: names, in: context)
    guard !isForeign else {
      var identity = PeerIdentity(name: nil, member: nil)
      identity.nonMemberReason = "the certificate is for another cluster: it names \(names.owner)"
      return identity
    }
    if let name = own ?? names.raft.first, name.isApplication {
      // Without a name, no rule for operators or for other ports can match it.
      var identity = PeerIdentity(name: nil, member: nil)
      if own != nil || self.hosts != nil {
        identity.application = String(
          names.common.trimmingPrefix(CertificateNames.applicationPrefix))
      }
      identity.nonMemberReason = "the certificate names \(name), which may only be a RaftClient"
      return identity
    }
    let fallback = self.hosts == nil ? nil : names.hosts.first
    var identity = PeerIdentity(
      name: names.common.isEmpty ? fallback ?? "" : names.common, member: own?.member)
    identity.isOfCluster = own != nil || self.hosts != nil
    guard let hosts, own == nil else { return identity }
    identity.isMember =
      Self.mayServe(certificate, names.raft.first)
      && (dialed != nil || (hosts + self.knownHosts).contains { $0.isNamed(in: certificate) })
    if !identity.isMember {
      let name = names.common.trimmingPrefix(CertificateNames.applicationPrefix)
      if !name.isEmpty, name != names.common {
        identity = PeerIdentity(name: nil, member: nil)
        identity.application = String(name)
      }
      identity.nonMemberReason =
        "the certificate names \(names.owner), and is not that of a server at a known host: "
        + "list the hosts of new members in --tls-members, RAFT_TLS_MEMBERS or ConnectionSecurity.Names.dns"
    }
    return identity
  }

  /// Why a valid certificate is not that of the server at this address.
  func rejectionReason(
    to certificate: OpaquePointer, in context: TLSContext, at address: SocketAddress,
    member: UInt64?
  ) -> String? {
    let names = CertificateNames(certificate)
    let (own, isForeign) = Self.name(among: names, in: context)
    let cluster = context.own?.names.clusters.first
    let theirs = "its certificate names \(own?.description ?? names.owner)"
    if let member, self.hosts == nil || own != nil {
      guard own?.member != member else { return nil }
      return "\(theirs), not member \(member) of "
        + (cluster ?? "a cluster, as the own certificate does not either")
    }
    if isForeign, let cluster { return "\(theirs), not a member of \(cluster)" }
    guard Self.mayServe(certificate, own ?? names.raft.first) else { return "\(theirs), no server" }
    // A member of the own cluster may have any address.
    let host = HostPattern(address)
    return own != nil || host.isNamed(in: certificate) ? nil : "\(theirs), not \(host.text)"
  }

  /// The peer's name in the own cluster, and whether it names only other clusters.
  private static func name(
    among names: CertificateNames, in context: TLSContext
  ) -> (CertificateNames.Raft?, isForeign: Bool) {
    let clusters = context.own?.names.clusters ?? []
    let own = names.raft.first { clusters.contains($0.cluster) }
    return (own, own == nil && !names.raft.isEmpty && !clusters.isEmpty)
  }

  /// Client certificates of earlier releases have the usage of servers, too; their URI tells.
  private static func mayServe(_ certificate: OpaquePointer, _ name: CertificateNames.Raft?) -> Bool
  {
    (name == nil || name?.member != nil)
      && X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) == 1
  }

  private var knownHosts: [HostPattern] {
    self.servers.flatMap { server in
      ([server.address] + server.members().map { try? SocketAddress(parsing: $0) })
        .compactMap { $0.map { HostPattern($0) } }
    }
  }

  // MARK: The own certificate

  /// The present faults of the own certificate.
  func faults(of context: TLSContext) -> [Fault] {
    var faults: [Fault] = []
    func add(_ kind: Fault.Kind, _ text: String?) {
      guard let text else { return }
      faults.append(
        Fault(kind: kind, text: "\(context.directory)/\(TLSContext.certificate) \(text)"))
    }
    guard let own = context.own else {
      add(.missing, self.servers.isEmpty ? nil : "is missing")
      return faults
    }
    add(.date, own.validity.fault.map { "or its issuer \($0)" })
    add(.authority, own.trustFailure.map { "is not from an authority in ca.crt: \($0)" })
    if !self.servers.isEmpty || own.names.raft.first?.member != nil {
      let isForBoth = [X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT].allSatisfy {
        X509_check_purpose(own.certificate, $0, 0) == 1
      }
      add(.usage, isForBoth ? nil : "lacks a key usage: a member needs serverAuth and clientAuth")
    }
    for server in self.servers { add(.identity, self.mismatch(of: own, with: server)) }
    return faults
  }

  private func mismatch(of own: TLSContext.LocalCertificate, with server: SecuredServer) -> String?
  {
    let names = "names \(own.names.owner)"
    if let name = own.names.raft.first {
      return name.member == server.id ? nil : "\(names), not member \(server.id)"
    }
    guard self.hosts != nil else {
      return "\(names), but has no URI raft://CLUSTER/\(server.id): for such certificates use "
        + "--tls-names dns, RAFT_TLS_MEMBERS or ConnectionSecurity.Names.dns"
    }
    guard let host = server.address.map({ HostPattern($0) }) else { return nil }
    return host.isNamed(in: own.certificate) ? nil : "\(names), not this server's host \(host.text)"
  }

  /// Why new files must not replace those in use: they are worse in some respect.
  ///
  /// A fault that both have does not count. A client's `ca.crt`, for example, need not list the
  /// authority of its own certificate.
  func rejectionReason(toReplacing old: TLSContext, by new: TLSContext) -> String? {
    guard let before = old.own else { return nil }
    let path = "\(new.directory)/\(TLSContext.certificate)"
    guard let after = new.own else { return "\(path) is missing" }
    let known = self.faults(of: old).map(\.kind)
    if let fault = self.faults(of: new).first(where: { !known.contains($0.kind) }) {
      return fault.text
    }
    if let name = before.names.raft.first, !known.contains(.identity),
      !after.names.raft.contains(name), self.hosts == nil || !after.names.raft.isEmpty
    {
      return "\(path) names \(after.names.owner), not \(name): only a restart changes that"
    }
    // A process that reads the files only for a connection may have missed the steps in between.
    guard !self.servers.isEmpty, known.isEmpty, !old.trusts(new), !new.trusts(old) else {
      return nil
    }
    return "\(path) is from another authority: list both in ca.crt first, or restart the server"
  }
}
#endif
