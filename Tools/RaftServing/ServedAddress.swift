package import RaftCommandLine
package import RaftSockets

/// The address of a server's port: where the server listens, and where other machines reach it.
package struct ServedAddress: Hashable, Sendable {
  /// Where the server listens; port 0 lets the system choose.
  package let listening: SocketAddress
  /// Where other machines reach it, if that differs; port 0 stands for the port it listens on.
  package let advertised: SocketAddress?

  /// Creates an address.
  package init(_ listening: SocketAddress, advertised: SocketAddress? = nil) {
    self.listening = listening
    self.advertised = advertised
  }

  /// The address to advertise when the server listens on this port.
  package func announced(from port: UInt16) -> SocketAddress {
    guard let advertised, advertised.port != 0 else {
      return (self.advertised ?? self.listening).withPort(port)
    }
    return advertised
  }

  /// Warnings about ports that are open but that other machines cannot reach.
  package static func warnings(_ ports: (ServedAddress, listeningAt: String)...) -> [String] {
    Set(ports.compactMap { port, address in port.warning(listeningAt: address) }).sorted()
  }

  /// Debian resolves a machine's own name to 127.0.1.1, which other machines cannot reach.
  private func warning(listeningAt address: String) -> String? {
    let host = self.listening.host.lowercased()
    guard self.advertised == nil, !self.listening.isResolved,
      let real = try? SocketAddress(parsing: address), real.isLoopback,
      host != "localhost", !host.hasSuffix(".localhost")
    else { return nil }
    return """
      \(self.listening.host) is \(real.host) on this machine, so no other machine can connect: \
      correct /etc/hosts, or listen on an address that others can reach
      """
  }
}

extension Arguments {
  /// Parses the address in an option or an operand.
  package func address(_ text: String, of name: String) throws(UsageError) -> SocketAddress {
    do {
      return try SocketAddress(parsing: text)
    } catch {
      throw self.error("\(name): \(error)", code: .unusable)
    }
  }

  /// Parses a list of at least one address, separated by commas; `nil` if the option is missing.
  package func addresses(_ option: String) throws(UsageError) -> [SocketAddress]? {
    guard let text = self.value(option) else { return nil }
    var addresses: [SocketAddress] = []
    for part in text.split(whereSeparator: { $0 == "," || $0 == " " }) {
      addresses.append(try self.address(String(part), of: "--\(option)"))
    }
    guard !addresses.isEmpty else { throw self.error("--\(option) names no server") }
    return addresses
  }

  /// Parses `--api-addr` and `--advertise-api-addr`, or the same options of another port.
  package func servedAddress(_ port: String) throws(UsageError) -> ServedAddress {
    let name = "\(port)-addr"
    let listening = try self.address(try self.required(name), of: "--\(name)")
    let option = "--advertise-\(name)"
    guard let text = self.value("advertise-\(name)") else {
      guard !listening.isUnspecified else {
        throw self.error(
          "--\(name) \(listening) means all addresses of this machine: add \(option) HOST:PORT, "
            + "the address at which others reach this server")
      }
      return ServedAddress(listening)
    }
    let advertised = try self.address(text, of: option)
    guard !advertised.isUnspecified else {
      throw self.error("\(option) \(advertised) is not an address that others can connect to")
    }
    return ServedAddress(listening, advertised: advertised)
  }
}
