package import RaftCommandLine
package import RaftHTTP

/// How a server protects its ports: the options `--tls…`, `--allow-plain-text`, `--access` and
/// `--browser-names`.
package struct SecurityOptions: Equatable, Sendable {
  /// The directory of the certificates; `nil` for plain connections.
  package var certificates: String?
  /// Whether ports without TLS may listen at other addresses than loopback.
  package var allowsPlainText: Bool = false
  /// Which connections are encrypted.
  package var mode = ConnectionSecurity.Mode.require
  /// The names by which certificates identify members.
  package var names = ConnectionSecurity.Names.raft
  /// The file that says who may do what.
  package var access: String?
  /// The further host names under which browsers may reach the API port.
  package var browserNames: [String] = []

  /// Plain connections, and every request is permitted.
  package init() {}

  /// Reads the options of a server.
  package init(_ arguments: Arguments) throws(UsageError) {
    self.certificates = arguments.value("tls")
    self.allowsPlainText = arguments.has("allow-plain-text")
    self.access = arguments.value("access")
    guard self.access == nil || self.certificates != nil else {
      throw arguments.error(
        "--access needs certificates, since the raft port admits everybody without them: --tls DIR")
    }
    for name in arguments.value("browser-names")?.split(whereSeparator: { $0 == "," || $0 == " " })
      ?? []
    {
      guard let address = try? SocketAddress(host: String(name), port: 0) else {
        throw arguments.error("--browser-names: '\(name)' is not a host name; omit scheme and port")
      }
      self.browserNames.append(address.host)
    }
    self.mode = try arguments.choice("tls-mode") ?? .require
    for option in ["tls-mode", "tls-names"] where arguments.has(option) && self.certificates == nil
    {
      throw arguments.error("--\(option) needs certificates: --tls DIR")
    }
    let hosts = arguments.value("tls-members")?.split { $0 == "," || $0.isWhitespace }
    if try arguments.choice("tls-names", of: NameKind.self) == .dns {
      self.names = .dns(members: hosts?.map(String.init) ?? [])
    } else if hosts != nil {
      throw arguments.error("--tls-members needs --tls-names dns")
    }
  }

  private enum NameKind: String, CaseIterable {
    case raft, dns
  }

  /// What both ports and all clients of a server use.
  package struct Parts: Sendable {
    /// The encryption; `nil` for plain connections.
    package let connections: ConnectionSecurity?
    /// The rights of clients; `nil` if everything is permitted.
    package let access: AccessControl?

    /// The settings of a server's own requests to the API ports of others.
    package func client(_ configuration: HTTPClient.Configuration) -> HTTPClient.Configuration {
      var configuration = configuration
      configuration.security = self.connections
      if let access { configuration.headers = { access.serversHeaders } }
      return configuration
    }
  }

  /// Reads the certificates and the list of rights, whose changes go to `log`.
  package func open(log: @escaping @Sendable (String) -> Void) throws(Failure) -> Parts {
    guard let certificates else { return Parts(connections: nil, access: nil) }
    let connections = try ConnectionSecurity.opened(certificates, self.mode, names: self.names)
    do throws(AccessListError) {
      let access = try AccessControl(file: self.access, log: log)
      return Parts(connections: access.grantingOperators(in: connections), access: access)
    } catch {
      throw Failure(.unusable, "--access: \(error)")
    }
  }
}

extension Help.Option {
  /// The options of a server for certificates and rights.
  package static let serverSecurity = [
    Self(
      "tls", "DIR",
      "Encrypt the connections at both ports. DIR has the server's certificate tls.crt, its key "
        + "tls.key, and the trusted authorities ca.crt."),
    Self(
      "access", "FILE",
      "With --tls: who may read, write and operate. Default: every client's certificate may read "
        + "and write, and the one named admin may operate."),
  ]

  /// The option for a network on which everybody is trusted.
  package static let allowPlainText = Self(
    "allow-plain-text", nil,
    "Listen at other addresses than loopback without --tls. Anybody who reaches a port can then "
      + "read and change all data.")

  /// The option for pages that are opened through a proxy or an alias.
  package static let browserNames = Self(
    "browser-names", "HOST,…",
    "Names under which browsers may reach the API port without TLS, beside IP addresses, localhost, "
      + "the machine's name and those in the server's addresses. Other programs need none.")

  /// The option for moving a running cluster to TLS.
  package static let tlsMode = Self(
    "tls-mode", "allow|prefer|require",
    "allow: accept TLS and plain text; prefer: also use TLS for outgoing connections; require: "
      + "TLS only. Default: require.")

  /// The option for ordinary certificates.
  package static let tlsNames = Self(
    "tls-names", "raft|dns",
    "raft: a member's certificate has the URI raft://CLUSTER/ID; dns: a certificate for its host "
      + "is enough, and may be shared by all members. Default: raft.")

  /// The option with the hosts of members that a server may not know yet.
  package static let tlsMembers = Self(
    "tls-members", "HOST,…",
    "With --tls-names dns: hosts of members beside those of peers and of the membership, such as "
      + "*.raft.example.")
}
